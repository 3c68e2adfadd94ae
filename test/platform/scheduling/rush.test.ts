import { expect, test } from "vitest";
import { Rush } from "../../../src/platform/scheduling/rush.ts";

/** Runs an event loop that accepts one connection per turn, in 0.125 ms, and always has work. Returns the times of the work. */
function accept(connections: number, workMs: number): number[] {
  let now = 0;
  const immediates: (() => void)[] = [];
  const turns = new Rush(
    () => now,
    (callback) => immediates.push(callback),
  );
  const workedAt: number[] = [];
  const work = () => {
    workedAt.push(now);
    now += workMs;
    turns.next(work);
  };
  turns.next(work);
  for (let left = connections; left > -2; left--) {
    if (left > 0) turns.rush();
    now += 0.125;
    for (const callback of immediates.splice(0)) callback();
  }
  return workedAt;
}

test("connections and other work share the time of a busy event loop", () => {
  const workedAt = accept(2_000, 10);
  expect(workedAt.at(-1)).toBeLessThan(400);
  expect(Math.max(...workedAt.map((at, i) => at - (workedAt[i - 1] ?? 0)))).toBeLessThan(41);
});

test("long work does not make the rush longer", () => {
  expect(accept(2_000, 50)[1]).toBeLessThan(81);
});

test("the work goes on when no more connections come, and is not postponed if it is short", () => {
  expect(accept(1, 10)).toEqual([0.125, 10.375]);
  expect(accept(100, 0.25)).toHaveLength(102);
});
