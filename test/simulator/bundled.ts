import { createRequire } from "node:module";
import { join } from "node:path";
import { withFolder } from "../support/harness.ts";
import { bundle } from "./mutants/bundle.ts";
import type { RunResult } from "./run.ts";

/** The simulator for tests. It is faster in a bundle, because Vitest turns each use of an imported name into a call. */
export const simulator: typeof import("./exports.ts") = await withFolder(async (folder) => {
  const file = join(folder, "simulator.cjs");
  await bundle("test/simulator/exports.ts", undefined, file);
  process.setSourceMapsEnabled(true);
  return createRequire(import.meta.url)(file);
});

/** Throws if the seed has failed. */
export function passing(result: RunResult): RunResult {
  const { seed, failure, plan, lastLines } = result;
  if (failure === undefined) return result;
  const headline = `seed "${seed}" at ${failure.at} ms: ${failure.checker}: ${failure.message}`;
  throw new Error([headline, plan, ...lastLines.slice(-30)].join("\n"));
}

export const runPassing: typeof simulator.runPlan = async (...settings) =>
  passing(await simulator.runPlan(...settings));
