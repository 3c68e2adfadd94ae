/** `npm run chaos`, see README.md. Exits with 1 if a round fails, and with 2 for a wrong command line. */

import { spawn, spawnSync } from "node:child_process";
import { randomInt } from "node:crypto";
import { once } from "node:events";
import { existsSync, mkdirSync, mkdtempSync, rmSync } from "node:fs";
import { join } from "node:path";
import { Counter, sum } from "../simulator/collections.ts";
import { exitCodeOf, runProgram, UsageError } from "../support/harness.ts";
import { LAST_RELEASE } from "../support/released-version.ts";
import { answeredIn, checkRound, type Verdict } from "./check.ts";
import { eventsOf, now, recordEvent } from "./events.ts";
import type { Feature } from "./faults/fault.ts";
import { FAULTS } from "./faults/table.ts";
import { historyOf } from "./history.ts";
import { mistakes } from "./mistakes.ts";
import { networkFeatures, PRIVATE } from "./network.ts";
import { type Options, optionsOf, USAGE } from "./options.ts";
import { planOf, type Settings } from "./plan.ts";
import { checkWithPorcupine } from "./porcupine.ts";
import { buildTestProgram, NO_OPTIMIZER, programAt, releasedProgram, root } from "./programs.ts";
import { writeChaosReport } from "./report.ts";

/** A round that takes this much longer than its faults hangs. */
const OVERTIME_MS = 360_000;

type Setup = Omit<Settings, "directory" | "seed">;

async function setUp(options: Options): Promise<Setup> {
  const mistake = mistakes.find(({ name }) => name === options.plant);
  if (options.plant !== undefined && mistake === undefined) {
    throw new UsageError(`--plant must be one of ${mistakes.map(({ name }) => name).join(", ")}`);
  }
  const program = options.program ? programAt(options.program) : await buildTestProgram(mistake);
  const wanted = options.faults ?? Object.keys(FAULTS).filter((kind) => !mistake || kind !== "upgrade");
  const hasHistory = spawnSync("git", ["cat-file", "-e", LAST_RELEASE], { cwd: import.meta.dirname }).status === 0;
  const released = hasHistory && wanted.includes("upgrade") ? releasedProgram() : undefined;
  const features: Feature[] = options.loopback ? [] : networkFeatures();
  if (!features.includes("namespaces") && !options.loopback) {
    console.log(
      "The members run on loopback: namespaces need Linux, unshare, nsenter, ip, and the permission to use them.",
    );
  }
  if (program.isTestBuild) features.push("test build");
  if (program.canHeal) features.push("healing");
  if (options.replicas === 0) features.push("--initial-cluster");
  if (hasHistory) features.push("git history");
  if (spawnSync("prlimit", ["--version"]).status === 0) features.push("prlimit");
  const lacks = (kind: string): Feature | undefined => FAULTS[kind]?.needs?.find((need) => !features.includes(need));
  for (const feature of new Set(wanted.flatMap((kind) => lacks(kind) ?? []))) {
    const text = `not possible without "${feature}": ${wanted.filter((kind) => lacks(kind) === feature).join(", ")}`;
    if (options.faults) throw new UsageError(`--faults: ${text}`);
    console.log(text);
  }
  const faults = wanted.filter((kind) => lacks(kind) === undefined);
  return {
    seconds: options.seconds,
    members: options.members,
    replicas: options.replicas,
    faults,
    features,
    program,
    released,
  };
}

async function play(settings: Settings, interrupted: AbortSignal): Promise<void> {
  const { directory, seconds, features } = settings;
  const node = [
    process.execPath,
    NO_OPTIMIZER,
    "--import=tsx",
    join(import.meta.dirname, "round.ts"),
    JSON.stringify(settings),
  ];
  const [command = "", ...words] = features.includes("namespaces") ? [...PRIVATE, ...node] : node;
  const child = spawn(command, words, { cwd: root, detached: true, stdio: ["pipe", "inherit", "inherit"] });
  const kill = (): void => {
    try {
      if (child.pid !== undefined) process.kill(-child.pid, "SIGKILL");
    } catch (error) {
      if ((error as NodeJS.ErrnoException).code !== "ESRCH") throw error;
    }
  };
  const startedAt = now();
  const progress = setInterval(() => {
    const ms = now() - startedAt;
    if (process.stdout.isTTY) {
      const faults = eventsOf(directory).filter(({ kind }) => kind === "fault").length;
      process.stdout.write(
        `\x1b[Kseed ${settings.seed}: ${Math.round(ms / 1_000)} of ${seconds} s, ${faults} faults\r`,
      );
    }
    if (ms < seconds * 1_000 + OVERTIME_MS) return;
    recordEvent(directory, { kind: "problem", text: "the round did not end, and was killed", at: now() });
    kill();
  }, 1_000);
  interrupted.addEventListener("abort", kill);
  await once(child, "exit");
  interrupted.removeEventListener("abort", kill);
  clearInterval(progress);
  kill();
}

