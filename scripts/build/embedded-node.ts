/** Decides whether a Node can go into the single executable, and what its user must know about it. */
import { spawnSync } from "node:child_process";
import { existsSync, statSync } from "node:fs";
import { dirname, join } from "node:path";

export interface EmbeddedNode {
  /** The program itself, also if a link or the script of a version manager was named. */
  readonly path: string;
  readonly version: string;
  readonly licenseFile: string;
  readonly needsLibatomic: boolean;
}

/** What `PROBE` prints. */
export interface NodeFacts {
  readonly path: string;
  readonly system: string;
  readonly variables: Readonly<Record<string, unknown>>;
  readonly libraries: readonly string[];
}

const PROBE = `JSON.stringify({
  path: process.execPath,
  system: process.platform + "-" + process.arch,
  variables: process.config.variables,
  libraries: process.report.getReport().sharedObjects,
})`;
const LICENSES = ["LICENSE", "share/doc/nodejs/LICENSE", "share/doc/node/LICENSE", "share/doc/nodejs/copyright"];
const ADVICE = "Unpack a Node from nodejs.org, and run: npm run release -- --node FOLDER/bin/node";

/** Throws if the program at `path` is no Node that works on other machines. */
export function inspectNode(path: string): EmbeddedNode {
  if (!existsSync(path)) refuse(path, "does not exist");
  if (!statSync(path).isFile()) refuse(path, "is not a file");
  const version = /^v(\d+\.\d+\.\d+\S*)$/.exec(outputOf(path, "--version"))?.[1];
  if (version === undefined) refuse(path, "is not Node");
  if (version.localeCompare("20.19", "en", { numeric: true }) < 0) {
    refuse(path, `is Node ${version}, but Quorate needs 20.19 or newer`);
  }
  const facts = factsOf(path);
  const system = `${process.platform}-${process.arch}`;
  if (facts.system !== system) refuse(path, `is for ${facts.system}, but the native modules here are for ${system}`);
  const shared = sharedPartsOf(facts);
  if (shared.length > 0) refuse(path, `needs libraries of this machine (${shared.join(", ")})`);
  if (facts.variables.single_executable_application !== true) refuse(path, "cannot make single executables");

  const places = LICENSES.map((place) => join(dirname(dirname(facts.path)), place));
  const licenseFile = places.find(existsSync);
  if (licenseFile === undefined) throw new Error(`the license of Node must be in the release: put it at ${places[0]}`);
  const needsLibatomic = facts.libraries.some((library) => library.includes("/libatomic.so"));
  return { path: facts.path, version, licenseFile, needsLibatomic };
}

/** Returns the lines that `npm run release` prints about its Node. */
export function noticesOf({ path, version, needsLibatomic }: EmbeddedNode, now = new Date()): string[] {
  const major = Number.parseInt(version, 10);
  const end = endOfLife(major);
  const notices = [`the executable contains Node ${version} (${path})`];
  if (needsLibatomic) notices.push("machines that run it need libatomic (on Debian and Ubuntu: libatomic1)");
  if (now.toISOString().slice(0, 10) > end) {
    notices.push(`WARNING: Node ${major} gets no more security fixes: its support ended on ${end}. ${ADVICE}`);
  }
  return notices;
}

/** Node's release schedule: long-term support ends after three years. Before 27, only even versions have it. */
function endOfLife(major: number): string {
  const year = major >= 27 ? 2000 + major : 2013 + Math.floor(major / 2);
  return major < 27 && major % 2 === 1 ? `${year + 1}-06-01` : `${year + 3}-04-30`;
}

function sharedPartsOf({ variables }: NodeFacts): string[] {
  const parts = Object.keys(variables)
    .filter((name) => name.startsWith("node_shared") && variables[name] === true)
    .map((name) => name.slice("node_shared_".length) || "libnode");
  return String(variables.icu_gyp_path).includes("icu-system") ? [...parts, "icu"] : parts;
}

function factsOf(path: string): NodeFacts {
  const output = outputOf(path, "-p", PROBE);
  return output.startsWith('{"path":') ? JSON.parse(output) : refuse(path, "is not Node");
}

function outputOf(path: string, ...words: string[]): string {
  const { error, status, signal, stdout, stderr } = spawnSync(path, words, { encoding: "utf8", timeout: 60_000 });
  const code = (error as NodeJS.ErrnoException | undefined)?.code;
  if (code === "EACCES") refuse(path, "is not executable");
  if (error !== undefined) refuse(path, `does not run on this machine (${code})`);
  if (status === 0) return stdout.trim();
  if (stderr.includes("libatomic.so")) {
    throw new Error(`${path} needs libatomic. Install it (on Debian and Ubuntu: libatomic1), and try again`);
  }
  return refuse(path, `does not run on this machine (${stderr.split("\n")[0] || signal || `exit code ${status}`})`);
}

function refuse(path: string, reason: string): never {
  throw new Error(`${path} ${reason}. ${ADVICE}`);
}
