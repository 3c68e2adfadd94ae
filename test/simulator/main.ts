/** `npm run simulate`, see README.md. */

import { spawn } from "node:child_process";
import { randomInt } from "node:crypto";
import { once } from "node:events";
import { existsSync, renameSync, statSync, writeFileSync } from "node:fs";
import { availableParallelism } from "node:os";
import { dirname, join } from "node:path";
import { parseArgs } from "node:util";
import { exitCodeOf, runProgram, UsageError, wholeNumber, withFolder } from "../support/harness.ts";
import { Campaign, type Seeds } from "./campaign.ts";
import { EXPECTED_OF_DISASTERS } from "./disasters/expected.ts";
import { EXPECTED_OF_CAMPAIGN, EXPECTED_OF_LASTING_FAULTS, EXPECTED_WITH_RELEASED } from "./expected-looks.ts";
import { EXPECTED_WITH_ARCHIVE, EXPECTED_WITH_JOIN, EXPECTED_WITH_SITES } from "./joining/catalog.ts";
import { bundle } from "./mutants/bundle.ts";
import { joiningMutants } from "./mutants/joining.ts";
import { ENTRY, runMutants } from "./mutants/run.ts";
import { bundleReleased } from "./released/bundle.ts";
import { writeSeedPage } from "./seed-page.ts";
import { type Answer, describe, shortfall } from "./summary.ts";
import { OPERATION_KINDS } from "./swarm.ts";
import { EXPECTED_WITH_VOLUMES } from "./volumes/run.ts";
import { WorkerFailure } from "./worker-process.ts";

/** Two kinds of the plan are ranges for a client. */
const EXPECTED_KINDS = OPERATION_KINDS.filter((kind) => kind !== "serializableRange" && kind !== "oldRange");
const MODES = {
  plain: { flag: "", kinds: EXPECTED_KINDS, looks: EXPECTED_OF_CAMPAIGN },
  released: { flag: " --released", kinds: EXPECTED_KINDS, looks: EXPECTED_WITH_RELEASED },
  lasting: { flag: " --lasting", kinds: EXPECTED_KINDS, looks: EXPECTED_OF_LASTING_FAULTS },
  join: { flag: " --join", kinds: ["put"], looks: EXPECTED_WITH_JOIN },
  archive: { flag: " --archive", kinds: ["put"], looks: EXPECTED_WITH_ARCHIVE },
  sites: { flag: " --sites", kinds: ["put"], looks: EXPECTED_WITH_SITES },
  disasters: { flag: " --disasters", kinds: ["put"], looks: EXPECTED_OF_DISASTERS },
  volumes: { flag: " --volumes", kinds: ["put"], looks: EXPECTED_WITH_VOLUMES },
};
const DEFAULT_SEEDS = 20;
const DEFAULT_SEEDS_FOR_A_MUTANT = "600";
const PROGRESS_MS = 5_000;
const REPORT_MS = 60_000;
/** The slowest seeds take half a minute. */
const SEED_LIMIT_MS = 600_000;
const LAST_LINES = 40;

const USAGE = `usage: npm run simulate -- [options]
  --seed S          one seed; with --trace every event of it
  --seeds N         N seeds, fresh ones unless --from says where they begin (${DEFAULT_SEEDS})
  --from S          the first seed, a number
  --minutes M       as many seeds as fit
  --jobs J          processes (one for each core)
  --check-replay    every seed twice: the traces must be the same
  --released        some members run the last released version
  --lasting         in all seeds, a minority keeps its faults and the rest must serve
  --join            members with --join found, grow, shrink and heal a cluster
  --archive         like --join, but all seeds have an archive and its mistakes
  --sites           like --join, with replicas, priorities, moves and failovers
  --disasters       a broken cluster, and an operator who follows the doctor
  --volumes         small and shared volumes, which other programs fill for a while
  --mutants [NAME]  plant the known mistakes one by one and look for each with its scenario;
                    with --seeds, --from or --record, search seeds for all of them instead;
                    --seeds: as many for one at most;
                    the recorded seeds come first, unless --from is given
  --record          with --mutants: record the seeds that find them, in a file that git ignores
  --json            the summary as JSON
  --report FILE     the summary so far as JSON, every minute and at the end
  --report PAGE.html  with --seed: a page that shows the seed; with --mutants NAME: under that mistake
Ctrl-C or SIGTERM ends a run with the summary so far.`;

function parseOptions() {
  const [text, flag] = [{ type: "string" }, { type: "boolean" }] as const;
  const texts = { seed: text, seeds: text, from: text, minutes: text, jobs: text, report: text };
  const flags = {
    trace: flag,
    "check-replay": flag,
    released: flag,
    join: flag,
    archive: flag,
    sites: flag,
    disasters: flag,
    volumes: flag,
    lasting: flag,
    mutants: flag,
    record: flag,
    json: flag,
  };
  const { values, positionals: names } = parseArgs({ allowPositionals: true, options: { ...texts, ...flags } });
  if (!values.mutants && names.length > 0) throw new UsageError(`what is ${names.join(" ")}?`);
  if (values.record && !values.mutants) throw new UsageError("--record needs --mutants");
  return { ...values, names, jobs: wholeNumber("jobs", values.jobs ?? `${availableParallelism()}`) };
}

