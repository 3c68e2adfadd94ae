import { beforeEach, expect, test } from "vitest";
import { limitsOf, PATIENT } from "../../../src/api/call-limits.ts";
import { errors } from "../../../src/api/errors.ts";
import { Observer } from "../../../src/platform/metrics/observer.ts";
import { DEFAULT_LIMITS } from "../../../src/server/config/limits.ts";
import { Reads } from "../../../src/server/replication/reads.ts";
import { FakeEnv } from "../../support/fake-env.ts";
import { track } from "../member/fakes.ts";

/** The state of a tracked read that may go on. */
const DONE = undefined;

let env: FakeEnv;
let asked: Uint8Array[];
let applied: number;
let observer: Observer;
let reads: Reads;

beforeEach(() => {
  env = new FakeEnv();
  asked = [];
  applied = 10;
  observer = new Observer();
  reads = new Reads(
    env,
    { requestTimeoutMs: 7_000, electionMs: 2_000, limits: DEFAULT_LIMITS, observer },
    (id) => asked.push(id),
    () => applied,
  );
});

async function answer(position: number, index: number): Promise<void> {
  const id = asked[position];
  if (id === undefined) throw new Error(`round ${position} was never asked for`);
  reads.points([{ id, index }]);
  await env.settle();
}

async function begin(): Promise<{ state: unknown }> {
  const read = track(reads.barrier(PATIENT));
  await env.settle();
  return read;
}

test("reads of one turn share a round; a later read waits for the next one, because that round may be older than the read", async () => {
  const early = [1, 2, 3].map(() => track(reads.barrier(PATIENT)));
  await env.settle();
  const late = await begin();
  expect(asked).toHaveLength(1);
  await answer(0, 10);
  expect([...early, late].map(({ state }) => state)).toEqual([DONE, DONE, DONE, "waiting"]);
  expect(asked).toHaveLength(2);
  await answer(1, 10);
  expect(late.state).toBe(DONE);
});

test("rounds overlap if the answer takes long; an answer counts for earlier rounds, and never for later ones", async () => {
  const all = [];
  for (let i = 0; i < 3; i++) {
    all.push(await begin());
    await env.advance(20);
  }
  expect(asked).toHaveLength(3);
  await answer(1, 10);
  await answer(0, 10);
  expect(all.map(({ state }) => state)).toEqual([DONE, DONE, "waiting"]);
  expect(observer.slowReadRounds).toBe(0);
});

test("a silent leader gets a limited number of rounds, and one request repeats them all", async () => {
  const all = [];
  for (let ms = 0; ms < 1_400; ms += 2) {
    all.push(await begin());
    await env.advance(2);
  }
  expect(asked).toHaveLength(16 + 2);
  await answer(17, 10);
  await answer(18, 10);
  expect(all.filter(({ state }) => state !== DONE)).toEqual([]);
});

test("a confirmed read waits until this member has applied its index", async () => {
  const read = await begin();
  await answer(0, 12);
  for (applied of [10, 11, 12]) {
    reads.applied(applied);
    await env.settle();
    expect(read.state).toBe(applied < 12 ? "waiting" : DONE);
  }
});

test("an unanswered round is repeated, and the answer to any of its requests counts", async () => {
  const read = await begin();
  await env.advance(600);
  expect(asked).toHaveLength(2);
  // A leader of etcd would take a late response to its heartbeats for the first request as one for the second.
  expect(asked[1]).not.toEqual(asked[0]);
  const next = track(reads.barrier(PATIENT));
  await answer(0, 10);
  expect([read.state, observer.slowReadRounds]).toEqual([DONE, 0]);
  // The next round was requested after the leader recorded this index.
  await answer(1, 10);
  expect([next.state, observer.slowReadRounds]).toEqual(["waiting", 1]);
  await answer(2, 10);
  expect(next.state).toBe(DONE);
});

test("an answer to a round whose reads have all timed out does not count for the next round", async () => {
  track(reads.barrier(limitsOf(PATIENT.signal, 300)));
  await env.advance(400);
  const next = await begin();
  await answer(0, 10);
  expect(next.state).toBe("waiting");
});

test("requests to a distant leader are repeated later, but within an election timeout", async () => {
  for (const [answerMs, requests] of [
    [600, 2],
    [1_100, 1],
    [1_900, 1],
    [1_900, 1],
  ] as const) {
    const before = asked.length;
    const read = await begin();
    await env.advance(answerMs);
    expect(asked.length - before).toBe(requests);
    await answer(before, 10);
    expect(read.state).toBe(DONE);
  }
  track(reads.barrier(PATIENT));
  const before = asked.length;
  await env.advance(2_200);
  expect(asked.length - before).toBe(2);
});

test("a round is repeated at once at a new leader", async () => {
  await begin();
  reads.leaderChanged();
  expect(asked).toHaveLength(2);
});

test("G-14: a read without an answer fails with 'request timed out' after the request timeout", async () => {
  const read = track(reads.barrier(PATIENT));
  await env.advance(6_800);
  expect(read.state).toBe("waiting");
  await env.advance(500);
  expect(read.state).toBe(errors.timeout);
  expect(observer.slowReadRounds).toBe(1);
});

test("G-14: as in etcd, a client's read waits for the timeout of an unanswered round, and then for its own", async () => {
  const ends: number[] = [];
  for (const at of [0, 1_000, 6_000, 8_000]) {
    await env.advance(at - env.now());
    reads.barrier(limitsOf(PATIENT.signal, 60_000)).catch(() => ends.push(env.now()));
  }
  reads.barrier({ ...PATIENT, isMovable: true }).catch(() => ends.push(env.now()));
  await env.advance(30_000);
  expect(ends).toEqual([7_000, 14_000, 14_000, 15_000, 21_000]);
});

test("G-6: a read ends at the client's deadline, or when the client cancels it", async () => {
  const controller = new AbortController();
  const timed = track(reads.barrier(limitsOf(PATIENT.signal, 300)));
  const cancelled = track(reads.barrier(limitsOf(controller.signal)));
  controller.abort();
  await env.advance(500);
  expect(timed.state).toBe(errors.deadlineExceeded);
  expect(cancelled.state).toBe(errors.canceled);
});

test("a refusal fails the reads of clients at every stage, and not those of the member", async () => {
  const ofClient = () => track(reads.barrier(limitsOf(PATIENT.signal)));
  const confirmed = ofClient();
  await env.settle();
  await answer(0, 12);
  const inFlight = ofClient();
  const own = [track(reads.sharedConfirmation()), await begin()];
  const waiting = ofClient();
  reads.refuseWaiting(errors.noProgress, () => false);
  reads.refuseWaiting(errors.noLeader, () => true);
  await answer(1, 10);
  for (const { state } of [confirmed, inFlight, waiting]) expect(state).toBe(errors.noLeader);
  expect(own.map(({ state }) => state)).toEqual([DONE, DONE]);
});

test("a stop fails all reads", async () => {
  const waiting = await begin();
  const next = track(reads.barrier(PATIENT));
  reads.stop();
  await env.settle();
  expect([waiting.state, next.state]).toEqual([errors.stopped, errors.stopped]);
  await expect(reads.barrier(PATIENT)).rejects.toBe(errors.stopped);
});

test("callers without a deadline share a round that has not started", async () => {
  const first = reads.sharedBarrier();
  expect(reads.sharedBarrier()).toBe(first);
  await env.settle();
  // The request is sent, so its answer may be older than the next call.
  const second = reads.sharedBarrier();
  expect(second).not.toBe(first);
  expect(reads.sharedBarrier()).toBe(second);
});
