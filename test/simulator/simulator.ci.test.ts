import { describe, expect, test } from "vitest";
import { runPassing } from "./bundled.ts";
import { EXPECTED_LOOKS } from "./expected-looks.ts";
import { addTo, createSummary, shortfall, tooRare } from "./summary.ts";
import { drawPlan, FAULT_CLASSES } from "./swarm.ts";

/** Chosen so that they contain every class of faults and every operation. */
const SEEDS = Array.from({ length: 24 }, (_, i) => `fixed ${i + 1}`);

const summary = createSummary();
const faultsDrawn = new Set<string>();

describe("clusters under simulated faults", () => {
  test.each(SEEDS)("seed %s", async (seed) => {
    const plan = drawPlan(seed);
    const result = await runPassing(plan);
    addTo(summary, { result, again: undefined });
    for (const fault of plan.faults) faultsDrawn.add(fault);
  });

  test("the seeds contain enough checks and every class of faults", () => {
    expect(shortfall(summary, [])).toBeUndefined();
    expect(tooRare(summary, EXPECTED_LOOKS)).toEqual([]);
    expect([...faultsDrawn].sort()).toEqual([...FAULT_CLASSES].sort());
    expect(summary.operations["put"]).toBeGreaterThan(1_000);
    expect(summary.operations["range"]).toBeGreaterThan(1_000);
  });
});