type Options = ReturnType<typeof parseOptions>;

async function main(ended: AbortSignal): Promise<number> {
  const options = parseOptions();
  const { report, names, jobs } = options;
  if (report !== undefined && existsSync(report) && !statSync(report).isFile()) {
    throw new UsageError(`--report ${report}: not a file`);
  }
  if (report !== undefined && /\.html?$/i.test(report)) return await page(report, options, ended);
  refuseContradictions(options, CONTRADICTIONS);
  return await withFolder(async (folder) => {
    if (options.mutants) {
      const maxSeeds = wholeNumber("seeds", options.seeds ?? DEFAULT_SEEDS_FOR_A_MUTANT);
      const usesScenarios = (options.seeds ?? options.from ?? options.record) === undefined;
      const firstSeed = usesScenarios ? 1 : firstSeedOf(options);
      const seeds = { usesScenarios, firstSeed, maxSeeds, triesRecorded: options.from === undefined };
      const allFound = await runMutants({ ...seeds, records: options.record === true, names, jobs, ended, folder });
      return exitCodeOf(ended) ?? (allFound ? 0 : 1);
    }
    const file = join(folder, "worker.cjs");
    await bundle(ENTRY, undefined, file);
    const words = [file];
    if (options.released) words.push(`--released=${await bundleReleased(folder)}`);
    if (options.lasting) words.push("--lasting");
    if (options.join) words.push("--join");
    if (options.archive) words.push("--archive");
    if (options.sites) words.push("--sites");
    if (options.disasters) words.push("--disasters");
    if (options.volumes) words.push("--volumes");
    if (options["check-replay"]) words.push("--twice");
    return await (options.trace ? trace : runSeeds)(words, options, ended);
  });
}

async function runSeeds(words: readonly string[], options: Options, ended: AbortSignal): Promise<number> {
  const { flag, kinds, looks } =
    MODES[
      (["volumes", "disasters", "sites", "archive", "join", "released", "lasting"] as const).find(
        (mode) => options[mode],
      ) ?? "plain"
    ];
  const replayOf = (seed: string) => `npm run simulate -- --seed ${seed}${flag} --trace`;
  const seeds = seedsOf(options);
  const campaign = new Campaign({
    words,
    seeds,
    jobs: Math.min(options.jobs, seeds.count),
    until: Date.now() + minutesOf(options.minutes) * 60_000,
    seedLimitMs: SEED_LIMIT_MS,
    onFailure: (seed, what) => tellFailure(seed, what, replayOf(seed)),
    ended,
  });
  const { summary } = campaign;
  let isUnwritten = false;
  const report = (state: string): void => {
    if (options.report === undefined) return;
    const { simulatedMs, cpuMs } = summary;
    const figures = {
      state,
      firstSeed: seeds.at(0),
      elapsedMs: campaign.elapsedMs,
      simulatedHours: simulatedMs / 3_600_000,
      simulatedSecondsInCpuSecond: cpuMs === 0 ? 0 : simulatedMs / cpuMs,
      shortfall: shortfall(summary, kinds, looks) ?? null,
      ...summary,
    };
    try {
      // The file always contains a complete report, even if the run is killed.
      writeFileSync(`${options.report}.new`, `${JSON.stringify(figures, undefined, 2)}\n`);
      renameSync(`${options.report}.new`, options.report);
      isUnwritten = false;
    } catch (error) {
      // The run is more important than the report. It continues, and fails at its end.
      if (!isUnwritten) console.error(`--report: ${error}`);
      isUnwritten = true;
    }
  };
  console.error(`seeds from ${seeds.at(0)}`);
  report("running");
  const timers = [
    setInterval(() => console.error(campaign.progress()), PROGRESS_MS),
    setInterval(report, REPORT_MS, "running"),
  ];
  await campaign.run().finally(() => timers.forEach(clearInterval));
  report(ended.aborted ? "ended early" : "complete");
  const short = shortfall(summary, kinds, looks);
  console.log(
    options.json ? JSON.stringify({ ...summary, shortfall: short }, undefined, 2) : describe(summary, replayOf),
  );
  if (short !== undefined) console.error(`too little was checked: ${short}`);
  if (summary.failures.length > 0) return 1;
  if (isUnwritten && !ended.aborted) return 2;
  return exitCodeOf(ended) ?? (short === undefined ? 0 : 1);
}

/** Options that exclude each other. */
const CONTRADICTIONS = [
  ["seed", ["seeds", "from", "minutes", "mutants"]],
  ["trace", ["seeds", "json", "report", "check-replay", "mutants"]],
  ["mutants", ["minutes", "json", "report", "check-replay", "released"]],
  ["archive", ["mutants", "released"]],
  ["sites", ["mutants", "released", "archive"]],
  ["join", ["mutants", "released"]],
  ["lasting", ["mutants", "released", "join", "archive", "sites"]],
  ["disasters", ["mutants", "released", "join", "archive", "sites", "lasting"]],
  ["volumes", ["mutants", "released", "join", "archive", "sites", "lasting", "disasters"]],
] as const;

