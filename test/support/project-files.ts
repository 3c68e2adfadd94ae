import { readdirSync, readFileSync } from "node:fs";
import { join } from "node:path";
import { fileURLToPath } from "node:url";

const ROOT = fileURLToPath(new URL("../..", import.meta.url));
/** Git's own files, and the default data directories of members. */
const ALWAYS_IGNORED = [".git", "*.etcd/"];

/** Translates a line of .gitignore. The result matches paths from the root; those of folders end in a slash. */
function ignoreRule(line: string): RegExp {
  if (/^!|\*\*|[?[\\]/.test(line)) throw new Error(`.gitignore: "${line}": projectFiles supports only "*" and "/"`);
  const start = line.slice(0, -1).includes("/") ? "^" : "(^|/)";
  const literal = line.replace(/^\//, "").replace(/[.+^${}()|\]]/g, "\\$&");
  return new RegExp(`${start}${literal.replaceAll("*", "[^/]*")}/?$`);
}

/**
 * The sorted paths of the project's files that match `pattern`, without ignored files and data directories.
 * Works without git, as in a source archive.
 */
export function projectFiles(pattern = /./, root = ROOT): string[] {
  const lines = readFileSync(join(root, ".gitignore"), "utf8").match(/^[^#\s].*/gm) ?? [];
  const rules = [...ALWAYS_IGNORED, ...lines].map((line) => ignoreRule(line.trimEnd()));
  const walk = (folder: string): string[] => {
    const entries = readdirSync(join(root, folder), { withFileTypes: true });
    if (/(^|\/)member\/$/.test(folder) && entries.some(({ name }) => name === "wal" || name === "snap")) return [];
    return entries.flatMap((entry) => {
      const path = `${folder}${entry.name}${entry.isDirectory() ? "/" : ""}`;
      if (rules.some((rule) => rule.test(path))) return [];
      if (entry.isDirectory()) return walk(path);
      return entry.isFile() && pattern.test(path) ? [path] : [];
    });
  };
  return walk("").sort();
}
