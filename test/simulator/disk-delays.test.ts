import { expect, test } from "vitest";
import { DiskDelays } from "./disk-delays.ts";

test.each<[string, boolean, [from: number, milliseconds: number][]]>([
  ["no delay", false, []],
  ["a long delay before the stop", false, [[0, 41_000]]],
  ["a delay that has just begun", false, [[59_000, 30_000]]],
  ["short delays of many operations at once", false, Array(10).fill([50_000, 5_000])],
  [
    "delays with a short break",
    true,
    [
      [35_000, 15_000],
      [50_200, 15_000],
    ],
  ],
])("a stop that gives up after %s is the fault of the disk: %s", (_name, expected, waits) => {
  const delays = new DiskDelays();
  for (const [from, milliseconds] of waits) delays.add(from, milliseconds);
  expect(delays.explainTimeoutAt(60_000)).toBe(expected);
});
