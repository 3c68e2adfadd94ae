import type { Episode as LastingEpisode } from "./lasting/plan.ts";
import { Random } from "./random.ts";
import type { Episode } from "./slow-leader.ts";

/**
 * The possible faults. Each run enables a random subset, because most bugs need some faults and the absence of others.
 */
export const FAULT_CLASSES = [
  "drop",
  "duplicate",
  "reorder",
  "delay",
  "isolate",
  "split",
  "oneWay",
  "partial",
  "bridge",
  "flapping",
  "clientLinks",
  "powerLoss",
  "kill",
  "crashAtBoundary",
  "crashAfterPromise",
  "stop",
  "pause",
  "blockedLoop",
  "clockJump",
  "slowDisk",
  "stalledDisk",
  "failingSync",
  "diskFull",
  "logDamage",
  "logRot",
  "storeDamage",
  "lostDisk",
  "farBehind",
  "transfer",
  "succession",
  "lastTransfer",
  "crashLoop",
  "slowStore",
  "starved",
  "lastVoter",
  "defragment",
  "storeTrap",
  "storeRot",
  "damageEverywhere",
  "secondFault",
] as const;
export type FaultClass = (typeof FAULT_CLASSES)[number];

/** A fault that rarely happens by chance when others are enabled has its own probability. */
const OWN_SHARE: Readonly<Partial<Record<FaultClass, number>>> = {
  succession: 0.5,
  lastTransfer: 0.5,
  crashLoop: 0.3,
  slowStore: 0.25,
  starved: 0.25,
  lastVoter: 0.5,
  defragment: 0.7,
  storeTrap: 0.35,
  storeRot: 0.15,
  damageEverywhere: 0.5,
  secondFault: 0.7,
};

/** The usual relative weight of each kind of operation. */
const WEIGHTS = {
  put: 10,
  range: 6,
  serializableRange: 3,
  oldRange: 2,
  deleteRange: 2,
  txn: 5,
  compact: 0.8,
  leaseGrant: 1,
  leaseRevoke: 0.3,
  leaseKeepAlive: 1,
  leaseTimeToLive: 0.5,
  leaseLeases: 0.2,
  hashKv: 0.6,
  status: 0.3,
  members: 0.3,
};
export type OperationKind = keyof typeof WEIGHTS;
export const OPERATION_KINDS = Object.keys(WEIGHTS) as readonly OperationKind[];

const LEASE_KINDS = ["leaseGrant", "leaseKeepAlive", "leaseTimeToLive"] as const satisfies OperationKind[];

/** How the first members get their data. origin.ts describes each way. */
export type Origin = "empty" | "restored" | "adopted" | "forced";

/** The functions that draw the fields describe them. */
export type WorkloadPlan = ReturnType<typeof drawWorkload>;
export type MembershipPlan = ReturnType<typeof drawChanges>;
export type StorePlan = ReturnType<typeof drawStore>;

export type StrandedLeaders = { readonly leaders: number; readonly learners: number };

export interface Plan extends Readonly<ReturnType<typeof drawCluster>> {
  readonly store: StorePlan;
  /** These happen one after the other, instead of `faults` and for as long as they take. */
  readonly slowLeaders?: readonly Episode[] | undefined;
  /** The work of one slice of an entry, which then takes a turn (sliced-entries.ts). */
  readonly sliceWork?: number;
  /** Leaders are partitioned with their learners, for as long as that takes (stranded-leader.ts). */
  readonly strandedLeaders?: StrandedLeaders;
  /** After `faults`, these faults last until the other members have served without a repair (lasting/). */
  readonly lasting?: readonly LastingEpisode[];
  /** The clients of rare-requests.ts take part. */
  readonly rareRequests?: boolean;
  /** Each process gets one of these as its --leader-priority (roles.ts). */
  readonly priorities?: readonly number[];
  /** The probability that a step of the operator makes a member a replica. */
  readonly demotes?: number;
}

/** One in this many plans is a long one. */
const LONG_ONE_IN = 10;

