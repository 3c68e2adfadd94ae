import { execFileSync, spawn } from "node:child_process";
import { once } from "node:events";
import { readFileSync, writeFileSync } from "node:fs";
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
import { withSection } from "./results-page.ts";

/** Each program, and the minutes that it takes on two cores. A program with `--save` writes its sections itself. */
const SECTIONS = {
  requests: ["requests.ts --save", 40],
  capacity: ["capacity.ts", 4],
  "light-load": ["light-load.ts", 9],
  fleet: ["fleet.ts", 3],
  peers: ["peers.ts --picture bench/peers.svg", 7],
  "prefix-quotas": ["prefix-quotas.ts", 4],
  situations: ["situations.ts --count 60 --save", 30],
} as const;
const NAMES = Object.keys(SECTIONS) as (keyof typeof SECTIONS)[];
/** A program that takes this much longer is ended, so that the others are still measured. */
const OVERTIME_MINUTES = 5;

const USAGE = `usage: node --import tsx bench/figures.ts [SECTION...]

Builds the single executable, installs the other stores and the Node of the release, and measures all of bench/results.md again, in about an hour and a half.
Needs Linux, Go, Java, Maven, Python and an idle machine. Exits with 1 if a program fails.
The sections are: ${NAMES.join(", ")}.
Further words in the same argument go to the section's program, as in "peers --rounds 1".`;

const PAGE = join(root, "bench", "results.md");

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
  // A missing tool ends the run before anything is measured.
  if (names.has("peers")) {
    storesOf(Object.keys(VERSIONS), undefined);
    await prepareLoad(interrupted);
  }
  const failed: string[] = [];
  for (const name of names) {
    const [program, minutes] = SECTIONS[name];
    say(`${name}, which takes about ${minutes} min`);
    const command = [`--import tsx bench/${program}`, ...(furtherWords.get(name) ?? [])].join(" ");
    const origin = `at ${machine().commit ?? "unknown"} with Node ${SHIPPED_NODE_VERSION}`;
    const { output, code } = await run(command.split(" "), minutes + OVERTIME_MINUTES, interrupted);
    if (interrupted.aborted) break;
    if (code !== 0) failed.push(name);
    if (program.endsWith("--save")) continue;
    const figures = `\`node ${command}\` ${origin}${code === 0 ? "" : `, exit code ${code}`}:\n\n${output}\n`;
    writeFileSync(PAGE, withSection(readFileSync(PAGE, "utf8"), name, figures));
  }
  if (failed.length > 0)
    console.error(`To repeat what has failed: node --import tsx bench/figures.ts ${failed.join(" ")}`);
  return exitCodeOf(interrupted) ?? Number(failed.length > 0);
});
