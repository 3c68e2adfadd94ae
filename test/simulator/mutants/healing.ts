import type { Plan } from "../swarm.ts";
import type { Mutant } from "./mutant.ts";
import { only } from "./plans.ts";

/** Members that replace their damaged data. */
export const healingMutants: readonly Mutant[] = [
  {
    name: "healed-without-a-new-entry",
    file: "src/server/member/repair/donor.ts",
    from: `await replicator.propose({ clusterMemberAttrSet: announcementOf(replicator) });`,
    to: `void announcementOf;`,
    why: "The state of a donor that is behind lacks entries that the healed member has acknowledged.",
    seenBy: ["durability"],
    scenario: ["simulator/schedules/members", "does not heal from a donor that lacks a write"],
    direct: only(["lostDisk", "isolate", "slowDisk"], { heals: true, faultEveryMs: 1_000, syncMs: 12 }),
  },
  {
    name: "the-donor-dies",
    file: "storage/store/segment-store.ts",
    from: `(error) => this.#copyFailed(error)),`,
    to: `(error) => this.#failed(error)),`,
    why: "A member that meets damage while it sends its state stops, although the receiver is down already.",
    seenBy: ["store"],
    scenario: ["storage/transfer", "a damaged block is not sent, and its store goes on"],
    direct: only(["lostDisk", "secondFault"], {
      heals: true,
      scrubMs: 0,
      flushMs: 1,
      faultEveryMs: 400,
      workload: { thinkMs: 1_000 },
      mix: { compact: 0 },
    }),
  },
  {
    name: "damaged-members-give-nothing",
    file: "src/server/lifecycle/healing.ts",
    from: `repair.isDisputed ? undefined :`,
    to: `repair.isDisputed || repair.hasLostRows ? undefined :`,
    why: "Members that are all damaged wait for each other, although each revision has an intact copy.",
    seenBy: ["liveness"],
    scenario: "harms no data",
    direct: (plan) => withFaults(plan, "damageEverywhere"),
  },
];

function withFaults(plan: Plan, ...faults: Plan["faults"]): Plan {
  return { ...plan, heals: true, members: 3, membership: undefined, faults };
}
