/**
 * Makes the single executable: a copy of the Node that runs this script, with dist/program/ and the native modules inside.
 *
 * usage: node scripts/build/executable.mjs FOLDER   after `npm run build`
 */
import { execFileSync } from "node:child_process";
import {
  chmodSync,
  copyFileSync,
  cpSync,
  createReadStream,
  createWriteStream,
  mkdirSync,
  mkdtempSync,
  readFileSync,
  realpathSync,
  renameSync,
  rmSync,
  writeFileSync,
} from "node:fs";
import { createRequire } from "node:module";
import { basename, join, resolve } from "node:path";
import { pipeline } from "node:stream/promises";
import { fileURLToPath } from "node:url";
import { require as loadTypeScript } from "tsx/cjs/api";
import { root } from "../ensure.mjs";
import { licensesOf, packagesOf } from "./bundler.mjs";
import { writeCodeCache } from "./code-cache.mjs";
import { NATIVE } from "./modules.mjs";

const load = createRequire(import.meta.url);
const program = join(root, "dist", "program");
/** scripts/native-notices.mjs generates this file. */
export const NATIVE_NOTICES = join(root, "packaging", "native-notices.txt");
/** The mark in Node that says whether it contains a program. */
const FUSE = "NODE_SEA_FUSE_fce680ab2cc467b6e072b8b5df1996b2";
/** The path of a source file in a panic message. Crates that the standard library uses are in rust/deps. */
const SOURCE_PATH = /(registry\/src\/[\w.-]+|rust\/deps)\/([\w-]+?)-(\d+\.\d+\.\d+[\w.+-]*)\//g;
const LEVEL_SOURCES = join(root, "node_modules", "classic-level", "deps");

/** Writes `quorate`, LICENSES.txt, the SBOM, and native/ with the modules that the executable then need not unpack. */
async function buildExecutable(folder) {
  if (process.platform !== "linux") throw new Error(`the executable is made on Linux, not on ${process.platform}`);
  const node = loadTypeScript("./embedded-node.ts", import.meta.url).inspectNode(process.execPath);
  const native = Object.fromEntries(NATIVE.map((name) => [name, nativeFileOf(name)]));
  const nativePackages = NATIVE.map((name) => join("node_modules", name.startsWith("@koromix") ? "koffi" : name));
  const licenses = [
    `This program contains Node.js ${node.version}, under this license:\n\n${readFileSync(node.licenseFile, "utf8")}`,
    readFileSync(join(program, "LICENSES.txt"), "utf8"),
    licensesOf(nativePackages),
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
    // Another Node may have made the caches in dist/.
    cpSync(program, work, { recursive: true });
    await writeCodeCache(work);
    const injected = join(work, "injected");
    inject(assetsOf(native, work), work, injected);
    // Linux caches a file that was written at once in pieces of 2 MiB, and makes a whole piece resident for one byte. This copy
    // is written in small pieces, as tar and dpkg would install it.
    await pipeline(createReadStream(injected), createWriteStream(executable));
    chmodSync(executable, 0o755);
    execFileSync(executable, ["--version"], { stdio: ["ignore", "ignore", "inherit"] });
    writeSbom(join(folder, "quorate.cdx.json"), executable, nativePackages, Object.values(native));
    // An older one may be running.
    renameSync(executable, join(folder, "quorate"));
  } finally {
    rmSync(work, { recursive: true });
  }
}

function assetsOf(native, work) {
  const names = Object.fromEntries(Object.entries(native).map(([name, file]) => [name, basename(file)]));
  writeFileSync(join(work, "native.json"), JSON.stringify(names));
  const cached = ["main", "local", "serve", "prepare"].flatMap((name) => [`${name}.js`, `${name}.cache`]);
  const own = [...cached, "console.js", "native.json"];
  return Object.fromEntries([...own, ...Object.values(native)].map((file) => [basename(file), file]));
}

/** Prefers Node's own tool, because postject breaks Node 26 for arm64. */
function inject(assets, work, executable) {
  // The tools print harmless warnings. The error of a failure has the output.
  const node = (...words) => execFileSync(process.execPath, words, { cwd: work, stdio: "pipe" });
  const hasOwnTool = node("--help").includes("--build-sea");
  const settings = {
    // Relative, because stack traces name it.
    main: "quorate.js",
    output: hasOwnTool ? executable : "blob",
    disableExperimentalSEAWarning: true,
    assets,
  };
  writeFileSync(join(work, "settings.json"), JSON.stringify(settings));
  node(hasOwnTool ? "--build-sea" : "--experimental-sea-config", "settings.json");
  if (!hasOwnTool) copyFileSync(process.execPath, executable);
  chmodSync(executable, 0o755);
  if (!hasOwnTool)
    node(load.resolve("postject/dist/cli.js"), executable, "NODE_SEA_BLOB", "blob", "--sentinel-fuse", FUSE);
}

function writeSbom(path, executable, nativePackages, nativeFiles) {
  const { levelParts, sbomOf } = loadTypeScript("./sbom.ts", import.meta.url);
  const sbom = sbomOf({
    program: load(join(root, "package.json")),
    executable,
    versions: process.versions,
    packages: [...load(join(program, "bundled.json")), ...packagesOf(nativePackages)],
    native: nativeFiles.map((file) => {
      const [owner] = packagesOf([file]);
      const crates = cratesNamedIn(readFileSync(file, "latin1"));
      return { file, owner, crates, vendored: owner.name === "classic-level" ? levelParts(root) : [] };
    }),
  });
  writeFileSync(path, `${JSON.stringify(sbom, null, 2)}\n`);
}

/** Each package has its own rules for the file that fits this machine. */
export function nativeFileOf(name) {
  const script = `require(${JSON.stringify(name)}); Object.keys(require.cache).find((file) => file.endsWith(".node"))`;
  return execFileSync(process.execPath, ["-p", script], { cwd: root, encoding: "utf8" }).trim();
}

export function cratesNamedIn(binary) {
  const crates = new Map();
  for (const [, place, name, version] of binary.matchAll(SOURCE_PATH)) {
    crates.set(`${name} ${version}`, { name, version, standard: place === "rust/deps" });
  }
  return [...crates.values()];
}

function levelLicenses() {
  return ["leveldb/leveldb-1.20/LICENSE", "snappy/snappy/COPYING"]
    .map((file) => readFileSync(join(LEVEL_SOURCES, file), "utf8"))
    .join("\n");
}

if (process.argv[1] !== undefined && realpathSync(process.argv[1]) === fileURLToPath(import.meta.url)) {
  if (process.argv[2] === undefined) throw new Error("usage: node scripts/build/executable.mjs FOLDER");
  await buildExecutable(process.argv[2]);
}
