import { describe, expect, test } from "vitest";
import { runPlan } from "./bundled.ts";
import { directed } from "./mutants/mutant.ts";
import { mutantNamed } from "./mutants/table.ts";
import type { RunResult } from "./run.ts";
import { addTo, createSummary, shortfall } from "./summary.ts";
import { drawPlan, FAULT_CLASSES, type Plan } from "./swarm.ts";

/** Chosen so that they contain every class of faults and every operation, and take about two minutes. */
const SEEDS = Array.from({ length: 24 }, (_, i) => `fixed ${i + 1}`);
const REPLAYED = SEEDS.slice(0, 4);

/**
 * Seeds of bugs that the simulator has found in the product, named after the behaviour that they protect.
 *
 * A change of the simulator or of the product can lead a seed to other events. So a seed that passes does not prove that
 * the behaviour is still tested. If there is a mutant that plants the mistake again, look for a seed that finds it:
 * npm run simulate -- --mutants NAME. Unit tests cover the behaviours with a fixed order of events.
 */
const REGRESSIONS: readonly { readonly behaviour: string; readonly seed: string; readonly mutant?: string }[] = [
  { behaviour: "the log does not read the clock itself", seed: "1", mutant: "log-reads-the-clock" },
  { behaviour: "a member joins while another new member does not know the cluster version", seed: "1068" },
  { behaviour: "two members join at the same time", seed: "1081" },
  {
    behaviour: "a membership change takes effect when its commit index is on disk",
    seed: "149",
    mutant: "change-in-force-before-its-commit-is-stored",
  },
  { behaviour: "a promotion that a leader has started is not requested from the next one", seed: "700049" },
  { behaviour: "only the current leader ends an expired lease", seed: "3003", mutant: "expiry-by-a-deposed-leader" },
  { behaviour: "a voter does not campaign while it waits for its disk", seed: "1000100" },
  {
    behaviour: "a new member does not take its own announcement for that of a former life",
    seed: "471",
    mutant: "former-life-asked-for-after-the-announcement",
  },
  { behaviour: "of two simultaneous candidates, one waits for the other", seed: "4600079" },
  { behaviour: "a new member repeats a lost question within an election timeout", seed: "4600009" },
  { behaviour: "candidates do not wait for a member that receives nothing", seed: "9000178" },
  { behaviour: "a granted vote reports committed membership changes", seed: "9502341" },
  { behaviour: "a received snapshot takes effect when it is on disk", seed: "610249561" },
  { behaviour: "a leader proposes no checkpoint of a lease that members would not store", seed: "770000112" },
  { behaviour: "a candidate that has lost still goes before the rival that yields", seed: "111979879973" },
  { behaviour: "a repeated revoke does not end the next lease with the same id", seed: "2612294105" },
];

const summary = createSummary();
const faultsDrawn = new Set<string>();

function tell({ seed, failure, plan, lastLines }: RunResult): string {
  return failure === undefined
    ? ""
    : `seed "${seed}" at ${failure.at} ms: ${failure.checker}: ${failure.message}\n${plan}\n${lastLines.slice(-30).join("\n")}`;
}

function planOf(seed: string, mutant: string | undefined): Plan {
  const plan = drawPlan(seed);
  // Seeds without a mutant were found without users, whose requests would change the order of events.
  if (mutant === undefined) return { ...plan, users: undefined };
  return directed(mutantNamed(mutant), plan);
}

describe("clusters under simulated faults", () => {
  test.each(SEEDS)("seed %s", async (seed) => {
    const plan = drawPlan(seed);
    const result = await runPlan(plan);
    addTo(summary, { result, again: undefined });
    for (const fault of plan.faults) faultsDrawn.add(fault);
    expect(tell(result)).toBe("");
    if (!REPLAYED.includes(seed)) return;
    const again = await runPlan(plan);
    expect(again.traceHash).toBe(result.traceHash);
    expect(again.checked).toEqual(result.checked);
  });

  test.each(REGRESSIONS)("$behaviour", async ({ seed, mutant }) => {
    expect(tell(await runPlan(planOf(seed, mutant)))).toBe("");
  });

  test("the seeds contain enough checks and every class of faults", () => {
    expect(shortfall(summary, [])).toBeUndefined();
    expect([...faultsDrawn].sort()).toEqual([...FAULT_CLASSES].sort());
    expect(summary.operations["put"]).toBeGreaterThan(1_000);
    expect(summary.operations["range"]).toBeGreaterThan(1_000);
  });
});
