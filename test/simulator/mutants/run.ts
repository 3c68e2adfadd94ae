import { rm } from "node:fs/promises";
import { join } from "node:path";
import { inParallel } from "../../support/harness.ts";
import { getOrCreate } from "../collections.ts";
import { drawPlan } from "../swarm.ts";
import { bundle } from "./bundle.ts";
import { type Finding, type Hunt, hunt } from "./hunt.ts";
import { type Checker, directed, type Mutant } from "./mutant.ts";
import { promisingSeeds, recordSeed } from "./seeds.ts";
import { mutantNamed, mutants } from "./table.ts";

export interface MutantsOptions {
  /** If it is empty, all mutants. */
  readonly names: readonly string[];
  readonly firstSeed: number;
  /** The maximum of seeds for one mutant. */
  readonly maxSeeds: number;
  /** Whether the recorded seeds come before `firstSeed`. */
  readonly triesRecorded: boolean;
  /** Whether the seeds that find mutants are recorded. */
  readonly records: boolean;
  readonly jobs: number;
  /** Aborted to end early. The results so far are printed. */
  readonly ended: AbortSignal;
  /** For the bundles. */
  readonly folder: string;
}

/** The program in which the mistakes are planted. */
export const ENTRY = "test/simulator/worker.ts";

/**
 * Searches for every mutant, each in its own process, and prints the number of seeds that were necessary. A seed counts
 * only if it passes without the mutant. Returns true if all were found, and no seed failed without its mutant.
 */
export async function runMutants(options: MutantsOptions): Promise<boolean> {
  const { names, jobs, folder, ended } = options;
  const chosen = names.length === 0 ? mutants : names.map(mutantNamed);
  const original = join(folder, "original.cjs");
  await bundle(ENTRY, undefined, original);
  const controls = new Map<string, Promise<boolean>>();
  const control = createControl(original, controls, ended);
  const hunts = new Map<Mutant, Hunt>();
  const waiting = [...chosen];
  await inParallel(jobs, async () => {
    for (let mutant = waiting.shift(); mutant !== undefined; mutant = waiting.shift()) {
      const hunted = await huntFor(mutant, control, options);
      if (ended.aborted) return;
      hunts.set(mutant, hunted);
      if (options.records && hunted.found !== undefined) recordSeed(mutant.name, hunted.found.seed);
      console.log(`${String(hunts.size).padStart(3)}/${chosen.length} ${mutant.name}: ${describe(hunted)}`);
    }
  });
  return report(chosen, hunts) && (await Promise.all(controls.values())).every(Boolean);
}

/** Returns whether a seed passes without the mutant. Runs each plan once. */
type Control = (mutant: Mutant, seed: number) => Promise<boolean>;

const planOf = (mutant: Mutant, seed: number) =>
  "aim" in mutant ? [seed, mutant.aim] : directed(mutant, drawPlan(`${seed}`));

function createControl(original: string, known: Map<string, Promise<boolean>>, ended: AbortSignal): Control {
  return (mutant, seed) =>
    getOrCreate(known, JSON.stringify(planOf(mutant, seed)), async () => {
      const { found } = await hunt(original, mutant.name, [seed], ended);
      if (found === undefined || ended.aborted) return true;
      console.log(`    seed ${seed} FAILS without a mutant, too: ${summary(found.finding)}`);
      return false;
    });
}

async function huntFor(mutant: Mutant, control: Control, options: MutantsOptions): Promise<Hunt> {
  const { firstSeed, maxSeeds, folder, ended } = options;
  const path = join(folder, `${mutant.name}.cjs`);
  await bundle(ENTRY, mutant, path);
  const fresh = Array.from({ length: maxSeeds }, (_, i) => firstSeed + i);
  const candidates = [...(options.triesRecorded ? promisingSeeds(mutant.name) : []), ...fresh].slice(0, maxSeeds);
  const total: Hunt = { found: undefined, seeds: 0, simulatedMs: 0 };
  while (total.found === undefined && total.seeds < maxSeeds) {
    const { found, seeds, simulatedMs } = await hunt(path, mutant.name, candidates.slice(total.seeds), ended);
    total.seeds += seeds;
    total.simulatedMs += simulatedMs;
    if (found === undefined || ended.aborted) break;
    if (!(await control(mutant, found.seed))) continue;
    if (isExpected(mutant, found.finding.checker)) total.found = found;
    else console.log(`    ${mutant.name}: seed ${found.seed} fails for another reason: ${summary(found.finding)}`);
  }
  await rm(path);
  return total;
}

/** Other checkers that may report the same violation. */
const ALSO: Readonly<Partial<Record<Checker, readonly string[]>>> = {
  durability: ["commit"],
  histories: ["branches"],
  "log-matching": ["branches"],
  linearizability: ["general-linearizability"],
  liveness: ["progress"],
  member: ["uncaught", "internal error", "process", "hang"],
};

function isExpected({ seenBy }: Mutant, checker: string): boolean {
  return seenBy.some((expected) => expected === checker || ALSO[expected]?.includes(checker) === true);
}

function describe({ found, seeds, simulatedMs }: Hunt): string {
  const hours = (simulatedMs / 3_600_000).toFixed(2);
  if (found === undefined) return `SURVIVED ${seeds} seeds (${hours} simulated hours)`;
  return `${seeds} seeds, seed ${found.seed}, ${summary(found.finding)}`;
}

function summary({ checker, message }: Finding): string {
  const [line = ""] = message.split("\n");
  return `${checker}: ${line.slice(0, 200)}`;
}

function report(chosen: readonly Mutant[], hunts: ReadonlyMap<Mutant, Hunt>): boolean {
  console.log("\n| mutant | file | seeds to find it | seen by |\n|---|---|---|---|");
  let survivors = 0;
  for (const mutant of chosen) {
    const hunted = hunts.get(mutant);
    const found = hunted?.found;
    if (found === undefined) survivors++;
    const seeds = hunted === undefined ? "not hunted" : `${found === undefined ? "survived " : ""}${hunted.seeds}`;
    console.log(`| ${mutant.name} | ${mutant.file} | ${seeds} | ${found?.finding.checker ?? ""} |`);
  }
  console.log(`\n${chosen.length - survivors} of ${chosen.length} mutants found`);
  return survivors === 0;
}
