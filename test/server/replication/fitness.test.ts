import { expect, test } from "vitest";
import type { Env } from "../../../src/platform/env.ts";
import { Fitness } from "../../../src/server/replication/fitness.ts";

function measured() {
  let now = 0;
  const fitness = new Fitness({ now: () => now } as Env, { heartbeatMs: 100, electionMs: 1_000 });
  /** Returns whether the disk is slow after `count` heartbeat intervals. */
  const ticks = (count: number, lateMs = 0, writingSince?: number) =>
    Array.from({ length: count }, () => {
      now += 100 + lateMs;
      fitness.sample(lateMs, writingSince);
      return fitness.isDiskSlow;
    }).at(-1);
  return { fitness, ticks };
}

test("a write is trouble after an election timeout, and the member is fit five timeouts after its end", () => {
  const { fitness, ticks } = measured();
  expect(ticks(9, 0, 0)).toBe(false);
  expect(fitness).toMatchObject({ isFit: true, worstMs: 900 });
  expect(ticks(1, 0, 0)).toBe(true);
  expect(ticks(50)).toBe(false);
  expect(fitness).toMatchObject({ isFit: false, worstMs: 1_000 });
  ticks(1);
  expect(fitness).toMatchObject({ isFit: true, worstMs: 0 });
});

test("one long pause is no trouble, and is not blamed on the write that it interrupted", () => {
  const { fitness, ticks } = measured();
  expect(ticks(1, 30_000, 0)).toBe(false);
  expect(fitness.isFit).toBe(true);
});

test("a blocked event loop is no trouble, but a disk that hangs meanwhile is", () => {
  const { fitness, ticks } = measured();
  expect(ticks(12, 300)).toBe(false);
  expect(fitness).toMatchObject({ isFit: true, worstMs: 0 });
  expect(ticks(12, 300, 12 * 400)).toBe(true);
});
