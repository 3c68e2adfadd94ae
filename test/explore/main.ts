/** `npm run explore`. docs/correctness.md says what the search shows, and README.md how it works. */
import { fork } from "node:child_process";
import { once } from "node:events";
import { readFileSync } from "node:fs";
import { join } from "node:path";
import { parseArgs } from "node:util";
import { bundle, ROOT } from "../simulator/mutants/bundle.ts";
import { inParallel, runProgram, UsageError, wholeNumber, withFolder } from "../support/harness.ts";
import { type Configuration, membersOf } from "./configuration.ts";
import { configurations } from "./configurations.ts";
import { reachedLines } from "./coverage.ts";
import { FOUND_BY, mistakes } from "./mutants.ts";
import type { Outcome, Task } from "./worker.ts";

const USAGE = `Searches every schedule of small clusters for a fault of the consensus core.

  npm run explore -- [CONFIGURATION...]     search these configurations, or all
  npm run explore -- --mutants [MUTANT...]  find planted mistakes; prints the schedule of each one that you name

  --quick         only the configurations that CI runs
  --jobs N        searches at the same time (2)
  --seconds N     the limit of time for each search (480)
  --megabytes N   the limit of memory for each search (1800)

The exit code is 1 if a search finds a fault, stops at a limit, or misses a mutant.`;

const ENTRY = "test/explore/search.ts";
const count = (n: number): string => Math.round(n).toLocaleString("en");

interface Runner {
  readonly folder: string;
  readonly search: (bundle: string, configuration: Configuration) => Promise<Outcome>;
  readonly each: <T>(items: readonly T[], work: (item: T) => Promise<void>) => Promise<void>;
}

async function searchInProcess(task: Task, signal: AbortSignal): Promise<Outcome> {
  signal.throwIfAborted();
  // The search stops at its own limit, before the engine would.
  const execArgv = [...process.execArgv, `--max-old-space-size=${Math.ceil(task.limits.bytes / 1e6) + 1_000}`];
  const child = fork(join(import.meta.dirname, "worker.ts"), { execArgv, serialization: "advanced", signal });
  let outcome: Outcome | undefined;
  child.on("message", (message: Outcome) => {
    outcome = message;
  });
  child.send(task);
  const [code, killedBy] = await once(child, "close").finally(() => signal.throwIfAborted());
  if (outcome === undefined)
    throw new Error(`the search of ${task.configuration.name} ended with ${killedBy ?? `exit code ${code}`}`);
  return outcome;
}

function showEnd({ end, states, steps, fault, seconds, bytes }: Outcome): string {
  const verdict = {
    complete: "complete, no fault",
    fault: `FAULT after ${steps} steps: ${fault}`,
    time: "INCOMPLETE, stopped at the limit of --seconds",
    memory: "INCOMPLETE, stopped at the limit of --megabytes",
  }[end];
  return `${verdict} (${count(states)} states, ${count(seconds)} s, ${count(bytes / 1e6)} MB)`;
}

function showBounds(configuration: Configuration, { highest, steps }: Outcome): string {
  const { setup, events, inFlight, repeats = 0 } = configuration;
  return [
    `  start    ${setup}`,
    `  bounds   ${membersOf(configuration)} members, ${inFlight} messages in flight, ${repeats} repeated`,
    ...Object.entries(events).map(([event, times]) => `           ${times} x ${event}`),
    `  reached  term ${highest.term}, entry ${highest.index}, ${steps} steps`,
  ].join("\n");
}

function showScript({ fault, script }: Outcome): string {
  return `\n# ${fault}\n# To keep this schedule as a test, save it in test/raft/scripts/NAME.txt.\n${script}`;
}

