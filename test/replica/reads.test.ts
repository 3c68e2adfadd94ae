import { beforeEach, expect, test } from "vitest";
import { limitsOf, PATIENT } from "../../src/api/call-limits.ts";
import { errors } from "../../src/api/errors.ts";
import { DEFAULT_LIMITS } from "../../src/config/limits.ts";
import { Observer } from "../../src/platform/observer.ts";
import { Reads } from "../../src/replica/reads.ts";
import { FakeEnv } from "../platform/fake-env.ts";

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

function answer(position: number, index: number): void {
  const id = asked[position];
  if (id === undefined) throw new Error(`round ${position} was never asked for`);
  reads.points([{ id, index }]);
}

function track(promise: Promise<void>): { state: string } {
  const seen = { state: "waiting" };
  promise.then(
    () => (seen.state = "done"),
    (error: Error) => (seen.state = error.message),
  );
  return seen;
}

test("reads of one turn share a round", async () => {
  const all = [1, 2, 3].map(() => track(reads.barrier(PATIENT)));
  await env.settle();
  expect(asked).toHaveLength(1);
  answer(0, 10);
  await env.settle();
  expect(all.map(({ state }) => state)).toEqual(["done", "done", "done"]);
});

test("a read that arrives during a round waits for the next one, because that round may be older than the read", async () => {
  const early = track(reads.barrier(PATIENT));
  await env.settle();
  const late = track(reads.barrier(PATIENT));
  await env.settle();
  expect(asked).toHaveLength(1);
  answer(0, 10);
  await env.settle();
  expect([early.state, late.state]).toEqual(["done", "waiting"]);
  expect(asked).toHaveLength(2);
  answer(1, 10);
  await env.settle();
  expect(late.state).toBe("done");
});

test("a confirmed read waits until this member has applied its index", async () => {
  const read = track(reads.barrier(PATIENT));
  await env.settle();
  answer(0, 12);
  await env.settle();
  expect(read.state).toBe("waiting");
  applied = 11;
  reads.applied(11);
  await env.settle();
  expect(read.state).toBe("waiting");
  applied = 12;
  reads.applied(12);
  await env.settle();
  expect(read.state).toBe("done");
});

test("an unanswered round is repeated, and the answer to any of its requests counts", async () => {
  const read = track(reads.barrier(PATIENT));
  await env.settle();
  await env.advance(600);
  expect(asked).toHaveLength(2);
  // A leader of etcd would take a late response to its heartbeats for the first request as one for the second.
  expect(asked[1]).not.toEqual(asked[0]);
  const next = track(reads.barrier(PATIENT));
  answer(0, 10);
  await env.settle();
  expect([read.state, observer.slowReadRounds]).toEqual(["done", 0]);
  // The next round was requested after the leader recorded this index.
  answer(1, 10);
  await env.settle();
  expect([next.state, observer.slowReadRounds]).toEqual(["waiting", 1]);
  answer(2, 10);
  await env.settle();
  expect(next.state).toBe("done");
});

test("an answer to a round whose reads have all timed out does not count for the next round", async () => {
  track(reads.barrier(limitsOf(PATIENT.signal, 300)));
  await env.advance(400);
  const next = track(reads.barrier(PATIENT));
  await env.settle();
  answer(0, 10);
  await env.settle();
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
    const read = track(reads.barrier(PATIENT));
    await env.settle();
    await env.advance(answerMs);
    expect(asked.length - before).toBe(requests);
    answer(before, 10);
    await env.settle();
    expect(read.state).toBe("done");
  }
  track(reads.barrier(PATIENT));
  const before = asked.length;
  await env.advance(2_200);
  expect(asked.length - before).toBe(2);
});

test("a round is repeated at once at a new leader", async () => {
  track(reads.barrier(PATIENT));
  await env.settle();
  reads.leaderChanged();
  expect(asked).toHaveLength(2);
});

test("G-14: a read without an answer fails with 'request timed out' after the request timeout", async () => {
  const read = track(reads.barrier(PATIENT));
  await env.advance(6_800);
  expect(read.state).toBe("waiting");
  await env.advance(500);
  expect(read.state).toBe(errors.timeout.message);
  expect(observer.slowReadRounds).toBe(1);
});

test("G-6: a read ends at the client's deadline, or when the client cancels it", async () => {
  const controller = new AbortController();
  const timed = track(reads.barrier(limitsOf(PATIENT.signal, 300)));
  const cancelled = track(reads.barrier(limitsOf(controller.signal)));
  controller.abort();
  await env.advance(500);
  expect(timed.state).toBe(errors.deadlineExceeded.message);
  expect(cancelled.state).toBe(errors.canceled.message);
});

test("a stop fails all reads", async () => {
  const waiting = track(reads.barrier(PATIENT));
  await env.settle();
  const next = track(reads.barrier(PATIENT));
  reads.stop();
  await env.settle();
  expect([waiting.state, next.state]).toEqual([errors.stopped.message, errors.stopped.message]);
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
