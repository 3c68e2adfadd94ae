import type { Plan } from "../swarm.ts";
import type { Mutant } from "./mutant.ts";

function losingMajority(plan: Plan): Plan {
  return { ...plan, losesMajority: true, members: Math.max(3, plan.members), membership: undefined, faults: [] };
}

/** Clusters that are bootstrapped twice with the same settings. */
export const timelineMutants: readonly Mutant[] = [
  {
    name: "timelines-mix",
    file: "src/server/peer/timeline-claim.ts",
    from: `other === undefined || own === other;`,
    to: `other === undefined || isClaim(other);`,
    why: "A member with its old data follows the leader of members that have bootstrapped the cluster again, or leads them.",
    seenBy: ["timelines"],
    scenario: ["simulator/schedules/members", "stays out of a cluster that was bootstrapped again"],
    direct: losingMajority,
  },
  {
    name: "old-data-takes-any-timeline-id",
    file: "src/server/member/timeline/timeline-keeper.ts",
    from: `isOpen && isSameTimeline(own, report)`,
    to: `isOpen && report.claim !== NEW`,
    why: "A member whose data is older than timeline ids joins a cluster that was bootstrapped again.",
    seenBy: ["timelines"],
    scenario: ["simulator/schedules/members", "stays out of a cluster that was bootstrapped again"],
    direct: losingMajority,
  },
];
