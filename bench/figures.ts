import { execFileSync, spawn } from "node:child_process";
import { once } from "node:events";
import { readFileSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { delimiter, join } from "node:path";
import { text } from "node:stream/consumers";
import { parseArgs } from "node:util";
import { SHIPPED_NODE_VERSION, unpack } from "../scripts/install/tools.ts";
import { root } from "../test/support/cluster.ts";
import { exitCodeOf, runProgram } from "../test/support/harness.ts";
import { machine } from "./machine.ts";
import { prepareLoad } from "./peers/load.ts";
import { chosenParts } from "./peers/parts.ts";
import { storesOf, VERSIONS } from "./peers/stores.ts";
import { NOT_MEASURED, originOf, sectionOf, withSection } from "./results-page.ts";

/** Each program, and the minutes that it takes on two cores. The program of `comparison` writes its section itself. */
const SECTIONS = {
  production: ["production.ts --picture bench/production.svg", 10],
  fleet: ["fleet.ts", 6],
  peers: ["peers.ts --picture bench/peers.svg", 7],
  everyday: ["everyday.ts", 6],
  starts: ["starts.ts", 1.5],
  commands: ["commands.ts --runs 50", 0.5],
  "large-store": ["large-store.ts --keys 200000 large-values", 5],
  "many-keys": ["large-store.ts --keys 1000000 start", 3],
  comparison: ["main.ts --workload range-lin,list-keys,kubernetes --seconds 3 --warm-up 4 --out bench", 3.5],
  greedy: ["crowd.ts --programs quorate,etcd --at leader puts txns big", 1.5],
  outages: ["outages.ts --rounds 3 killed stopped paused", 1],
  situations: ["situations.ts --count 60 --save", 30],
  restarts: ["restarts.ts --restarts 3", 1],
  sites: ["sites.ts", 4],
  paging: ["paging.ts", 4],
  "key-files": ["key-files.ts", 2],
  "large-requests": ["large-requests.ts delete", 1.5],
} as const;
const NAMES = Object.keys(SECTIONS) as (keyof typeof SECTIONS)[];
/** A program that takes this much longer is ended, so that the others are still measured. */
const OVERTIME_MINUTES = 5;

const USAGE = `usage: node --import tsx bench/figures.ts [SECTION...]

Builds the single executable, installs the other stores and the Node of the release, and measures all of bench/results.md again, in about 80 minutes.
Needs Linux, Go, Java, Maven, Python, 15 GB of disk and an idle machine. Exits with 1 if a program fails or misses its target, and its section says so.
The sections are: ${NAMES.join(", ")}.
Further words in the same argument go to the section's program, as in "everyday idle light".`;

const PAGE = join(root, "bench", "results.md");

function write(section: string, figures: string): void {
  const page = withSection(readFileSync(PAGE, "utf8"), section, figures);
  writeFileSync(PAGE, withSection(page, "origin", originOf(page)));
}

function say(words: string): void {
  console.log(`== ${(process.uptime() / 60).toFixed(1)} min: ${words}`);
}

/** The program has a process group of its own, so that a signal also reaches its members. */
async function run(words: readonly string[], minutes: number, interrupted: AbortSignal) {
  const child = spawn("node", words, { cwd: root, stdio: ["ignore", "pipe", "inherit"], detached: true });
  const stop = () => child.pid !== undefined && process.kill(-child.pid, "SIGINT");
  const timer = setTimeout(stop, 60_000 * minutes);
  interrupted.onabort = stop;
  const [output, [code, signal]] = await Promise.all([text(child.stdout), once(child, "close")]);
  clearTimeout(timer);
  interrupted.onabort = null;
  console.log(output);
  return { output: output.trim(), code: code ?? signal };
}

/** The build needs the same Node as the members, because a code cache is valid for only one version. */
function useShippedNode(): void {
  const folder = unpack("node", SHIPPED_NODE_VERSION);
  Object.assign(process.env, {
    QUORATE_NODE: join(folder, "node"),
    PATH: `${folder}${delimiter}${process.env["PATH"]}`,
  });
}

/** The image and the Debian package run the single executable, so the figures are those of that program. */
function useExecutable(): void {
  const folder = join(root, ".tools", "executable");
  execFileSync("node", ["scripts/build/executable.mjs", folder], { cwd: root, stdio: "inherit" });
  process.env["QUORATE_BIN"] = join(folder, "quorate");
}

await runProgram(USAGE, async (interrupted) => {
  const requests = parseArgs({ allowPositionals: true }).positionals.map((request) => request.trim().split(/\s+/));
  const furtherWords = new Map(requests.map(([name = "", ...words]) => [name, words]));
  const names = chosenParts([...furtherWords.keys()], NAMES);
  say("building and installing");
  useShippedNode();
  execFileSync("npm", ["run", "--silent", "build"], { cwd: root, stdio: "inherit" });
  useExecutable();
  const etcd = unpack("etcd", VERSIONS.etcd);
  Object.assign(process.env, { ETCD_BIN: join(etcd, "etcd"), PATH: `${etcd}${delimiter}${process.env["PATH"]}` });
  // A missing tool ends the run before the page changes.
  if (names.has("peers")) storesOf(Object.keys(VERSIONS), undefined);
  await prepareLoad(interrupted);
  for (const name of names) write(name, NOT_MEASURED);
  const failed: string[] = [];
  for (const name of names) {
    const [program, minutes] = SECTIONS[name];
    say(`${name}, which takes about ${minutes} min`);
    const command = [`--import tsx bench/${program}`, ...(furtherWords.get(name) ?? [])].join(" ");
    const origin = `at ${machine(tmpdir()).commit ?? "unknown"} with Node ${SHIPPED_NODE_VERSION}`;
    const { output, code } = await run(command.split(" "), minutes + OVERTIME_MINUTES, interrupted);
    if (interrupted.aborted) break;
    if (code !== 0) failed.push(name);
    const figures = name === "comparison" ? sectionOf(readFileSync(PAGE, "utf8"), name) : output;
    write(name, `\`node ${command}\` ${origin}${code === 0 ? "" : `, exit code ${code}`}:\n\n${figures}\n`);
  }
  say(originOf(readFileSync(PAGE, "utf8")));
  if (failed.length > 0)
    console.error(`To repeat what has failed: node --import tsx bench/figures.ts ${failed.join(" ")}`);
  return exitCodeOf(interrupted) ?? Number(failed.length > 0);
});
