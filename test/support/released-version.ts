import { execFileSync, spawnSync } from "node:child_process";
import { chmodSync, existsSync, mkdirSync, mkdtempSync, readFileSync, renameSync, rmSync } from "node:fs";
import { join } from "node:path";

/** The commits of all releases, the oldest first. */
export const RELEASES = [
  "e6f0186",
  "c73ed26",
  "8fa6ea9",
  "b888c1cc",
  "132d54b1",
  "f93a2427",
  "34bf4af3",
  "87fa686a",
  "8c354dd6",
] as const;
export type Release = (typeof RELEASES)[number];
export const LAST_RELEASE = RELEASES.at(-1) as Release;

const root = join(import.meta.dirname, "..", "..");
const BUILDS = join(root, ".tools", "released");

/** Writes the sources of a release to a directory. */
function extractReleased(directory: string, release: Release): void {
  const archive = spawnSync("git", ["archive", release], { cwd: root, maxBuffer: 1 << 30 });
  if (archive.status !== 0) {
    throw new Error(
      `cannot read the release ${release} from the git history (${`${archive.error ?? archive.stderr}`.trim()}): ` +
        "use a full clone, or run `git fetch --unshallow` in a shallow one",
    );
  }
  mkdirSync(directory, { recursive: true });
  execFileSync("tar", ["-x", "-C", directory], { input: archive.stdout });
}

/** Returns the command `quorate` of a release. */
export function releasedCommand(release: Release): string {
  return join(builtRelease(release), "bin", "quorate");
}

/** Returns the directory of a release, which is built at its first use. All tests share it, so none may change it. */
export function builtRelease(release: Release): string {
  if (release !== LAST_RELEASE && process.env["VITEST"] !== undefined) {
    throw new Error(
      `tests run only the last release: record the data of ${release} with scripts/generate/record-release.ts`,
    );
  }
  const directory = join(BUILDS, release);
  if (existsSync(directory)) return directory;
  mkdirSync(BUILDS, { recursive: true });
  const unfinished = mkdtempSync(`${directory}-`);
  try {
    extractReleased(unfinished, release);
    installPackages(unfinished);
    build(unfinished);
    chmodSync(unfinished, 0o755);
    renameSync(unfinished, directory);
  } catch (error) {
    rmSync(unfinished, { recursive: true, force: true });
    // Another process may have finished the same build first.
    if (!existsSync(directory)) throw error;
  }
  return directory;
}

/** Installs the versions in the release's own lock file. No release needs an install script. */
function installPackages(directory: string): void {
  const options = ["--include=dev", "--ignore-scripts", "--prefer-offline", "--no-audit", "--no-fund"];
  execFileSync("npm", ["ci", ...options], { cwd: directory, stdio: ["ignore", "ignore", "inherit"] });
}

/** Runs the release's own build without the check and the declarations of types, which take most of the time and which no test reads. */
function build(directory: string): void {
  const script: string = JSON.parse(readFileSync(join(directory, "package.json"), "utf8")).scripts.build;
  const unchecked = script
    .replace(/^tsc /, "node_modules/.bin/tsc --noCheck --singleThreaded ")
    .replace(" --types", "");
  execFileSync("sh", ["-c", unchecked], { cwd: directory, stdio: "inherit" });
}
