import * as authpb from "../../proto/generated/authpb.ts";
import { rpcs } from "../../proto/generated/services.ts";
import type { Rpc } from "../../src/api/rpc.ts";
import type { CallResult } from "./sim-rpc.ts";
import type { Simulation } from "./simulation.ts";
import type { Owner } from "./world.ts";

/** The users whose permissions change during a run. Clients take turns with these names; every other client is root. */
export const TENANTS = ["ann", "ben"] as const;
const ROLES = ["readers", "writers"] as const;

const TIMEOUT_MS = 4_000;
const RETRY_MS = 200;

/** Enables authentication, and then changes users, roles and permissions until it is stopped. */
export class UserAdmin {
  readonly #deps: Simulation;
  readonly #owner: Owner = { name: "c900", dead: false, heldUntil: 0, user: "root" };
  #isStopping = false;

  constructor(deps: Simulation) {
    this.#deps = deps;
  }

  /** `everyMs` is the mean pause between two changes. */
  start(everyMs: number): void {
    this.#deps.world.schedule(this.#owner, 0, "administrator", () => void this.#work(everyMs));
  }

  stop(): void {
    this.#isStopping = true;
  }

  async #work(everyMs: number): Promise<void> {
    const { world, random } = this.#deps;
    for (const name of ["root", ...TENANTS]) await this.#insist(rpcs.AuthUserAdd, { name, ...WITHOUT_PASSWORD });
    await this.#insist(rpcs.AuthUserGrantRole, { user: "root", role: "root" });
    for (const name of ROLES) await this.#insist(rpcs.AuthRoleAdd, { name });
    await this.#insist(rpcs.AuthAuthEnable, {});
    while (!this.#isStopping) {
      await this.#change();
      await world.delay(this.#owner, random.exponential(everyMs), "next change");
    }
  }

  async #change(): Promise<unknown> {
    const { random } = this.#deps;
    const [user, role] = [random.pick(TENANTS), random.pick(ROLES)];
    const range = this.#range();
    switch (random.below(10)) {
      case 0:
        return await this.#ask(rpcs.AuthUserRevokeRole, { name: user, role });
      case 1:
        return await this.#ask(rpcs.AuthRoleRevokePermission, { role, ...range });
      case 2:
        await this.#ask(rpcs.AuthRoleDelete, { role });
        return await this.#ask(rpcs.AuthRoleAdd, { name: role });
      case 3:
        await this.#ask(rpcs.AuthUserDelete, { name: user });
        return await this.#ask(rpcs.AuthUserAdd, { name: user, ...WITHOUT_PASSWORD });
      case 4:
        await this.#ask(rpcs.AuthAuthDisable, {});
        return await this.#insist(rpcs.AuthAuthEnable, {});
      case 5:
      case 6:
        return await this.#ask(rpcs.AuthUserGrantRole, { user, role });
      default:
        return await this.#ask(rpcs.AuthRoleGrantPermission, {
          name: role,
          perm: { permType: random.below(3), ...range },
        });
    }
  }

  #range(): { readonly key: string; readonly rangeEnd: string } {
    const { random, plan } = this.#deps;
    const key = `k${random.below(plan.workload.keys)}`;
    return random.pick([
      { key, rangeEnd: "" },
      { key, rangeEnd: "" },
      { key, rangeEnd: "\0" },
      { key: "k", rangeEnd: "l" },
    ]);
  }

  /** The outcome does not matter: the log tells what happened. */
  #ask<Request, Response>(rpc: Rpc<Request, Response>, request: Partial<Request>): Promise<CallResult<Response>> {
    const { port, random, cluster } = this.#deps;
    const message = rpc.request.create(request);
    return port.call(this.#owner, random.pick(cluster.known()), rpc, message, { timeoutMs: TIMEOUT_MS });
  }

  async #insist<Request, Response>(rpc: Rpc<Request, Response>, request: Partial<Request>): Promise<void> {
    for (let tries = 0; tries < 100 && !this.#isStopping; tries++) {
      const result = await this.#ask(rpc, request);
      // An earlier try may have had its effect, though its answer was lost.
      if (result.kind === "ok" || result.message.includes("already exists")) return;
      await this.#deps.world.delay(this.#owner, RETRY_MS, "again");
    }
  }
}

const WITHOUT_PASSWORD = { options: authpb.UserAddOptions.create({ noPassword: true }) };
