/**
 * The log: a window of entries in memory, and indexes that mark how far entries were committed, written and applied.
 *
 *     0 .. storedFrom .. before.index | entries ......................... lastIndex
 *          on disk only               | in memory
 *     applied <= applying <= min(commit, stable);  commit <= lastIndex;  stable <= writing <= lastIndex
 *
 * After a start with many unapplied entries, the window begins with a backlog: entries that the driver reads on demand.
 *
 * While a received snapshot is being written to disk, `applied` and `stable` are below `before.index`.
 *
 * Invariants:
 * - The indexes of the backlog and of `entries` are consecutive from before.index + 1, and terms never decrease.
 * - Entries up to `commit` are never replaced.
 * - The disk and the log agree up to `stable`, and will still agree whichever of the pending writes succeed.
 *
 * A finished write does not make an entry stable only because the log has an entry with the same index and term. This
 * would fail as follows (the ABA problem):
 *
 * 1. A leader of term 1 sends 5@1. Write #1 = [5@1] starts.
 * 2. A leader of term 2 replaces the entry. Write #2 = [5@2] starts.
 * 3. A leader of term 3, which has 5@1, replaces it again. Write #3 = [5@1 6@3] starts.
 * 4. Write #1 is done. 5@1 is in the log and on disk, so it looks stable.
 * 5. The entry is applied. Write #2 is done. The member crashes. Its disk has 5@2, but its state machine has applied
 *    5@1.
 *
 * Therefore each write records the index up to which it makes the log stable (`Write.through`). Replacing entries from
 * index k on lowers this index to k - 1 for all pending writes, and it never rises again. In step 2, write #1 is
 * lowered to 4, so only write #3 can make entry 5 stable.
 */

import { assert, fail } from "./assert.ts";
import { isInMemory } from "./entry-list.ts";
import {
  type Digest,
  type Entry,
  type EntryList,
  entryBytes,
  lazyEntries,
  type NodeId,
  type Restored,
} from "./types.ts";

/** A Persist that is in progress: the driver has not reported it as done yet. */
export interface Write {
  readonly seq: number;
  /**
   * When this write and all before it are done, the disk and the log agree up to this index. Lowered when entries are
   * replaced.
   */
  through: number;
  /** The hard state on disk after this write. */
  readonly term: number;
  readonly vote: NodeId;
  /** The index of the snapshot that the write installs, or 0. */
  readonly snapshotIndex: number;
  /** There is no membership change between the commit index that is on disk after this write and this index. */
  readonly commit: number;
}

/** The restored entries, if they are not in memory. Those from before.index + 1 to `last` are still part of the window. */
interface Backlog {
  readonly entries: EntryList;
  /** The index of the first of `entries`. */
  readonly first: number;
  last: number;
  /** The indexes of the membership changes, so that a search for them reads nothing. */
  readonly changes: ReadonlySet<number>;
  /** The indexes of the entries for which `RaftConfig.isMarked` is true. */
  readonly marked: readonly number[];
}

export interface Log {
  before: Restored["before"];
  readonly digestOf: (entry: Entry) => Digest;
  backlog: Backlog | undefined;
  readonly entries: Entry[];
  commit: number;
  /** The first committed membership change whose commit index is not on disk yet, or 0. See commitInForce. */
  unsettledChange: number;
  /** The last index returned in Ready.committed. Entries above `applied` are being applied. */
  applying: number;
  /** The last index that the state machine has reported as applied. */
  applied: number;
  /** The last index returned in Ready.persist. Entries above `stable` are being written. */
  writing: number;
  /** The last index up to which the disk is known to agree with the log. */
  stable: number;
  /** The first index that can be read from disk. */
  storedFrom: number;
  /** The size of all entries above `applied`. */
  unappliedBytes: number;
  /** Oldest first. */
  readonly writes: Write[];
}

/**
 * Restores the log after a start. The commit index of the hard state may be too low in two ways:
 *
 * - It may be below `applied`. It is written without a sync of its own, so a power failure can lose it although the
 *   state machine has stored the entries.
 * - It may be below a membership change that is followed by another one. A leader appends the second change after it
 *   has applied the first, and its message says that the first is committed (membership.ts). The entry and the commit
 *   index are in one write, but a power failure can leave only the entry. The member would then count votes by a
 *   membership that is two changes old.
 */
