import type { Plan } from "../swarm.ts";
import type { Mutant } from "./mutant.ts";

function healing(plan: Plan): Plan {
  return {
    ...plan,
    heals: true,
    faults: [...new Set([...plan.faults, "lostDisk", "storeDamage", "isolate"] as const)],
  };
}

/** Members that replace their damaged data. */
export const healingMutants: readonly Mutant[] = [
  {
    name: "healed-without-a-new-entry",
    file: "src/member/healing/donor.ts",
    from: `await replica.propose({ clusterMemberAttrSet: { memberID: replica.memberId, memberAttributes } });`,
    to: `void memberAttributes;`,
    why: "The state of a donor that is behind lacks entries that the healed member has acknowledged.",
    seenBy: ["durability"],
    direct: healing,
  },
  {
    name: "the-donor-dies",
    file: "storage/store/segment-store.ts",
    from: `(error) => this.#copyFailed(error)),`,
    to: `(error) => this.#failed(error)),`,
    why: "A member that meets damage while it sends its state stops, although the receiver is down already.",
    seenBy: ["store"],
    direct: (plan) => ({ ...withFaults(plan, "lostDisk", "secondFault"), scrubMs: 0 }),
  },
  {
    name: "damaged-members-give-nothing",
    file: "src/member/healing/healing.ts",
    from: `repair.isDisputed ? undefined :`,
    to: `repair.isDisputed || repair.hasLostRows ? undefined :`,
    why: "Members that are all damaged wait for each other, although each revision has an intact copy.",
    seenBy: ["liveness"],
    direct: (plan) => withFaults(plan, "damageEverywhere"),
  },
];

function withFaults(plan: Plan, ...faults: Plan["faults"]): Plan {
  return { ...plan, heals: true, members: 3, membership: undefined, faults };
}
