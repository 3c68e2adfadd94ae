/** Drawn disasters. Real processes add TLS, LevelDB, the doctor's own rules and the command line. */

import { expect, test } from "vitest";
import { drawDisaster } from "../../simulator/disasters/disaster.ts";
import { FILE_ON_NEW_DISK, FORGOTTEN_FLAG } from "../../simulator/disasters/scenarios.ts";
import { judgeRealProcesses } from "./real-site.ts";

test.each(["3", "7", "10", "14", "28", "31", "38", "73"])("seed %s", { timeout: 400_000 }, async (seed) => {
  await judgeRealProcesses({ ...drawDisaster(seed), thinkMs: 500 });
});

test.each([
  ["restores a snapshot file on a new disk", FILE_ON_NEW_DISK, true],
  ["leaves --force-new-cluster in the settings", FORGOTTEN_FLAG, false],
])("a careless operator %s", { timeout: 400_000 }, async (_, disaster, losesWrites) => {
  const { lostWrites } = await judgeRealProcesses(disaster);
  expect(lostWrites > 0).toBe(losesWrites);
});
