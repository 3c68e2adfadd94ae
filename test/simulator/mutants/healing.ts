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
];
