import { spawn } from "node:child_process";
import { once } from "node:events";
import { readFileSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { text } from "node:stream/consumers";
import { parseArgs } from "node:util";
import { quorate } from "../test/support/cluster.ts";
import { runProgram, wholeNumber, withFolder } from "../test/support/harness.ts";
import { machine } from "./machine.ts";
import { startServers } from "./servers.ts";

/** The small file has a tenth of the keys. */
const SIZE_FACTOR = 10;
const MOST_GROWTH = 12;
const ROUNDS = 3;
const LOOK_MS = 10;

const USAGE = `usage: node --import tsx bench/key-files.ts [--keys 100000]

Applies, dumps and compares a file in YAML with a tenth of the keys, and one with all keys, ${ROUNDS} times each. Needs Linux and \`npm run build\`.
Exits with 1 if a median of time or memory is more than ${MOST_GROWTH} times as high for all keys.`;

interface Cost {
  readonly seconds: number;
  readonly megabytes: number;
}

const fileText = (keys: number, version: number): string =>
  Array.from({ length: keys }, (_, at) => {
    const name = String(at).padStart(7, "0");
    return `services/${name}/url: https://service-${name}.example.com:8443/api/v${version}\n`;
  }).join("");

/** Throws unless the command has this exit code, and `check` accepts its output. */
async function costOf(words: string[], code: number, check: (output: string) => boolean, signal: AbortSignal) {
  const startedAt = performance.now();
  const child = spawn(quorate, words, { stdio: ["ignore", "pipe", "pipe"], signal });
  let kib = 0;
  const timer = setInterval(() => {
    kib = Number(/VmHWM:\s+(\d+)/.exec(readFileSync(`/proc/${child.pid}/status`, "utf8"))?.[1] ?? kib);
  }, LOOK_MS);
  const exited = once(child, "exit").finally(() => clearInterval(timer));
  const [output, errors, [actual]] = await Promise.all([text(child.stdout), text(child.stderr), exited]);
  if (actual !== code || !check(output))
    throw new Error(`${words[0]} has a wrong result: ${errors}${output.slice(-200)}`);
  return { seconds: (performance.now() - startedAt) / 1_000, megabytes: (kib * 1_024) / 1e6 };
}

async function round(keys: number, folder: string, signal: AbortSignal): Promise<Record<string, Cost>> {
  const servers = await startServers("quorate", {
    members: 1,
    flags: [],
    dataDirectory: folder,
    cpuProfile: undefined,
  });
  try {
    const endpoints = `--endpoints=${(await servers.leader()).endpoint}`;
    const [first, second] = [join(folder, "first.yaml"), join(folder, "second.yaml")];
    writeFileSync(first, fileText(keys, 1));
    writeFileSync(second, fileText(keys, 2));
    const count = keys.toLocaleString("en-US");
    const apply = (file: string, code: number, expected: string, ...flags: string[]) =>
      costOf(["apply", "/app/", file, endpoints, ...flags], code, (output) => output.includes(expected), signal);
    const isSame = (output: string): boolean => output === fileText(keys, 1);
    return {
      "`apply`, all keys are new": await apply(first, 0, `Changed ${count} keys`, "--yes"),
      "`dump -w yaml`": await costOf(["dump", "/app/", "-w", "yaml", endpoints], 0, isSame, signal),
      "a dry run without a difference": await apply(first, 0, `${count} already`, "--dry-run", "--exit-code"),
      "a dry run, all keys differ": await apply(second, 1, `${count} to change`, "--dry-run", "--exit-code"),
    };
  } finally {
    await servers.end();
  }
}

async function medians(keys: number, signal: AbortSignal): Promise<Map<string, Cost>> {
  const rounds: Record<string, Cost>[] = [];
  while (rounds.length < ROUNDS) rounds.push(await withFolder((folder) => round(keys, folder, signal)));
  const median = (name: string, field: keyof Cost): number =>
    rounds.map((costs) => (costs[name] as Cost)[field]).sort((a, b) => a - b)[ROUNDS >> 1] as number;
  const names = Object.keys(rounds[0] ?? {});
  return new Map(
    names.map((name) => [name, { seconds: median(name, "seconds"), megabytes: median(name, "megabytes") }]),
  );
}

await runProgram(USAGE, async (interrupted) => {
  const { values } = parseArgs({ options: { keys: { type: "string", default: "100000" } } });
  const keys = wholeNumber("keys", values.keys);
  const fewKeys = Math.ceil(keys / SIZE_FACTOR);
  const here = machine(tmpdir());
  console.log(`${here.cpu}, ${here.cores} cores, load ${here.load.toFixed(1)}, Node ${here.node}\n`);
  const [small, large] = [await medians(fewKeys, interrupted), await medians(keys, interrupted)];
  const [few, all] = [fewKeys, keys].map((count) => `${count.toLocaleString("en-US")} keys`);
  console.log(
    `| Command | ${few}, s | ${all}, s | Ratio | ${few}, MB | ${all}, MB | Ratio |\n|---|---|---|---|---|---|---|`,
  );
  let isLinear = true;
  for (const [name, ofFew] of small) {
    const cells = (["seconds", "megabytes"] as const).flatMap((field) => {
      const [low, high] = [ofFew[field], (large.get(name) as Cost)[field]];
      isLinear &&= high <= MOST_GROWTH * low;
      const digits = field === "seconds" ? 2 : 0;
      return [low.toFixed(digits), high.toFixed(digits), (high / low).toFixed(1)];
    });
    console.log(`| ${[name, ...cells].join(" | ")} |`);
  }
  return Number(!isLinear);
});
