/** Drawn disasters. Real processes add TLS, LevelDB, the doctor's own rules and the command line. */
import { test } from "vitest";
import { drawDisaster } from "../../simulator/disasters/disaster.ts";
import { judgeRealProcesses } from "./real-site.ts";

test.each(["3", "7", "10", "14", "28", "31", "38", "73"])("seed %s", { timeout: 400_000 }, async (seed) => {
  await judgeRealProcesses({ ...drawDisaster(seed), thinkMs: 500 });
});
