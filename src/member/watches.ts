import type { Backend } from "../../storage/backend.ts";
import type { KeyEvent, Mvcc } from "../../storage/mvcc/mvcc.ts";
import type { Env, Timer } from "../platform/env.ts";
import type { Part } from "../replica/part.ts";
import type { Applied } from "../state/machine.ts";
import { WatchHub, type WatchLimits } from "../watch/watch-hub.ts";

/** The time of a turn for history, while reads wait for the disk. What is in the page cache is then still read faster than clients write. */
const SLOW_TURN_MS = 20;
/**
 * Large values for many watchers can cause one full collection after another, for which a leader would resign. So the history
 * rests after a turn of this length, for a multiple of that turn.
 */
const STALL_MS = 100;
const REST_FACTOR = 3;
const MAX_REST_MS = 1_000;
/** The longest time that a compaction waits for clients to read a large revision. */
const COMPACTION_WAIT_SECONDS = 60;
const TOO_SLOW = `quorate: this stream has not read a large revision within ${COMPACTION_WAIT_SECONDS} seconds of its compaction: read faster, or watch fewer keys`;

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
  #restUntil = Number.NEGATIVE_INFINITY;
  #rest: Timer | undefined;
  #heldUp: { readonly compaction: number; readonly since: number } | undefined;

  constructor(deps: WatchesDeps) {
    this.#deps = deps;
    this.hub = new WatchHub(deps.mvcc, deps.limits, () => this.#catchUp());
  }

  appliedInPart(events: readonly KeyEvent[]): void {
    this.hub.announce(events);
  }

  applied({ events, revision, auth }: Applied): void {
    if (auth !== undefined && auth.kind !== "loggedIn") this.hub.recheck();
    this.hub.publish(revision, events);
  }

  ticked(): void {
    const { env, mvcc } = this.#deps;
    const compaction = this.#heldUp?.compaction ?? mvcc.pendingCompaction;
    if (compaction === undefined || mvcc.pendingCompaction === undefined || !this.hub.holdsUp(compaction)) {
      this.#heldUp = undefined;
      return;
    }
    this.#heldUp ??= { compaction, since: env.now() };
    if (env.now() - this.#heldUp.since >= 1_000 * COMPACTION_WAIT_SECONDS) this.hub.giveWayTo(compaction, TOO_SLOW);
  }

  get readsPrevious(): boolean {
    return this.hub.hasSeenPrevKv;
  }

  stop(): void {
    this.#isStopped = true;
    this.#rest?.cancel();
  }

  #catchUp(): void {
    if (this.#isCatchingUp || this.#isStopped) return;
    this.#isCatchingUp = true;
    const { env } = this.#deps;
    env.nextTurn(() => {
      const restMs = this.#restUntil - env.now();
      if (restMs > 0 && !this.#isStopped) this.#rest = env.setTimer(() => this.#serve(), restMs);
      else this.#serve();
    });
  }

  #serve(): void {
    const { env, backend, onFatal } = this.#deps;
    this.#isCatchingUp = false;
    const startedAt = env.now();
    // The events are sent later in this turn.
    env.nextTurn(() => {
      const turnMs = env.now() - startedAt;
      if (turnMs >= STALL_MS) this.#restUntil = env.now() + Math.min(MAX_REST_MS, REST_FACTOR * turnMs);
    });
    const lateAt = startedAt + SLOW_TURN_MS;
    const isLate = (): boolean => env.now() >= lateAt && backend.slowReads !== undefined;
    try {
      if (!this.#isStopped && this.hub.catchUp(isLate)) this.#catchUp();
    } catch (error) {
      onFatal(error);
    }
  }
}
