import { expect, test } from "vitest";
import type { Env } from "../../../src/platform/env.ts";
import { StallDetector } from "../../../src/server/replication/stall-detector.ts";
import { FakeEnv } from "../../support/fake-env.ts";

function measured() {
  let now = 0;
  const stalls = new StallDetector({ now: () => now } as Env, { heartbeatMs: 100, electionMs: 1_000 });
  /** Returns the trouble after `count` heartbeat intervals. */
  const ticks = (count: number, lateMs = 0, writingSince?: number) =>
    Array.from({ length: count }, () => {
      now += 100 + lateMs;
      return stalls.sample(lateMs, writingSince);
    }).at(-1);
  return { stalls, ticks };
}

test("a write is trouble after an election timeout, and the member is fit five timeouts after its end", () => {
  const { stalls, ticks } = measured();
  expect(ticks(9, 0, 0)).toBeUndefined();
  expect(stalls).toMatchObject({ isFit: true, worstMs: 900 });
  expect(ticks(1, 0, 0)).toEqual({ cause: "disk", ms: 1_000 });
  expect(ticks(50)).toBeUndefined();
  expect(stalls).toMatchObject({ isFit: false, worstMs: 1_000 });
  ticks(1);
  expect(stalls).toMatchObject({ isFit: true, worstMs: 0 });
});

test("one long pause is no trouble, and is not blamed on the write that it interrupted", () => {
  const { stalls, ticks } = measured();
  expect(ticks(1, 30_000, 0)).toBeUndefined();
  expect(stalls.isFit).toBe(true);
});

test("repeated blocks are trouble when they have taken two election timeouts", () => {
  const { ticks } = measured();
  expect(ticks(4, 400)).toBeUndefined();
  expect(ticks(1, 400)).toEqual({ cause: "event loop", ms: 1_000 });
});

test("timers that are late by less than a heartbeat interval are usual on a busy machine", () => {
  const { stalls, ticks } = measured();
  expect(ticks(100, 90)).toBeUndefined();
  expect(stalls.worstMs).toBe(0);
});

test("late ticks during a large entry are no trouble, but a hanging disk is", () => {
  const clock = new FakeEnv();
  const applying = new StallDetector(clock, { heartbeatMs: 100, electionMs: 1_000 });
  const lateTicks = (isExcused: boolean, writingSince?: number) =>
    Array.from({ length: 12 }, () => {
      clock.jump(400);
      return applying.sample(300, writingSince, isExcused)?.cause;
    }).at(-1);
  expect([lateTicks(true), lateTicks(true, clock.now()), lateTicks(false)]).toEqual([undefined, "disk", "event loop"]);
});

test("a block counts even before the late timer has reported it, and only once", () => {
  const env = new FakeEnv();
  const stalls = new StallDetector(env, { heartbeatMs: 100, electionMs: 1_000 });
  stalls.sample(0, undefined);
  env.jump(3_100);
  expect(stalls.worstMs).toBe(1_500);
  stalls.sample(3_000, undefined);
  expect(stalls.worstMs).toBe(1_500);
});
