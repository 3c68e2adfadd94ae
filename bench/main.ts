/** npm run bench -- [options]: see USAGE. */
import { existsSync, mkdirSync, readFileSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join, resolve } from "node:path";
import { parseArgs } from "node:util";
import { etcdVersion } from "../test/support/etcdctl.ts";
import { firstSecondsText, missedSeconds, runFirstSeconds } from "./first-seconds.ts";
import { faultsOf, mediansOf, missedOf, type Result, runsOf, verdictsOf } from "./judge.ts";
import { machine } from "./machine.ts";
import { svgOf } from "./plot.ts";
import { progress } from "./progress.ts";
import { markdownOf, type Setting, terminalText } from "./report.ts";
import { withSection } from "./results-page.ts";
import { type BenchOptions, runBench, stepsOf } from "./run-bench.ts";
import { MIN_VALUE_BYTES } from "./values.ts";
import { type Opponent, runVersus, versusText } from "./versus.ts";
import { CALL_KEYS, memoryWorkload, VALUE_BYTES, type Workload, workloads } from "./workloads.ts";

const namesOf = (from: number, to?: number): string =>
  workloads
    .slice(from, to)
    .map(({ name }) => name)
    .join(" ");

const USAGE = `usage: npm run bench -- [options]
       npm run bench -- --limits [NAME...]   checks time limits and floods instead
Starts Quorate and a real etcd in turn, with new members on this machine, and
puts the same load on both. A separate process creates the load and checks the
responses.
  --workload NAME[,...]  ${namesOf(0, 5)}
                         ${namesOf(5)} memory
                         (default: all except memory)
  --memory               also run the workload memory
  --seconds S            duration of a measurement (10)
  --warm-up S            load before the measurement (12)
  --rounds N             measurements per workload and server (3)
  --members 1|3          members of each cluster (3)
  --servers NAME[,NAME]  quorate, etcd (both)
  --against URL[,URL]    measure these running servers instead
  --versus DIR           compare with another built checkout of Quorate: both run
                         at once and get the load in turns of S seconds
  --audit-log            with --versus, only this side writes audit logs;
                         "--versus ." measures what they cost
  --archive              the same for an archive in a directory
  --login                measure what a login costs: one cluster has its
                         authentication on and off in turns of S seconds
  --first-seconds        measure the puts of one client in each of the first S
                         seconds (5) of new members
  --target leader|all    members that clients connect to (leader)
  --client raw|grpc-js   client for single requests (raw)
  --value-bytes N        size of a value (${VALUE_BYTES})
  --keys N               keys from which single requests choose (${CALL_KEYS})
  --memory-keys N        keys of the workload memory (1000000)
  --quorate-flags="..."  flags for the members of Quorate
  --etcd-flags="..."     flags for the members of etcd
  --data-dir DIR         parent of the data directories (${tmpdir()})
  --cpu-prof DIR         write CPU profiles of the members of Quorate there
  --out DIR              write results.md there, and ratios.svg if both servers
                         were measured
  --json                 print JSON instead of tables
  --judge                exit with code 1 if a target is missed
Exit code 2: a request failed, a response was wrong, an option is invalid, or
the run was interrupted.
`;
const MISSED = 1;
const UNKNOWN = 2;