export function restoreLog(
  restored: Restored,
  digestOf: Log["digestOf"] = () => undefined,
  isMarked?: (entry: Entry) => boolean,
): Log {
  const { before, entries, applied, hardState } = restored;
  const changes = new Set<number>();
  const marked: number[] = [];
  let { index: last, term } = before;
  let unappliedBytes = 0;
  for (const entry of entries) {
    if (entry.index !== last + 1) fail(`restored log has a gap at ${entry.index}`);
    if (entry.term < term) fail(`restored log falls back to term ${entry.term} at ${entry.index}`);
    if (entry.type !== 0) changes.add(entry.index);
    if (isMarked?.(entry)) marked.push(entry.index);
    if (entry.index > applied) unappliedBytes += entryBytes(entry);
    ({ index: last, term } = entry);
  }
  const commit = Math.max(hardState.commit, applied, [...changes].at(-2) ?? 0);
  assert(term <= hardState.term, `restored log ends in term ${term}, after the hard state's ${hardState.term}`);
  assert(applied >= before.index, `entries ${applied + 1} to ${before.index} are neither applied nor in memory`);
  assert(commit <= last, `the log ends at ${last}, before the commit index ${commit}`);
  assert(restored.storedFrom <= before.index + 1, `the stored log starts at ${restored.storedFrom}, behind the window`);
  return {
    before: { index: before.index, term: before.term, digest: before.digest },
    digestOf,
    backlog: isInMemory(entries) ? undefined : { entries, first: before.index + 1, last, changes, marked },
    entries: isInMemory(entries) ? [...entries] : [],
    commit,
    unsettledChange: 0,
    applying: applied,
    applied,
    writing: last,
    stable: last,
    storedFrom: restored.storedFrom,
    unappliedBytes,
    writes: [],
  };
}

/** The index before `log.entries`. */
export function loadedAfter(log: Log): number {
  return log.backlog?.last ?? log.before.index;
}

export function lastIndex(log: Log): number {
  return loadedAfter(log) + log.entries.length;
}

export function lastTerm(log: Log): number {
  return findEntry(log, lastIndex(log))?.term ?? log.before.term;
}

/** Returns undefined for an index above the last entry or below the window. */
export function termAt(log: Log, index: number): number | undefined {
  return index === log.before.index ? log.before.term : findEntry(log, index)?.term;
}

/** Also undefined for an index above the last entry or below the window. */
export function digestAt(log: Log, index: number): Digest {
  if (index < log.before.index || index > lastIndex(log)) return undefined;
  for (let at = index; at > log.before.index; at--) {
    const digest = log.digestOf(entryAt(log, at));
    if (digest !== undefined) return digest;
  }
  return log.before.digest;
}

function findEntry(log: Log, index: number): Entry | undefined {
  const { backlog } = log;
  if (index <= log.before.index) return undefined;
  if (backlog !== undefined && index <= backlog.last) return backlog.entries.at(index - backlog.first);
  return log.entries[index - loadedAfter(log) - 1];
}

function entryAt(log: Log, index: number): Entry {
  return findEntry(log, index) ?? fail(`entry ${index} is not in memory`);
}

const NO_ENTRIES: readonly Entry[] = [];

/**
 * Returns entries from `from` to `through` up to the limit in bytes, but at least one entry if the range is not empty.
 */
export function entriesBetween(log: Log, from: number, through: number, maxBytes: number): readonly Entry[] {
  if (from > through) return NO_ENTRIES;
  if (from <= log.before.index || through > lastIndex(log)) fail(`entries ${from} to ${through} are not in memory`);
  const entries: Entry[] = [];
  let bytes = 0;
  for (let index = from; index <= through; index++) {
    const entry = entryAt(log, index);
    bytes += entryBytes(entry);
    if (bytes > maxBytes && index > from) break;
    entries.push(entry);
  }
  return entries;
}

/** Returns the rest of the window. The list is valid only until the log changes. */
export function entriesAfter(log: Log, index: number): EntryList {
  if (index >= loadedAfter(log)) return log.entries.slice(index - loadedAfter(log));
  return lazyEntries(lastIndex(log) - index, (offset) => entryAt(log, index + 1 + offset));
}

/** Like `entriesAfter`, but only the marked entries. Reads no other entry of the backlog. */
export function markedAfter(log: Log, index: number, isMarked?: (entry: Entry) => boolean): readonly Entry[] {
  const stored = log.backlog?.marked.filter((at) => at > index && at <= loadedAfter(log)) ?? [];
  const loaded = log.entries.filter((entry) => entry.index > index && isMarked?.(entry));
  return [...stored.map((at) => entryAt(log, at)), ...loaded];
}

function sumBytes(entries: EntryList): number {
  let bytes = 0;
  for (const entry of entries) bytes += entryBytes(entry);
  return bytes;
}

function isConfChange(log: Log, index: number): boolean {
  const { backlog } = log;
  if (backlog !== undefined && index <= backlog.last) return backlog.changes.has(index);
  return entryAt(log, index).type !== 0;
}

/** Returns the last membership change from `from` to `through`, or 0. Ignores entries below the window. */
export function lastConfChangeBetween(log: Log, from: number, through: number): number {
  for (let index = through; index >= from && index > log.before.index; index--) {
    if (isConfChange(log, index)) return index;
  }
  return 0;
}

/** Whether a log that ends with index@term is at least as up to date as this one, as elections compare logs. */
export function isUpToDate(log: Log, index: number, term: number): boolean {
  const own = lastTerm(log);
  return term > own || (term === own && index >= lastIndex(log));
}

/** Returns the highest index from `floor` to `index` whose term is at most `term`, or `floor` if there is none. */
export function lastWithTermUpTo(log: Log, index: number, term: number, floor: number): number {
  let at = index;
  while (at > floor && (termAt(log, at) ?? fail(`no term for ${at}`)) > term) at--;
  return at;
}