/** The same if the report is a page. */
const PAGE_CONTRADICTIONS = [
  ["seed", ["seeds", "from", "minutes"]],
  ["report", ["trace", "json", "check-replay", "record"]],
  ["mutants", ["released"]],
  ["lasting", ["mutants", "released"]],
] as const;

/** Writes the page of one seed. Returns 1 if the seed fails. */
async function page(file: string, options: Options, signal: AbortSignal): Promise<number> {
  const { names, released: isReleased = false, lasting: isLasting = false } = options;
  if (options.seed === undefined) throw new UsageError(`--report ${file}: a page shows one seed, so it needs --seed`);
  refuseContradictions(options, PAGE_CONTRADICTIONS);
  if (options.mutants && names.length !== 1) throw new UsageError("--mutants: a page needs the name of one mutant");
  if (options.disasters) throw new UsageError(`--report ${file}: disasters have no page; use --seed S --trace`);
  if (options.volumes) throw new UsageError(`--report ${file}: volumes have no page; use --seed S --trace`);
  if (options.join || options.archive || options.sites || joiningMutants.some(({ name }) => name === names[0])) {
    throw new UsageError(`--report ${file}: runs with --join have no page; use --join --seed S --trace`);
  }
  if (!existsSync(dirname(file))) throw new UsageError(`--report ${file}: there is no directory ${dirname(file)}`);
  const seed = seedsOf(options).at(0);
  try {
    const { verdicts } = await writeSeedPage(file, { seed, mutant: names[0], isReleased, isLasting, signal });
    const failure = verdicts.find(({ isSatisfied }) => !isSatisfied);
    const result = failure ? `failed at ${failure.at?.toFixed(3)} ms: ${failure.name}\n${failure.summary}` : "passes";
    console.log(`seed ${seed} ${result}\nwrote ${file}`);
    return failure ? 1 : 0;
  } catch (error) {
    return exitCodeOf(signal) ?? Promise.reject(error);
  }
}

function refuseContradictions(
  options: Options,
  contradictions: typeof CONTRADICTIONS | typeof PAGE_CONTRADICTIONS,
): void {
  for (const [name, others] of contradictions) {
    const other = options[name] === undefined ? undefined : others.find((each) => options[each] !== undefined);
    if (other !== undefined) throw new UsageError(`--${name} and --${other} do not go together`);
  }
}

function seedsOf(options: Options): Seeds {
  const { seed, seeds, minutes } = options;
  if (seed !== undefined) {
    if (!/^[^\r\n]+$/.test(seed)) throw new UsageError("--seed: a word of one line");
    return { count: 1, at: () => seed };
  }
  const first = firstSeedOf(options);
  const at = (position: number): string => String(BigInt(first) + BigInt(position));
  if (seeds === undefined && minutes !== undefined) return { count: Infinity, at };
  const count = seeds === undefined ? DEFAULT_SEEDS : wholeNumber("seeds", seeds);
  if (!Number.isSafeInteger(first + count)) throw new UsageError(`--from: ${first} leaves no room for ${count} seeds`);
  return { count, at };
}

function tellFailure(seed: string, what: Answer | WorkerFailure, replay: string): void {
  if (what instanceof WorkerFailure) {
    console.error(`\nseed ${seed} failed: ${what.message}\n  ${replay}\n`);
    return;
  }
  const { failure, plan, lastLines } = what.result;
  console.error(`\nseed ${seed} failed at ${failure?.at.toFixed(3)} ms: ${failure?.checker}\n  ${replay}`);
  console.error(`${failure?.message}\n\n${plan}\n\n${lastLines.slice(-LAST_LINES).join("\n")}\n`);
}

/** Writes to stdout without delay. */
async function trace(words: readonly string[], { seed }: Options, ended: AbortSignal): Promise<number> {
  if (seed === undefined) throw new UsageError("--trace needs --seed");
  const child = spawn(process.execPath, ["--enable-source-maps", ...words, "--trace"], {
    stdio: ["pipe", "inherit", "inherit"],
  });
  ended.addEventListener("abort", () => child.kill("SIGKILL"));
  child.stdin.end(`${seed}\n`);
  const [code] = await once(child, "exit");
  return exitCodeOf(ended) ?? code ?? 1;
}

function firstSeedOf({ from }: Options): number {
  return from === undefined ? randomInt(2 ** 40) : wholeNumber("from", from, 0);
}

/** Returns Infinity if there is no limit. */
function minutesOf(text: string | undefined): number {
  if (text === undefined) return Infinity;
  const value = Number(text);
  if (!(value > 0 && value < Infinity)) throw new UsageError(`--minutes: a number above 0, not ${text}`);
  return value;
}

await runProgram(USAGE, main);