export function drawPlan(seed: string): Plan {
  const plan = withDistance(drawOrigin(drawShort(seed)), new Random(seed).split("distance"));
  const random = new Random(seed).split("long plan");
  return random.chance(1 / LONG_ONE_IN) ? prolong(plan, random) : plan;
}

/**
 * Tiny limits allow one entry per round trip, which is less than the clients of distant members write. A request at a follower
 * may wait for four reads or writes of four messages each, and must still end within the request timeout (G-6).
 */
export function distanceMsOf({ tinyLimits, distance, electionMs, meanLatencyMs }: Plan): number {
  if (tinyLimits) return 0;
  return Math.min(distance * (electionMs - 3 * meanLatencyMs), (5_000 + 2 * electionMs) / 17);
}

function withDistance(plan: Plan, random: Random): Plan {
  if (plan.tinyLimits || !random.chance(0.25)) return plan;
  const slower = random.pick([1, 1, 3]);
  const distance = random.real(0.05, 0.5);
  return { ...plan, heartbeatMs: slower * plan.heartbeatMs, electionMs: slower * plan.electionMs, distance };
}

/**
 * Ten minutes to an hour with little activity: long leases, progress notifications every ten minutes, clocks that drift
 * far apart, members that are down for minutes, and many elections.
 */
function prolong(plan: Plan, random: Random): Plan {
  const clients = random.pick([2, 3, 5]);
  return {
    ...plan,
    membership: plan.membership && { ...plan.membership, everyMs: 20 * plan.membership.everyMs },
    users: plan.users && { everyMs: 20 * plan.users.everyMs },
    archive: plan.archive && { ...plan.archive, intervalMs: 5_000, retentionMs: 20 * plan.archive.retentionMs },
    safetyMs: random.logReal(10, 60) * 60_000,
    faultEveryMs: random.logReal(6_000, 120_000),
    faultLastsMs: random.logReal(1_000, 120_000),
    progressNotifyMs: random.pick([60_000, 600_000]),
    // Each start reads the whole log, and there can be hundreds.
    keepSegments: Math.max(1, plan.keepSegments),
    workload: {
      ...plan.workload,
      clients,
      thinkMs: random.logReal(1_000, 8_000) * Math.max(1, clients / 3),
      watchStreamMs: random.pick([60_000, 1_800_000]),
      leaseSeconds: random.pick([20, 120, 600]),
    },
  };
}

function drawShort(seed: string): Plan {
  const plan = drawCluster(seed);
  return { ...plan, store: drawStore(new Random(seed).split("store"), plan.workload) };
}

/**
 * The settings of the state stores, which storage/store/segment-store.ts describes. The sizes are multiples of a usual row,
 * so that each plan has many blocks and segments.
 */
function drawStore(random: Random, { maxValueBytes }: WorkloadPlan) {
  const rows = (...counts: number[]): number => random.pick(counts) * (30 + maxValueBytes / 4);
  return {
    blockBytes: rows(1, 3, 10),
    writeBytes: rows(2, 10, 1_000),
    segmentBytes: rows(5, 20, 20, 100),
    cacheBytes: random.pick([0, 32 << 10, 1 << 20]),
    loadBytes: rows(20, 100, 1_000),
    minSaving: random.pick([0, 1 / 8, 1]),
    /** The probability that a read of many rows seems slow when it looks at the clock. It then stops blocking the event loop. */
    slowReads: random.pick([0, 0.1, 0.7]),
  };
}

