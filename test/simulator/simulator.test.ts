import { expect, test } from "vitest";
import { runPassing } from "./bundled.ts";
import { sum } from "./collections.ts";
import { drawPlan } from "./swarm.ts";

/** Short plans with many faults. One has membership changes, one has users. */
test.each(["156", "242", "794"])("seed %s passes, and a second run is the same", async (seed) => {
  const { traceHash, checked, operations, faults } = await runPassing(drawPlan(seed));
  expect(sum(Object.values(operations))).toBeGreaterThan(10);
  expect(sum(Object.values(faults))).toBeGreaterThan(10);
  expect(await runPassing(drawPlan(seed))).toMatchObject({ traceHash, checked });
});
