/** Plans in which a minority keeps its faults. */
import { Random } from "../random.ts";
import type { FaultClass, Plan } from "../swarm.ts";
import { LASTING_FAULTS, type LastingFault } from "./faults.ts";

/** The faults that begin at the same time, each at another member. */
export type Episode = readonly (readonly [victim: "leader" | "follower", fault: LastingFault])[];

/** One plan in this many has lasting faults. */
const ONE_IN = 10;
const EPISODES = 3;
/** These can take a member out of the run, so the rest would not be a majority. */
const DAMAGE: readonly FaultClass[] = [
  "logDamage",
  "logRot",
  "storeDamage",
  "storeRot",
  "lostDisk",
  "damageEverywhere",
];

export function sometimesWithLastingFaults(plan: Plan): Plan {
  return new Random(plan.seed).split("has lasting faults").chance(1 / ONE_IN) ? withLastingFaults(plan) : plan;
}

/** The first episode begins in the state that the random faults leave behind. */
export function withLastingFaults(plan: Plan): Plan {
  const random = new Random(plan.seed).split("lasting faults");
  const members = random.pick([3, 3, 5]);
  const drawEpisode = (): Episode => {
    const first = [random.chance(0.6) ? "leader" : "follower", random.pick(LASTING_FAULTS)] as const;
    return members === 5 && random.chance(0.7) ? [first, ["follower", random.pick(LASTING_FAULTS)]] : [first];
  };
  return {
    ...withEpisodes(plan, members, Array.from({ length: EPISODES }, drawEpisode)),
    faults: plan.faults.filter((fault) => !DAMAGE.includes(fault)),
    safetyMs: random.real(3_000, 15_000),
    ...(random.chance(0.3) && { priorities: [0, 1, 2, 3] }),
  };
}

/** A plan with the default timeouts and limits, and without random faults. */
export function withEpisodes(plan: Plan, members: number, lasting: readonly Episode[]): Plan {
  return {
    ...plan,
    lasting,
    members,
    faults: [],
    safetyMs: 0,
    calmMs: 0,
    heartbeatMs: 100,
    electionMs: 1_000,
    // Without it, Raft lets any member that misses its leader raise the term.
    preVote: true,
    tinyLimits: false,
    windowEntries: Math.max(plan.windowEntries, 50),
    distance: Math.min(plan.distance, 0.05),
    origin: "empty",
    membership: undefined,
    users: undefined,
    archive: undefined,
    losesMajority: false,
    workload: { ...plan.workload, clients: 2, thinkMs: 1_000, watchStreamMs: 8_000, leaseSeconds: 5 },
  };
}
