import type { Env } from "../../platform/env.ts";

interface Sample {
  readonly at: number;
  readonly diskMs: number;
  readonly blockedMs: number;
}

/** In election timeouts. A member stays unfit for this long, because a slow disk seems sound between two writes. */
export const FAULT_MEMORY = 5;

/** Measures how long this member has recently waited for its disk, and knows whether the member is fit to lead. */
export class Fitness {
  readonly #env: Env;
  readonly #heartbeatMs: number;
  readonly #electionMs: number;
  /** Oldest first. */
  readonly #samples: Sample[] = [];
  #faultAt = Number.NEGATIVE_INFINITY;

  constructor(env: Env, { heartbeatMs, electionMs }: { readonly heartbeatMs: number; readonly electionMs: number }) {
    this.#env = env;
    this.#heartbeatMs = heartbeatMs;
    this.#electionMs = electionMs;
  }

  /**
   * Called once per heartbeat interval, by a timer that was `lateMs` late. `writingSince` is the start of the oldest
   * unfinished write for which the member waits.
   */
  sample(lateMs: number, writingSince: number | undefined): void {
    const at = this.#env.now();
    const blockedMs = lateMs > this.#heartbeatMs ? lateMs : 0;
    const diskMs = writingSince === undefined ? 0 : at - writingSince - this.#blockedSince(writingSince) - blockedMs;
    this.#samples.push({ at, diskMs, blockedMs });
    while ((this.#samples[0]?.at ?? at) < at - FAULT_MEMORY * this.#electionMs) this.#samples.shift();
    if (this.isDiskSlow) this.markUnfit();
  }

  get isDiskSlow(): boolean {
    return this.diskMs >= this.#electionMs;
  }

  /** How long the oldest unfinished write had waited at the last sample. */
  get diskMs(): number {
    return this.#samples.at(-1)?.diskMs ?? 0;
  }

  /** For a fault that this class does not measure. */
  markUnfit(): void {
    this.#faultAt = this.#env.now();
  }

  /** Whether there was no fault for as long as samples count. */
  get isFit(): boolean {
    return this.#env.now() - this.#faultAt > FAULT_MEMORY * this.#electionMs;
  }

  get worstMs(): number {
    return Math.max(0, ...this.#samples.map(({ diskMs }) => diskMs));
  }

  /** A write may have ended unnoticed while the event loop was blocked, so that time is not the disk's. */
  #blockedSince(time: number): number {
    return this.#samples.reduce((sum, { at, blockedMs }) => sum + (at > time ? blockedMs : 0), 0);
  }
}
