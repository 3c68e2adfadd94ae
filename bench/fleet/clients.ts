/** Runs the Go clients of go/fleet. All times are milliseconds since 1970. */
import { type ChildProcessWithoutNullStreams, spawn } from "node:child_process";
import { createInterface } from "node:readline";

/** Null if nothing was measured. */
type Spread = { readonly p50Ms: number; readonly p99Ms: number; readonly maxMs: number } | null;

export interface Status {
  /** The number of agents that have got a session and a watch, and the time of the last. */
  readonly ready: number;
  readonly readyAt: number;
  /** The sessions that were lost since the start. An agent does not open a second session. */
  readonly lost: number;
  /** All other sessions were renewed at this time or later. */
  readonly renewedAt: number;
  /** All agents have the changes up to this revision. */
  readonly revision: number;
  /** The last time at which an agent got a change. */
  readonly changedAt: number;
}

/** The response to each command of each role. A report covers the time since the previous report. */
export interface Responses {
  agents: {
    start: { at: number };
    status: Status;
    report: { lateness: Spread };
  };
  modest: {
    start: object;
    /** Puts the key that the agents watch. The revision is 0 if the put has failed. */
    change: { at: number; revision: number };
    report: { elections: number; failures: string[]; latency: Spread; lateness: Spread };
  };
}

export interface Job {
  readonly endpoints: readonly string[];
  /** A directory with ca.crt, agent.crt and agent.key. */
  readonly certificates: string;
  readonly agents: number;
}

export class ClientProcess<Role extends keyof Responses> {
  readonly #child: ChildProcessWithoutNullStreams;
  readonly #lines: AsyncIterator<string>;
  readonly #closed: Promise<unknown>;
  #complaint = "";

  constructor(program: string, role: Role, job: Job, signal: AbortSignal) {
    const child = spawn(program, [JSON.stringify({ ...job, role })], { signal });
    this.#child = child;
    this.#lines = createInterface(child.stdout)[Symbol.asyncIterator]();
    this.#closed = new Promise((resolve) => child.once("close", resolve));
    child.stderr.setEncoding("utf8").on("data", (text: string) => (this.#complaint += text));
    for (const source of [child, child.stdin])
      source.once("error", ({ message }: Error) => (this.#complaint ||= message));
  }

  /** Only one command may run at a time. Rejects if the process has ended. */
  async ask<Command extends keyof Responses[Role] & string>(command: Command): Promise<Responses[Role][Command]> {
    this.#child.stdin.write(`${command}\n`);
    const line = await this.#lines.next();
    if (!line.done) return JSON.parse(line.value);
    await this.#closed;
    throw new Error(`the clients have ended: ${this.#complaint || this.#child.signalCode}`);
  }

  async end(): Promise<void> {
    this.#child.kill();
    await this.#closed;
  }
}
