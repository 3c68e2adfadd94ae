/**
 * Runs one seed in a bundle that may contain a mutant, and writes what its page shows as JSON.
 *
 *     node BUNDLE --seed=S --out=FILE [--mutant=NAME] [--released=FILE]
 */
import { writeFileSync } from "node:fs";
import { createRequire } from "node:module";
import { parseArgs } from "node:util";
import { mutants } from "./mutants/table.ts";
import { planWithReleased, type ReleasedProgram } from "./program.ts";
import { reportOf } from "./seed-report.ts";
import { sometimesWithSlowLeaders } from "./slow-leader.ts";
import { drawPlan } from "./swarm.ts";

async function main(): Promise<void> {
  const text = { type: "string" } as const;
  const { values } = parseArgs({ options: { seed: text, out: text, mutant: text, released: text } });
  const { seed = "", out = "" } = values;
  const drawn = drawPlan(seed);
  const mutant = mutants.find(({ name }) => name === values.mutant);
  const isPlain = mutant === undefined && values.released === undefined;
  const plan = isPlain ? sometimesWithSlowLeaders(drawn) : (mutant?.direct?.(drawn) ?? drawn);
  const released: ReleasedProgram | undefined = values.released && createRequire(__filename)(values.released);
  const report = await (released ? reportOf(planWithReleased(plan), { released }) : reportOf(plan, {}));
  writeFileSync(out, JSON.stringify(report));
}

main().catch((error: unknown) => {
  process.stderr.write(`${error instanceof Error ? error.stack : String(error)}\n`);
  process.exitCode = 1;
});
