/** The planted mistakes that the search must find. They show that a search without a fault means something. */
import type { Mistake } from "../simulator/mutants/mutant.ts";
import { regressions } from "../simulator/mutants/regressions.ts";
import { mutants } from "../simulator/mutants/table.ts";

const own: readonly Mistake[] = [
  {
    name: "read-confirmed-by-an-earlier-round",
    file: "raft/read-index.ts",
    from: "pr.confirmedReadRound = number;",
    to: "pr.confirmedReadRound = leadership.lastReadRound;",
  },
  {
    name: "copies-counted-once-the-term-has-an-entry",
    file: "raft/replication.ts",
    from: "termAt(log, index) !== raft.term) return;",
    to: "termAt(log, lastIndex(log)) !== raft.term) return;",
  },
  {
    name: "repeated-vote-sent-before-its-sync",
    file: "raft/persist.ts",
    from: "if (log.writes.length === 0) {",
    to: "if (log.stable === log.writing) {",
  },
  {
    name: "one-follower-confirms-any-leader",
    file: "raft/read-index.ts",
    from: "isMajorityWith(raft, follower)",
    to: "follower !== raft.id",
  },
  {
    name: "stands-before-applying-the-change",
    file: "raft/election.ts",
    from: " &&\n    lastConfChangeBetween(log, log.applied + 1, log.commit) === 0",
    to: "",
  },
  {
    name: "torn-write-hides-a-committed-change",
    file: "raft/log.ts",
    from: ", [...changes].at(-2) ?? 0);",
    to: ");",
  },
  {
    name: "unsynced-commit-trusted",
    file: "raft/log.ts",
    from: "Math.max(hardState.commit, applied, ",
    to: "Math.max(hardState.commit, ",
  },
  {
    name: "old-change-applied-over-a-snapshot",
    file: "raft/membership.ts",
    from: " || isInstalling(raft.log)) return;",
    to: ") return;",
  },
  {
    name: "votes-as-if-nothing-were-lost",
    file: "raft/election.ts",
    from: "!hasLostEntries(raft) || candidateHasEntries(raft, message)",
    to: "true",
  },
  {
    name: "snapshot-commits-a-conflicting-log",
    file: "raft/snapshot.ts",
    from: "if (termAt(log, index) === term) {",
    to: "if (termAt(log, index) !== undefined) {",
  },
  {
    name: "request-of-a-learner-confirms",
    file: "raft/state.ts",
    from: " && isVoter(raft, other)",
    to: "",
  },
  {
    name: "poll-without-a-majority",
    file: "raft/follower-reads.ts",
    from: " && isConfirmed(poll, answer.voters)",
    to: "",
  },
  {
    name: "poll-confirmed-by-an-earlier-one",
    file: "raft/follower-reads.ts",
    from: "polls.find((poll) => ",
    to: "polls.findLast((poll) => true || ",
  },
  {
    name: "poll-counted-by-outdated-voters",
    file: "raft/follower-reads.ts",
    from: "isConfirmed(poll, answer.voters)",
    to: "isConfirmed(poll, raft.voters)",
  },
  {
    name: "demoted-voter-still-counts",
    file: "raft/membership.ts",
    from: "pr.learner = learners.has(id);",
    to: "pr.learner = learners.has(id) && (pr.learner || pr.match === 0);",
  },
  {
    name: "demoted-leader-goes-on",
    file: "raft/membership.ts",
    from: "!isVoter(raft, raft.id))",
    to: "!isVoter(raft, raft.id) && !learners.includes(raft.id))",
  },
];

/** Every mutant of raft/, by its name. Each must be in FOUND_BY or in SAFE. */
export const mistakes: ReadonlyMap<string, Mistake> = new Map(
  [...mutants, ...regressions, ...own].filter(({ file }) => file.startsWith("raft/")).map((it) => [it.name, it]),
);

/** By the configuration that finds them. */
export const FOUND_BY: Readonly<Record<string, readonly string[]>> = {
  "repeated-vote": [
    "repeated-vote-sent-before-its-sync",
    "vote-answered-before-disk",
    "vote-without-sync",
    "votes-for-whoever-asks",
  ],
  "candidate-crashes": ["vote-request-before-disk"],
  "pre-vote": ["prevotes-counted-as-votes"],
  "five-voters": ["one-follower-confirms-any-leader"],
  replication: [
    "acknowledged-before-disk",
    "leader-counts-itself-before-disk",
    "persisted-covers-later-writes",
    "claims-survive-replacement",
    "applies-before-its-own-disk",
  ],
  "repeated-append": [
    "vote-without-looking-at-the-log",
    "up-to-date-by-term",
    "older-term-heard",
    "conflicting-entry-kept",
    "old-append-truncates",
    "heartbeat-commit-not-bounded",
    "replaced-bytes-still-counted",
    "commits-what-its-own-disk-has",
  ],
  "figure-8": [
    "copies-counted-once-the-term-has-an-entry",
    "commits-older-terms-by-count",
    "up-to-date-by-length",
    "previous-term-not-compared",
    "commit-not-bounded-by-the-message",
  ],
  reads: ["read-index-before-own-commit"],
  polls: ["poll-without-a-majority", "poll-confirmed-by-an-earlier-one"],
  "poll-of-an-outdated-member": ["poll-counted-by-outdated-voters"],
  "read-rounds": ["read-confirmed-by-an-earlier-round", "read-confirmed-by-any-heartbeat", "read-index-without-quorum"],
  "reads-with-learners": ["learners-confirm-a-read", "request-of-a-learner-confirms"],
  "learners-outnumber": ["learner-counts-for-commit"],
  grow: ["learner-taken-for-a-voter", "promoted-learner-stays-one"],
  shrink: ["two-changes-at-once", "removed-leader-goes-on", "stands-before-applying-the-change"],
  demotion: ["demoted-leader-goes-on"],
  "demoted-voters-outnumber": ["demoted-voter-still-counts"],
  "torn-change": ["torn-write-hides-a-committed-change"],
  "unsynced-commit": ["unsynced-commit-trusted"],
  "snapshot-with-change": ["old-change-applied-over-a-snapshot"],
  "rival-changes": ["half-is-a-majority"],
  "repeated-proposal": ["bound-proposal-accepted-in-a-later-term"],
  "copied-proposal": ["copy-of-a-proposal-is-appended"],
  "log-on-disk": ["snapshot-commits-a-conflicting-log"],
  "lost-entries": ["votes-as-if-nothing-were-lost"],
  branches: ["index-and-term-prove-a-log"],
};

/** These delay or stop a cluster, and lead to no wrong result. The simulator or a script finds them. */
export const SAFE: readonly string[] = [
  "vote-outlives-its-term",
  "no-answer-to-an-older-term",
  "check-quorum-never-forgets",
  "learners-count-for-check-quorum",
  "lost-probe-never-repeated",
  "lost-append-unnoticed",
  "window-keeps-its-last",
  "transfer-never-given-up",
  "change-in-force-before-its-commit-is-stored",
  "unfit-member-campaigns-as-usual",
  "campaign-while-the-disk-hangs",
  "promoted-learner-campaigns-early",
  "no-candidate-yields",
  "candidates-yield-to-a-deaf-member",
  "loser-waits-as-long-as-its-rival",
  "granted-vote-without-the-commit",
  "campaign-without-pre-vote",
];
