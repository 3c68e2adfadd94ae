/** Writes the page of one seed. */
import { join } from "node:path";
import type { Report } from "../report/model.ts";
import { writePage } from "../report/page.ts";
import { withFolder } from "../support/harness.ts";
import { bundle } from "./mutants/bundle.ts";
import { ENTRY } from "./mutants/run.ts";
import { mutantNamed } from "./mutants/table.ts";
import { bundleReleased } from "./released/bundle.ts";
import { WorkerFailure, WorkerProcess } from "./worker-process.ts";

export interface SeedPageOptions {
  readonly seed: string;
  /** The name of a mistake to plant. */
  readonly mutant?: string | undefined;
  readonly isReleased?: boolean;
  readonly isLasting?: boolean;
  readonly signal?: AbortSignal;
}

/** The seed runs twice, and a mutant may never end. */
const LIMIT_MS = 1_200_000;

export async function writeSeedPage(file: string, options: SeedPageOptions): Promise<Report> {
  const { seed, mutant: name, isReleased = false, isLasting = false, signal } = options;
  const mutant = name === undefined ? undefined : mutantNamed(name);
  return await withFolder(async (folder) => {
    const program = join(folder, "worker.cjs");
    await bundle(ENTRY, mutant, program);
    const words = [program, "--page"];
    if (mutant !== undefined) words.push(`--mutant=${mutant.name}`);
    if (isLasting) words.push("--lasting");
    if (isReleased) words.push(`--released=${await bundleReleased(folder)}`);
    const worker = new WorkerProcess(words, signal);
    const run = await worker.run<Report>(seed, LIMIT_MS);
    worker.end();
    if (run instanceof WorkerFailure) throw run;
    const mode = `${isReleased ? " --released" : ""}${isLasting ? " --lasting" : ""}`;
    const flags = `${mode}${mutant === undefined ? "" : ` --mutants ${mutant.name}`}`;
    const report: Report = {
      ...run,
      title: mutant === undefined ? run.title : `${run.title} with the mutant ${mutant.name}`,
      facts: [
        ["Command", `npm run simulate -- --seed ${seed}${flags} --report page.html`],
        ...(mutant === undefined ? [] : [[`Planted in ${mutant.file}`, mutant.why] as const]),
        ...run.facts,
      ],
    };
    await writePage(file, report);
    return report;
  });
}
