/** Prepares the cluster, and tries what users may and may not do. */

import { setTimeout as sleep } from "node:timers/promises";
import { PermissionType } from "../../../proto/generated/authpb.ts";
import { AuthUserAddRequest } from "../../../proto/generated/etcdserverpb.ts";
import { rpcs } from "../../../proto/generated/services.ts";
import type { UnaryRpc } from "../../../src/client/channel.ts";
import { calls } from "../../simulator/calls.ts";
import { now } from "../events.ts";
import { KEYS } from "../history.ts";
import { Client } from "./client.ts";
import { LONG_LEASE, PASSWORD, PATIENCE_MS, type Site } from "./site.ts";

const permission = (name: string, key: string, rangeEnd = "") => ({
  name,
  perm: { permType: PermissionType.READWRITE, key, rangeEnd },
});

/** Repeats a step of the preparation until it has succeeded. `attempt` returns its error. */
async function insist(attempt: () => Promise<string | undefined>): Promise<void> {
  for (const from = now(); ; ) {
    const error = await attempt();
    // The last two can only follow an attempt that has succeeded without a response.
    if (error === undefined || /already exists|user name is empty/.test(error)) return;
    if (now() - from > PATIENCE_MS) throw new Error(`cannot prepare the cluster for the clients: ${error}`);
  }
}

export async function setUp(site: Site): Promise<void> {
  const client = new Client(site, "admin", { user: "nobody", timeoutMs: 10_000 });
  const send = <Q, A>(rpc: UnaryRpc<Q, A>, request: Q): Promise<void> =>
    insist(async () => {
      const result = await client.other("setUp", rpc.path, rpc, request);
      return "message" in result ? result.message : undefined;
    });
  await insist(async () => {
    const outcome = await client.send(calls.grant({ ID: LONG_LEASE, TTL: 1_000_000 }));
    return outcome.kind === "ok" ? undefined : outcome.reason;
  });
  if (!site.settings.withUsers) return;
  for (const name of ["root", "app", "guest"]) {
    await send(rpcs.AuthUserAdd, AuthUserAddRequest.create({ name, password: PASSWORD }));
    await send(rpcs.AuthRoleAdd, { name });
    await send(rpcs.AuthUserGrantRole, { user: name, role: name });
  }
  await send(rpcs.AuthRoleGrantPermission, permission("app", "\0", "\0"));
  await send(rpcs.AuthRoleGrantPermission, permission("guest", KEYS.guest, `${KEYS.guest}\xff`));
  await send(rpcs.AuthAuthEnable, {});
}

/** Gives the guest one key after another and revokes it again. The guest tries each before, between and after. */
export async function tryPermissions(site: Site): Promise<void> {
  const root = new Client(site, "root", { user: "root" });
  const guest = new Client(site, "guest", { user: "guest" });
  const stranger = new Client(site, "stranger", { user: "nobody" });
  const attempt = async (client: Client, key: string): Promise<void> => {
    client.moveOn();
    await (client.random.chance(0.5) ? client.send(calls.put(client.putOf(key))) : client.send(calls.range({ key })));
  };
  for (let count = 1; !site.isStopping; count++) {
    const gate = `${KEYS.gates}${count}`;
    await attempt(guest, gate);
    await root.other("grantPermission", gate, rpcs.AuthRoleGrantPermission, permission("guest", gate));
    await attempt(guest, gate);
    const revoke = { role: "guest", key: gate, rangeEnd: "" };
    await root.other("revokePermission", gate, rpcs.AuthRoleRevokePermission, revoke);
    for (const key of [gate, `${KEYS.guest}a`, `${KEYS.secret}a`, `${KEYS.gates}${guest.random.between(1, count)}`]) {
      await attempt(guest, key);
    }
    await attempt(stranger, `${KEYS.guest}a`);
    await sleep(500);
  }
}
