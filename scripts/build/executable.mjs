/**
 * Makes the single executable: a copy of the Node that runs this script, with dist/program/ and the native modules inside.
 *
 * usage: node scripts/build/executable.mjs FOLDER   after `npm run build`
 */
import { execFileSync } from "node:child_process";
import {
  chmodSync,
  copyFileSync,
  existsSync,
  mkdirSync,
  mkdtempSync,
  readFileSync,
  realpathSync,
  renameSync,
  rmSync,
  writeFileSync,
} from "node:fs";
import { createRequire } from "node:module";
import { basename, dirname, join, resolve } from "node:path";
import { fileURLToPath } from "node:url";
import { root } from "../ensure.mjs";
import { NATIVE } from "./modules.mjs";

const load = createRequire(import.meta.url);
const program = join(root, "dist", "program");
/** scripts/native-notices.mjs generates this file. */
export const NATIVE_NOTICES = join(root, "packaging", "native-notices.txt");
/** The mark in Node that says whether it contains a program. */
const FUSE = "NODE_SEA_FUSE_fce680ab2cc467b6e072b8b5df1996b2";

/** Writes `quorate`, LICENSES.txt, and native/ with the modules that the executable then need not unpack. */
export async function buildExecutable(folder) {
  checkNode();
  const native = Object.fromEntries(NATIVE.map((name) => [name, nativeFileOf(name)]));
  const { licensesOf } = await import("./join.mjs");
  const licenses = [
    `This program contains Node.js ${process.versions.node}, under this license:\n\n${nodeLicense()}`,
    readFileSync(join(program, "LICENSES.txt"), "utf8"),
    licensesOf(NATIVE.map((name) => join("node_modules", name.startsWith("@koromix") ? "koffi" : name))),
    `This program contains LevelDB and Snappy, under these licenses:\n\n${levelLicenses()}`,
    readFileSync(NATIVE_NOTICES, "utf8"),
  ];
  rmSync(join(folder, "native"), { recursive: true, force: true });
  mkdirSync(join(folder, "native"), { recursive: true });
  for (const file of Object.values(native)) writeFileSync(join(folder, "native", basename(file)), readFileSync(file));
  writeFileSync(join(folder, "LICENSES.txt"), licenses.join("\n\n"));
  const work = mkdtempSync(join(resolve(folder), ".executable-"));
  try {
    const executable = join(work, "quorate");
    copyFileSync(process.execPath, executable);
    chmodSync(executable, 0o755);
    const words = [executable, "NODE_SEA_BLOB", writeBlob(native, work), "--sentinel-fuse", FUSE];
    // It prints harmless warnings. The error of a failure has the output.
    execFileSync(process.execPath, [load.resolve("postject/dist/cli.js"), ...words], { stdio: "pipe" });
    execFileSync(executable, ["--version"], { stdio: ["ignore", "ignore", "inherit"] });
    // An older one may be running.
    renameSync(executable, join(folder, "quorate"));
  } finally {
    rmSync(work, { recursive: true });
  }
}

function checkNode() {
  if (process.platform !== "linux") throw new Error(`the executable is made on Linux, not on ${process.platform}`);
  const shared = Object.keys(process.config.variables).filter(
    (name) => name.startsWith("node_shared") && process.config.variables[name] === true,
  );
  if (shared.length > 0) {
    throw new Error(
      `${process.execPath} needs libraries of this machine (${shared.join(", ")}): use a Node from nodejs.org`,
    );
  }
}

/** Returns the path of the file with all that goes into Node. */
function writeBlob(native, work) {
  const names = Object.fromEntries(Object.entries(native).map(([name, file]) => [name, basename(file)]));
  writeFileSync(join(work, "native.json"), JSON.stringify(names));
  const files = [
    ...["main.js", "main.cache", "local.js", "local.cache", "serve.js", "console.js"].map((name) =>
      join(program, name),
    ),
    ...Object.values(native),
    join(work, "native.json"),
  ];
  const settings = {
    // Relative, because stack traces name it.
    main: "quorate.js",
    output: join(work, "blob"),
    disableExperimentalSEAWarning: true,
    assets: Object.fromEntries(files.map((file) => [basename(file), file])),
  };
  writeFileSync(join(work, "settings.json"), JSON.stringify(settings));
  execFileSync(process.execPath, ["--experimental-sea-config", join(work, "settings.json")], {
    cwd: program,
    stdio: "pipe",
  });
  return settings.output;
}

/** Each package has its own rules for the file that fits this machine. */
export function nativeFileOf(name) {
  const script = `require(${JSON.stringify(name)}); Object.keys(require.cache).find((file) => file.endsWith(".node"))`;
  return execFileSync(process.execPath, ["-p", script], { cwd: root, encoding: "utf8" }).trim();
}

function nodeLicense() {
  const prefix = dirname(dirname(process.execPath));
  const places = ["LICENSE", "share/doc/nodejs/LICENSE", "share/doc/node/LICENSE", "share/doc/nodejs/copyright"];
  const found = places.map((place) => join(prefix, place)).find(existsSync);
  if (found === undefined)
    throw new Error(`the license of Node must be in the release: put it at ${join(prefix, "LICENSE")}`);
  return readFileSync(found, "utf8");
}

function levelLicenses() {
  const sources = join(root, "node_modules", "classic-level", "deps");
  return ["leveldb/leveldb-1.20/LICENSE", "snappy/snappy/COPYING"]
    .map((file) => readFileSync(join(sources, file), "utf8"))
    .join("\n");
}

if (process.argv[1] !== undefined && realpathSync(process.argv[1]) === fileURLToPath(import.meta.url)) {
  if (process.argv[2] === undefined) throw new Error("usage: node scripts/build/executable.mjs FOLDER");
  await buildExecutable(process.argv[2]);
}
