import type { Backend } from "../../storage/backend.ts";
import type { Mvcc } from "../../storage/mvcc/mvcc.ts";
import type { Env } from "../platform/env.ts";
import type { Part } from "../replica/part.ts";
import type { Applied } from "../state/machine.ts";
import { WatchHub, type WatchLimits } from "../watch/watch-hub.ts";

/** The time of a turn for history, while reads wait for the disk. What is in the page cache is then still read faster than clients write. */
const SLOW_TURN_MS = 20;

export interface WatchesDeps {
  readonly env: Env;
  readonly backend: Pick<Backend, "slowReads">;
  readonly mvcc: Mvcc;
  readonly limits: WatchLimits;
  readonly onFatal: (error: unknown) => void;
}

/** Publishes applied events. Watchers that are behind read the history, a part in each turn of the event loop. */
export class Watches implements Part {
  readonly hub: WatchHub;
  readonly #deps: WatchesDeps;
  #isCatchingUp = false;
  #isStopped = false;

  constructor(deps: WatchesDeps) {
    this.#deps = deps;
    this.hub = new WatchHub(deps.mvcc, deps.limits, () => this.#catchUp());
  }

  applied({ events: last, earlierEvents, revision, auth }: Applied): void {
    if (auth !== undefined) this.hub.recheck();
    const events = earlierEvents === 0 ? last : this.#deps.mvcc.history(revision, revision, 1, 1).events;
    if (events.length > 0) this.hub.publish(revision, events);
  }

  get readsPrevious(): boolean {
    return this.hub.hasSeenPrevKv;
  }

  stop(): void {
    this.#isStopped = true;
  }

  #catchUp(): void {
    if (this.#isCatchingUp || this.#isStopped) return;
    this.#isCatchingUp = true;
    const { env, backend, onFatal } = this.#deps;
    env.nextTurn(() => {
      this.#isCatchingUp = false;
      const lateAt = env.now() + SLOW_TURN_MS;
      const isLate = (): boolean => env.now() >= lateAt && backend.slowReads !== undefined;
      try {
        if (!this.#isStopped && this.hub.catchUp(isLate)) this.#catchUp();
      } catch (error) {
        onFatal(error);
      }
    });
  }
}