function drawCluster(seed: string) {
  const random = new Random(seed).split("plan");
  const share = random.pick([0, 0.1, 0.2, 0.2, 0.3, 0.3, 0.5, 0.8]);
  const later = new Random(seed).split("later faults");
  const faults = FAULT_CLASSES.filter((kind) => {
    const own = OWN_SHARE[kind];
    return own === undefined ? random.chance(share) : later.chance(own);
  });
  const tinyLimits = random.chance(0.3);
  const clients = random.pick([2, 4, 8, 16]);
  const heartbeatMs = random.pick([50, 100, 100, 100]);
  return {
    seed,
    origin: "empty" as Origin,
    members: random.weighted([
      [1, 1],
      [6, 3],
      [2, 5],
      [1, 7],
    ]),
    heartbeatMs,
    electionMs: heartbeatMs * random.pick([5, 10, 10]),
    preVote: random.chance(0.8),
    /** After the faults, clients continue for this time, in which no request may time out. */
    calmMs: random.chance(0.4) ? 18_000 + 15 * heartbeatMs * 10 : 0,
    /** The simulated time with faults. */
    safetyMs: random.pick([20_000, 40_000, 60_000, 120_000]),
    meanLatencyMs: random.logReal(0.2, 8),
    /** The share of an election timeout that a message between two members takes in addition. See `distanceMsOf`. */
    distance: 0,
    syncMs: random.logReal(0.3, 12),
    /**
     * The mean time of a flush of the state store. It determines how much is staged meanwhile, and how much a start has
     * to apply again. With tiny limits, the next entries wait for the flush of the last few.
     */
    storeFlushMs: random.split("store flush").logReal(0.3, tinyLimits ? 20 : 300),
    /** The duration of one turn of a member's event loop. The longer it is, the more happens between the turns of a task. */
    turnMs: random.pick([0.02, 0.02, 0.5, 2]),
    /** Machine clocks are too fast or too slow by up to this part. */
    drift: random.pick([0, 0.001, 0.05]),
    /** The probability that senders learn of lost messages. */
    tellsLoss: random.pick([0, 0.5, 1]),
    faults: faults as readonly FaultClass[],
    /** The mean time between two faults of a class, and the longest duration of one. */
    faultEveryMs: random.logReal(400, 15_000),
    faultLastsMs: random.logReal(500, 15_000),
    tinyLimits,
    segmentBytes: tinyLimits ? 4_096 : random.pick([4_096, 16_384, 65_536]),
    /** If it is 0, the log is never cut. */
    keepSegments: random.split("segments kept").pick([0, 1, 1, 2, 3]),
    windowEntries: tinyLimits ? 5 : random.pick([50, 1_000]),
    flushMs: random.pick([1, 100, 1_500]),
    compactionBatch: random.pick([1, 10, 1_000]),
    /** The number of keys that a range reads in one turn. */
    readSliceKeys: random.pick([1, 3, 1_000]),
    progressNotifyMs: random.pick([100, 1_000, 600_000]),
    /** Leaders store the remaining time of leases, far more often than usual. */
    leaseCheckpoints: random.split("lease checkpoints").chance(0.2),
    /** Members run with --heal, so they return after damage to their disks. */
    heals: random.split("healing").chance(0.4),
    /** At the end, a majority loses its disks and bootstraps the cluster again (quorum-loss.ts). */
    losesMajority: random.split("lost majority").chance(0.4),
    /** Their pause between two passes of the scrub. */
    scrubMs: random.split("scrub").pick([0, 2_000, 20_000]),
    workload: drawWorkload(random, clients),
    membership: drawMembership(new Random(seed).split("membership")),
    users: drawUsers(new Random(seed).split("users")),
    archive: drawArchive(new Random(seed).split("archive")),
  };
}

function drawWorkload(random: Random, clients: number) {
  return {
    clients,
    /**
     * The mean pause of a client between two operations. Many slow clients send as many requests as few fast ones, and leave
     * more unfinished ones at a disconnected leader.
     */
    thinkMs: random.logReal(30, 1_000) * Math.max(1, clients / 4),
    keys: random.pick([2, 8, 40]),
    maxValueBytes: random.pick([8, 100, 2_000]),
    /** The relative weights of the kinds of operations. 0 disables a kind. */
    mix: drawMix(random),
    watchers: random.between(0, 3),
    /** The most watches that a watcher has on its stream. */
    watchesPerStream: random.split("watches per stream").chance(0.1) ? 30 : 4,
    /** The longest time that a watcher uses the same member. Its other pauses are in proportion. */
    watchStreamMs: 8_000,
    keepAlives: random.chance(0.7),
    /** The longest time-to-live that clients request. The pauses of clients that renew leases are in proportion. */
    leaseSeconds: 20,
  };
}

