/** Writes the page of one seed. */
import { execFile } from "node:child_process";
import { mkdtemp, readFile, rm } from "node:fs/promises";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { promisify } from "node:util";
import type { Report } from "../report/model.ts";
import { writePage } from "../report/page.ts";
import { bundle } from "./mutants/bundle.ts";
import { mutants } from "./mutants/table.ts";
import { bundleReleased } from "./released/bundle.ts";

export interface SeedPageOptions {
  readonly seed: string;
  /** The name of a mistake to plant. */
  readonly mutant?: string | undefined;
  readonly isReleased?: boolean;
  readonly signal?: AbortSignal;
}

/** The seed runs twice, and a mutant may never end. */
const LIMIT_MS = 1_200_000;

export async function writeSeedPage(file: string, options: SeedPageOptions): Promise<Report> {
  const { seed, mutant: name, isReleased = false, signal } = options;
  const mutant = mutants.find((one) => one.name === name);
  if (name !== undefined && mutant === undefined) {
    throw new Error(`there is no mutant ${name}; there are ${mutants.map((one) => one.name).join()}`);
  }
  const folder = await mkdtemp(join(tmpdir(), "quorate-simulate-"));
  try {
    const [worker, out] = [join(folder, "worker.cjs"), join(folder, "report.json")];
    await bundle("test/simulator/page-worker.ts", mutant, worker);
    const words = ["--enable-source-maps", worker, `--seed=${seed}`, `--out=${out}`];
    if (mutant !== undefined) words.push(`--mutant=${mutant.name}`);
    if (isReleased) words.push(`--released=${await bundleReleased(folder)}`);
    await promisify(execFile)(process.execPath, words, { timeout: LIMIT_MS, signal });
    const run = JSON.parse(await readFile(out, "utf8")) as Report;
    const flags = `${isReleased ? " --released" : ""}${mutant === undefined ? "" : ` --mutants ${mutant.name}`}`;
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
  } finally {
    await rm(folder, { recursive: true, force: true });
  }
}
