import { join } from "node:path";
import { withFolder } from "../../support/harness.ts";
import { Campaign } from "../campaign.ts";
import { bundle } from "../mutants/bundle.ts";
import { ENTRY } from "../mutants/run.ts";
import type { Summary } from "../summary.ts";

/** Runs the seeds from 1 to `count` for a test. `flags` are those of worker.ts. */
export function runSeeds(count: number, ...flags: string[]): Promise<Summary> {
  return withFolder(async (folder) => {
    const file = join(folder, "worker.cjs");
    await bundle(ENTRY, undefined, file);
    const campaign = new Campaign({
      words: [file, "--join", ...flags],
      seeds: { count, at: (position) => `${position + 1}` },
      jobs: 1,
      until: Infinity,
      seedLimitMs: 90_000,
      onFailure: (seed) => console.error(`npm run simulate -- --join --seed ${seed} --trace`),
      ended: new AbortController().signal,
    });
    await campaign.run();
    return campaign.summary;
  });
}
