import type { Mistake, Scenario } from "./mutant.ts";

export interface Regression extends Mistake {
  readonly scenario: Scenario;
}

const SCRIPTS = "raft/scripts";

/** Bugs that too few seeds reach for a search. A unit test has the order of events instead. */
export const regressions: readonly Regression[] = [
  {
    name: "a-staging-copy-takes-the-replicas",
    file: "src/server/recovery/force/force-new-cluster.ts",
    from: `order.isFromFlag || !isInPlace(config, opened)`,
    to: `order.isFromFlag`,
    scenario: ["simulator/schedules/sites", "does not stop production"],
  },
  {
    name: "a-missed-demotion-looks-like-a-growth",
    file: "storage/stored-json.ts",
    from: `return 2 * roleChanges +`,
    to: `return 0 * roleChanges +`,
    scenario: ["simulator/schedules/sites", "has missed its demotion"],
  },
  {
    name: "an-interrupted-move-removes-a-voter",
    file: "src/server/lifecycle/joining/member-records.ts",
    from: `.slice(size + extraIn(records))`,
    to: `.slice(size)`,
    scenario: ["simulator/schedules/sites", "during an interrupted move"],
  },
  {
    name: "promoted-learner-campaigns-early",
    file: "raft/election.ts",
    from: "  if (!raft.config.preVote) return;\n",
    to: "",
    scenario: [SCRIPTS, "a learner that forgot its leader is promoted"],
  },
  {
    name: "only-the-successor-counts-a-lost-leadership",
    file: "src/server/member/cluster/priorities/priorities.ts",
    from: "former !== NONE && !hasMadeWay",
    to: "former !== NONE && !hasMadeWay && isLeader",
    scenario: ["simulator/schedules/priorities", "whenever it leads waits longer each time"],
  },
  {
    name: "preferred-member-gets-no-test-write",
    file: "src/server/member/cluster/priorities/priorities.ts",
    from: "!(await this.#storesNewEntry(id)) || ",
    to: "",
    scenario: ["simulator/schedules/priorities", "an idle leader tries no transfer"],
  },
  {
    name: "leadership-returns-before-the-demotion",
    file: "src/server/member/cluster/priorities/priorities.ts",
    from: "const DEMOTION_WAIT = 60;",
    to: "const DEMOTION_WAIT = 0;",
    scenario: ["simulator/schedules/priorities", "set-voters is interrupted"],
  },
  {
    name: "a-second-recovery-ignores-the-time",
    file: "src/server/datadir/timeline/raised-revision.ts",
    from: `revisionAt(Math.floor(wallClockMs))`,
    to: `0 * revisionAt(Math.floor(wallClockMs))`,
    scenario: ["simulator/schedules/revisions", "a copy from before an earlier raise"],
  },
  {
    name: "joining-members-keep-each-other-out",
    file: "src/server/datadir/start/join.ts",
    from: `known.length > 0 && known.every(fits)`,
    to: `known.length === peers.length && known.every(fits)`,
    scenario: ["server/datadir/start/join", "does not know the cluster's version yet is ignored"],
  },
  {
    name: "promotion-requested-from-the-next-leader",
    file: "src/server/member/cluster/membership.ts",
    from: `(reasonOf(errors.stopped.message))) throw errors.timeoutLeaderFailure;`,
    to: `(reasonOf(errors.stopped.message))) return undefined;`,
    scenario: ["simulator/schedules/members", "a follower does not repeat a promotion"],
  },
  {
    name: "campaign-while-the-disk-hangs",
    file: "raft/election.ts",
    from: `if (raft.log.writes.length > 0) return;`,
    to: "",
    scenario: [SCRIPTS, "hanging disk takes no part in elections"],
  },
  {
    name: "no-candidate-yields",
    file: "raft/election.ts",
    from: `yieldToRival(raft, message);`,
    to: "",
    scenario: [SCRIPTS, "of two that stand at once one waits"],
  },
  {
    name: "candidates-yield-to-a-deaf-member",
    file: "raft/election.ts",
    from: `type !== "MsgVote" || raft.role !== "candidate" || term !== raft.term`,
    to: `raft.role === "follower" || raft.role === "leader"`,
    scenario: [SCRIPTS, "candidate does not yield to a member that cannot receive"],
  },
  {
    name: "loser-waits-as-long-as-its-rival",
    file: "raft/election.ts",
    from: `raft.electionElapsed = elapsed;`,
    to: "",
    scenario: [SCRIPTS, "a lost election keeps the order of rivals"],
  },
  {
    name: "granted-vote-without-the-commit",
    file: "raft/election.ts",
    from: `learnCommit(raft, message);`,
    to: `if (reject) learnCommit(raft, message);`,
    scenario: [SCRIPTS, "a grant tells what is committed"],
  },
  {
    name: "lost-question-repeated-late",
    file: "src/server/replication/lost-disk-check.ts",
    from: `electionMs) : undefined;`,
    to: `electionMs) : 2_000;`,
    scenario: ["server/replication/lost-disk-check", "accepts a peer soon after a partition"],
  },
  {
    name: "checkpoint-that-members-do-not-store",
    file: "src/server/member/leases/lease-checkpoints.ts",
    from: `if (!machine.cluster.isAtLeast(3, 6)) return;`,
    to: "",
    scenario: ["server/member/member", "no checkpoint in a cluster whose members would not store it"],
  },
  {
    name: "next-read-round-begun-late",
    file: "src/server/replication/reads.ts",
    from: "this.#finish(round, point);\n    }\n    this.#scheduleStart();",
    to: "this.#finish(round, point);\n    }",
    scenario: ["server/replication/reads", "reads of one turn share a round; a later read waits for the next one"],
  },
  {
    name: "batch-renewed-by-a-deposed-leader",
    file: "src/server/member/leases/lease-requests.ts",
    from: `if (!this.#calls.confirms(headers)) await this.#confirmFor(ids, (round) => clock`,
    to: `if (this.#calls.confirms(headers)) await this.#confirmFor(ids, (round) => clock`,
    scenario: ["server/member/leases/lease-requests", "late response does not answer a later renewal"],
  },
  {
    name: "new-leader-adds-no-election-timeout",
    file: "src/server/member/leases/lease-clock.ts",
    from: `const ADDED_ELECTIONS = 2.5;`,
    to: `const ADDED_ELECTIONS = 0;`,
    scenario: ["simulator/schedules/leases", "its successor adds the same time"],
  },
  {
    name: "revoke-ends-the-next-lease",
    file: "src/server/member/leases/lease-guard.ts",
    from: `ids.length > 0 && isReplaced(batch) ? errors.leaseNotFound : undefined`,
    to: `undefined`,
    scenario: ["server/member/member", "does not reach the next lease"],
  },
];
