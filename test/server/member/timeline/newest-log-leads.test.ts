/** Member 1 is asked to vote for member 2. The test chooses how member 3 answers the question about its log. */

import { expect, test } from "vitest";
import type { Message } from "../../../../raft/types.ts";
import type { MemberData } from "../../../../src/server/datadir/start/member-data.ts";
import { NewestLogLeads } from "../../../../src/server/member/timeline/newest-log-leads.ts";
import { PeerCallError, type PeerResponse } from "../../../../src/server/peer/transport.ts";
import type { Replicator } from "../../../../src/server/replication/replicator.ts";
import { Scope } from "../../../../src/server/replication/scope.ts";
import { sleep } from "../../../../src/server/replication/timers.ts";
import { FakeEnv } from "../../../support/fake-env.ts";
import { silent } from "../../../support/silent-logger.ts";

const ELECTION_MS = 1_000;
const timeline = { id: "a".repeat(16), origin: "founded", since: "2026-01-01T00:00:00Z" };

type Answer = (env: FakeEnv) => Promise<PeerResponse>;

async function mayVote(answer: Answer, ofCandidate = answer): Promise<boolean> {
  const env = new FakeEnv();
  const cluster = { members: () => [1n, 2n, 3n].map((id) => ({ id, role: "voter" })), member: () => ({}) };
  const replicator = {
    env,
    scope: new Scope(env),
    log: silent,
    memberId: 1n,
    config: { electionMs: ELECTION_MS },
    machine: { cluster },
    raft: { log: { before: { term: 2, index: 5 }, entries: [] } },
    transport: { request: (id: bigint) => (id === 2n ? ofCandidate : answer)(env), activeSince: () => undefined },
  };
  const data = { ahead: { cluster }, timeline: { history: timeline } };
  const part = new NewestLogLeads(replicator as unknown as Replicator, data as unknown as MemberData);
  part.start();
  for (let round = 0; round < 3; round++) await env.advance(ELECTION_MS);
  return part.admits({ type: "MsgVote", from: 2n, logTerm: 2, index: 5 } as Message);
}

function failsAfter(ms: number, connected: boolean): Answer {
  return (env) => sleep(env, ms).then(() => Promise.reject(new PeerCallError("no answer", connected)));
}

function newerLogOf(voter: string, hasSeenLeader = false): Answer {
  const position = { index: 9, revision: 1, keys: 0, end: { term: 2, index: 9 } };
  const report = {
    claim: timeline.id,
    history: timeline,
    standing: "has run",
    entries: [],
    voter,
    hasSeenLeader,
    ...position,
  };
  return async () => ({ status: 200, headers: {}, body: Buffer.from(JSON.stringify(report)) });
}

test("waits for a peer that is too busy to answer, but not for one that is unreachable or rejects the call", async () => {
  expect(await mayVote(failsAfter(ELECTION_MS, true))).toBe(false);
  expect(await mayVote(failsAfter(ELECTION_MS, false))).toBe(true);
  expect(await mayVote(failsAfter(1, true))).toBe(true);
});

test("a report counts only for the member that has sent it", async () => {
  expect(await mayVote(newerLogOf("3"))).toBe(false);
  expect(await mayVote(newerLogOf("4"))).toBe(true);
});

test("in a cluster that has kept running, waits for a newer log, but not for a frozen peer", async () => {
  const frozen = failsAfter(ELECTION_MS, true);
  expect(await mayVote(frozen, newerLogOf("2", true))).toBe(true);
  expect(await mayVote(frozen, newerLogOf("2", false))).toBe(false);
  expect(await mayVote(newerLogOf("3"), newerLogOf("2", true))).toBe(false);
});