async function main(words: readonly string[], signal: AbortSignal): Promise<number> {
  const { values } = parseArgs({
    args: [...words],
    options: {
      workload: { type: "string", multiple: true },
      memory: { type: "boolean", default: false },
      seconds: { type: "string" },
      "warm-up": { type: "string", default: "12" },
      rounds: { type: "string", default: "3" },
      members: { type: "string", default: "3" },
      servers: { type: "string", default: "quorate,etcd" },
      against: { type: "string" },
      versus: { type: "string" },
      "audit-log": { type: "boolean", default: false },
      archive: { type: "boolean", default: false },
      login: { type: "boolean", default: false },
      "first-seconds": { type: "boolean", default: false },
      target: { type: "string", default: "leader" },
      client: { type: "string", default: "raw" },
      "value-bytes": { type: "string", default: String(VALUE_BYTES) },
      keys: { type: "string", default: String(CALL_KEYS) },
      "memory-keys": { type: "string" },
      "quorate-flags": { type: "string", default: "" },
      "etcd-flags": { type: "string", default: "" },
      "data-dir": { type: "string", default: tmpdir() },
      "cpu-prof": { type: "string" },
      out: { type: "string" },
      json: { type: "boolean", default: false },
      judge: { type: "boolean", default: false },
      help: { type: "boolean", default: false },
    },
  });
  if (values.help) {
    process.stdout.write(USAGE);
    return 0;
  }
  const wanted = sized(chosen(values.workload, values.memory), values["memory-keys"]);
  const options: BenchOptions = {
    workloads: wanted,
    rounds: numberOf("rounds", values.rounds),
    seconds: secondsOf("seconds", values.seconds ?? (values["first-seconds"] ? "5" : "10")),
    warmUpSeconds: numberOf("warm-up", values["warm-up"]),
    makers: values.servers.split(",").map((name) => oneOf(name, ["quorate", "etcd"] as const)),
    against: values.against?.split(",") ?? [],
    client: oneOf(values.client, ["raw", "grpc-js"] as const),
    target: oneOf(values.target, ["leader", "all"] as const),
    valueBytes: numberOf("value-bytes", values["value-bytes"], MIN_VALUE_BYTES),
    callKeys: numberOf("keys", values.keys),
    start: {
      members: Number(oneOf(values.members, ["1", "3"] as const)),
      dataDirectory: resolve(values["data-dir"]),
      cpuProfile: values["cpu-prof"] === undefined ? undefined : resolve(values["cpu-prof"]),
    },
    flags: { quorate: flagsOf(values["quorate-flags"]), etcd: flagsOf(values["etcd-flags"]) },
  };
  for (const name of ["audit-log", "archive"] as const) {
    if (values[name] && values.versus === undefined) throw new Error(`--${name} needs --versus, such as --versus .`);
  }
  if (values["first-seconds"]) {
    const other = (["workload", "memory", "against", "versus", "login", "out"] as const).find((name) => values[name]);
    if (other !== undefined) throw new Error(`choose --first-seconds or --${other}`);
    if (options.target === "all") throw new Error("--first-seconds connects only to the leader");
  }
  if (values.versus !== undefined || values.login) {
    if (values.versus !== undefined && values.login) throw new Error("choose --versus or --login");
    const isLoad = ({ shape }: Workload): boolean => shape.kind !== "fill";
    const loads = values.workload === undefined ? options.workloads.filter(isLoad) : options.workloads;
    const shown = progress(loads.length * options.rounds);
    const start = {
      ...options.start,
      flags: options.flags.quorate,
      isAudited: values["audit-log"],
      isArchived: values.archive,
    };
    const against: Opponent =
      values.versus === undefined ? { kind: "no login" } : { kind: "checkout", root: resolve(values.versus) };
    const compared = await runVersus({ ...options, workloads: loads, start, against }, shown, signal);
    process.stdout.write(values.json ? `${JSON.stringify(compared, undefined, 2)}\n` : versusText(compared));
    return compared.some(({ faults }) => faults.length > 0) ? UNKNOWN : 0;
  }
  const comparesAll = options.against.length === 0 && options.makers.length === 2 && options.makers.includes("etcd");
  if (options.against.length === 0 && options.makers.includes("etcd") && etcdVersion === undefined) {
    throw new Error("there is no etcd to compare with: have one on PATH, or name it in ETCD_BIN; or --servers quorate");
  }
  if (values.judge && !comparesAll) throw new Error("without Quorate and etcd there is nothing to judge");

  if (values["first-seconds"]) {
    const runs = await runFirstSeconds(options, progress(options.rounds * options.makers.length), signal);
    process.stdout.write(values.json ? `${JSON.stringify(runs, undefined, 2)}\n` : firstSecondsText(runs));
    if (runs.some(({ faults }) => faults.length > 0)) return UNKNOWN;
    return values.judge && missedSeconds(runs).length > 0 ? MISSED : 0;
  }

  const setting = settingOf(
    options,
    ["npm run bench", ...(words.length > 0 ? ["--", ...words.map(quoted)] : [])].join(" "),
  );
  const shown = progress(stepsOf(options));
  let results: Result[];
  try {
    results = await runBench(options, shown, signal);
  } finally {
    shown.clear();
  }
  process.stdout.write(
    values.json ? `${JSON.stringify(jsonOf(setting, results), undefined, 2)}\n` : terminalText(results),
  );
  if (values.out !== undefined) write(resolve(values.out), setting, results, comparesAll);
  if (faultsOf(results).length > 0) return UNKNOWN;
  return values.judge && missedOf(results).length > 0 ? MISSED : 0;
}

