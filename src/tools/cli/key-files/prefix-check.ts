/** Notices a prefix that does not fit its file, such as `/app` in place of `/app/`, or an empty variable of a script. */
import { visible } from "../terminal/text.ts";
import type { ImportFile } from "./file-content.ts";

type Exists = (key: string) => boolean;

const isInName = (char = ""): boolean => /^[A-Za-z\d\x80-\xff]$/.test(char);

/** Returns the first folder of a key below the prefix, with its slash. Any other separator counts if the key has no slash. */
const folderOf = (rest: string): string => /^[^/]*\/|^[A-Za-z\d\x80-\xff]*[^A-Za-z\d\x80-\xff]/.exec(rest)?.[0] ?? "";

const doublesSlash = (prefix: string, { entries, isRelative }: ImportFile): boolean =>
  isRelative && prefix.endsWith("/") && entries.every(({ key }) => key[prefix.length] === "/");

/** Returns a deleted key that shows that the file belongs into a deeper folder, because none of its keys exists at this level. */
function deeperKeyAmong(deleted: readonly string[], prefix: string, { entries }: ImportFile, exists: Exists) {
  if (entries.some(({ key }) => exists(key))) return undefined;
  const names = new Set(entries.map(({ key }) => key.slice(prefix.length)));
  return deleted.find((key) => {
    for (let at = key.indexOf("/", prefix.length); at !== -1; at = key.indexOf("/", at + 1))
      if (names.has(key.slice(at + 1))) return true;
    return false;
  });
}

/**
 * Returns the first deleted key in a folder in which the file has no key, unless the prefix clearly names one folder. Keys outside of all
 * folders may be deleted only if the file has such a key that exists already.
 */
export function strayKeyAmong(
  deleted: readonly string[],
  prefix: string,
  file: ImportFile,
  exists: Exists,
): string | undefined {
  const deeper = file.isRelative ? deeperKeyAmong(deleted, prefix, file, exists) : undefined;
  if (deeper !== undefined) return deeper;
  const isRoot = file.isRelative && (prefix === "" || prefix === "/");
  if (!isInName(prefix.at(-1)) && !isRoot && !doublesSlash(prefix, file)) return undefined;
  const folder = (key: string): string => folderOf(key.slice(prefix.length));
  const keys = file.entries.map(({ key }) => key).filter((key) => key !== prefix);
  const folders = new Set(keys.filter((key) => folder(key) !== "" || exists(key)).map(folder));
  return deleted.find((key) => key !== prefix && !folders.has(folder(key)));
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
