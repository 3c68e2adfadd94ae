import type { Mvcc } from "../../storage/mvcc/mvcc.ts";
import type { Env } from "../platform/env.ts";
import type { Part } from "../replica/part.ts";
import type { Applied } from "../state/machine.ts";
import { WatchHub, type WatchLimits } from "../watch/watch-hub.ts";

export interface WatchesDeps {
  readonly env: Env;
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

  applied({ events, revision, auth }: Applied): void {
    if (auth !== undefined) this.hub.recheck();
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
    this.#deps.env.nextTurn(() => {
      this.#isCatchingUp = false;
      try {
        if (!this.#isStopped && this.hub.catchUp()) this.#catchUp();
      } catch (error) {
        this.#deps.onFatal(error);
      }
    });
  }
}
