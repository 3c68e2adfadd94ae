/**
 * Notes what a build is made from, before the bundling: the commit in dist/commit, for the bundles, and the path of this Node
 * in dist/node-path, for bin/find-node.sh.
 */
import { spawnSync } from "node:child_process";
import { existsSync, mkdirSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { fileURLToPath } from "node:url";

const root = fileURLToPath(new URL("../..", import.meta.url));
/** `git archive` replaces this text with the commit (.gitattributes). */
const ARCHIVED = "$Format:%H$";
const COMMIT = /^([0-9a-f]{7})[0-9a-f]*(-dirty)?$/;

/** Returns undefined without git, and for sources that only lie within the repository of another project. */
function fromGit() {
  if (!existsSync(join(root, ".git"))) return undefined;
  const words = ["describe", "--always", "--dirty", "--exclude=*", "--abbrev=7"];
  const { status, stdout } = spawnSync("git", words, { cwd: root, encoding: "utf8" });
  return status === 0 ? stdout.trim() : undefined;
}

function fail(text) {
  console.error(`quorate: ${text}`);
  process.exit(1);
}

const source = fromGit() ?? (process.env.QUORATE_COMMIT || (COMMIT.test(ARCHIVED) ? ARCHIVED : "none"));
if (source !== "none" && !COMMIT.test(source)) {
  fail(`QUORATE_COMMIT is "${source}". Set it to at least 7 hexadecimal digits of a commit, optionally with -dirty`);
}
mkdirSync(join(root, "dist"), { recursive: true });
writeFileSync(join(root, "dist", "commit"), source.replace(COMMIT, "$1$2"));
writeFileSync(join(root, "dist", "node-path"), `${process.execPath}\n`);
