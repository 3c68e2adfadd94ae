import type { Env } from "../../../platform/env.ts";
import type { Config } from "../../config/config.ts";

/**
 * A pause begins when `awake` was not called for this many heartbeat intervals. The limit must be low: if the event loop is blocked
 * again and again, a renewal that its client sends after an earlier response needs several blocks to reach the leader.
 */
const PAUSED_HEARTBEATS = 2;

interface Pause {
  readonly beganAt: number;
  readonly endedAt: number;
}

/**
 * The time of the leases, which can be stopped. It also delays their expiry on a leader that pauses, for example during SIGSTOP or on a
 * hanging disk. Renewals then wait unread.
 *
 * A lease that runs out during a pause, or within an election timeout after it, expires an election timeout after that pause.
 * A pause that begins after the lease has run out does not delay it. So dead leases also end on a leader that pauses again and again.
 */
export class Pauses {
  readonly #clock: Env;
  readonly #env: Env;
  readonly #allowedMs: number;
  readonly #electionMs: number;
  #awakeAt: number;
  /** The pauses that have ended within the last election timeout, oldest first. */
  #recent: Pause[] = [];
  /** The reading of `env` at which the time of the leases has stopped. Undefined while it runs. */
  #stoppedAt: number | undefined;
  /** The length of all earlier stops. */
  #stoppedMs = 0;
  /** `expiryNow` at the last stop. A lease that had expired then must stay so, because its revoke may be in the log. */
  #expiredUpTo = Number.NEGATIVE_INFINITY;

  /** Leases follow `clock`, and pauses and stops are measured by `env`. */
  constructor(clock: Env, env: Env, { heartbeatMs, electionMs }: Pick<Config, "heartbeatMs" | "electionMs">) {
    this.#clock = clock;
    this.#env = env;
    this.#allowedMs = PAUSED_HEARTBEATS * heartbeatMs;
    this.#electionMs = electionMs;
    this.#awakeAt = env.now();
  }

  /** Called at each heartbeat at which this member can answer renewals. */
  awake(): void {
    const now = this.#env.now();
    const beganAt = this.#awakeAt + this.#allowedMs;
    this.#awakeAt = now;
    this.#recent = this.#recent.filter(({ endedAt }) => now < endedAt + this.#electionMs);
    if (now > beganAt) this.#recent.push({ beganAt, endedAt: now });
  }

  /** Leases do not age until `resume`. */
  stop(): void {
    this.#expiredUpTo = this.expiryNow();
    this.#stoppedAt ??= this.#env.now();
  }

  resume(): void {
    this.#stoppedMs = this.#allStopsMs();
    this.#stoppedAt = undefined;
  }

  /** The time from which deadlines count. */
  now(): number {
    // In this order, a delay between the two readings can only make a deadline later.
    const stoppedMs = this.#allStopsMs();
    return this.#clock.now() - stoppedMs;
  }

  #allStopsMs(): number {
    return this.#stoppedMs + (this.#stoppedAt === undefined ? 0 : this.#env.now() - this.#stoppedAt);
  }

  /** Lets `expiryNow` catch up with the clock. */
  forget(): void {
    this.resume();
    this.#awakeAt = this.#env.now();
    this.#recent = [];
  }

  /** The time up to which leases have expired. It never goes back, and is never ahead of `now`. */
  expiryNow(): number {
    if (this.#stoppedAt !== undefined) return this.#expiredUpTo;
    return Math.max(this.#expiredUpTo, this.#clockBeforePauses() - this.#stoppedMs);
  }

  #clockBeforePauses(): number {
    const now = this.#env.now();
    const upTo = Math.min(now, this.#recent[0]?.beganAt ?? this.#awakeAt + this.#allowedMs);
    // A delay between two readings of the same clock would make the result jump by the length of that delay.
    return this.#clock === this.#env ? upTo : upTo + this.#clock.now() - now;
  }
}
