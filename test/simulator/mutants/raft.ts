import type { Mutant } from "./mutant.ts";
import { brokenPromises, lateReads, only, slowSyncs, successions } from "./plans.ts";

/** The consensus core: elections, votes, replication, commit, reads. */
export const raftMutants: readonly Mutant[] = [
  // Elections and votes.
  {
    name: "vote-answered-before-disk",
    file: "raft/election.ts",
    from: `raft.afterPersist.push({
    type: "MsgVoteResp",`,
    to: `raft.outbox.push({
    type: "MsgVoteResp",`,
    why: "A voter crashes before its vote is on disk, and then votes for another candidate in the same term.",
    seenBy: ["leader-per-term", "durability"],
    direct: brokenPromises,
  },
  {
    name: "vote-request-before-disk",
    file: "raft/election.ts",
    from: `raft.afterPersist.push(voteRequest(raft, "MsgVote", to, transfer));`,
    to: `raft.outbox.push(voteRequest(raft, "MsgVote", to, transfer));`,
    why:
      "A candidate wins with the votes of others before its own term is on disk. After a crash, it campaigns in " +
      "the same term again, its voters repeat their votes, and it writes a different entry at an index that it " +
      "has used.",
    seenBy: ["leader-per-term", "log-matching", "durability"],
    direct: brokenPromises,
  },
  {
    name: "vote-without-sync",
    file: "raft/persist.ts",
    from: `mustSync, thenSend`,
    to: `mustSync: log.unsettledChange > 0 || entries.length > 0 || snapshot !== undefined, thenSend`,
    why: "The term and the vote are written, but not synced before the response. A power failure loses them.",
    seenBy: ["leader-per-term", "durability"],
    direct: brokenPromises,
  },
  {
    name: "vote-not-replayed",
    file: "storage/wal/wal-replay.ts",
    from: `this.#hardState = { term: state.term, vote: state.vote, commit: state.commit };`,
    to: `this.#hardState = { term: state.term, vote: 0n, commit: state.commit };`,
    why: "After a restart, a member does not know its vote, and votes again in the same term.",
    seenBy: ["leader-per-term", "durability"],
  },
  {
    name: "votes-for-whoever-asks",
    file: "raft/election.ts",
    from: `const free = raft.vote === from || (raft.vote === NONE && raft.leader === NONE) || future;`,
    to: `const free = raft.leader === NONE || future;`,
    why: "A member that has voted also votes for the next candidate of the term.",
    seenBy: ["leader-per-term", "member", "durability"],
  },
  {
    name: "vote-without-looking-at-the-log",
    file: "raft/election.ts",
    from: `const granted = free && hasAll && isUpToDate(raft.log, message.index, message.logTerm);`,
    to: `const granted = free && hasAll;`,
    why: "A member without the committed entries is elected and replaces them.",
    seenBy: ["durability", "log-matching", "member"],
    direct: successions,
  },
  {
    name: "up-to-date-by-length",
    file: "raft/log.ts",
    from: `return term > own || (term === own && index >= lastIndex(log));`,
    to: `return index >= lastIndex(log);`,
    why:
      "A long log with uncommitted entries of an old term wins over a shorter one with committed entries of a " +
      "newer term.",
    seenBy: ["durability", "log-matching", "member"],
    direct: successions,
  },
  {
    name: "up-to-date-by-term",
    file: "raft/log.ts",
    from: `return term > own || (term === own && index >= lastIndex(log));`,
    to: `return term >= own;`,
    why: "A member without the last committed entries of the term is elected.",
    seenBy: ["durability", "log-matching", "member"],
    direct: successions,
  },
  {
    name: "prevotes-counted-as-votes",
    file: "raft/state.ts",
    from: `  raft.votes.clear();\n`,
    to: "",
    why:
      "The responses to the pre-vote are still there when the candidate counts votes. It wins as soon as its own " +
      "vote is written.",
    seenBy: ["leader-per-term", "log-matching", "member"],
  },
  {
    name: "vote-outlives-its-term",
    file: "raft/state.ts",
    from: `  raft.vote = NONE;\n`,
    to: "",
    why:
      "The vote of an old term is still valid in the new one. Members that voted for different candidates can no " +
      "longer elect a leader.",
    seenBy: ["liveness"],
  },
  {
    name: "older-term-heard",
    file: "raft/messages.ts",
    from: `if (message.term < raft.term) {`,
    to: `if (message.term < 0) {`,
    why: "Entries of a deposed leader are accepted, and old acknowledgements are counted.",
    seenBy: ["log-matching", "durability", "member", "liveness"],
    direct: successions,
  },
  {
    name: "no-answer-to-an-older-term",
    file: "raft/messages.ts",
    from: `if (!raft.config.checkQuorum && !raft.config.preVote) return;`,
    to: `if (raft.config.checkQuorum || raft.config.preVote) return;`,
    why:
      "The term of a disconnected member has increased by its campaigns. It ignores the leader, and the others " +
      "ignore it because they have a leader. It never returns.",
    seenBy: ["liveness"],
    direct: only(["isolate"], {
      preVote: false,
      faultEveryMs: 10_000,
      faultLastsMs: 15_000,
      workload: { thinkMs: 2_000 },
    }),
  },
  {
    name: "check-quorum-never-forgets",
    file: "raft/election.ts",
    from: `    pr.recentActive = false;\n`,
    to: "",
    why:
      "A leader that receives no messages stays leader. If only one direction is cut, it prevents a quorum from " +
      "electing another.",
    seenBy: ["liveness"],
    direct: only(["succession", "oneWay"], {
      faultLastsMs: 15_000,
      faultEveryMs: 5_000,
      safetyMs: 60_000,
      workload: { thinkMs: 2_000 },
    }),
  },

  // Replication.
  {
    name: "previous-term-not-compared",
    file: "raft/replication.ts",
    from: `if (termAt(log, index) !== logTerm) {`,
    to: `if (termAt(log, index) === undefined) {`,
    why: "Entries are appended after an entry of another term. Two logs are equal at an index, but not before it.",
    seenBy: ["log-matching", "state-hash", "durability", "member"],
    direct: successions,
  },
  {
    name: "conflicting-entry-kept",
    file: "raft/log.ts",
    from: `if (term === entry.term) continue;`,
    to: `if (term !== undefined) continue;`,
    why: "An entry of a deposed leader stays in the log, and is committed by the new leader's commit index.",
    seenBy: ["log-matching", "state-hash", "durability", "member"],
    direct: successions,
  },
  {
    name: "old-append-truncates",
    file: "raft/log.ts",
    from: `    if (term === entry.term) continue;\n`,
    to: "",
    why: "A delayed MsgApp removes entries that the follower has acknowledged since.",
    seenBy: ["durability", "log-matching", "liveness", "member"],
    direct: only(["duplicate", "reorder", "delay"]),
  },
  {
    name: "acknowledged-before-disk",
    file: "raft/state.ts",
    from: `raft.afterPersist.push({`,
    to: `raft.outbox.push({`,
    why: "A follower acknowledges entries that a power failure can still remove.",
    seenBy: ["durability", "member", "log-matching"],
  },
  // "min(commit, lastIndex)" and an acknowledgement of lastIndex would not be mistakes here. The first MsgApp that a
  // follower accepts from a leader begins where their logs differ, so it replaces all entries of older leaders.
  {
    name: "commit-not-bounded-by-the-message",
    file: "raft/replication.ts",
    from: `commitTo(log, Math.min(message.commit, last));`,
    to: `commitTo(log, message.commit);`,
    why: "A follower that catches up in parts commits entries that it does not have yet.",
    seenBy: ["member", "log-matching"],
  },
  {
    name: "heartbeat-commit-not-bounded",
    file: "raft/replication.ts",
    from: `const commit = Math.min(pr.match, commitInForce(raft.log));`,
    to: `const commit = commitInForce(raft.log);`,
    why: "A heartbeat commits entries of an old leader that other members have replaced.",
    seenBy: ["log-matching", "state-hash", "durability", "member", "liveness"],
  },
  {
    name: "lost-probe-never-repeated",
    file: "raft/progress.ts",
    from: `if (pr.state === "probe") pr.probeSent = false;`,
    to: "",
    why: "If a probe is lost, the leader sends no further MsgApp to the follower.",
    seenBy: ["liveness"],
  },
  {
    name: "lost-append-unnoticed",
    file: "raft/progress.ts",
    from: `if (pr.state === "replicate" && pr.match < lastIndex && pr.match === matchAtBeat) pr.nudge = true;`,
    to: "",
    why: "If the last MsgApp before a pause is lost, no member notices that, and the follower stays behind.",
    seenBy: ["liveness"],
    direct: only(["drop"], { tellsLoss: 0, tinyLimits: true }),
  },
  {
    name: "window-keeps-its-last",
    file: "raft/progress.ts",
    from: `if (message.last > index) break;`,
    to: `if (message.last >= index) break;`,
    why: "The last message of the window counts as unacknowledged. A window of one message stays full.",
    seenBy: ["liveness"],
  },
  {
    name: "replaced-bytes-still-counted",
    file: "raft/log.ts",
    from: `log.unappliedBytes -= sumBytes(entriesAfter(log, index - 1));`,
    to: "",
    why:
      "Each replaced entry reduces the limit permanently. At some point this member, as leader, accepts no " +
      "proposals.",
    seenBy: ["member", "liveness"],
    direct: successions,
  },
  {
    name: "transfer-never-given-up",
    file: "raft/election.ts",
    from: `leadership.transferee = NONE;`,
    to: "",
    why: "A leader that transfers its leadership to a missing member refuses proposals for the rest of its term.",
    seenBy: ["liveness"],
    direct: only(["lastTransfer"]),
  },

  // Commit and durability.
  {
    name: "commits-older-terms-by-count",
    file: "raft/replication.ts",
    from: `if (index <= log.commit || termAt(log, index) !== raft.term) return;`,
    to: `if (index <= log.commit) return;`,
    why: "An entry of an older term on a majority of members can still be replaced (figure 8 of the Raft paper).",
    seenBy: ["log-matching", "durability", "member"],
    direct: only(["succession"], { tinyLimits: true, windowEntries: 5 }),
  },
  {
    name: "commits-what-its-own-disk-has",
    file: "raft/replication.ts",
    from: `const index = majorityIndex(matches);`,
    to: `const index = progressOf(leadership, raft.id)?.match ?? majorityIndex(matches);`,
    why: "The leader responds before a quorum has the write.",
    seenBy: ["durability", "log-matching", "member"],
  },
  {
    name: "leader-counts-itself-before-disk",
    file: "raft/replication.ts",
    from: `onAcknowledged(own, raft.log.stable);`,
    to: `onAcknowledged(own, lastIndex(raft.log));`,
    why: "With one follower, an entry counts as committed while the leader is still writing it, and can be lost.",
    seenBy: ["durability", "log-matching", "member"],
    direct: slowSyncs,
  },
  {
    name: "persisted-covers-later-writes",
    file: "raft/persist.ts",
    from: `log.stable = Math.max(log.stable, done.through);`,
    to: `log.stable = Math.max(log.stable, log.writing);`,
    why: "A finished write also confirms writes that started later.",
    seenBy: ["durability", "log-matching", "member"],
    direct: slowSyncs,
  },
  {
    name: "claims-survive-replacement",
    file: "raft/log.ts",
    from: `for (const write of log.writes) write.through = Math.min(write.through, through);`,
    to: "",
    why:
      "A write that was in progress when its entries were replaced confirms the new entries (the ABA problem at " +
      "the top of log.ts).",
    seenBy: ["durability", "member"],
    direct: only(["succession", "stalledDisk", "slowDisk"], { syncMs: 12 }),
  },
  {
    name: "applies-before-its-own-disk",
    file: "raft/log.ts",
    from: `const entries = entriesBetween(log, log.applying + 1, Math.min(commitInForce(log), log.stable), maxBytes);`,
    to: `const entries = entriesBetween(log, log.applying + 1, commitInForce(log), maxBytes);`,
    why: "The state store is ahead of the log from which it is recovered.",
    seenBy: ["durability", "member"],
  },
  {
    name: "promises-sent-with-the-write",
    file: "src/replica/node.ts",
    from: `const { hardState, entries, mustSync, snapshot } = persist;`,
    to: `const { hardState, entries, mustSync, snapshot } = persist;\nthis.#send(persist.thenSend);`,
    why: "Votes and acknowledgements are sent while their data is still being written.",
    seenBy: ["durability", "leader-per-term"],
  },

  // Reads.
  {
    name: "read-index-without-quorum",
    file: "raft/read-index.ts",
    from: `readRounds[0].number <= confirmed`,
    to: `readRounds[0].number <= lastReadRound`,
    why: "A deposed leader that does not know the new one serves reads.",
    seenBy: ["linearizability"],
    direct: lateReads,
  },
  {
    name: "read-index-before-own-commit",
    file: "raft/read-index.ts",
    from: `  if (termAt(log, log.commit) !== raft.term) return;\n`,
    to: "",
    why: "The commit index of a new leader may be lower than that which its predecessor acknowledged.",
    seenBy: ["linearizability"],
    direct: lateReads,
  },
  {
    name: "read-confirmed-by-any-heartbeat",
    file: "raft/read-index.ts",
    from: `const number = numberOf(context);`,
    to: `const number = leadership.lastReadRound;`,
    why: "A response to a heartbeat from before a round does not show who led when the round started.",
    seenBy: ["linearizability"],
    direct: only(["succession"], {
      safetyMs: 120_000,
      workload: { clients: 16, thinkMs: 800, keys: 2 },
      mix: { range: 18 },
    }),
  },
];
