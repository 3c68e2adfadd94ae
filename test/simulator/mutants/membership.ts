import { withStrandedLeaders } from "../stranded-leader.ts";
import type { Mutant } from "./mutant.ts";
import { changing } from "./plans.ts";

/** Membership changes. */
export const membershipMutants: readonly Mutant[] = [
  {
    name: "half-is-a-majority",
    file: "raft/quorum.ts",
    from: `return Math.floor(voters / 2) + 1;`,
    to: `return Math.ceil(voters / 2);`,
    why:
      "This is correct for odd numbers. During membership changes there are even ones, and two halves may not " +
      "overlap.",
    seenBy: ["leader-per-term", "log-matching", "durability"],
  },
  {
    name: "learner-counts-for-commit",
    file: "raft/replication.ts",
    from: `for (const pr of leadership.progress) if (!pr.learner) matches.push(pr.match);`,
    to: `for (const pr of leadership.progress) matches.push(pr.match);`,
    why: "An entry on the leader and a learner may be on a minority of the voters.",
    seenBy: ["durability", "log-matching"],
    direct: changing(["slowDisk"], { promotes: 0.05, sizes: [3, 1, 2, 4, 3] }),
  },
  {
    name: "learners-keep-a-leader-in-office",
    file: "raft/election.ts",
    from: `if (!pr.learner && (pr.recentActive || pr.id === raft.id)) active++;`,
    to: `if (pr.recentActive || pr.id === raft.id) active++;`,
    why: "A leader that hears only its learners never steps down, so its clients do not look for the new one.",
    seenBy: ["stranded leader"],
    direct: withStrandedLeaders,
  },
  {
    name: "learners-confirm-a-read",
    file: "raft/read-index.ts",
    from: `voters.map((pr) => (pr.id === raft.id ?`,
    to: `progress.map((pr) => (pr.id === raft.id || !voters.includes(pr) ?`,
    why: "A round does not ask learners, and counts them as confirmed. So a leader answers reads without its voters.",
    seenBy: ["stranded leader"],
    direct: withStrandedLeaders,
  },
  {
    name: "two-changes-at-once",
    file: "raft/proposals.ts",
    from: `leadership.pendingConfIndex > raft.log.applied`,
    to: `leadership.pendingConfIndex > lastIndex(raft.log)`,
    why: "With two unapplied changes, majorities may not overlap.",
    seenBy: ["leader-per-term", "log-matching", "durability"],
    direct: changing([], { pairs: 0.7, slowApply: true }),
  },
  {
    name: "removed-leader-goes-on",
    file: "raft/membership.ts",
    from: `if (raft.role !== "follower" && !isVoter(raft, raft.id)) becomeFollower(raft, raft.term, NONE);`,
    to: "",
    why: "A leader that has applied its own removal accepts no proposals, and prevents the election of another.",
    seenBy: ["leader-per-term", "liveness"],
    direct: changing([], { pairs: 0.7, slowApply: true }),
  },
  {
    name: "learner-taken-for-a-voter",
    file: "raft/state.ts",
    from: `return raft.voters.includes(id);`,
    to: `return isMember(raft, id);`,
    why: "A learner without a leader campaigns, and the voters elect it.",
    seenBy: ["leader-per-term", "liveness"],
    direct: changing(["succession"], { promotes: 0.05, maxLearners: 2 }),
  },
  {
    name: "promoted-learner-stays-one",
    file: "raft/membership.ts",
    from: `const learners = raft.learners.filter((id) => id !== node);`,
    to: `const learners = [...raft.learners];`,
    why: "It votes, but the leader does not count its acknowledgements. Two majorities may not overlap.",
    seenBy: ["durability", "log-matching", "leader-per-term"],
    direct: changing(["slowDisk"], { promotes: 0.5 }),
  },
  {
    name: "configuration-not-stored",
    file: "src/state/apply.ts",
    from: `      this.#backend.put("meta", CONF_STATE, Buffer.from(confStateJson(confState)));\n`,
    to: `      if (this.#point.index === 0) this.#backend.put("meta", CONF_STATE, Buffer.from(confStateJson(confState)));\n`,
    why: "After a restart, a member counts votes by an old membership, which it considers that of its applied index.",
    seenBy: ["leader-per-term", "durability", "liveness", "member", "log-matching"],
  },
  {
    name: "learner-promoted-far-behind",
    file: "src/member/cluster/membership.ts",
    from: `    if (match < leaderMatch * READY_PART) throw errors.learnerNotReady;\n`,
    to: "",
    why: "A voter with almost no entries counts in every majority, but cannot acknowledge anything yet.",
    seenBy: ["members"],
  },
  {
    name: "removed-id-accepted-again",
    file: "src/state/cluster.ts",
    from: `    if (this.#removed.has(id)) return refused(errors.memberNotFound);\n`,
    to: "",
    why: "Within a second, the same URL gets the same id again, and no member talks to a removed id.",
    seenBy: ["members"],
  },
  {
    name: "removed-member-stays",
    file: "src/member/cluster/departure.ts",
    from: `this.#isLeaving = true;`,
    to: `this.#isLeaving = true;\nif (because === "applied") return;`,
    why: "A member that has applied its own removal ignores later notifications of it, and never ends.",
    seenBy: ["liveness"],
  },
  {
    name: "change-in-force-before-its-commit-is-stored",
    file: "raft/log.ts",
    from: `return log.unsettledChange === 0 ? log.commit : log.unsettledChange - 1;`,
    to: `return log.commit;`,
    why:
      "One of two members is removed and ends. The power of the other one fails before its disk has the commit " +
      "of that change. After its restart, it needs the votes of both, and never leads again.",
    seenBy: ["liveness", "progress", "members"],
    direct: changing(["lastVoter"], { sizes: [1, 2, 3, 2] }),
  },
];
