/**
 * Makes `npm start` and `npm test` work in a fresh clone: checks the version of Node, installs packages if the lock
 * file changed, and builds if a source changed. It runs before any package is installed, so it is plain JavaScript and
 * imports only Node's own modules.
 */
import { spawn, spawnSync } from "node:child_process";
import { existsSync, readdirSync, readFileSync, statSync } from "node:fs";
import { dirname, join } from "node:path";
import { fileURLToPath, pathToFileURL } from "node:url";

export const root = join(dirname(fileURLToPath(import.meta.url)), "..");
/** Each complete build writes the version of its Node into this file. */
export const built = join(root, "dist", ".quorate-built");
const NEEDED = [20, 19];

export function ensure() {
  ensurePackages();
  build();
}

export function ensurePackages() {
  const [major = 0, minor = 0] = process.versions.node.split(".").map(Number);
  if (major < NEEDED[0] || (major === NEEDED[0] && minor < NEEDED[1])) {
    fail(`Quorate needs Node ${NEEDED.join(".")} or newer; this is ${process.versions.node}. Get one from nodejs.org.`);
  }
  // npm writes this file at the end of each installation.
  const installed = join(root, "node_modules", ".package-lock.json");
  const isOld = newest([join(root, "package-lock.json"), join(root, "package.json")]) > timeOf(installed);
  if (isOld || !canBuild()) install();
}

export function canBuild() {
  return existsSync(join(root, "node_modules", "typescript"));
}

export function install() {
  say("installing packages (npm ci)");
  // An outer npm passes its options on, such as --dry-run and --omit=dev.
  const options = ["--include=dev", "--no-dry-run", "--no-audit", "--no-fund"];
  // npm prints warnings and errors on stderr. The user does not need its stdout.
  run("npm", ["ci", ...options], { stdio: ["inherit", "ignore", "inherit"] });
}

/** Bundles the sources into dist/ if one of them, or the version of Node, changed since the last build. It writes no types. */
export function build() {
  const sources = ["proto", "raft", "storage", "src", "scripts", "tsconfig.json"];
  // A build contains its commit. Git appends to this file whenever HEAD moves.
  sources.push(".git/logs/HEAD");
  const isOld = newest(sources.map((name) => join(root, name))) > timeOf(built);
  // A build has code caches, which another Node rejects.
  if (isOld || readFileSync(built, "utf8") !== process.version) {
    say("building");
    for (const step of ["stamp", "bundle"])
      run(process.execPath, [`scripts/build/${step}.mjs`], { stdio: ["inherit", 2, 2] });
  }
}

/** Imports a module in TypeScript, by its path from the root. Call `ensure` first. */
export async function load(path) {
  (await import("tsx/esm/api")).register();
  return await import(pathToFileURL(join(root, path)).href);
}

/** Provides tools of scripts/install/tools.ts. `otherwise` gets the reason if one cannot be had. */
export async function ensureTools(tools, otherwise = fail) {
  const { provide } = await load("scripts/install/tools.ts");
  try {
    provide(tools);
  } catch (error) {
    otherwise(error.message);
  }
}

export function run(command, args, options = {}) {
  const settings = { cwd: root, stdio: "inherit", ...options };
  // On Windows, npm is a batch file, which only a shell can run.
  const { status, error, signal } =
    command === "npm" && process.platform === "win32"
      ? spawnSync(`npm ${args.map((word) => `"${word}"`).join(" ")}`, { ...settings, shell: true })
      : spawnSync(command, args, settings);
  if (error) fail(`cannot run ${command}: ${error.message}`);
  if (signal) fail(`${command} was ended by ${signal}`);
  if (status !== 0) process.exit(status ?? 1);
}

/** Like run, for a program that stops its own child processes: forwards signals to it and waits until it has ended. */
export function runToItsEnd(command, args) {
  const child = spawn(command, args, { cwd: root, stdio: "inherit" });
  for (const signal of ["SIGINT", "SIGTERM"]) process.on(signal, () => child.kill(signal));
  child.on("error", (error) => fail(`cannot run ${command}: ${error.message}`));
  child.on("exit", (status) => process.exit(status ?? 2));
}

export function say(text) {
  process.stderr.write(`quorate: ${text}\n`);
}

function fail(text) {
  say(text);
  process.exit(1);
}

function timeOf(path) {
  return existsSync(path) ? statSync(path).mtimeMs : 0;
}

/** Returns the newest modification time below the paths. Includes directories, so that a removed file is noticed. */
function newest(paths) {
  let time = 0;
  for (const path of paths) {
    if (!existsSync(path)) continue;
    const stat = statSync(path);
    time = Math.max(time, stat.mtimeMs);
    if (stat.isDirectory()) time = Math.max(time, newest(readdirSync(path).map((name) => join(path, name))));
  }
  return time;
}
