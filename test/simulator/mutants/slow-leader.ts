import { type Episode, withSlowLeaders } from "../slow-leader.ts";
import type { Plan } from "../swarm.ts";
import type { Mutant } from "./mutant.ts";

/** Leaders that are slow or paused, and their leases. */
export const slowLeaderMutants: readonly Mutant[] = [
  {
    name: "no-resignation-for-the-log",
    file: "src/server/replication/node.ts",
    from: "const starts = [this.#appendsSince[0], flushingSince,",
    to: "const starts = [flushingSince,",
    why: "A leader whose log hangs keeps the leadership, and applies nothing.",
    seenBy: ["slow leader"],
    scenario: "harms no data",
    direct: playing(3, "log is slow", "log hangs"),
  },
  {
    name: "no-resignation-for-the-store",
    file: "src/server/replication/node.ts",
    from: "const starts = [this.#appendsSince[0], flushingSince,",
    to: "const starts = [this.#appendsSince[0],",
    why: "A leader whose store hangs keeps the leadership, although its stage is full and it applies nothing.",
    seenBy: ["slow leader"],
    scenario: "harms no data",
    direct: playing(3, "store hangs"),
  },
  {
    name: "resignation-although-nobody-is-better",
    file: "src/server/member/cluster/resignation.ts",
    from: "const BETTER_SHARE = 0.25;",
    to: "const BETTER_SHARE = 25;",
    why: "If all disks are slow, each leader starts an election, which is slow, too.",
    seenBy: ["slow leader"],
    scenario: "harms no data",
    direct: playing(3, "all logs are slow"),
  },
  {
    name: "resignation-for-a-minority",
    file: "src/server/member/cluster/resignation.ts",
    from: "better.length >= majority(voters.length)",
    to: "better.length + 1 >= majority(voters.length)",
    why: "The leader counts itself. Its successor cannot be elected without the disk that hangs.",
    seenBy: ["slow leader"],
    scenario: "harms no data",
    direct: playing(5, "too few are well"),
  },
  {
    name: "no-step-down-after-a-failed-transfer",
    file: "src/server/member/cluster/resignation.ts",
    from: `    if (this.#leadsIn(term)) replicator.enqueue({ kind: "stepDown" });\n`,
    to: "",
    why: "A slow leader whose successor does not campaign keeps the leadership.",
    seenBy: ["slow leader"],
    scenario: "harms no data",
    direct: playing(3, "log hangs", "log is slow", "store hangs"),
  },
  {
    name: "unfit-member-campaigns-as-usual",
    file: "raft/election.ts",
    from: "(waits ? raft.config.electionTicks : 0)",
    to: "(waits ? 0 : 0)",
    why: "A member that has just given up the leadership for being slow wins the next election.",
    seenBy: ["slow leader"],
    scenario: ["raft/scripts", "unfit member campaigns last"],
    direct: playing(5, "log hangs", "log is slow", "store hangs"),
  },
  {
    name: "lease-expires-while-its-renewal-waits",
    file: "src/server/member/leases/lease-clock.ts",
    from: "const held = this.#hold(id);\n    const confirmed",
    to: "const held = undefined;\n    const confirmed",
    why: "A renewal arrives in time, and the lease expires while the leader waits for its quorum.",
    seenBy: ["slow leader"],
    scenario: [
      "server/member/leases/lease-clock",
      "extends the lease by the whole time-to-live, counted from the answer",
    ],
    direct: playing(3, "quorum is late"),
  },
  {
    name: "lease-clock-runs-while-nothing-is-applied",
    file: "src/server/member/leases/lease-keeper.ts",
    from: "    if (machine.appliedIndex < this.#awaitedIndex) return;\n",
    to: "",
    why: "The leader answers no renewal. It never sees those that a client sends only after a response, and ends their leases.",
    seenBy: ["slow leader"],
    scenario: ["simulator/schedules/leases", "a leader that cannot apply a committed entry"],
    direct: playing(3, "all stores hang"),
  },
  {
    name: "lease-clock-runs-during-a-pause",
    file: "src/server/member/leases/lease-keeper.ts",
    from: "expiryNow: () => this.#pauses.expiryNow(),",
    to: "expiryNow: () => clock.now(),",
    why: "A paused leader that nobody has replaced revokes the leases whose renewals wait in its sockets.",
    seenBy: ["slow leader"],
    scenario: ["simulator/schedules/leases", "one long pause"],
    direct: playing(1, "leader is paused"),
  },
  {
    name: "lease-clock-runs-during-blocks",
    file: "src/server/member/leases/pauses.ts",
    from: "const PAUSED_HEARTBEATS = 2;",
    to: "const PAUSED_HEARTBEATS = 7;",
    why: "A leader whose event loop is blocked again and again ends the leases whose renewals wait for earlier responses.",
    seenBy: ["slow leader"],
    scenario: ["simulator/schedules/leases", "many short blocks"],
    direct: (plan) =>
      playing(
        5,
        ...Array<Episode>(4).fill("loop is blocked"),
      )({ ...plan, heartbeatMs: 100, meanLatencyMs: 8, syncMs: 0.5, turnMs: 0.02, calmMs: 0, losesMajority: false }),
  },
];

function playing(members: number, ...episodes: readonly Episode[]): (plan: Plan) => Plan {
  return (plan) => withSlowLeaders({ ...plan, members, preVote: true }, episodes);
}
