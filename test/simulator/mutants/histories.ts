import type { Plan } from "../swarm.ts";
import type { Mutant } from "./mutant.ts";

function losingMajority(plan: Plan): Plan {
  return { ...plan, losesMajority: true, members: Math.max(3, plan.members), membership: undefined, faults: [] };
}

/** Clusters that are founded twice with the same settings. */
export const historyMutants: readonly Mutant[] = [
  {
    name: "histories-mix",
    file: "src/server/peer/history-claim.ts",
    from: `other === undefined || own === other;`,
    to: `other === undefined || isClaim(other);`,
    why: "A member with its old data follows the leader of members that have founded the cluster again, or leads them.",
    seenBy: ["histories"],
    scenario: ["simulator/schedules/members", "stays out of a cluster that was founded again"],
    direct: losingMajority,
  },
  {
    name: "old-data-takes-any-history-id",
    file: "src/server/member/lifecycle/history/history-keeper.ts",
    from: `isOpen && isSameHistory(own, report)`,
    to: `isOpen && report.claim !== NEW`,
    why: "A member whose data is older than history ids joins a cluster that was founded again.",
    seenBy: ["histories"],
    scenario: ["simulator/schedules/members", "stays out of a cluster that was founded again"],
    direct: losingMajority,
  },
];
