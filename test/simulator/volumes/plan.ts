import { majority } from "../../../raft/quorum.ts";
import { Random } from "../random.ts";

export const MIB = 2 ** 20;
/** A member with this much free space certainly has room, whatever reserve it keeps. */
export const ROOMY_BYTES = 256 * MIB;
/** A member with no more than this is certainly full. */
export const FULL_BYTES = 8 * MIB;
/** About the reserve of a member. With a little more free space than this, the writes of a run fill the rest. */
const RESERVE_BYTES = 24 * MIB;

/** Members are counted from 0: first the voters, then the replicas. */
export interface VolumePlan {
  readonly voters: number;
  readonly replicas: number;
  /** All members have --auto-compaction-before-quota. */
  readonly compacts: boolean;
  readonly volumes: readonly { readonly members: readonly number[]; readonly sizeBytes: number }[];
  readonly episodes: readonly Episode[];
}

export interface Episode {
  /** For each volume, the space that a neighbour leaves. Undefined: there is no neighbour. */
  readonly leftBytes: readonly (number | undefined)[];
  /** The neighbours stay for only a few seconds. */
  readonly isBrief: boolean;
  /** A member that is silent for the whole episode, or that restarts in the middle of it. */
  readonly fault: { readonly member: number; readonly kind: "down" | "partitioned" | "restart" } | undefined;
}

export function drawVolumePlan(seed: string): VolumePlan {
  const random = new Random(seed).split("volumes");
  const [voters, replicas] = [random.pick([1, 2, 3, 3, 3, 3, 5]), random.pick([0, 0, 1])];
  const groups: number[][] = [];
  for (let member = 0; member < voters + replicas; member++) {
    if (groups.length > 0 && random.chance(0.25)) random.pick(groups).push(member);
    else groups.push([member]);
  }
  // The small volumes stay small, so a majority needs large ones.
  let dispensable = voters - majority(voters);
  const volumes = groups.map((members) => {
    const ownVoters = members.filter((member) => member < voters).length;
    if (ownVoters > dispensable || random.chance(0.7))
      return { members, sizeBytes: Math.round(random.logReal(2 * ROOMY_BYTES, 8_192 * MIB)) };
    dispensable -= ownVoters;
    return { members, sizeBytes: nearReserve(random) };
  });
  const episodes = Array.from({ length: 3 }, () => drawEpisode(random, volumes.length, voters + replicas));
  return { voters, replicas, compacts: random.chance(0.6), volumes, episodes };
}

function drawEpisode(random: Random, volumes: number, members: number): Episode {
  const certain = random.below(volumes);
  const leftBytes = Array.from({ length: volumes }, (_, volume) =>
    volume === certain || random.chance(0.25) ? random.pick([0, MIB, FULL_BYTES, nearReserve(random)]) : undefined,
  );
  const fault = { member: random.below(members), kind: random.pick(["down", "partitioned", "restart"] as const) };
  return { leftBytes, isBrief: random.chance(0.2), fault: random.chance(0.6) ? fault : undefined };
}

const nearReserve = (random: Random): number => RESERVE_BYTES + Math.round(random.logReal(MIB / 32, MIB));