function showCoverage(path: string, outcomes: readonly Outcome[], withText: boolean): string {
  const files = [
    ...reachedLines(
      readFileSync(path, "utf8"),
      outcomes.flatMap(({ ran }) => ran),
    ),
  ].sort();
  const all = files.flatMap(([, lines]) => [...lines.values()]);
  const missed = files.flatMap(([file, lines]) => {
    const numbers = [...lines].flatMap(([number, isReached]) => (isReached ? [] : [number])).sort((a, b) => a - b);
    const text = readFileSync(join(ROOT, file), "utf8").split("\n");
    if (withText) return numbers.map((number) => `  ${`${file}:${number}`.padEnd(24)}${text[number - 1]?.trim()}`);
    return numbers.length === 0 ? [] : [`  ${file}: ${numbers.join(" ")}`];
  });
  const summary = `${count(all.filter(Boolean).length)} of ${count(all.length)} lines of code in raft/ ran completely.`;
  return [`${summary} These did not run, or only in part:`, ...missed, ""].join("\n");
}

async function explore(chosen: readonly Configuration[], { folder, search, each }: Runner): Promise<boolean> {
  const path = join(folder, "search.cjs");
  await bundle(ENTRY, undefined, path);
  const outcomes: Outcome[] = [];
  await each(chosen, async (configuration) => {
    const outcome = await search(path, configuration);
    outcomes.push(outcome);
    console.log(`${configuration.name}: ${showEnd(outcome)}\n${showBounds(configuration, outcome)}`);
    console.log(outcome.end === "fault" ? showScript(outcome) : "");
  });
  console.log(showCoverage(path, outcomes, chosen.length === configurations.length));
  const complete = outcomes.filter(({ end }) => end === "complete").length;
  const states = outcomes.reduce((sum, outcome) => sum + outcome.states, 0);
  console.log(
    `${complete} of ${chosen.length} searches are complete and without a fault: ${count(states)} states in ${count(process.uptime())} s.`,
  );
  return complete === chosen.length;
}

async function hunt(among: readonly Configuration[], names: readonly string[], runner: Runner): Promise<boolean> {
  const all = among.flatMap((configuration) =>
    (FOUND_BY[configuration.name] ?? []).map((name) => ({ name, configuration })),
  );
  const chosen = named(all, names, "mutant");
  let found = 0;
  await runner.each(chosen, async ({ name, configuration }) => {
    const path = join(runner.folder, `${name}.cjs`);
    await bundle(ENTRY, mistakes.get(name), path);
    const outcome = await runner.search(path, configuration);
    const isFound = outcome.end === "fault";
    if (isFound) found++;
    console.log(`${isFound ? "found " : "MISSED"} ${name} in ${configuration.name}\n       ${showEnd(outcome)}`);
    if (isFound && names.length > 0) console.log(showScript(outcome));
  });
  console.log(`\n${found} of ${chosen.length} mutants were found in ${count(process.uptime())} s.`);
  return found === chosen.length;
}

function named<T extends { readonly name: string }>(
  all: readonly T[],
  names: readonly string[],
  kind: string,
): readonly T[] {
  const unknown = names.find((name) => !all.some((it) => it.name === name));
  if (unknown !== undefined)
    throw new UsageError(`"${unknown}" is not among these ${kind}s: ${all.map(({ name }) => name).join(", ")}`);
  return names.length === 0 ? all : all.filter(({ name }) => names.includes(name));
}

await runProgram(USAGE, async (interrupted) => {
  const { values, positionals } = parseArgs({
    allowPositionals: true,
    options: {
      mutants: { type: "boolean" },
      quick: { type: "boolean" },
      jobs: { type: "string", default: "2" },
      seconds: { type: "string", default: "480" },
      megabytes: { type: "string", default: "1800" },
    },
  });
  const jobs = wholeNumber("jobs", values.jobs);
  const limits = {
    seconds: wholeNumber("seconds", values.seconds),
    bytes: wholeNumber("megabytes", values.megabytes) * 1e6,
  };
  const among = configurations.filter(({ isQuick }) => isQuick || !values.quick);
  const hasPassed = await withFolder((folder) => {
    const runner: Runner = {
      folder,
      search: (path, configuration) => searchInProcess({ bundle: path, configuration, limits }, interrupted),
      each: (items, work) => {
        const queue = items.values();
        return inParallel(Math.min(jobs, items.length), async () => {
          for (const item of queue) await work(item);
        });
      },
    };
    return values.mutants
      ? hunt(among, positionals, runner)
      : explore(named(among, positionals, "configuration"), runner);
  });
  return hasPassed ? 0 : 1;
});
