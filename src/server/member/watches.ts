import type { KeyEvent, Mvcc } from "../../../storage/mvcc/mvcc.ts";
import type { Env } from "../../platform/env.ts";
import { Job } from "../../platform/scheduling/job.ts";
import type { Sliced } from "../../platform/scheduling/meter.ts";
import type { Part } from "../replication/part.ts";
import type { Scope } from "../replication/scope.ts";
import type { Applied } from "../state/machine.ts";
import { WatchHub, type WatchLimits } from "../watch/watch-hub.ts";

/**
 * Large values for many watchers can cause one full collection after another, which delays every request. So the history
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
  readonly scope: Scope;
  readonly mvcc: Mvcc;
  readonly limits: WatchLimits;
  readonly onFatal: (error: unknown) => void;
}

/** Publishes applied events. Watchers that are behind read the history in slices. */
export class Watches implements Part {
  readonly hub: WatchHub;
  readonly #deps: WatchesDeps;
  #restUntil = Number.NEGATIVE_INFINITY;
  #heldUp: { readonly compaction: number; readonly since: number } | undefined;

  constructor(deps: WatchesDeps) {
    this.#deps = deps;
    this.hub = new WatchHub(deps.mvcc, deps.limits, {
      onWork: () => this.#catchUp(),
      run: (work) => void new Job(deps.env.scheduler.lanes.watchers).run(work).catch(deps.onFatal),
    });
  }

  appliedInPart(events: readonly KeyEvent[]): void {
    this.hub.announce(events);
  }

  applied({ events, revision, auth }: Applied): void {
    if (auth !== undefined && auth.kind !== "loggedIn") this.hub.recheck();
    this.hub.publish(revision, events);
  }

  get unfinished(): Sliced<void> | undefined {
    return this.hub.unfinished;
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

  #catchUp(): void {
    const { env, scope } = this.#deps;
    env.scheduler.lanes.history.later(() => {
      if (scope.hasEnded) return;
      const restMs = this.#restUntil - env.now();
      if (restMs > 0) scope.after(restMs, () => this.#catchUp());
      else this.#serve();
    });
  }

  #serve(): void {
    const { env, onFatal } = this.#deps;
    const startedAt = env.now();
    // The events are sent later in this turn.
    env.nextTurn(() => {
      const turnMs = env.now() - startedAt;
      if (turnMs >= STALL_MS) this.#restUntil = env.now() + Math.min(MAX_REST_MS, REST_FACTOR * turnMs);
    });
    try {
      if (this.hub.catchUp(env.scheduler.isLate)) this.#catchUp();
    } catch (error) {
      onFatal(error);
    }
  }
}
