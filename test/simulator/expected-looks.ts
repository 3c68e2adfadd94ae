/**
 * The minimum number of checks per seed, on average: about a tenth of the numbers of long runs. With fewer checks, a
 * run without failures proves little, because a checker is missing or sees almost nothing. 0 means at least one check
 * in the whole run.
 */
export const EXPECTED_LOOKS: Readonly<Record<string, number>> = {
  "answers-permitted: reads": 0.5,
  // Only some plans have an archive, so this must not count as a common check (summary.ts).
  "archive: entries": 9,
  "archive: removals": 0.5,
  "archive: revisions restored": 0.08,
  "commit: handed out": 100,
  "commit: leaders' own": 40,
  "durability: acknowledgements": 200,
  "durability: entries found again": 600,
  "durability: majorities of disks": 40,
  "durability: members in the end": 0.2,
  "durability: restarts": 3,
  "general-linearizability: keys": 1,
  "general-linearizability: operations": 90,
  "hash-kv: hashes": 0.8,
  "hash-kv: hashes after a compaction": 0.5,
  "headers: answers": 70,
  "headers: of watches": 40,
  "headers: revisions in order": 70,
  "headers: terms in order": 70,
  "leader-per-term: leaders": 1,
  "leader-per-term: majorities": 1,
  "leader-per-term: votes": 10,
  "lease-lists: lists": 0.4,
  "lease-lists: lists in order": 0.3,
  "leases: ended in time": 2,
  "leases: expired": 2,
  "leases: keep-alives": 8,
  "leases: leases": 2,
  "leases: times to live": 1,
  "linearizability: reads": 20,
  "linearizability: reads at old revisions": 1,
  "linearizability: refused": 70,
  "linearizability: txns": 4,
  "linearizability: unknown, never happened": 1,
  "linearizability: unknown, placed": 0.5,
  "linearizability: writes": 20,
  "liveness: looks at a quorum with a leader": 10,
  "log-matching: changes": 1,
  "log-matching: commits": 100,
  "log-matching: elections": 1,
  "log-matching: log entries": 700,
  "members: changes": 1,
  "members: linearizable lists": 1,
  "members: lists": 1,
  "members: promotions": 0,
  "permissions: decisions": 5,
  "permissions: denied": 1,
  "progress: answered after healing": 30,
  "revisions: changes": 20,
  "revisions: entries": 40,
  "serializable: reads": 9,
  "slices: crashes within an entry": 0,
  "slices: flushes within an entry": 0,
  "slices: leaderships lost within an entry": 0,
  "state-hash: applied": 100,
  "state-hash: hashes": 200,
  "state-hash: hashes compared": 100,
  "status: answers": 1,
  "status: in order": 1,
  "status: leaders named": 0.5,
  "store: crashes during a compaction": 0,
  "store: crashes during a flush": 0.5,
  "store: crashes during a load": 0,
  "store: crashes during a replacement": 0,
  "store: crashes during a rewrite": 0,
  "store: crashes during a snapshot": 0,
  "store: crashes during a start": 0,
  "store: errors during a flush": 0.2,
  "store: errors during a load": 0,
  "store: errors during a rewrite": 0,
  "store: reads that waited for the disk": 3,
  "store: rewrites": 0.4,
  "store: rewrites of segments that are still read": 0.05,
  "store: rows dropped during a rewrite": 0,
  "store: rows read": 400,
  "store: segment files received": 0.05,
  "store: segments created": 2,
  "store: segments removed": 0.7,
  "store: stores found again": 4,
  "watch: catch-up watches": 3,
  "watch: complete at the end": 0.3,
  "watch: events": 40,
  "watch: events with prev_kv": 20,
  "watch: fragments": 0,
  "watch: overtaken by compaction": 0.5,
  "watch: progress": 10,
  "watch: progress told at the end": 0.2,
  "watch: watches": 5,
};

export const EXPECTED_OF_RARE_REQUESTS = {
  "leader-moves: moves": 0.04,
  "leader-moves: refused by followers": 0.04,
  "leader-moves: targets refused": 0.04,
  "linearizability: alarm requests": 0.2,
  "linearizability: partly serializable txns": 0.3,
  "linearizability: refused by an alarm": 0.2,
  "linearizability: txns with only conditions": 0.2,
};

export const EXPECTED_OF_STRANDED_LEADERS = {
  "stranded leader: reads at its learners": 0,
  "stranded leader: requests that need a majority": 0,
  "stranded leader: step-downs": 0,
};

export const EXPECTED_OF_LASTING_FAULTS = {
  "lasting faults: majorities that serve": 0,
  "lasting faults: members that are not ready": 0,
};

export const EXPECTED_OF_ROLES = {
  "priorities: handovers": 0,
  "replicas: serving after the faults": 0,
};

/** The same for a campaign, in which worker.ts adds those parts to some plans. */
export const EXPECTED_OF_CAMPAIGN = {
  ...EXPECTED_LOOKS,
  ...EXPECTED_OF_LASTING_FAULTS,
  ...EXPECTED_OF_RARE_REQUESTS,
  ...EXPECTED_OF_ROLES,
  ...EXPECTED_OF_STRANDED_LEADERS,
};

/** The same for runs with members of the released version, which have no users, no archive and no tiny slices. */
export const EXPECTED_WITH_RELEASED: Readonly<Record<string, number>> = Object.fromEntries(
  Object.entries(EXPECTED_LOOKS).filter(([name]) => !/permi|archive|slices/.test(name)),
);
