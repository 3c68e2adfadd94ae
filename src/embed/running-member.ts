import type { Logger } from "../platform/logging/log.ts";
import type { Config } from "../server/config/config.ts";
import { MemberRunner } from "../server/lifecycle/runner.ts";
import type { Member } from "../server/member/member.ts";
import type { NodeHost } from "../server/node-host.ts";
import type { MemberEnd } from "./member-end.ts";

/** A member within the process of another program. Whatever happens to it, the program continues. */
export class RunningMember {
  /** Resolves when the member no longer runs, and has released its addresses and files. Never rejects. */
  readonly ended: Promise<MemberEnd>;
  readonly #runner: MemberRunner;
  readonly #host: NodeHost;
  readonly #log: Logger;
  #setEnd: (end: MemberEnd) => void = () => undefined;
  /** Defined as soon as the member begins to end. */
  #ending: Promise<void> | undefined;
  /** Resolves when the start has succeeded, failed or was given up. */
  #started: Promise<void> | undefined;

  constructor(config: Config, host: NodeHost) {
    this.#host = host;
    this.#log = host.log;
    this.ended = new Promise((resolve) => {
      this.#setEnd = resolve;
    });
    const onRemoved = (): void => void this.#end({ reason: "removed" }, () => this.#runner.stop());
    this.#runner = new MemberRunner(config, host, {
      onFatal: (error) => {
        this.#log.error({ error }, "this member cannot go on and stops");
        void this.#end({ reason: "failed", error }, () => this.#runner.kill());
      },
      onRemoved,
      onRemovedWithJoin: () => {
        // Only a voter of a cluster with a declared size can join again without a new start.
        if (config.join?.size === undefined || config.join.asReplica) onRemoved();
      },
    });
  }

  /** Resolves when the member serves clients. Rejects if it has ended before that, which `signal` can cause. Called once. */
  async start(signal?: AbortSignal): Promise<void> {
    const cancel = (): void => void this.#end({ reason: "failed", error: signal?.reason }, () => this.#runner.kill());
    signal?.addEventListener("abort", cancel);
    const starting = signal?.aborted ? Promise.reject(signal.reason) : this.#runner.start();
    this.#started = starting.catch(() => undefined);
    try {
      await starting;
    } catch (error) {
      // The runner has ended the member. This releases the rest.
      void this.#end({ reason: "failed", error }, () => Promise.resolve());
    }
    signal?.removeEventListener("abort", cancel);
    if (this.#ending === undefined) return;
    const end = await this.ended;
    throw end.reason === "failed" ? end.error : new Error(`the member was ${end.reason} before it served clients`);
  }

  /** Undefined while the member restarts from a snapshot of another member. */
  get member(): Member | undefined {
    return this.#runner.member;
  }

  /** Transfers the leadership if possible, and lets running calls finish. Resolves when all data is on disk. */
  async stop(): Promise<void> {
    await this.#end({ reason: "stopped" }, () => this.#runner.stop());
  }

  /** Ends the member like a process that is killed, except that it writes its data. */
  async kill(): Promise<void> {
    await this.#end({ reason: "stopped" }, () => this.#runner.kill());
  }

  #end(end: MemberEnd, finish: () => Promise<void>): Promise<void> {
    this.#ending ??= this.#finish(end, finish);
    return this.#ending;
  }

  async #finish(end: MemberEnd, finish: () => Promise<void>): Promise<void> {
    let result = end;
    try {
      await finish();
      await this.#started;
      await this.#runner.settled();
      this.#log.info({ reason: end.reason }, "closed etcd server");
    } catch (error) {
      this.#log.error({ error }, "the member did not stop cleanly");
      if (end.reason !== "failed") result = { reason: "failed", error };
    }
    await this.#host.close();
    this.#setEnd(result);
  }
}
