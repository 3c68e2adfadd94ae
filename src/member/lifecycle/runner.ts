import type { Config } from "../../config/config.ts";
import type { Logger } from "../../platform/logging/log.ts";
import { QUORATE_COMMIT, QUORATE_VERSION } from "../../platform/version.ts";
import { withTimeout } from "../../replica/timers.ts";
import type { Member } from "../member.ts";
import { type Host, type Life, type LifeEvents, openLife } from "./incarnation.ts";
import { Joining } from "./joining/joining.ts";

/** The time for running client calls when the member stops, and when it restarts from a snapshot. */
const STOP_GRACE_MS = 5_000;
const REPLACE_GRACE_MS = 500;
/** The further time that a stop may take if the disk hangs. All acknowledged writes are synced already. */
const STOP_LIMIT_MS = 20_000;

export type RunnerEvents = Omit<LifeEvents, "onReplaced">;

export function logStart(config: Config, log: Logger): void {
  for (const warning of config.warnings) log.warn({}, warning);
  log.info(
    {
      ...config.settings,
      "data-dir": config.dataDir,
      "wal-dir": config.walDir,
      "initial-cluster": config.initialCluster.flatMap(({ name, urls }) => urls.map((url) => `${name}=${url}`)).join(),
      "quota-backend-bytes": config.reportedQuotaBytes,
      "memory-limit": config.memoryBytes,
      "quorate-version": QUORATE_VERSION,
      "git-sha": QUORATE_COMMIT,
      "etcd-version": config.etcdVersion ?? "that of the cluster",
    },
    "starting etcd server",
  );
}

/**
 * Runs a member until it is stopped. A member that received a snapshot ends its life and begins another one, so every
 * state is opened in the same way.
 */
export class MemberRunner {
  readonly #config: Config;
  readonly #host: Host;
  readonly #events: RunnerEvents;
  readonly #joining: Joining | undefined;
  /** Undefined between two lives. */
  #life: Life | undefined;
  /** Resolves when the previous life has ended. Undefined if that has ended already. */
  #formerEnd: Promise<void> | undefined;
  /** Resolves when the next life serves clients, or has failed. Undefined if there is no restart in progress. */
  #restarting: Promise<void> | undefined;
  #isFirst = true;
  readonly #stopping = new AbortController();

  constructor(config: Config, host: Host, events: RunnerEvents) {
    this.#config = config;
    this.#host = host;
    this.#events = events;
    this.#joining = config.join && new Joining(config, host);
  }

  /**
   * Resolves when the member serves clients, or when it has stopped or failed before that. Rejects if its first life cannot
   * start.
   */
  async start(): Promise<void> {
    await this.#host.openPorts?.();
    if (!this.#isStopping) await this.#live();
    // A new member often gets a snapshot before it has served anybody.
    while (this.#restarting !== undefined) await this.#restarting;
  }

  /** Undefined before the start, and between two lives. */
  get member(): Member | undefined {
    return this.#life?.member;
  }

  /** Resolves when a restart that a stop has interrupted no longer uses the data. `stop` does not wait for that. */
  async settled(): Promise<void> {
    await this.#restarting;
  }

  get #isStopping(): boolean {
    return this.#stopping.signal.aborted;
  }

  async #live(): Promise<void> {
    // The flag applies only to the first life. A member that restarts from a snapshot has a leader.
    const config = this.#isFirst ? this.#config : { ...this.#config, forceNewCluster: false };
    this.#isFirst = false;
    const { signal } = this.#stopping;
    // A life can be replaced before `openLife` has resolved. The restart then waits for that.
    let isOpen = false;
    let earlyReason: string | undefined;
    const onReplaced = (why = "from a database snapshot"): void => {
      if (isOpen) this.#restart(why);
      else earlyReason = why;
    };
    let life: Life;
    try {
      const events = { ...this.#events, onReplaced };
      life = await (this.#joining?.openLife(config, events, signal) ?? openLife(config, this.#host, events, signal));
    } catch (error) {
      if (signal.aborted && error === signal.reason) return;
      throw error;
    }
    // The member was stopped while it read its data.
    if (this.#isStopping) return await life.end(0);
    this.#life = life;
    isOpen = true;
    if (earlyReason !== undefined) return this.#restart(earlyReason);
    try {
      await life.serve();
    } catch (error) {
      // The caller gets the first error.
      await life.end(0).catch((reason: unknown) => {
        this.#host.log.warn({ error: String(reason) }, "could not clean up");
      });
      throw error;
    }
  }

  /**
   * Sends the clients on, transfers the leadership if possible, and stops the member. Resolves when all data is on disk.
   * Rejects if the disk hangs.
   */
  async stop(): Promise<void> {
    this.#stopping.abort();
    await this.#formerEnd;
    await this.#joining?.waitForTurn();
    this.#host.observer.state = { name: "stopping" };
    await this.#host.sendClientsOn?.();
    await this.#life?.member.handOver();
    if (this.#life !== undefined) await this.#end(this.#life, STOP_GRACE_MS);
  }

  /** Like `stop`, but keeps the leadership until the end, and breaks off the calls of clients. */
  async kill(): Promise<void> {
    this.#stopping.abort();
    await this.#formerEnd;
    if (this.#life !== undefined) await this.#end(this.#life, 0);
  }

  #restart(why: string): void {
    const replaced = this.#life;
    if (this.#isStopping || replaced === undefined) return;
    this.#host.log.info({}, `restarting ${why}`);
    this.#life = undefined;
    this.#formerEnd = this.#end(replaced, REPLACE_GRACE_MS, true);
    const restarting = this.#liveAgain()
      .catch(this.#events.onFatal)
      .finally(() => {
        if (this.#restarting === restarting) this.#restarting = undefined;
      });
    this.#restarting = restarting;
  }

  /** Knows nothing of the former life, so that its state leaves the memory before the next one is read. */
  async #liveAgain(): Promise<void> {
    await this.#formerEnd;
    this.#formerEnd = undefined;
    if (!this.#isStopping) await this.#live();
  }

  #end(life: Life, graceMs: number, isReplaced = false): Promise<void> {
    const hangs = new Error(`the disk did not finish its work within ${STOP_LIMIT_MS} ms of the stop`);
    return withTimeout(this.#host.env, life.end(graceMs, isReplaced), graceMs + STOP_LIMIT_MS, hangs);
  }
}
