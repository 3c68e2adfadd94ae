/** An operator follows the real doctor through disasters. test/simulator/README.md describes the judge. */
import { expect, test } from "vitest";
import { judgeRealProcesses } from "./real-site.ts";

test.each([
  ["9", "all logs are damaged, with --join and authentication", /run (restore|force-new-cluster)/],
  ["22", "a forced member leads beside a majority with etcd's flags", /run heal on m1/],
])("seed %s: %s", { timeout: 400_000 }, async (seed, _, step) => {
  const { steps, lostWrites } = await judgeRealProcesses(seed);
  expect(steps.join("\n")).toMatch(step);
  expect(lostWrites).toBe(0);
});
