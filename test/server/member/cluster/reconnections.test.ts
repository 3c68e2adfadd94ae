import { expect, test } from "vitest";
import { Reconnections } from "../../../../src/server/member/cluster/reconnections.ts";
import { PeerCallError } from "../../../../src/server/peer/transport.ts";
import type { Replicator } from "../../../../src/server/replication/replicator.ts";
import { sleep } from "../../../../src/server/replication/timers.ts";
import { FakeEnv } from "../../../support/fake-env.ts";
import { silent } from "../../../support/silent-logger.ts";
import { clusterOf, memberOf } from "../fakes.ts";

/** Member 1, which begins to stop, and its peer. By default, 3,000 clients have member 1 and still wait at the peer. */
function stopping(changes: object = {}) {
  const env = new FakeEnv();
  const state = {
    connections: 3_000,
    waitingHandshakes: 0,
    waitingAtPeer: 3_000,
    status: 200,
    failure: undefined as PeerCallError | undefined,
    isPeerActive: true,
    peerRole: "voter" as const,
    isServing: true,
    turnTookMs: 0,
    stopWaitMs: 0,
    ...changes,
  };
  const request = async () => {
    if (state.failure) throw state.failure;
    const body = Buffer.from(JSON.stringify({ member: "2", waiting: state.waitingAtPeer }));
    return { status: state.status, headers: {}, body };
  };
  const replicator = {
    env,
    memberId: 1n,
    electionMs: 1_000,
    hasReplicaRole: false,
    config: { join: state },
    scope: { signal: new AbortController().signal, sleep: (ms: number) => sleep(env, ms) },
    withdrawn: new AbortController().signal,
    log: silent,
    machine: { cluster: clusterOf(() => [memberOf(1n), memberOf(2n, { role: state.peerRole })]) },
    transport: { request, activeSince: (id: bigint) => (id === 2n && state.isPeerActive ? 1 : undefined) },
  };
  let isOver = false;
  const reconnections = new Reconnections(
    replicator as unknown as Replicator,
    () => state.isServing,
    () => state,
  );
  void reconnections.wait(env.now() - state.turnTookMs).then(() => (isOver = true));
  const isOverAfter = async (ms: number) => {
    await env.advance(ms);
    return isOver;
  };
  return { state, isOverAfter };
}

test("a member with a fleet waits until its peer has done the handshakes", async () => {
  const { state, isOverAfter } = stopping();
  expect(await isOverAfter(10_000)).toBe(false);
  state.waitingAtPeer = 3;
  expect(await isOverAfter(500)).toBe(true);
});

test.each([
  { turnTookMs: 0, stopWaitMs: 0, limitMs: 20_000 },
  { turnTookMs: 15_000, stopWaitMs: 20_000, limitMs: 5_000 },
  { turnTookMs: 300_000, stopWaitMs: 575_000, limitMs: 20_000 },
  { turnTookMs: 572_000, stopWaitMs: 575_000, limitMs: 3_000 },
])("after $turnTookMs ms for its turn, with --stop-wait $stopWaitMs, it waits $limitMs ms", async (row) => {
  const { isOverAfter } = stopping(row);
  expect([await isOverAfter(row.limitMs - 500), await isOverAfter(1_000)]).toEqual([false, true]);
});

test("a peer that does not answer in time counts as busy, until it loses its connection", async () => {
  const { state, isOverAfter } = stopping({ failure: new PeerCallError("no answer", true) });
  expect(await isOverAfter(3_000)).toBe(false);
  state.isPeerActive = false;
  expect(await isOverAfter(500)).toBe(true);
});

test.each([
  ["it has few clients", { connections: 499 }],
  ["its own clients still wait for their handshakes", { waitingHandshakes: 2_900 }],
  ["its peer runs etcd", { status: 404 }],
  ["it refuses its clients", { isServing: false }],
  ["the busy peer is a replica", { peerRole: "replica" }],
  ["its peer is down", { isPeerActive: false }],
])("a member stops at once if %s", async (_, changes) => {
  expect(await stopping(changes).isOverAfter(1)).toBe(true);
});
