/** Notices a prefix that does not fit its file, such as `/app` in place of `/app/`, or an empty variable of a script. */
import { visible } from "../terminal/text.ts";
import type { ImportFile } from "./import-file.ts";

const isInName = (char = ""): boolean => /^[A-Za-z\d\x80-\xff]$/.test(char);

/** Returns the first folder of a key below the prefix. Without a folder, it is the separator with which the key begins, if any. */
function branchOf(rest: string): string {
  const folder = rest.slice(0, rest.indexOf("/") + 1);
  return folder || (isInName(rest[0]) ? "" : rest.slice(0, 1));
}

const doublesSlash = (prefix: string, { entries, isRelative }: ImportFile): boolean =>
  isRelative && prefix.endsWith("/") && entries.every(({ key }) => key[prefix.length] === "/");

/** Returns a key that the user cannot have meant. If the prefix names no folder, the file must show which folders it stands for. */
export function strayKeyAmong(deleted: readonly string[], prefix: string, file: ImportFile): string | undefined {
  const isVague = isInName(prefix.at(-1)) || (file.isRelative && prefix === "") || doublesSlash(prefix, file);
  if (!isVague) return undefined;
  const branches = new Set(file.entries.map(({ key }) => branchOf(key.slice(prefix.length))));
  return deleted.find((key) => key !== prefix && !branches.has(branchOf(key.slice(prefix.length))));
}

/** Returns a warning if a new key has no slash, or two, between the prefix and its name in the file. */
export function jointWarning(added: readonly string[], prefix: string, file: ImportFile): string | undefined {
  if (!file.isRelative) return undefined;
  const lacksSlash = (key: string): boolean => isInName(prefix.at(-1)) && isInName(key[prefix.length]);
  const key = doublesSlash(prefix, file) ? added[0] : added.find(lacksSlash);
  if (key === undefined) return undefined;
  const name = visible(key.slice(prefix.length));
  return `The prefix "${visible(prefix)}" and the key "${name}" of the file give "${visible(key)}". Check the slash between them.`;
}
