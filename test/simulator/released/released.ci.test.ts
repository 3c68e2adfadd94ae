import { createRequire } from "node:module";
import { expect, test } from "vitest";
import { withFolder } from "../../support/harness.ts";
import { runPassing } from "../bundled.ts";
import { planWithReleased, type ReleasedProgram } from "../program.ts";
import { drawPlan } from "../swarm.ts";
import { bundleReleased } from "./bundle.ts";

/** In the last one, a client asks for a lease with less than the minimum time-to-live. */
const SEEDS = ["released 1", "released 2", "released 3", "released 4", "released 5", "released 6", "267790374312"];

test("members of the last release work next to current ones under simulated faults, and are upgraded", async () => {
  const released: ReleasedProgram = await withFolder(async (folder) =>
    createRequire(import.meta.url)(await bundleReleased(folder)),
  );
  const counts = { started: 0, upgraded: 0 };
  for (const seed of SEEDS) {
    const { faults } = await runPassing(planWithReleased(drawPlan(seed)), { released });
    counts.started += faults["released version started"] ?? 0;
    counts.upgraded += faults["member upgraded"] ?? 0;
  }
  expect(counts.started).toBeGreaterThan(SEEDS.length);
  expect(counts.upgraded).toBeGreaterThan(0);
});
