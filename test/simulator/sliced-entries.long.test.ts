import { expect, test } from "vitest";
import { runPassing } from "./bundled.ts";
import { interruptedEntries } from "./mutants/plans.ts";
import { countOf, INTERRUPTIONS } from "./sliced-entries.ts";
import { drawPlan } from "./swarm.ts";

test("entries that are applied in slices survive every kind of interruption", { timeout: 400_000 }, async () => {
  let missing = [...INTERRUPTIONS];
  for (let seed = 5; seed <= 40 && missing.length > 0; seed++) {
    const { checked } = await runPassing(interruptedEntries({ ...drawPlan(`${seed}`), archive: undefined }));
    missing = missing.filter((interruption) => !checked[countOf(interruption)]);
  }
  expect(missing).toEqual([]);
});
