import type { Queued } from "../../../platform/due-queue.ts";

/** What the leader knows about the time of one lease. */
export interface Deadline extends Queued {
  readonly id: bigint;
  /** The time-to-live after a renewal. */
  readonly ttlMs: number;
  /** env.now() milliseconds. */
  expiresAt: number;
  /** The lease is not revoked before this time, because a revoke is in flight or waits for its retry (expiryNow()). */
  retryAt: number;
  /** Renewals that have arrived in time and wait for this member. Meanwhile the lease does not expire. */
  renewals: number;
  /** The number of the last checkpoint that the log may still get. 0 if a later entry has certainly removed it. */
  checkpoint: number;
}

export function hasExpired({ expiresAt, renewals }: Deadline, now: number): boolean {
  return now >= expiresAt && renewals === 0;
}

/** Counts the time-to-live anew. */
export function restart(deadline: Deadline, now: number): void {
  deadline.expiresAt = Math.max(deadline.expiresAt, now + deadline.ttlMs);
}
