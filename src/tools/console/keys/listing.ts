/** Pages of the tree and of search results. */

import { keyText, wireKey } from "../../../client/key-range.ts";
import { folderOf } from "../../cli/key-space/prefix-sizes.ts";
import type { KeyNames } from "./key-names.ts";

export const PAGE_ENTRIES = 100;
/** A page ends early if its names are very long. */
const PAGE_BYTES = 256 * 1024;

export interface Entry {
  /** A key, or the prefix of a folder with its separator. */
  readonly key: string;
  /** Only folders have it. */
  readonly count?: number;
}

export interface Listing {
  readonly entries: readonly Entry[];
  /** The keys of all pages. */
  readonly count: number;
  /** Where the next page begins. */
  readonly next: string | undefined;
}

/** The keys and folders directly below a prefix, from the key `from` on. */
export function children(names: KeyNames, prefix: string, separator: string, from: string): Listing {
  const [first, end] = [names.rank(prefix), names.rankAfter(prefix)];
  const entries: Entry[] = [];
  let rank = Math.max(first, names.rank(from));
  for (let bytes = 0; rank < end && entries.length < PAGE_ENTRIES && bytes < PAGE_BYTES; ) {
    const key = names.at(rank);
    const folder = folderOf(key, prefix, separator);
    rank = folder === undefined ? rank + 1 : names.rankAfter(folder);
    entries.push(folder === undefined ? { key } : { key: folder, count: rank - names.rank(folder) });
    bytes += (folder ?? key).length;
  }
  const next = rank < end ? names.at(rank) : undefined;
  return { entries, count: end - first, next: next && (folderOf(next, prefix, separator) ?? next) };
}

/** The keys that contain the text in upper or lower case, from the key `from` on. The text must not be empty. */
export function matches(names: KeyNames, text: string, from: string): Listing {
  const first = names.rank(from);
  const entries: Entry[] = [];
  let [count, bytes] = [0, 0];
  let next: string | undefined;
  names.search(patternOf(text), (rank) => {
    count++;
    if (rank < first || next !== undefined) return;
    const key = names.at(rank);
    if (entries.length < PAGE_ENTRIES && bytes < PAGE_BYTES) entries.push({ key });
    else next = key;
    bytes += key.length;
  });
  return { entries, count, next };
}

function patternOf(bytes: string): RegExp {
  const literal = (part: string): string => Buffer.from(part, "latin1").toString("hex").replace(/../g, "\\x$&");
  const text = keyText(bytes);
  if (wireKey(text) !== bytes) return new RegExp(literal(bytes), "g");
  const parts = [...text].map((char) => {
    const forms = new Set([char, char.toLowerCase(), char.toUpperCase()].filter((form) => form.length === char.length));
    const literals = [...forms].map((form) => literal(wireKey(form)));
    return literals.every(({ length }) => length === 4) ? `[${literals.join("")}]` : `(?:${literals.join("|")})`;
  });
  return new RegExp(parts.join(""), "g");
}
