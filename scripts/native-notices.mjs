/**
 * Writes packaging/native-notices.txt: the licenses of the Rust crates and the C code inside the native modules.
 * Run it on Linux after an update of those packages. It needs cargo and rustc from rustup, and downloads the crates.
 *
 * usage: node scripts/native-notices.mjs
 *        node scripts/native-notices.mjs --check FILE   fails if FILE lacks a crate that a module names; needs no cargo
 */
import { execFileSync } from "node:child_process";
import { mkdtempSync, readdirSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { dirname, join } from "node:path";
import { parseArgs } from "node:util";
import { cratesNamedIn, NATIVE_NOTICES, nativeFileOf } from "./build/executable.mjs";
import { NATIVE } from "./build/modules.mjs";
import { root } from "./ensure.mjs";

const LICENSE_FILE = /(^|\/)((un)?licen[cs]e|copying|copyright|notice)([-.][^/]*)?(?<!\.rs)$/i;
const TARGETS = ["x86_64-unknown-linux-gnu", "aarch64-unknown-linux-gnu"];
/** The crates of napi-rs are published without the license file of their repository. It names these holders. */
const NAPI_HOLDERS = ["2020 LongYinan", "2018 GitHub"];

const INTRODUCTION = `The native modules of this program contain the following code, under the licenses below.

The list has the Rust crates that the modules name, their dependencies, and the C and C++ code that is compiled in.
A module does not record the versions of all its parts. For those parts, the list has the newest version that fits.
Each text appears once, after the parts that it applies to. scripts/native-notices.mjs generates this list.`;

const read = (...path) => readFileSync(join(...path), "utf8");
const run = (cwd, command, ...words) => execFileSync(command, words, { cwd, encoding: "utf8", maxBuffer: 2 ** 26 });

/** Returns the dependencies of a Cargo.toml that stands for the module. They are empty if it is not written in Rust. */
function dependenciesOf(binary) {
  const named = cratesNamedIn(binary);
  if (named.length === 0) return [];
  const lines = named.map(({ name, version, standard }, index) => {
    const features = name === "napi" && named.some((crate) => crate.name === "tokio") ? '"async"' : "";
    return `c${index} = { package = "${name}", version = "=${version}", default-features = ${!standard}, features = [${features}] }`;
  });
  // These crates leave no path in a module. The standard library uses the first two.
  lines.push('libc = "*"', 'object = { version = "*", default-features = false, features = ["read_core"] }');
  if (binary.includes("mimalloc")) lines.push('mimalloc-safe = "*"');
  return lines;
}

/** Returns cargo's records of the crates that get linked. Macros and build scripts are not in a module. */
function resolveCrates(dependencies) {
  const work = mkdtempSync(join(tmpdir(), "native-notices-"));
  try {
    const manifest = ["[package]", 'name = "module"', 'edition = "2021"', "[lib]", 'path = "lib.rs"', "[dependencies]"];
    writeFileSync(join(work, "Cargo.toml"), [...manifest, ...dependencies].join("\n"));
    writeFileSync(join(work, "lib.rs"), "");
    const targets = TARGETS.map((target) => `--target=${target}`);
    const tree = run(work, "cargo", "tree", "--quiet", "--edges=normal,no-proc-macro", "--prefix=none", ...targets);
    const linked = new Set(tree.match(/^\S+ v\S+/gm));
    const platforms = TARGETS.map((target) => `--filter-platform=${target}`);
    const { packages } = JSON.parse(run(work, "cargo", "metadata", "--quiet", "--format-version=1", ...platforms));
    return packages.filter(({ name, version, source }) => source !== null && linked.has(`${name} v${version}`));
  } finally {
    rmSync(work, { recursive: true });
  }
}

/** Returns pairs of a title and a text. Files in subfolders belong to included code, such as mimalloc. */
function licensesIn(folder, part) {
  const files = readdirSync(folder, { recursive: true }).filter((file) => LICENSE_FILE.test(file));
  return files.map((file) => [`${part} (${file})`, read(folder, file)]);
}

/** The C code of the package `bcrypt` has its licenses only in comments. */
function bcryptLicense(file) {
  const comments = read(root, "node_modules/bcrypt/src", file).match(/\/\*[\s\S]*?\*\//g);
  return [`bcrypt's code from OpenBSD (${file})`, comments.find((comment) => comment.includes("Copyright"))];
}

function generate(binaries) {
  const standardTexts = join(run(root, "rustc", "--print", "sysroot").trim(), "share/doc/rust/licenses");
  const mit = (holders) =>
    read(standardTexts, "MIT.txt").replace(/^Copyright .*/m, holders.map((who) => `Copyright (c) ${who}`).join("\n"));
  const apache = read(standardTexts, "Apache-2.0.txt");
  // A crate without a license file still names its license.
  const standardLicenseOf = ({ name, license }, part) => {
    if (/^napi(-sys)?$/.test(name) && license === "MIT") return [`${part} (MIT)`, mit(NAPI_HOLDERS)];
    if (license?.split(/\/| OR /).includes("Apache-2.0")) return [`${part} (Apache-2.0)`, apache];
    throw new Error(`${part} has no license file: add its license (${license}) to scripts/native-notices.mjs`);
  };
  const licenses = [
    ["Rust standard library (MIT)", mit(["The Rust Project Developers", "2014 Alex Crichton"])],
    ["Rust standard library (Apache-2.0)", apache],
    ["Rust standard library (Unicode tables)", read(standardTexts, "Unicode-3.0.txt")],
    ...licensesIn(join(root, "node_modules/koffi/vendor"), "koffi's vendored code"),
    ...["bcrypt.cc", "blowfish.cc"].map(bcryptLicense),
  ];
  const manifests = binaries.map(dependenciesOf).filter((dependencies) => dependencies.length > 0);
  for (const crate of manifests.flatMap(resolveCrates)) {
    const part = `${crate.name} ${crate.version}`;
    const found = licensesIn(dirname(crate.manifest_path), part);
    licenses.push(...(found.length > 0 ? found : [standardLicenseOf(crate, part)]));
  }
  return format(licenses);
}

/** Texts that differ only in white space count as the same. */
function format(licenses) {
  const groups = new Map();
  for (const [title, text] of licenses.sort(([a], [b]) => a.localeCompare(b, "en"))) {
    const key = text.replace(/\s+/g, "");
    if (!groups.has(key)) groups.set(key, { titles: new Set(), text });
    groups.get(key).titles.add(`* ${title}`);
  }
  const sections = [...groups.values()].map(({ titles, text }) =>
    ["=".repeat(79), ...titles, "", text.replace(/[ \t\r]+$/gm, "").replace(/^\n+|\n+$/g, "")].join("\n"),
  );
  return `${[INTRODUCTION, ...sections].join("\n\n")}\n`;
}

function check(binaries, file) {
  const notices = read(file);
  const named = new Set(binaries.flatMap(cratesNamedIn).map(({ name, version }) => `${name} ${version}`));
  const missing = [...named].filter((crate) => !notices.includes(`\n* ${crate} (`));
  if (missing.length > 0) throw new Error(`${file} lacks ${missing.join(", ")}: run node scripts/native-notices.mjs`);
}

const { values } = parseArgs({ options: { check: { type: "string" } } });
const binaries = NATIVE.map((name) => readFileSync(nativeFileOf(name), "latin1"));
if (values.check === undefined) writeFileSync(NATIVE_NOTICES, generate(binaries));
check(binaries, values.check ?? NATIVE_NOTICES);