function chosen(names: readonly string[] | undefined, withMemory: boolean): Workload[] {
  const all = [...workloads, memoryWorkload];
  if (names === undefined) return withMemory ? all : [...workloads];
  const wanted = names.flatMap((words) => words.split(","));
  const unknown = wanted.find((name) => !all.some((workload) => workload.name === name));
  if (unknown !== undefined) throw new Error(`what is the workload ${unknown}?\n${USAGE}`);
  return all.filter(({ name }) => wanted.includes(name) || (withMemory && name === memoryWorkload.name));
}

/** Replaces the number of keys of the workload memory, and notes that in the description. */
function sized(list: readonly Workload[], memoryKeys: string | undefined): Workload[] {
  return list.map((workload) => {
    const { shape, about } = workload;
    if (shape.kind !== "fill" || memoryKeys === undefined) return workload;
    const count = numberOf("memory-keys", memoryKeys);
    const [from, to] = [shape.keys, count].map((value) => value.toLocaleString("en-US")) as [string, string];
    return { ...workload, about: about.replace(from, to), shape: { ...shape, keys: count } };
  });
}

function settingOf(options: BenchOptions, command: string): Setting {
  return {
    command,
    machine: machine(options.start.dataDirectory),
    members: options.start.members,
    rounds: options.rounds,
    seconds: options.seconds,
    warmUpSeconds: options.warmUpSeconds,
    client: options.client,
    target: options.target,
    valueBytes: options.valueBytes,
    quorateFlags: options.flags.quorate,
    etcdFlags: options.flags.etcd,
  };
}

const RESULTS = "results.md";
const PLOT = "ratios.svg";

function write(directory: string, setting: Setting, results: readonly Result[], isComparison: boolean): void {
  mkdirSync(directory, { recursive: true });
  const path = join(directory, RESULTS);
  const page = existsSync(path) ? readFileSync(path, "utf8") : undefined;
  writeFileSync(path, withSection(page, "comparison", markdownOf(setting, results, isComparison ? PLOT : undefined)));
  if (isComparison) writeFileSync(join(directory, PLOT), svgOf(results));
  process.stderr.write(`written: ${path}${isComparison ? ` and ${PLOT}` : ""}\n`);
}

function jsonOf(setting: Setting, results: readonly Result[]): object {
  return {
    setting,
    faults: faultsOf(results),
    missed: missedOf(results),
    results: results.map((result) => ({
      ...result,
      medians: Object.fromEntries(
        [...new Set(result.runs.map(({ maker }) => maker))].map((maker) => [maker, mediansOf(runsOf(result, maker))]),
      ),
      verdicts: verdictsOf(result),
    })),
  };
}

function oneOf<T extends string>(word: string, allowed: readonly T[]): T {
  const found = allowed.find((one) => one === word);
  if (found === undefined) throw new Error(`${word} is none of ${allowed.join(", ")}`);
  return found;
}

function numberOf(option: string, text: string, least = 1): number {
  const value = Number(text);
  if (!Number.isSafeInteger(value) || value < least) {
    throw new Error(`--${option} must be a whole number from ${least} on, not "${text}"`);
  }
  return value;
}

function secondsOf(option: string, text: string): number {
  const value = Number(text);
  if (!(value > 0 && value <= 86_400)) throw new Error(`--${option} must be from 0 to 86400 seconds, not "${text}"`);
  return value;
}

function flagsOf(text: string): string[] {
  return text.split(/\s+/).filter((word) => word !== "");
}

function quoted(word: string): string {
  return /^[\w@%+=:,./-]+$/.test(word) ? word : `'${word}'`;
}

const interrupted = new AbortController();
for (const signal of ["SIGINT", "SIGTERM"] as const) {
  process.on(signal, () => interrupted.abort(new Error(`ended by ${signal}`)));
}
try {
  process.exitCode = await main(process.argv.slice(2), interrupted.signal);
} catch (error) {
  process.stderr.write(`${error instanceof Error ? error.message : error}\n`);
  process.exitCode = UNKNOWN;
}
