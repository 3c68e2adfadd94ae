/** Short plans for `direct` (mutant.ts). Each leaves out what its mutants do not need. */
import { Random } from "../random.ts";
import { drawChanges, type FaultClass, type MembershipPlan, type Plan, type WorkloadPlan } from "../swarm.ts";

type Direct = (plan: Plan) => Plan;
type Changes = Partial<Omit<Plan, "workload">> & {
  readonly workload?: Partial<Omit<WorkloadPlan, "mix">>;
  readonly mix?: Partial<WorkloadPlan["mix"]>;
};

const SHORT = {
  origin: "empty",
  members: 3,
  heartbeatMs: 100,
  electionMs: 500,
  distance: 0,
  safetyMs: 20_000,
  calmMs: 0,
  faultEveryMs: 1_500,
  faultLastsMs: 1_500,
  heals: false,
  losesMajority: false,
  membership: undefined,
  users: undefined,
} as const satisfies Changes;
const FEW_CLIENTS = { clients: 8, thinkMs: 250, watchers: 0, watchStreamMs: 8_000, leaseSeconds: 20 };

/** Three members with these faults alone. */
export function only(faults: readonly FaultClass[], { workload, mix, ...changes }: Changes = {}): Direct {
  return (plan) => ({
    ...plan,
    ...SHORT,
    faults,
    ...changes,
    workload: { ...plan.workload, ...FEW_CLIENTS, ...workload, mix: { ...plan.workload.mix, leaseGrant: 0, ...mix } },
  });
}

/** The membership changes all the time. */
export function changing(faults: readonly FaultClass[], changes: Partial<MembershipPlan> = {}): Direct {
  return (plan) => {
    const membership = { ...drawChanges(new Random(plan.seed)), everyMs: 200, moves: 0.1, strict: false, ...changes };
    return only(faults, { membership, faultEveryMs: 3_000 })(plan);
  };
}

export function compacting(faults: readonly FaultClass[], changes: Changes = {}): Direct {
  return only(faults, { compactionBatch: 1, mix: { put: 10, compact: 2.4, deleteRange: 4, oldRange: 6 }, ...changes });
}

/** Followers need entries that the leader no longer has. */
export const lagging = only(["farBehind"], {
  keepSegments: 1,
  segmentBytes: 4_096,
  windowEntries: 50,
  tinyLimits: false,
  faultEveryMs: 2_500,
  workload: { maxValueBytes: 100, thinkMs: 120 },
  mix: { put: 30, leaseGrant: 1 },
});
/** Entries change many keys, one per slice, while followers need snapshots. */
export const interruptedEntries = only(["defragment"], {
  sliceWork: 1,
  turnMs: 0.5,
  keepSegments: 1,
  segmentBytes: 4_096,
  windowEntries: 5,
  tinyLimits: false,
  compactionBatch: 1,
  flushMs: 20,
  storeFlushMs: 5,
  workload: { keys: 40, maxValueBytes: 2_000, thinkMs: 120, watchers: 1 },
  mix: { put: 30, txn: 8, deleteRange: 4, compact: 1, leaseGrant: 1, leaseRevoke: 0.5, leaseTimeToLive: 1 },
});
export const successions = only(["succession"], { safetyMs: 40_000, workload: { clients: 16, thinkMs: 800 } });
export const brokenPromises = only(["succession", "transfer", "crashAfterPromise"], { syncMs: 12 });
export const slowSyncs = only(["slowDisk", "powerLoss"], { syncMs: 12, tinyLimits: false, workload: { thinkMs: 60 } });
export const tornWrites = only(["crashAtBoundary", "crashLoop"], {
  segmentBytes: 4_096,
  workload: { maxValueBytes: 2_000, thinkMs: 100 },
  mix: { put: 30 },
});
export const lateReads = only(["succession", "delay", "reorder"], {
  meanLatencyMs: 8,
  workload: { clients: 16, thinkMs: 120, keys: 2 },
  mix: { range: 18, txn: 10 },
});
export const rewrites = compacting(["defragment", "storeTrap"], { faultEveryMs: 700, syncMs: 12 });
export const restartsWithLeases = only(["kill"], { workload: { keys: 40 }, mix: { leaseGrant: 1, put: 30 } });
export const manyWatches = compacting([], { members: 1, workload: { watchers: 3, watchesPerStream: 30 } });
