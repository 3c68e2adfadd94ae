import { OPERATION_KINDS, type Plan } from "../swarm.ts";
import type { Mutant } from "./mutant.ts";
import { compacting, lateReads, only, slowSyncs, successions } from "./plans.ts";

const lossyPuts = only(["drop", "transfer"], { faultEveryMs: 300, mix: { put: 100 } });

/** The code between clients and consensus: proposals, reads, lease expiry, first starts. */
export const serverMutants: readonly Mutant[] = [
  {
    name: "proposed-again-under-a-new-leader",
    file: "src/server/replication/proposals.ts",
    from: `if (this.#submittedBytes > 0 && this.#submittedTerm !== soft.term) return [];`,
    to: `this.leaderEntryApplied(soft.term);`,
    why: "A command that an earlier leader received may still be committed, and is then executed twice.",
    seenBy: ["linearizability", "revisions", "watch"],
    scenario: [
      "server/replication/request-schedules",
      "a proposal is repeated only after the first entry of a later term",
    ],
    direct: successions,
  },
  {
    name: "proposed-again-in-its-own-term",
    file: "src/server/replication/proposals.ts",
    from: `if (this.#submittedTerm >= term) return;`,
    to: `if (this.#submittedTerm > term) return;`,
    why: "A command that follows the first entry of its leader counts as lost, and is executed twice.",
    seenBy: ["linearizability", "revisions", "watch"],
    scenario: [
      "server/replication/request-schedules",
      "a proposal is repeated only after the first entry of a later term",
    ],
    direct: successions,
  },
  {
    name: "bound-proposal-accepted-in-a-later-term",
    file: "raft/messages.ts",
    from: `if (message.term !== 0 && message.term !== raft.term) return;`,
    to: "",
    why: "A delayed proposal reaches a member that leads again. Its proposer has repeated it, so it is executed twice.",
    seenBy: ["linearizability", "revisions", "watch"],
    scenario: [
      "server/replication/proposed-again",
      "a proposal that reaches its leader in a later term is not applied a second",
    ],
    direct: only(["transfer", "delay", "reorder"], {
      faultEveryMs: 30,
      faultLastsMs: 100,
      meanLatencyMs: 0.3,
      syncMs: 0.3,
      turnMs: 0.02,
      tinyLimits: false,
      archive: undefined,
      mix: { put: 100 },
      workload: { clients: 16, thinkMs: 120, maxValueBytes: 8 },
    }),
  },
  {
    name: "copy-of-a-proposal-is-appended",
    file: "raft/proposals.ts",
    from: `if (serial <= (pr.serials.get(slot) ?? 0)) return false;`,
    to: "",
    why: "A follower sends a proposal again after a broken connection. The leader has it already, so it is executed twice.",
    seenBy: ["linearizability", "revisions", "watch"],
    scenario: ["server/replication/proposed-again", "a proposal that the leader has appended is not appended again"],
    direct: lossyPuts,
  },
  {
    name: "copy-of-a-proposal-sent-to-the-next-leader",
    file: "src/server/replication/proposals.ts",
    from: `pending.isBound && pending.term === term`,
    to: "pending.isBound",
    why: "The next leader does not know the serial numbers of an earlier term, and appends a command that its log has already.",
    seenBy: ["linearizability", "revisions", "watch"],
    scenario: [
      "server/replication/proposed-again",
      "a proposal is not sent to the next leader, which may have it in its log",
    ],
    direct: lossyPuts,
  },
  {
    name: "read-joins-a-round-under-way",
    file: "src/server/replication/reads.ts",
    from: `this.#waiting.push({ limits: callLimits, expiresAt, waiter });`,
    to: `((this.#rounds.at(-1)?.readers ?? this.#waiting) as Reader[]).push({ limits: callLimits, expiresAt, waiter });`,
    why:
      "The index of the round was recorded before the read arrived, and may be older than a write that the " +
      "client knows.",
    seenBy: ["linearizability"],
    scenario: ["server/replication/reads", "reads of one turn share a round; a later read waits for the next one"],
    direct: lateReads,
  },
  {
    name: "read-answered-for-an-earlier-round",
    file: "src/server/replication/reads.ts",
    from: "firstId <= id",
    to: "firstId > 0n",
    why: "A late answer to an earlier round has an index from before the reads of this round.",
    seenBy: ["linearizability"],
    scenario: [
      "server/replication/reads",
      "an answer to a round whose reads have all timed out does not count for the next",
    ],
    direct: only(["duplicate", "reorder", "delay"], {
      faultEveryMs: 700,
      meanLatencyMs: 8,
      workload: { clients: 16, thinkMs: 120, keys: 2 },
      mix: { range: 18 },
    }),
  },
  {
    name: "read-answered-only-for-its-last-request",
    file: "src/server/replication/reads.ts",
    from: "number <= this.#lastId",
    to: "number === this.#lastId",
    why: "If the answer of a distant leader takes longer than the delay before a repetition, no answer ever counts.",
    seenBy: ["liveness", "progress"],
    scenario: [
      "server/replication/reads",
      "an unanswered round is repeated, and the answer to any of its requests counts",
    ],
    direct: only([], { heartbeatMs: 300, electionMs: 3_000, distance: 0.5, tinyLimits: false }),
  },
  {
    name: "read-does-not-wait-for-apply",
    file: "src/server/replication/reads.ts",
    from: `if (point.index <= this.#appliedIndex()) this.#resolve(round.readers);`,
    to: `if (point.index <= this.#appliedIndex() + 1) this.#resolve(round.readers);`,
    why: "Off by one: the read may miss the last committed entry.",
    seenBy: ["linearizability"],
    scenario: ["server/replication/request-schedules", "a read waits even if only one entry is not applied"],
    direct: lateReads,
  },
  {
    name: "read-transaction-without-round",
    file: "src/server/services/kv.ts",
    from: `if (!isSerializable(request)) await server.readBarrier(context);\n    else if`,
    to: "if",
    why: "A read-only transaction returns the state of this member, which may be outdated.",
    seenBy: ["linearizability"],
    scenario: ["server/services/kv", "a transaction of ranges never enters the log"],
    direct: lateReads,
  },
  {
    name: "header-newer-than-its-pairs",
    file: "src/server/services/ranges/sliced-reader.ts",
    from: `pairs.response({ header, more,`,
    to: `pairs.response({ header: { ...header, revision: this.#mvcc.currentRevision }, more,`,
    why: "A range that takes several turns reports a later revision than that of its pairs.",
    seenBy: ["linearizability", "serializable"],
    scenario: ["server/services/kv", "fetches a large result in slices, at a single revision"],
    direct: compacting([], {
      members: 1,
      tinyLimits: true,
      turnMs: 2,
      readSliceKeys: 1,
      workload: { keys: 40, thinkMs: 60, watchers: 3 },
    }),
  },
  {
    name: "second-life-allowed",
    file: "src/server/datadir/start/join.ts",
    from: `if (!hasRun(members.find((member) => member.id === id))) return;`,
    to: `if (!hasRun(members.find((member) => member.id === -id))) return;`,
    why: "A member that lost its disk returns with the same id, without its acknowledged entries.",
    seenBy: ["second life", "durability"],
    scenario: ["server/datadir/start/join", "the id of a member that has already run"],
    direct: only(["lostDisk"]),
  },

  // Lease time.
  {
    name: "expiry-by-a-deposed-leader",
    file: "src/server/member/leases/lease-guard.ts",
    from: `if (soft.role !== "leader" || soft.term !== term)`,
    to: `if (soft.role !== "leader" && soft.role !== "follower")`,
    why:
      "A leader proposes the revoke of an expired lease, and is blocked. When it resumes, it forwards the revoke to its " +
      "successor, where the lease has got its full time again.",
    seenBy: ["leases"],
    scenario: ["server/replication/proposals", "a command for the leader of one term fails on other members"],
    // Long turns, so that a leader is often blocked just after it has proposed a revoke. The successor is elected fast, and
    // clients ask it for the remaining time of the lease. Leases are short, because each election restarts them.
    direct: (plan) => ({ ...shortLeases(plan, { leaseTimeToLive: 5 }), faults: ["blockedLoop"], turnMs: 5 }),
  },
  {
    name: "keep-alive-by-a-deposed-leader",
    file: "src/server/member/leases/lease-clock.ts",
    from: `const confirmed = this.#deps.confirmLeadership();`,
    to: `const confirmed = Promise.resolve();`,
    why: "A paused leader acknowledges a renewal that its successor does not know.",
    seenBy: ["leases"],
    scenario: [
      "server/member/leases/lease-clock",
      "a leader that is deposed before the confirmation acknowledges nothing",
    ],
    direct: only(["succession"], {
      safetyMs: 60_000,
      workload: { clients: 16, thinkMs: 400 },
      mix: { leaseGrant: 1, leaseKeepAlive: 24, leaseTimeToLive: 12, leaseRevoke: 2 },
    }),
  },
  {
    name: "batch-answered-but-not-extended",
    file: "src/server/member/leases/lease-requests.ts",
    from: `clock.extend(id);`,
    to: "",
    why: "The leader acknowledges the renewals of a follower, and the leases keep their old deadlines.",
    seenBy: ["leases"],
    scenario: ["simulator/schedules/leases", "a renewal at a follower extends the lease"],
    direct: (plan) => ({ ...shortLeases(plan), faults: [] }),
  },
  {
    name: "renewal-beside-a-checkpoint",
    file: "src/server/member/leases/lease-clock.ts",
    from: `if (lease.remainingSeconds !== 0 || deadline.checkpoint > 0)`,
    to: `if (lease.remainingSeconds !== 0)`,
    why:
      "A renewal is acknowledged while the remaining time from before it is on its way into the log. The next leader " +
      "counts only that.",
    seenBy: ["leases"],
    scenario: [
      "server/member/leases/lease-clock",
      "a renewal is answered when no checkpoint from before it can follow in",
    ],
    // Only the first checkpoint after a renewal counts. It takes a second from the lease, so the next leader must come sooner.
    direct: (plan) => ({
      ...shortLeases(plan),
      distance: 0,
      leaseCheckpoints: true,
      syncMs: 12,
      faults: ["transfer", "slowDisk"],
    }),
  },
  {
    name: "new-leader-counts-from-zero",
    file: "src/server/member/leases/lease-clock.ts",
    from: `const seconds = secondsAfter(start.previousTerm, lease.remainingSeconds) ?? this.#keptSeconds(lease);`,
    to: `const seconds = secondsAfter(start.previousTerm, lease.remainingSeconds) ?? 0;`,
    why: "With a new leader, every lease expires after an election timeout.",
    seenBy: ["leases"],
    scenario: ["server/member/leases/lease-clock", "a new leader counts every lease from its election"],
    direct: only(["transfer", "succession"], { mix: { leaseGrant: 3, leaseKeepAlive: 8, serializableRange: 9 } }),
  },
  {
    name: "due-lease-renewed",
    file: "src/server/member/leases/lease-clock.ts",
    from: `    if (hasExpired(deadline, expiryNow())) {`,
    to: `    if (hasExpired(deadline, expiryNow()) && deadline.retryAt === 0) {`,
    why: "A renewal is acknowledged while the revoke of the lease is in the log.",
    seenBy: ["leases"],
    scenario: ["server/member/leases/lease-clock", "an expired lease is not renewed"],
    direct: only(["slowDisk"], {
      members: 1,
      syncMs: 12,
      workload: { clients: 16, thinkMs: 1_000, leaseSeconds: 4 },
      mix: { leaseGrant: 24, leaseKeepAlive: 24 },
    }),
  },
  {
    name: "expiry-scan-stuck",
    file: "src/server/member/leases/lease-clock.ts",
    from: `this.#scanning = false;`,
    to: `this.#scanning = this.#deadlines === undefined;`,
    why: "A scan that is interrupted by a lost leadership is the last one of this member.",
    seenBy: ["leases"],
    scenario: "harms no data",
    // A leader that is partitioned waits for its confirmation, and leads again later in the same process.
    direct: (plan) => ({ ...shortLeases(plan), faults: ["isolate"], faultLastsMs: 1_000, calmMs: 30_000 }),
  },
  {
    name: "trouble-answered-as-lease-gone",
    file: "src/server/member/leases/lease-forwarder.ts",
    from: `const outcomes = leadersAnswer(asked);`,
    to: `const outcomes = asked.kind === "invalid" ? attempts.map(() => 0 as Answer) : leadersAnswer(asked);`,
    why: "A client of a follower gets the response that its lease is gone, although only the leader has changed.",
    seenBy: ["leases"],
    scenario: [
      "server/member/leases/lease-requests",
      "repeats the request while there is no leader or the member no longer",
    ],
    direct: only(["transfer", "succession"], { mix: { leaseGrant: 3, leaseKeepAlive: 8, serializableRange: 9 } }),
  },
  {
    name: "header-tells-the-term-of-the-election",
    file: "src/server/member/client-writes.ts",
    from: `header.raftTerm = this.#replicator.machine.appliedTerm;`,
    to: `header.raftTerm = this.#replicator.status().term;`,
    why:
      "The term in a header is that of the last applied entry (H-1). A member may know a later term without " +
      "entries.",
    seenBy: ["headers"],
    scenario: "harms no data",
    direct: only(["transfer", "succession"], { mix: { leaseGrant: 3, leaseKeepAlive: 8, serializableRange: 9 } }),
  },
  {
    name: "status-takes-committed-for-applied",
    file: "src/server/member/status.ts",
    from: `raftAppliedIndex: machine.appliedIndex,`,
    to: `raftAppliedIndex: commit,`,
    why: "Clients use this index to wait until a member has caught up. They would read outdated data.",
    seenBy: ["status"],
    scenario: ["simulator/schedules/leases", "a leader that cannot apply a committed entry"],
    direct: slowSyncs,
  },
  {
    name: "lease-list-without-the-due",
    file: "src/server/member/leases/lease-clock.ts",
    from: `[...this.#deadlines.values()]`,
    to: `[...this.#deadlines.values()].filter(({ expiresAt }) => expiresAt > this.#deps.env.now())`,
    why: "A lease exists and keeps its keys until it is revoked.",
    seenBy: ["lease-lists"],
    scenario: "harms no data",
    direct: (plan) => ({ ...shortLeases(plan, { leaseLeases: 1 }), faults: [] }),
  },
  {
    name: "revoke-wakes-nobody",
    file: "src/server/member/leases/lease-clock.ts",
    from: `this.#wake(fact.id);`,
    to: "",
    why: "A keep-alive that waits for the revoke of an expired lease gets no response (L-4).",
    seenBy: ["progress"],
    scenario: ["server/member/leases/lease-clock", "an expired lease is not renewed"],
    direct: (plan) => ({ ...shortLeases(plan), faults: [], safetyMs: 20_000, calmMs: 30_000 }),
  },

  // A member whose log contains only the bootstrap of the cluster.
  {
    name: "former-life-asked-for-after-the-announcement",
    file: "src/server/replication/lost-disk-check.ts",
    from: `    this.#scope.end();
    this.#unanswered.clear();`,
    to: "",
    why:
      "An initial member that starts late knows what this member has announced in the meantime. The member takes this for a " +
      "former life, and stops.",
    seenBy: ["member"],
    scenario: [
      "server/replication/lost-disk-check",
      "does not stop if a late peer knows what it has announced in this life",
    ],
    // One of many initial members is late. It catches up fast, and the others ask it at different times.
    direct: (plan) => ({
      ...plan,
      members: 7,
      membership: undefined,
      faults: ["blockedLoop"],
      faultEveryMs: 1_000,
      safetyMs: 20_000,
      calmMs: 0,
      heartbeatMs: 50,
      electionMs: 500,
      meanLatencyMs: 0.3,
      syncMs: 0.3,
      turnMs: 0.02,
      drift: 0.05,
    }),
  },
];

