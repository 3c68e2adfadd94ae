import { expect, test } from "vitest";
import { Job } from "../../../src/platform/scheduling/job.ts";
import { type Meter, SLICE_WORK, workIn } from "../../../src/platform/scheduling/meter.ts";
import { type Lane, TURN_WORK } from "../../../src/platform/scheduling/scheduler.ts";
import { FakeEnv } from "../../support/fake-env.ts";

/** A job that never ends, and never reports its work. */
function endless(env: FakeEnv, lane: Lane, sliceMs: number): { slices: number } {
  const job = { slices: 0 };
  const slice = (): void => {
    env.jump(sliceMs);
    job.slices++;
    void lane.next().then(slice);
  };
  void lane.next().then(slice);
  return job;
}

test("all lanes together exceed the budget of a turn by one slice at most, and take turns", async () => {
  const env = new FakeEnv();
  const jobs = Object.values(env.scheduler.lanes).map((lane) => endless(env, lane, 12));
  await env.turn();
  for (const _ of jobs) {
    const before = env.now();
    await env.turn();
    expect(env.now() - before).toBe(36);
  }
  expect(jobs.map(({ slices }) => slices)).toEqual(jobs.map((_, i) => (i === 0 ? 4 : 3)));
});

test("a crowd in one lane makes no turn longer, and delays no other lane", async () => {
  const env = new FakeEnv();
  const compaction = endless(env, env.scheduler.lanes.compaction, 1);
  const reads = Array.from({ length: 20 }, () => endless(env, env.scheduler.lanes.reads, 1));
  for (let turn = 0; turn < 21; turn++) await env.turn();
  expect([env.now(), compaction.slices]).toEqual([41, 21]);
  expect(reads.map(({ slices }) => slices)).toEqual(Array(20).fill(1));
});

test("small jobs share the slice of their lane", async () => {
  const env = new FakeEnv();
  const jobs = Array.from({ length: 20 }, () => endless(env, env.scheduler.lanes.json, 1 / 8));
  await env.turn();
  await env.turn();
  expect(jobs.filter(({ slices }) => slices > 0)).toHaveLength(1 + 8);
});

test("urgent callbacks come before jobs that have waited longer, and no job starves if they use the whole budget", async () => {
  const env = new FakeEnv();
  const { apply, reads, walks } = env.scheduler.lanes;
  const order: string[] = [];
  reads.later(() => order.push("read"));
  walks.later(() => order.push("walk"));
  reads.later(() => order.push("second read"));
  for (let turn = 0; turn < 3; turn++) {
    env.scheduler.first(() => {
      order.push("heartbeat");
      apply.charge(2 * TURN_WORK);
    });
    await env.turn();
  }
  expect(order).toEqual(["heartbeat", "read", "heartbeat", "walk", "heartbeat", "second read"]);
});

test("jobs that begin in one turn share the room of their lane, and the smallest never wait", async () => {
  const env = new FakeEnv();
  const { reads, apply } = env.scheduler.lanes;
  let done = 0;
  const start = (work: number) =>
    new Job(reads).run(function* (meter: Meter) {
      for (; meter.total < work; meter.charge(8)) if (meter.isSpent) yield;
      done++;
    });
  for (let i = 0; i < 20; i++) void start(SLICE_WORK);
  expect([done, reads.hasRoom, apply.hasRoom]).toEqual([5, false, true]);
  void start(16);
  expect(done).toBe(6);
  while (await env.turn());
  expect([done, reads.hasRoom]).toEqual([21, true]);
});

test.each([
  [0, 30],
  [10, 20],
  [100, 1],
])("after %i ms of other work, a job that has to keep up gets %i ms", async (otherMs, ownMs) => {
  const env = new FakeEnv();
  const { lanes, isLate } = env.scheduler;
  lanes.history.later(() => {
    while (!isLate()) env.jump(1);
  });
  lanes.apply.charge(workIn(otherMs));
  await env.turn();
  expect(env.now()).toBe(ownMs);
});
