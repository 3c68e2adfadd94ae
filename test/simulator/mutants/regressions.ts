import type { Mutant } from "./mutant.ts";
import { mutantNamed } from "./table.ts";

export interface Regression extends Pick<Mutant, "name" | "file" | "from" | "to"> {
  /** The test that fails with this mistake: its file, and a part of its name. */
  readonly keptBy: readonly [file: string, name: string];
}

const SCRIPTS = "test/raft/scripts.test.ts";

/** Bugs that too few seeds reach for a search. A unit test has the order of events instead. */
export const regressions: readonly Regression[] = [
  {
    name: "joining-members-keep-each-other-out",
    file: "src/datadir/join.ts",
    from: `known.length > 0 && known.every(fits)`,
    to: `known.length === clusters.length && known.every(fits)`,
    keptBy: ["test/datadir/join.test.ts", "does not know the cluster's version yet is ignored"],
  },
  {
    name: "promotion-requested-from-the-next-leader",
    file: "src/member/cluster/membership.ts",
    from: `(reasonOf(errors.stopped.message))) throw errors.timeoutLeaderFailure;`,
    to: `(reasonOf(errors.stopped.message))) return undefined;`,
    keptBy: ["test/member/cluster/membership.test.ts", "does not repeat a request that the leader may have processed"],
  },
  {
    name: "campaign-while-the-disk-hangs",
    file: "raft/election.ts",
    from: `if (raft.log.writes.length > 0) return;`,
    to: "",
    keptBy: [SCRIPTS, "hanging disk takes no part in elections"],
  },
  {
    name: "no-candidate-yields",
    file: "raft/election.ts",
    from: `yieldToRival(raft, message);`,
    to: "",
    keptBy: [SCRIPTS, "of two that stand at once one waits"],
  },
  {
    name: "candidates-yield-to-a-deaf-member",
    file: "raft/election.ts",
    from: `type !== "MsgVote" || raft.role !== "candidate" || term !== raft.term`,
    to: `raft.role === "follower" || raft.role === "leader"`,
    keptBy: [SCRIPTS, "a deaf one that asks is not waited for"],
  },
  {
    name: "loser-waits-as-long-as-its-rival",
    file: "raft/election.ts",
    from: `raft.electionElapsed = elapsed;`,
    to: "",
    keptBy: [SCRIPTS, "a lost election keeps the order of rivals"],
  },
  {
    name: "granted-vote-without-the-commit",
    file: "raft/election.ts",
    from: `learnCommit(raft, message);`,
    to: `if (reject) learnCommit(raft, message);`,
    keptBy: [SCRIPTS, "a grant tells what is committed"],
  },
  {
    name: "lost-question-repeated-late",
    file: "src/replica/lost-disk-check.ts",
    from: `electionMs) : electionMs;`,
    to: `electionMs) : 2_000;`,
    keptBy: ["test/replica/lost-disk-check.test.ts", "accepts a peer soon after a partition"],
  },
  {
    ...mutantNamed("old-state-under-the-new-log"),
    keptBy: ["test/replica/node.test.ts", "earlier entries are applied while the record of a snapshot is written"],
  },
  {
    name: "checkpoint-that-members-do-not-store",
    file: "src/member/leases/lease-checkpoints.ts",
    from: `if (!machine.cluster.isAtLeast(3, 6)) return;`,
    to: "",
    keptBy: ["test/member/member.test.ts", "no checkpoint in a cluster whose members would not store it"],
  },
  {
    name: "batch-renewed-by-a-deposed-leader",
    file: "src/member/leases/lease-requests.ts",
    from: `if (!this.#calls.confirms(headers)) await this.#confirmFor(ids);`,
    to: `if (this.#calls.confirms(headers)) await this.#confirmFor(ids);`,
    keptBy: ["test/member/leases/lease-requests.test.ts", "late response does not answer a later renewal"],
  },
  {
    name: "revoke-ends-the-next-lease",
    file: "src/member/leases/lease-guard.ts",
    from: `ids.length > 0 && isReplaced(batch) ? errors.leaseNotFound : undefined`,
    to: `undefined`,
    keptBy: ["test/member/member.test.ts", "a repeated revoke of an expired lease does not reach the next lease"],
  },
];
