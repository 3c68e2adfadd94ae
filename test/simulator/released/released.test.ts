import { mkdtemp, rm } from "node:fs/promises";
import { createRequire } from "node:module";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { afterAll, beforeAll, describe, expect, test } from "vitest";
import { hasReleased } from "../../support/released-version.ts";
import { runPlan } from "../bundled.ts";
import { planWithReleased, type ReleasedProgram } from "../program.ts";
import { drawPlan } from "../swarm.ts";
import { bundleReleased } from "./bundle.ts";

/** In the last one, a released member grants a lease with less than the minimum time-to-live. */
const SEEDS = ["released 1", "released 2", "released 3", "released 4", "released 5", "released 6", "267790374312"];

describe.skipIf(!hasReleased())("members of the released and of this version under simulated faults", () => {
  let directory: string;
  let released: ReleasedProgram;
  const counts = { started: 0, upgraded: 0 };

  beforeAll(async () => {
    directory = await mkdtemp(join(tmpdir(), "quorate-released-"));
    released = createRequire(import.meta.url)(await bundleReleased(directory)) as ReleasedProgram;
  });
  afterAll(() => rm(directory, { recursive: true, force: true }));

  test.each(SEEDS)("seed %s", async (seed) => {
    const { failure, plan, faults } = await runPlan(planWithReleased(drawPlan(seed)), { released });
    expect(failure && `${failure.checker}: ${failure.message}\n${plan}`).toBeUndefined();
    counts.started += faults["released version started"] ?? 0;
    counts.upgraded += faults["member upgraded"] ?? 0;
  });

  test("both versions ran, and members were upgraded", () => {
    expect(counts.started).toBeGreaterThan(SEEDS.length);
    expect(counts.upgraded).toBeGreaterThan(0);
  });
});
