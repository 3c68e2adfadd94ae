/**
 * The first code that runs, as dist/program/quorate.js and in the single executable. It runs the bundle of main.ts with the
 * code that V8 compiled for it during the build, which halves the time of a command.
 */
import { readFileSync } from "node:fs";
import { dirname, join } from "node:path";
import { getRawAsset, isSea } from "node:sea";
import { Script } from "node:vm";

/** The executable has its files inside. Their paths only appear in stack traces. */
const folder = isSea() ? process.execPath : dirname(__filename);

function read(name: string): Buffer {
  return isSea() ? Buffer.from(getRawAsset(name) as ArrayBuffer) : readFileSync(join(folder, name));
}

/** V8 ignores a cache that is for another version or other flags, such as those of a member. */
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

let local: unknown;

/** The `require` of the bundles. */
function load(id: string): unknown {
  if (id === "./serve.js") return run("serve.js");
  if (id !== "./local.js") return require(id);
  local ??= run("local.js", read("local.cache"));
  return local;
}

run("main.js", read("main.cache"));
