import { TURN_WORK } from "../../src/platform/scheduling/scheduler.ts";
import { DEFAULT_LIMITS, type Limits } from "../../src/server/config/limits.ts";
import { distanceMsOf, type Plan } from "./swarm.ts";

/** With a slower store, the few entries that SLOW_APPLY allows at a time would block the cluster for good. */
const QUICK_STORE_MS = 20;

const SLOW_APPLY = {
  raftCommittedBytes: 1,
  flushAtBytes: 500,
  stagedBytes: 2_000,
} satisfies Partial<Limits>;

/** Limits that are so small that a small workload reaches them. */
const TINY = {
  raftMessageBytes: 1,
  raftInflight: 1,
  raftInflightBytes: 400,
  // Has room for the proposals of all members. Above it, forwarded proposals are dropped and their callers time out.
  raftUncommittedBytes: 24_000,
  windowBytes: 1_000,
  pendingProposals: 10,
  submittedProposalBytes: 1_000,
  writeWindowCost: 8_000,
  pendingReads: 10,
  pendingHashes: 2,
  watchStreamBytes: 1_000,
  watchStreamResponses: 6,
  watchMergeFromResponses: 2,
  watchMergedBytes: 600,
  watchQueuedBytes: 3_000,
  watchSliceRevisions: 2,
  watchSliceBytes: 600,
  watchSliceWork: 50,
  watchEventWatchers: 2,
  watchRevisionMatches: 100,
  watchRevisionEvents: 3,
  watchPartBytes: 100,
  watchSliceWatchers: 2,
  watchSliceKeyRevisions: 2,
  // Together with the tiny requests of cluster.ts, fragments have 400 bytes.
  watchFragmentOverheadBytes: -2_600,
  leaseExpiriesPerScan: 5,
  leaseRevokesInFlight: 1,
} satisfies Partial<Limits>;

/** Whether a store that hangs soon blocks the apply of entries. */
export function stallsApply({ tinyLimits, membership, storeFlushMs, slowLeaders }: Plan): boolean {
  if (tinyLimits || slowLeaders !== undefined) return true;
  return membership?.slowApply === true && storeFlushMs <= QUICK_STORE_MS;
}

/** What happens within minutes. */
const OFTEN = {
  leaseCheckpointScanMs: 200,
} satisfies Partial<Limits>;

/** The limits of every member of the run. */
export function limitsOfPlan(plan: Plan): Limits {
  // A renewal must be able to remove a checkpoint before the next one is due, which takes three round trips.
  const leaseCheckpointSeconds = 1 + Math.ceil((6 * distanceMsOf(plan)) / 1_000);
  return {
    ...DEFAULT_LIMITS,
    ...OFTEN,
    leaseCheckpointSeconds,
    ...(stallsApply(plan) && SLOW_APPLY),
    ...(plan.tinyLimits && TINY),
    ...(plan.sliceWork !== undefined && { applySliceWork: plan.sliceWork }),
  };
}

/** Without a budget, a turn applies one slice of one entry, and continues one waiting job. */
export function turnWorkOf(plan: Plan): number {
  return stallsApply(plan) || plan.sliceWork !== undefined ? 0 : TURN_WORK;
}

export function expiriesPerSecond(plan: Plan): number {
  const { leaseExpiriesPerScan, leaseScanMs } = limitsOfPlan(plan);
  return (leaseExpiriesPerScan * 1000) / leaseScanMs;
}
