import type { Env } from "../../../platform/env.ts";

/** A stall is usual if it is no longer than the longest stall in this many calls of `awake`. */
const REMEMBERED = 50;
/**
 * Usual stalls delay an expiry for this many calls of `awake`. A renewal that its client sends after an earlier response has to wait
 * for several stalls before it reaches the leader.
 */
const DELAYING = 3;

/**
 * The time of leases on a member that stalls, and cannot answer renewals meanwhile.
 *
 * The clock stands still during an unusual stall, for example during SIGSTOP or the migration of a virtual machine. Renewals then wait
 * unread. If no other member took over, their leases must not expire when this one goes on.
 *
 * A member with a slow disk or too little CPU stalls again and again, and answers renewals in between. A clock that stood still each
 * time would keep dead leases for a multiple of their time-to-live. So the clock runs during a usual stall, and only the expiry waits.
 */
export class WorkingTime implements Pick<Env, "now" | "scheduler"> {
  readonly #clock: Env;
  readonly #env: Env;
  readonly #allowedMs: number;
  #awakeAt: number;
  #lostMs = 0;
  /** The lengths of the last stalls, and the longest of them. */
  #stalls: readonly number[] = [];
  #usualMs = 0;
  /** The usual parts of the last stalls, and their sum. */
  #delays: readonly number[] = [];
  #delayMs = 0;

  /** Follows `clock`. A stall begins `allowedMs` of `env` after a call of `awake`, and ends with the next call. */
  constructor(clock: Env, env: Env, allowedMs: number) {
    this.#clock = clock;
    this.#env = env;
    this.#allowedMs = allowedMs;
    this.#awakeAt = env.now();
  }

  awake(): void {
    const now = this.#env.now();
    const stallMs = this.#stallAt(now);
    const usualMs = Math.min(stallMs, this.#usualMs);
    this.#awakeAt = now;
    this.#lostMs += stallMs - usualMs;
    this.#delays = [...this.#delays, usualMs].slice(-DELAYING);
    this.#delayMs = this.#delays.reduce((sum, ms) => sum + ms);
    this.#stalls = [...this.#stalls, stallMs].slice(-REMEMBERED);
    this.#usualMs = Math.max(...this.#stalls);
  }

  /** Lets `expiryNow` catch up with `now`. */
  endDelay(): void {
    this.awake();
    this.#delays = [];
    this.#delayMs = 0;
  }

  /** The time from which a lease counts. It never runs faster than `clock`. */
  now(): number {
    return this.#read(this.#usualMs);
  }

  /** The time up to which leases have expired. It never goes back, and is never ahead of `now`. */
  expiryNow(): number {
    return this.#read(0) - this.#delayMs;
  }

  get scheduler(): Env["scheduler"] {
    return this.#env.scheduler;
  }

  /** Counts at most `countedMs` of the current stall. */
  #read(countedMs: number): number {
    // A pause between two readings of the same clock would make the result jump by the length of that pause.
    const now = this.#env.now();
    const lostMs = this.#lostMs + Math.max(0, this.#stallAt(now) - countedMs);
    return (this.#clock === this.#env ? now : this.#clock.now()) - lostMs;
  }

  #stallAt(now: number): number {
    return Math.max(0, now - this.#awakeAt - this.#allowedMs);
  }
}
