/** The version of the Debian package. apt installs a package only over one with a lower version. */
import { spawnSync } from "node:child_process";
import { existsSync } from "node:fs";
import { join } from "node:path";

/**
 * Returns VERSION+TIME.COUNT.gCOMMIT, so that a later commit has a higher version. The count of commits orders those of the same
 * second, which a rebase makes. Sources with changes, or without git, have the time of the build.
 */
export function debianVersion(version, sources, now = new Date()) {
  const git = (...words) => {
    if (!existsSync(join(sources, ".git"))) return undefined;
    const { status, stdout } = spawnSync("git", words, { cwd: sources, encoding: "utf8" });
    return status === 0 ? stdout.trim() : undefined;
  };
  const digitsOf = (date) => date.toISOString().slice(0, 19).replaceAll(/\D/g, "");
  // In Debian, only 1.0.0~rc.1 is lower than 1.0.0.
  const base = version.replaceAll("-", "~");
  const [seconds, commit] = git("log", "-1", "--no-show-signature", "--format=%ct %H")?.split(" ") ?? [];
  if (commit === undefined) return `${base}+${digitsOf(now)}`;
  const origin = `${git("rev-list", "--count", "HEAD")}.g${commit.slice(0, 7)}`;
  return git("status", "--porcelain", "--untracked-files=no") === ""
    ? `${base}+${digitsOf(new Date(seconds * 1000))}.${origin}`
    : `${base}+${digitsOf(now)}.${origin}.dirty`;
}
