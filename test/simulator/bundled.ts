import { createRequire } from "node:module";
import { join } from "node:path";
import { withFolder } from "../support/harness.ts";
import { bundle } from "./mutants/bundle.ts";

/** `runPlan` for tests. It is faster in a bundle, because Vitest turns each use of an imported name into a call. */
export const { runPlan }: typeof import("./run.ts") = await withFolder(async (folder) => {
  const file = join(folder, "run.cjs");
  await bundle("test/simulator/run.ts", undefined, file);
  process.setSourceMapsEnabled(true);
  return createRequire(import.meta.url)(file);
});

/** Throws if the seed fails. */
export const runPassing: typeof runPlan = async (...settings) => {
  const result = await runPlan(...settings);
  const { seed, failure, plan, lastLines } = result;
  if (failure === undefined) return result;
  const headline = `seed "${seed}" at ${failure.at} ms: ${failure.checker}: ${failure.message}`;
  throw new Error([headline, plan, ...lastLines.slice(-30)].join("\n"));
};
