import { afterEach, beforeEach, expect, test, vi } from "vitest";
import type { Env } from "../../src/platform/env.ts";

let env: Env;
beforeEach(async () => {
  vi.useFakeTimers();
  // The module ignores the global timers.
  vi.doMock("node:timers", () => ({ setTimeout, clearTimeout, setImmediate }));
  vi.resetModules();
  env = (await import("../../src/platform/node-env.ts")).createNodeEnv();
});
afterEach(() => {
  vi.useRealTimers();
});

const DAY_MS = 24 * 3_600_000;

test("a timer that exceeds Node's longest timeout runs once, at the right time", () => {
  let runs = 0;
  env.setTimer(() => runs++, 60 * DAY_MS);
  vi.advanceTimersByTime(60 * DAY_MS - 1);
  expect(runs).toBe(0);
  vi.advanceTimersByTime(1);
  expect(runs).toBe(1);
  vi.advanceTimersByTime(100 * DAY_MS);
  expect(runs).toBe(1);
});

test("such a timer can be cancelled in its second part", () => {
  let runs = 0;
  const timer = env.setTimer(() => runs++, 60 * DAY_MS);
  vi.advanceTimersByTime(30 * DAY_MS);
  timer.cancel();
  vi.advanceTimersByTime(60 * DAY_MS);
  expect(runs).toBe(0);
});
