import { rm } from "node:fs/promises";
import { join } from "node:path";
import { inParallel } from "../../support/harness.ts";
import { append, getOrCreate } from "../collections.ts";
import { drawPlan } from "../swarm.ts";
import { bundle } from "./bundle.ts";
import { type Finding, type Hunt, hunt } from "./hunt.ts";
import { type Checker, directed, type Mistake, type Mutant } from "./mutant.ts";
import { type Regression, regressions } from "./regressions.ts";
import { fileOf, judge, type Verdict } from "./scenario.ts";
import { promisingSeeds, recordSeed } from "./seeds.ts";
import { mutantNamed, mutants } from "./table.ts";
import { TestRunner } from "./test-runner.ts";

export interface MutantsOptions {
  /** If it is empty, all mutants. */
  readonly names: readonly string[];
  /** If it is false, seeds are searched also for the mutants that have a scenario. */
  readonly usesScenarios: boolean;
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

type OnVerdict = (mistake: Mistake, verdict: Verdict) => void;

/** Plants each mutant, and prints how it was found. Returns true if all were found, and nothing failed without its mutant. */
export async function runMutants(options: MutantsOptions): Promise<boolean> {
  const { names, usesScenarios } = options;
  const all = usesScenarios ? [...mutants, ...regressions] : mutants;
  const named = (name: string) => all.find((each) => each.name === name) ?? mutantNamed(name);
  const chosen = names.length === 0 ? all : [...new Set(names)].map(named);
  const verdicts = new Map<Mistake, Verdict>();
  const onVerdict: OnVerdict = (mistake, verdict) => {
    verdicts.set(mistake, verdict);
    console.log(`${String(verdicts.size).padStart(3)}/${chosen.length} ${mistake.name}: ${verdict.text}`);
  };
  const isPlayed = (each: Mutant | Regression): each is Regression =>
    usesScenarios && each.scenario !== "harms no data";
  await playScenarios(chosen.filter(isPlayed), options, onVerdict);
  const searched = mutants.filter((each) => chosen.includes(each) && !isPlayed(each));
  const controlsPass = await searchSeeds(searched, options, onVerdict);
  const missed = chosen.filter((each) => !verdicts.get(each)?.isFound);
  console.log(`\n${chosen.length - missed.length} of ${chosen.length} mutants found`);
  for (const each of missed) console.log(`  ${each.name}: ${verdicts.get(each)?.text ?? "not tried"}`);
  return missed.length === 0 && controlsPass;
}

/** Runs the scenarios of each file once without a mistake, and then each one with its own. */
async function playScenarios(
  chosen: readonly Regression[],
  { ended }: MutantsOptions,
  onVerdict: OnVerdict,
): Promise<void> {
  const byFile = new Map<string, Regression[]>();
  for (const each of chosen) append(byFile, fileOf(each.scenario), each);
  const runner = new TestRunner();
  try {
    for (const [file, mistakes] of byFile) {
      const original = await runner.run(
        file,
        mistakes.map(({ scenario: [, name] }) => name),
      );
      for (const mistake of mistakes) {
        if (ended.aborted) return;
        const [, name] = mistake.scenario;
        const own = original.filter((test) => test.name.includes(name));
        onVerdict(mistake, judge(own, await runner.run(file, [name], mistake)));
      }
    }
  } finally {
    await runner.close();
  }
}

/** Searches for each mutant in its own process. Returns false if a seed fails without its mutant. */
async function searchSeeds(chosen: readonly Mutant[], options: MutantsOptions, onVerdict: OnVerdict): Promise<boolean> {
  const { jobs, folder, ended } = options;
  if (chosen.length === 0 || ended.aborted) return true;
  const original = join(folder, "original.cjs");
  await bundle(ENTRY, undefined, original);
  const controls = new Map<string, Promise<boolean>>();
  const control = createControl(original, controls, ended);
  const waiting = [...chosen];
  await inParallel(jobs, async () => {
    for (let mutant = waiting.shift(); mutant !== undefined; mutant = waiting.shift()) {
      const hunted = await huntFor(mutant, control, options);
      if (ended.aborted) return;
      if (options.records && hunted.found !== undefined) recordSeed(mutant.name, hunted.found.seed);
      onVerdict(mutant, { isFound: hunted.found !== undefined, text: describe(hunted) });
    }
  });
  return (await Promise.all(controls.values())).every(Boolean);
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
  timelines: ["branches"],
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
