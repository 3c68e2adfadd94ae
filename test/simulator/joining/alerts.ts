import { BROKEN_INVARIANT } from "../../../src/server/archive/member/steps/attempt.ts";
import { isAboutBranches } from "../checkers/branches.ts";
import type { Machine } from "../machine.ts";
import type { Ledger } from "./ledger.ts";
import type { Process } from "./process.ts";
import type { Scene } from "./scene.ts";

/** Checks that the log lines on which operators alert have a cause. */
export class Alerts {
  readonly #scene: Scene;
  readonly #ledger: Ledger;
  readonly #peersAnswer: () => boolean;
  /** The machines whose member has taken part in Raft, so that it has something to lose. */
  readonly #members = new Set<Machine>();

  constructor(scene: Scene, ledger: Ledger, peersAnswer: () => boolean) {
    this.#peersAnswer = peersAnswer;
    this.#scene = scene;
    this.#ledger = ledger;
  }

  logged({ name, machine, state }: Process, message: string, fields: object): void {
    const { checked, fail } = this.#scene;
    if (message === BROKEN_INVARIANT) fail("archive", `${name} logs: ${JSON.stringify(fields)}`);
    if (isAboutBranches(message) && this.#ledger.branch === undefined) fail("branches", `${name} logs: ${message}`);
    if (message === "set the data of a removed member aside") this.#members.delete(machine);
    if (this.#members.has(machine)) return;
    // After a crash within the installation, only a peer can tell a join from a healing.
    const cannotTell = `${Reflect.get(fields, "cause")}`.includes("was interrupted") && !this.#peersAnswer();
    if (message === "healing this member" && !cannotTell)
      fail("false alert", `${name} only joins, but logs: ${message}`);
    if (message !== "joined the cluster's peers") return;
    this.#members.add(machine);
    if (state === "joining") checked.add("joins without an alert");
  }
}
