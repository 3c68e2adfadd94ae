/** Operations on lists of entries that need not be in memory. */

import { ENTRY_CONF_CHANGE, type Entry, type EntryList, lazyEntries } from "./types.ts";

export function isInMemory(entries: EntryList): entries is readonly Entry[] {
  return Array.isArray(entries);
}

/** Returns the entries from the offset `start` on. */
export function entriesFrom(entries: EntryList, start: number): EntryList {
  return lazyEntries(entries.length - start, (offset) => entries.at(start + offset) as Entry);
}

export function concatEntries(first: EntryList, second: readonly Entry[]): EntryList {
  if (isInMemory(first)) return [...first, ...second];
  const read = (offset: number) => (first.at(offset) ?? second[offset - first.length]) as Entry;
  return lazyEntries(first.length + second.length, read);
}

export function confChangesIn(entries: EntryList): readonly Entry[] {
  if (entries.confChanges !== undefined) return entries.confChanges;
  const changes: Entry[] = [];
  for (const entry of entries) if (entry.type === ENTRY_CONF_CHANGE) changes.push(entry);
  return changes;
}
