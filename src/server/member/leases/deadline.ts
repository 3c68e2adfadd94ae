import type { Queued } from "../../../platform/due-queue.ts";
import type { Lease } from "../../state/machine.ts";

/** What the leader knows about the time of one lease. */
export interface Deadline extends Queued {
  readonly id: bigint;
  /** The time-to-live after a renewal. */
  readonly ttlMs: number;
  /** In milliseconds of the time of the leases (pauses.ts). */
  expiresAt: number;
  /** The lease is not revoked before this time, because a revoke is in flight or waits for its retry (expiryNow()). */
  retryAt: number;
  /** Renewals that have arrived in time and wait for this member. Meanwhile the lease does not expire. */
  renewals: number;
  /** The number of the last checkpoint that the log may still get. 0 if a later entry has certainly removed it. */
  checkpoint: number;
}

/**
 * The time-to-live that every leader gives a lease. The minimum of one leader is not promised, because the next leader may have a
 * lower one. No minimum is below a second, and a grant through etcd can put less than that into the log.
 */
export function promisedSeconds({ ttlSeconds }: Lease): number {
  return Math.max(ttlSeconds, 1);
}

export function hasExpired({ expiresAt, renewals }: Deadline, now: number): boolean {
  return now >= expiresAt && renewals === 0;
}

/** Counts the time-to-live anew. */
export function restart(deadline: Deadline, now: number): void {
  deadline.expiresAt = Math.max(deadline.expiresAt, now + deadline.ttlMs);
}