/** Clients renew some leases in time, and others when they are about to expire. */
function renewingLeases(plan: Plan): Plan {
  const { workload } = plan;
  const mix = { ...workload.mix, put: 10, leaseGrant: 0.3, leaseKeepAlive: 1, leaseTimeToLive: 1, leaseRevoke: 0 };
  return {
    ...plan,
    members: 5,
    membership: undefined,
    electionMs: 10 * plan.heartbeatMs,
    safetyMs: 120_000,
    calmMs: 0,
    faultEveryMs: 2_000,
    faultLastsMs: 10_000,
    tinyLimits: false,
    windowEntries: 50,
    workload: {
      ...workload,
      clients: 16,
      thinkMs: 200,
      maxValueBytes: 2_000,
      leaseSeconds: 20,
      keepAlives: false,
      mix,
    },
  };
}

/** Three members with fast elections, and clients that only use leases, which expire between two elections. */
function shortLeases(plan: Plan, weights: Partial<Plan["workload"]["mix"]> = {}): Plan {
  const base = renewingLeases(plan);
  const none = Object.fromEntries(OPERATION_KINDS.map((kind) => [kind, 0]));
  const mix = { ...base.workload.mix, ...none, leaseGrant: 1, leaseKeepAlive: 2, ...weights };
  const timing = { faultEveryMs: 1_500, heartbeatMs: 20, electionMs: 200, meanLatencyMs: 1 };
  return { ...base, ...timing, members: 3, workload: { ...base.workload, leaseSeconds: 4, thinkMs: 1_000, mix } };
}