async function verdictsOf(
  directory: string,
  { porcupine }: Options,
  entries = historyOf(directory),
): Promise<Verdict[]> {
  const independent = porcupine ? await checkWithPorcupine(directory) : undefined;
  return [...checkRound(directory, entries), ...(independent ? [independent] : [])];
}

async function judge(directory: string, options: Options) {
  const events = eventsOf(directory);
  const counter = new Counter();
  for (const event of events) if (event.kind === "fault") counter.add(event.name);
  const faults = counter.counts;
  if (!existsSync(join(directory, "round.json"))) {
    const problems = events.flatMap((event) => (event.kind === "problem" ? event.text : []));
    return { faults, operations: 0, failures: ["the round did not finish", ...problems] };
  }
  const entries = historyOf(directory);
  const verdicts = await verdictsOf(directory, options, entries);
  const failures = verdicts.flatMap(({ name, isSatisfied, summary }) => (isSatisfied ? [] : `${name}: ${summary}`));
  if (Object.keys(faults).length === 0) {
    const summary = "no fault took effect";
    failures.push(summary);
    verdicts.push({ name: "faults", isSatisfied: false, checked: 0, summary, evidence: [] });
  }
  if (failures.length > 0 || options.keep) await writeChaosReport(directory, verdicts);
  return { faults, operations: answeredIn(entries), failures };
}

async function checkAgain(directory: string, options: Options): Promise<boolean> {
  const verdicts = await verdictsOf(directory, options);
  for (const { name, isSatisfied, summary } of verdicts)
    console.log(`${isSatisfied ? "ok    " : "FAILED"} ${name}: ${summary}`);
  console.log(`report: ${await writeChaosReport(directory, verdicts)}`);
  return verdicts.every(({ isSatisfied }) => isSatisfied);
}

async function runRounds(options: Options, interrupted: AbortSignal): Promise<boolean> {
  const setup = await setUp(options);
  const runs = options.directory ?? join(root, "chaos-runs");
  mkdirSync(runs, { recursive: true });
  const network = setup.features.includes("namespaces") ? "namespaces" : "loopback";
  const failedSeeds: number[] = [];
  let seed = options.seed ?? randomInt(1_000_000);
  console.log(`${options.rounds} × ${setup.seconds} s on ${network}, with ${setup.faults.length} kinds of faults`);
  for (let round = 1; round <= options.rounds && !interrupted.aborted; round++, seed++) {
    const startedAt = now();
    const directory = mkdtempSync(join(runs, `seed-${seed}-`));
    const settings = { ...setup, directory, seed };
    await play(settings, interrupted);
    if (interrupted.aborted) {
      rmSync(directory, { recursive: true, force: true, maxRetries: 5 });
      break;
    }
    const { members } = planOf(settings);
    const { faults, operations, failures } = await judge(directory, options);
    console.log(
      `round ${round}/${options.rounds}, seed ${seed}: ${failures.length > 0 ? "FAILED" : "ok"}; ${members} members, ` +
        (settings.replicas > 0 ? `${settings.replicas} replicas, ` : "") +
        `${sum(Object.values(faults))} faults, ${operations} operations, ${Math.round((now() - startedAt) / 1_000)} s`,
    );
    const kinds = Object.entries(faults).map(([kind, count]) => `${kind} ${count}`);
    console.log(`  faults: ${kinds.join(", ")}`);
    for (const failure of failures) console.log(`  ${failure}`);
    if (failures.length > 0) failedSeeds.push(seed);
    if (failures.length === 0 && !options.keep) rmSync(directory, { recursive: true });
    else console.log(`  ${existsSync(join(directory, "round.json")) ? join(directory, "report.html") : directory}`);
    // A round with too little to check has not found the mistake.
    if (options.plant && failures.some((failure) => !failure.includes("too little to check"))) break;
  }
  if (failedSeeds.length > 0) console.log(`Failed seeds: ${failedSeeds.join(", ")}`);
  return failedSeeds.length === 0;
}

await runProgram(USAGE, async (interrupted) => {
  // npm runs its scripts in the root of the project.
  const options = optionsOf(process.argv.slice(2), process.env["INIT_CWD"] ?? process.cwd());
  const hasPassed = await (options.check ? checkAgain(options.check, options) : runRounds(options, interrupted));
  return exitCodeOf(interrupted) ?? (hasPassed ? 0 : 1);
});
