/**
 * The first code that runs, as dist/program/quorate.js and in the single executable. It runs the bundles with the
 * code that V8 compiled for them during the build, which halves the time of a command.
 */
import { readFileSync, statSync } from "node:fs";
import { basename, dirname, join } from "node:path";
import { getRawAsset, isSea } from "node:sea";
import { Script } from "node:vm";
import { setUpProcess } from "./platform/process/own-process.ts";
import { isTested } from "./platform/process/tested-engines.ts";
import { isSurelyMember } from "./server/config/first-word.ts";

/** The executable has its files inside. Their paths only appear in stack traces. */
const folder = isSea() ? process.execPath : dirname(__filename);

function read(name: string): Buffer {
  return isSea() ? Buffer.from(getRawAsset(name) as ArrayBuffer) : readFileSync(join(folder, name));
}

/** The version, system and size of the Node that made the caches. */
declare const BUILT_WITH: string;

/**
 * V8 ignores a cache that is for another version or other flags. It may crash on one of another
 * build or processor, and a packed file is installed anywhere.
 */
function cache(name: string): Buffer | undefined {
  const node = (): string => [process.version, process.platform, process.arch, statSync(process.execPath).size].join();
  return isSea() || node() === BUILT_WITH ? read(name) : undefined;
}

function run(name: string, cachedData?: Buffer): unknown {
  const filename = join(folder, name);
  const module = { exports: {} };
  // Each bundle is one function expression, in ASCII.
  const bundle = new Script(read(name).toString("latin1"), {
    filename,
    ...(cachedData && { cachedData }),
  }).runInThisContext();
  bundle(module, load, filename);
  return module.exports;
}

const bundles = new Map<string, unknown>();

/** The `require` of the bundles. */
function load(id: string): unknown {
  if (!id.startsWith("./")) return require(id);
  const name = basename(id, ".js");
  if (!bundles.has(name)) bundles.set(name, run(`${name}.js`, name === "console" ? undefined : cache(`${name}.cache`)));
  return bundles.get(name);
}

// V8 has sized the heap by now, and the sizes stay. While their flags are set, it refuses all code caches, also those of Node's
// own modules, and ignores the `resourceLimits` of threads.
if (`${process.execArgv} ${process.env.NODE_OPTIONS}`.includes("--max-semi-space-size") && isTested(process)) {
  (load("node:v8") as typeof import("node:v8")).setFlagsFromString("--max-semi-space-size=0 --max-old-space-size=0");
}

/** Does what main.ts does for a member, without the code of the commands. */
async function serve(words: readonly string[]): Promise<void> {
  setUpProcess();
  // This precedes all other bundles, because the executable replaces its process.
  if (isSea()) await (load("./prepare.js") as typeof import("./executable/prepare.ts")).prepareMember(words);
  await (load("./serve.js") as typeof import("./server/serve.ts")).serve(words);
}

const [, program = "", ...words] = process.argv;
if (isSurelyMember(basename(program), words)) void serve(words);
else load("./main.js");
