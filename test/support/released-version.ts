import { execFileSync, spawnSync } from "node:child_process";
import { mkdirSync, symlinkSync } from "node:fs";
import { join } from "node:path";

/** The commit of the last released version. */
export const RELEASED = "e6f0186";

const root = join(import.meta.dirname, "..", "..");

/** A shallow clone does not have it. */
export function hasReleased(commit = RELEASED): boolean {
  const isThere = spawnSync("git", ["cat-file", "-e", `${commit}^{commit}`], { cwd: root }).status === 0;
  if (!isThere) console.warn(`SKIPPED: this clone does not have the released commit ${commit}`);
  return isThere;
}

/** Writes its sources to a new directory. Its dependencies are among the dependencies and devDependencies of the current version. */
export function extractReleased(directory: string, commit = RELEASED): void {
  mkdirSync(directory, { recursive: true });
  const archive = execFileSync("git", ["archive", commit], { cwd: root, maxBuffer: 1 << 30 });
  execFileSync("tar", ["-x", "-C", directory], { input: archive });
  symlinkSync(join(root, "node_modules"), join(directory, "node_modules"));
}
