import { expect, test } from "vitest";
import { runPassing } from "./bundled.ts";
import { addTo, createSummary, shortfall } from "./summary.ts";
import { drawPlan, FAULT_CLASSES } from "./swarm.ts";

const PLANS = Array.from({ length: 20 }, (_, i) => ({ ...drawPlan(`short ${i + 1}`), safetyMs: 26_000 }));

test("short plans with every class of faults pass", { timeout: 400_000 }, async () => {
  expect(new Set(PLANS.flatMap(({ faults }) => faults))).toEqual(new Set(FAULT_CLASSES));
  const summary = createSummary();
  for (const plan of PLANS) addTo(summary, { result: await runPassing(plan), again: undefined });
  expect(shortfall(summary, [])).toBeUndefined();
});
