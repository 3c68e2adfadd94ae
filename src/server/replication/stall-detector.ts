import type { Env } from "../../platform/env.ts";

/** What keeps a member from doing the work of a leader. resignation.ts decides whether it gives up the leadership. */
export interface Trouble {
  readonly cause: "disk" | "event loop" | "link";
  /** Comparable with `StallDetector.worstMs` of other members. At least an election timeout. */
  readonly ms: number;
}

interface Sample {
  readonly at: number;
  readonly diskMs: number;
  readonly blockedMs: number;
  readonly isExcused: boolean;
}

/** Samples count for this many election timeouts. */
const WINDOW_ELECTIONS = 5;
/** One long pause is over when it is noticed, and followers have their timeout for it. */
const REPEATED_BLOCKS = 3;
/** A blocked member still works in between, so its delay counts half. */
const BLOCKED_WEIGHT = 0.5;

/** Measures how long this member has recently waited for its disk, and how long its event loop was blocked. */
export class StallDetector {
  readonly #env: Env;
  readonly #heartbeatMs: number;
  readonly #electionMs: number;
  /** Oldest first. */
  readonly #samples: Sample[] = [];
  #troubledAt = Number.NEGATIVE_INFINITY;

  constructor(env: Env, { heartbeatMs, electionMs }: { readonly heartbeatMs: number; readonly electionMs: number }) {
    this.#env = env;
    this.#heartbeatMs = heartbeatMs;
    this.#electionMs = electionMs;
  }

  /**
   * Called once per heartbeat interval, by a timer that was `lateMs` late. `writingSince` is the start of the oldest
   * unfinished write for which the member waits. Returns the trouble that it has now. With `isExcused`, the lateness is no trouble.
   */
  sample(lateMs: number, writingSince: number | undefined, isExcused = false): Trouble | undefined {
    const at = this.#env.now();
    const blockedMs = lateMs > this.#heartbeatMs ? lateMs : 0;
    const diskMs = writingSince === undefined ? 0 : at - writingSince - this.#blockedSince(writingSince) - blockedMs;
    this.#samples.push({ at, diskMs, blockedMs, isExcused });
    while ((this.#samples[0]?.at ?? at) < at - WINDOW_ELECTIONS * this.#electionMs) this.#samples.shift();
    const loopMs = this.#loopMs();
    if (Math.max(diskMs, loopMs) < this.#electionMs) return undefined;
    this.#troubledAt = at;
    return diskMs >= loopMs ? { cause: "disk", ms: diskMs } : { cause: "event loop", ms: loopMs };
  }

  /** How long the oldest unfinished write had waited at the last sample. */
  get diskMs(): number {
    return this.#samples.at(-1)?.diskMs ?? 0;
  }

  /** For trouble that this class does not measure. */
  troubled(): void {
    this.#troubledAt = this.#env.now();
  }

  /** Whether there was no trouble for as long as samples count. */
  get isFit(): boolean {
    return this.#env.now() - this.#troubledAt > WINDOW_ELECTIONS * this.#electionMs;
  }

  get worstMs(): number {
    // After a block that has hit all members, the leader may ask before the late timer of this member has fired.
    const now = this.#env.now();
    const overdueMs = now - (this.#samples.at(-1)?.at ?? now) - this.#heartbeatMs;
    const blockedMs = this.#blockedSince() + (overdueMs > this.#heartbeatMs ? overdueMs : 0);
    return Math.max(BLOCKED_WEIGHT * blockedMs, ...this.#samples.map(({ diskMs }) => diskMs));
  }

  #loopMs(): number {
    const blocks = this.#samples.filter(({ blockedMs, isExcused }) => blockedMs > 0 && !isExcused);
    return blocks.length < REPEATED_BLOCKS
      ? 0
      : BLOCKED_WEIGHT * blocks.reduce((sum, { blockedMs }) => sum + blockedMs, 0);
  }

  /** A write may have ended unnoticed while the event loop was blocked, so that time is not the disk's. */
  #blockedSince(time = Number.NEGATIVE_INFINITY): number {
    return this.#samples.reduce((sum, { at, blockedMs }) => sum + (at > time ? blockedMs : 0), 0);
  }
}