/** One plan in five starts with data. Most of those start with one member, and grow. */
function drawOrigin(plan: Plan): Plan {
  const random = new Random(plan.seed).split("origin");
  if (!random.chance(0.2)) return plan;
  const origin = random.pick(["restored", "adopted", "forced"] as const);
  return origin === "forced" || random.chance(0.7) ? growingFrom(origin, plan) : { ...plan, origin };
}

/** Changes the plan to a cluster that starts with one member, and grows to five. */
export function growingFrom(origin: Origin, plan: Plan): Plan {
  const membership = plan.membership ?? drawChanges(new Random(plan.seed).split("growth"));
  return { ...plan, origin, members: 1, membership: { ...membership, sizes: [5, 3, 5] } };
}

/** Users, roles and permissions change during the run, with this mean pause. */
function drawUsers(random: Random) {
  return random.chance(0.25) ? { everyMs: random.logReal(30, 3_000) } : undefined;
}

/** Members run with --archive. `faultShare` is the probability that a call to it has a fault. */
function drawArchive(random: Random) {
  if (!random.chance(0.3)) return undefined;
  const [intervalMs, retentionMs] = [random.pick([300, 1_000, 5_000]), random.pick([10_000, 40_000, 3_600_000])];
  return { intervalMs, retentionMs, faultShare: random.pick([0, 0.05, 0.3]) };
}

function drawMembership(random: Random): MembershipPlan | undefined {
  return random.chance(0.4) ? drawChanges(random) : undefined;
}

/** Members are added, promoted, moved and removed during the run. */
export function drawChanges(random: Random) {
  return {
    /** The mean pause of the operator between two steps. */
    everyMs: random.logReal(60, 4_000),
    /** The probability that a step is two changes at the same time, at two members. */
    pairs: random.pick([0, 0.3, 0.7]),
    /** The probability that a step gives a member another address. Every cluster can bear that. */
    moves: random.pick([0.1, 0.5]),
    /** The probability that a step promotes a learner, if there is one. If it is low, learners stay for long. */
    promotes: random.pick([0.5, 0.5, 0.05]),
    /** --strict-reconfig-check */
    strict: random.chance(0.25),
    maxLearners: random.pick([1, 2]),
    /** The numbers of voters that the operator aims at, one after the other. */
    sizes: random.pick([
      [3, 5, 3, 1],
      [3, 1, 2, 4, 3],
      [5, 3, 5, 7],
      [4, 2, 4, 2],
      [1, 2, 3, 2],
    ]),
    /** Members apply one entry per turn, and often wait for their stores. So committed entries may stay unapplied for long. */
    slowApply: random.chance(0.5),
  };
}

function drawMix(random: Random): Record<OperationKind, number> {
  const weights = { ...WEIGHTS };
  for (const kind of OPERATION_KINDS) {
    if (kind !== "put" && kind !== "range" && random.chance(0.25)) weights[kind] = 0;
    else weights[kind] *= random.logReal(0.3, 3);
  }
  // Enough leases that several expire together, and that each is requested while it expires.
  if (random.split("leases").chance(0.2)) for (const kind of LEASE_KINDS) weights[kind] *= 8;
  return weights;
}

/** Describes the plan in one readable block. */
export function describePlan(plan: Plan): string {
  const { workload, faults, membership, users, archive, store, strandedLeaders, lasting, ...rest } = plan;
  const { mix, ...clients } = workload;
  const line = (record: object): string =>
    Object.entries(record)
      .map(([name, value]) => `${name}=${typeof value === "number" ? Number(value.toPrecision(3)) : value}`)
      .join(" ");
  return [
    `plan      ${line(rest)}`,
    `store     ${line(store)}`,
    `workload  ${line(clients)}`,
    `mix       ${line(mix)}`,
    `members   ${membership === undefined ? "stay" : line(membership)}`,
    ...(strandedLeaders === undefined ? [] : [`stranded  ${line(strandedLeaders)}`]),
    ...(lasting ?? []).map((episode) => `lasting   ${episode.map((fault) => fault.join(": ")).join(", ")}`),
    `users     ${users === undefined ? "none" : line(users)}`,
    `archive   ${archive === undefined ? "none" : line(archive)}`,
    `faults    ${faults.length === 0 ? "none" : faults.join(" ")}`,
  ].join("\n");
}
