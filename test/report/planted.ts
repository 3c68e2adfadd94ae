import { join } from "node:path";
import { bundle } from "../simulator/mutants/bundle.ts";
import { hunt } from "../simulator/mutants/hunt.ts";
import { ENTRY } from "../simulator/mutants/run.ts";
import { mutants } from "../simulator/mutants/table.ts";

const MOST_SEEDS = 200;

/** Searches for a seed that fails with a mutant, because each change of the product can change what a seed does. */
export async function failingSeed(name: string, folder: string, first = 1): Promise<string> {
  const file = join(folder, "mutant.cjs");
  await bundle(
    ENTRY,
    mutants.find((one) => one.name === name),
    file,
  );
  const seeds = Array.from({ length: MOST_SEEDS }, (_, i) => first + i);
  const { found } = await hunt(file, name, seeds, new AbortController().signal);
  if (found === undefined) throw new Error(`the mutant ${name} survives ${MOST_SEEDS} seeds from ${first}`);
  return String(found.seed);
}
