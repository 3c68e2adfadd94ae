/** Another client of a cluster. It probes /livez of each member, and renews a lease of 5 s through each. Needs Linux. */
import { type ChildProcess, fork } from "node:child_process";
import { once } from "node:events";
import type { MemberProcess } from "./cluster.ts";

export type Watched = Pick<MemberProcess, "name" | "endpoint" | "pid">;

export interface BystanderPlan {
  readonly members: readonly Watched[];
  readonly rootPassword: string | undefined;
  /** Further leases, which are all renewed on one stream to this endpoint. */
  readonly stream: { readonly endpoint: string; readonly leases: number } | undefined;
}

export interface Delay {
  readonly member: string;
  readonly ms: number;
  /** The CPU time of the member's main thread during the delay. Much less than `ms` means a busy machine or a slow disk. */
  readonly cpuMs: number;
}

/** What has happened since the last report. */
export interface Noticed {
  /** The slowest answer of /livez. */
  readonly longest: Delay;
  readonly failedProbes: readonly string[];
  /** The members through which a lease was renewed that has expired. */
  readonly lostLeases: readonly string[];
  /** The number of leases of the stream that have expired. */
  readonly lostOnStream: number;
}

export class Bystander {
  readonly #child: ChildProcess;
  readonly #exit: Promise<unknown>;

  private constructor(plan: BystanderPlan) {
    const program = new URL("bystander-process.ts", import.meta.url);
    this.#child = fork(program, [JSON.stringify(plan)], { execArgv: ["--import=tsx"] });
    this.#exit = once(this.#child, "exit");
  }

  /** Resolves when the leases are granted. */
  static async start(
    watched: readonly Watched[],
    rootPassword?: string,
    stream?: BystanderPlan["stream"],
  ): Promise<Bystander> {
    const members = watched.map(({ name, endpoint, pid }) => ({ name, endpoint, pid }));
    const bystander = new Bystander({ members, rootPassword, stream });
    await bystander.#message();
    return bystander;
  }

  /** Waits for the probes that are under way. With `isLast`, it also renews each lease, so that no loss goes unnoticed. */
  report(isLast = false): Promise<Noticed> {
    if (this.#child.connected) this.#child.send(isLast);
    return this.#message();
  }

  async stop(): Promise<void> {
    this.#child.kill("SIGKILL");
    await this.#exit;
  }

  async #message(): Promise<Noticed> {
    const ended = this.#exit.then(() => Promise.reject(new Error("the process that probes and renews has ended")));
    return (await Promise.race([once(this.#child, "message"), ended]))[0];
  }
}