export function append(log: Log, entry: Entry): void {
  if (entry.index !== lastIndex(log) + 1) fail(`entry ${entry.index} does not follow ${lastIndex(log)}`);
  if (entry.term < lastTerm(log)) fail(`entry ${entry.index} falls back to term ${entry.term}`);
  log.entries.push(entry);
  log.unappliedBytes += entryBytes(entry);
}

/**
 * Adds entries that follow an entry of the log. Entries that the log already has stay, and conflicting entries are
 * replaced.
 */
export function merge(log: Log, entries: readonly Entry[]): void {
  for (const entry of entries) {
    const term = termAt(log, entry.index);
    if (term === entry.term) continue;
    if (term !== undefined) truncateFrom(log, entry.index);
    append(log, entry);
  }
}

function truncateFrom(log: Log, index: number): void {
  assert(index > log.commit, `entry ${index} is committed (up to ${log.commit}) and must not be replaced`);
  log.unappliedBytes -= sumBytes(entriesAfter(log, index - 1));
  if (log.backlog !== undefined) log.backlog.last = Math.min(log.backlog.last, index - 1);
  log.entries.length = index - 1 - loadedAfter(log);
  log.writing = Math.min(log.writing, index - 1);
  lowerStable(log, index - 1);
}

function lowerStable(log: Log, through: number): void {
  log.stable = Math.min(log.stable, through);
  for (const write of log.writes) write.through = Math.min(write.through, through);
}

export function commitTo(log: Log, index: number): void {
  assert(index <= lastIndex(log), `commit ${index} is beyond the last entry ${lastIndex(log)}`);
  if (index <= log.commit) return;
  if (log.unsettledChange === 0) log.unsettledChange = firstConfChangeBetween(log, log.commit + 1, index);
  log.commit = index;
}

function firstConfChangeBetween(log: Log, from: number, through: number): number {
  for (let index = from; index <= through; index++) if (isConfChange(log, index)) return index;
  return 0;
}

/** The disk now has this commit index. */
export function commitPersisted(log: Log, index: number): void {
  if (log.unsettledChange === 0 || index < log.unsettledChange) return;
  log.unsettledChange = firstConfChangeBetween(log, index + 1, log.commit);
}

/**
 * The index up to which entries may be applied and reported to others as committed. The commit index need not be on
 * disk for ordinary entries, because a majority can restore it. But a membership change must not take effect before its
 * commit index is on this member's disk. Otherwise this can happen:
 *
 * 1. One of two members is removed. It applies its removal and ends.
 * 2. The other member has applied the removal, too. It loses power before its log or its state store has the removal on
 *    disk.
 * 3. After the restart it needs the votes of both members, and never becomes leader again.
 */
export function commitInForce(log: Log): number {
  return log.unsettledChange === 0 ? log.commit : log.unsettledChange - 1;
}

/** Returns the next entries to apply: committed, on disk, in force and not returned before. */
export function nextCommitted(log: Log, maxBytes: number): readonly Entry[] {
  // The driver keeps the entries until they are applied, so it gets one part of the backlog at a time.
  if (log.applying > log.applied && log.applying < loadedAfter(log)) return NO_ENTRIES;
  const entries = entriesBetween(log, log.applying + 1, Math.min(commitInForce(log), log.stable), maxBytes);
  log.applying += entries.length;
  return entries;
}

/**
 * The state machine has applied everything up to `index`. Entries below the window are not counted, because a snapshot
 * replaced them.
 */
export function appliedTo(log: Log, index: number): void {
  for (let at = Math.max(log.applied, log.before.index) + 1; at <= index; at++) {
    log.unappliedBytes -= entryBytes(entryAt(log, at));
  }
  log.applied = Math.max(log.applied, index);
  // Bytes that are never subtracted would use up the limit for proposals.
  assert(log.applied < lastIndex(log) || log.unappliedBytes === 0, `${log.unappliedBytes} bytes of no entry`);
}

/**
 * Whether a received snapshot is still being written to disk. A crash may still lose it, and the state machine
 * continues to apply entries from before the snapshot.
 */
export function isInstalling(log: Log): boolean {
  return log.applied < log.before.index;
}

export function trim(log: Log, index: number): void {
  assert(index <= log.applied, `trim to ${index} would lose entries that are not applied (${log.applied})`);
  if (index <= log.before.index) return;
  const before = { index, term: entryAt(log, index).term, digest: digestAt(log, index) };
  if (index >= loadedAfter(log)) {
    log.entries.splice(0, index - loadedAfter(log));
    log.backlog = undefined;
  }
  log.before = before;
}

/** Empties the log of a member that has received a snapshot. Only the index and term of the snapshot remain. */
export function resetToSnapshot(log: Log, index: number, term: number): void {
  assert(index > log.commit, `snapshot ${index} is behind the commit index ${log.commit}`);
  // The disk agrees with the leader's log only up to the commit index.
  lowerStable(log, log.commit);
  log.backlog = undefined;
  log.entries.length = 0;
  log.unappliedBytes = 0;
  log.before = { index, term };
  log.commit = index;
  log.unsettledChange = 0;
  log.applying = index;
  log.writing = index;
  log.storedFrom = index + 1;
}
