import { type Episode, withEpisodes } from "../lasting/plan.ts";
import type { Plan } from "../swarm.ts";
import type { Mutant } from "./mutant.ts";

/** Mistakes that do harm only while a fault lasts. */
export const lastingMutants: readonly Mutant[] = [
  {
    name: "campaign-without-pre-vote",
    file: "raft/election.ts",
    from: "if (raft.config.preVote && !transfer) askForPrevotes(raft);",
    to: "if (raft.config.preVote && transfer) askForPrevotes(raft);",
    why: "A member that misses its leader raises its term again and again.",
    seenBy: ["lasting faults"],
    scenario: "harms no data",
    direct: playing([["follower", "cannot receive"]]),
  },
  {
    name: "no-resignation-for-the-link",
    file: "src/server/member/cluster/resignation.ts",
    from: "if (hasEcho) return false;",
    to: "if (hasEcho || timeoutMs > 0) return false;",
    why: "A leader whose heartbeats arrive keeps the leadership, although its entries do not arrive.",
    seenBy: ["lasting faults"],
    scenario: "harms no data",
    direct: playing([["leader", "cannot send large messages"]]),
  },
  {
    name: "follower-ready-without-entries",
    file: "src/server/member/readiness/read-probe.ts",
    from: "(this.#isReading && !isApplying)",
    to: "(this.#isReading && isApplying)",
    why: "A follower that gets only heartbeats says that it is ready, and fails all requests.",
    seenBy: ["lasting faults"],
    scenario: "harms no data",
    direct: playing([["follower", "cannot receive large messages"]]),
  },
];

function playing(episode: Episode): (plan: Plan) => Plan {
  return (plan) => withEpisodes(plan, 3, [episode]);
}
