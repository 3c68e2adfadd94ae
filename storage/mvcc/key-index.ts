import { assert, must } from "../../raft/assert.ts";
import type { KeyVersion } from "./mvcc.ts";
import { type Linked, link, nextOf, oldestAbove, oldestOf, unlink } from "./skip-list.ts";

/**
 * The revisions of one key.
 *
 * A generation starts with the put that creates the key. It ends with the tombstone that deletes the key (closed), or
 * has not ended yet (open). Each put in it has the version after the previous one, so versions are not stored. Each
 * generation refers to the next older one. An example for the key "a", where t marks a tombstone:
 *
 *   put 2, put 4.1, delete 5, put 8       [8] -> [2, 4.1, 5t]
 *   as of 4: 4.1, version 2, created 2    as of 5, 6 and 7: not there    as of 8: 8, version 1, created 8
 *
 *   compact(3)    [8] -> [2, 4.1, 5t]     a read as of 3 needs 2
 *   compact(4)    [8] -> [4.1, 5t]        the first version of that generation is now 2
 *   compact(5)    [8] -> [5t]             a tombstone at exactly the compact revision stays
 *   compact(6)    [8]
 *   delete 9      [8, 9t]
 *   compact(10)   nothing: the key is removed from the index
 *
 * Most keys have been put only once since the last compaction. Their index is an OnlyVersion, without arrays. When such
 * a key is deleted, its index becomes an EndedVersion, so that deleting all keys at once needs little memory.
 *
 * A long generation is stored in parts of up to PART_REVISIONS revisions, each of type Generation. Only the newest part
 * can be closed. This keeps the arrays small, so that neither a put nor a slice of a compaction copies a long history.
 * The parts of all generations form one skip list, in which a revision is found in logarithmic time.
 *
 * Functions that take an index may change it. The caller must use the index that they return instead.
 */
export type KeyIndex = OnlyVersion | EndedVersion | Generation;

type OnRevision<Result> = (main: number, sub: number, isTombstone: boolean) => Result;

export interface OnlyVersion {
  readonly revisions?: undefined;
  readonly endMain?: undefined;
  readonly main: number;
  readonly sub: number;
  readonly createRevision: number;
  readonly version: number;
}

/** A generation that consists of one put and its tombstone. */
interface EndedVersion extends Omit<OnlyVersion, "endMain"> {
  readonly endMain: number;
  readonly endSub: number;
}

interface Generation extends Linked<Generation> {
  readonly createRevision: number;
  /** The version of revisions[0]. */
  firstVersion: number;
  /**
   * main, sub, main, sub, ... in ascending order, never empty. In a closed generation the last revision is the
   * tombstone.
   *
   * All arrays are created by newGeneration() or extended(), which set the length first and then fill the array. slice()
   * and push() keep this kind of array. V8 treats an array from a literal as a different kind, and would discard optimised
   * code that meets both.
   */
  revisions: number[];
  closed: boolean;
}

/**
 * The estimated heap sizes, in this order: a key with its only version, without the characters of the key; the tombstone
 * of an EndedVersion; an array of revisions; a revision in it. A key with its only version is really stored outside the
 * heap (packed-leaf.ts). It still counts, because one request can delete all keys, which moves them to the heap.
 */
const KEY_BYTES = 104;
const END_BYTES = 16;
export const PART_BYTES = 56;
export const REVISION_BYTES = 24;

/** V8 stores a number from 2^31 on in an object of its own, unless it is in an array. A recovery raises revisions that far. */
const boxBytes = (revision: number): number => (revision < 2 ** 31 ? 0 : 16);

/** The heap size of an index is this, plus REVISION_BYTES for each revision. Counting the revisions would need a walk. */
export function baseHeapBytes(key: string, index: KeyIndex | undefined): number {
  if (index === undefined) return 0;
  const bytes = KEY_BYTES + key.length;
  if (index.revisions !== undefined) {
    return bytes + (PART_BYTES + boxBytes(index.createRevision)) * (index.position - oldestOf(index).position + 1);
  }
  // Once a field has had such a number, V8 also boxes its small values. So the newest revision counts for all fields.
  if (index.endMain === undefined) return bytes + 2 * boxBytes(index.main) - REVISION_BYTES;
  return bytes + END_BYTES + 3 * boxBytes(index.endMain) - 2 * REVISION_BYTES;
}

/** The growth of the heap size when one revision changes `before` to `after`. */
export function addedHeapBytes(key: string, before: KeyIndex | undefined, after: KeyIndex): number {
  if (after === before) return REVISION_BYTES;
  return REVISION_BYTES + baseHeapBytes(key, after) - baseHeapBytes(key, before);
}

export function isLive(index: KeyIndex): boolean {
  return index.revisions === undefined ? index.endMain === undefined : !index.closed;
}

export function latest(index: KeyIndex): { readonly createRevision: number; readonly version: number } {
  assert(isLive(index), "the latest version of a deleted key was asked for");
  if (index.revisions === undefined) return index;
  return { createRevision: index.createRevision, version: index.firstVersion + index.revisions.length / 2 - 1 };
}

export function put(index: KeyIndex | undefined, main: number, sub: number): KeyIndex {
  if (index === undefined) return { main, sub, createRevision: main, version: 1 };
  if (isLive(index)) return appended(asGeneration(index), main, sub);
  return newGeneration(main, sub, main, 1, asGeneration(index));
}

export function tombstone(index: KeyIndex | undefined, main: number, sub: number): KeyIndex {
  assert(index !== undefined && isLive(index), "a key was deleted that is not there");
  if (index.revisions === undefined) {
    const { createRevision, version } = index;
    return { main: index.main, sub: index.sub, createRevision, version, endMain: main, endSub: sub };
  }
  const generation = appended(index, main, sub);
  generation.closed = true;
  return generation;
}

/** Adds a stored put. Earlier revisions may have been compacted. */
export function restorePut(
  index: KeyIndex | undefined,
  main: number,
  sub: number,
  createRevision: number,
  version: number,
): KeyIndex {
  if (index === undefined) return { main, sub, createRevision, version };
  if (isLive(index)) {
    const before = latest(index);
    if (before.createRevision === createRevision && before.version === version - 1) {
      return appended(asGeneration(index), main, sub);
    }
  }
  return newGeneration(main, sub, createRevision, version, asGeneration(index));
}

/** Adds a stored tombstone. Earlier revisions may have been compacted. */
export function restoreTombstone(index: KeyIndex | undefined, main: number, sub: number): KeyIndex {
  if (index !== undefined && isLive(index)) return tombstone(index, main, sub);
  const generation = newGeneration(main, sub, 0, 1, index && asGeneration(index));
  generation.closed = true;
  return generation;
}

export function versionAt(index: KeyIndex, key: string, revision: number): KeyVersion | undefined {
  if (index.revisions === undefined) {
    if (!isVisible(index, revision)) return undefined;
    const { main, sub, createRevision, version } = index;
    return { key, mod: { main, sub }, createRevision, version };
  }
  const generation = visibleGeneration(index, revision);
  if (generation === undefined) return undefined;
  const { revisions } = generation;
  const at = newestUpTo(revisions, revision);
  return {
    key,
    mod: { main: revisions[at * 2] as number, sub: revisions[at * 2 + 1] as number },
    createRevision: generation.createRevision,
    version: generation.firstVersion + at,
  };
}

export function isVisible(index: KeyIndex, revision: number): boolean {
  if (index.revisions === undefined) {
    return index.main <= revision && (index.endMain === undefined || index.endMain > revision);
  }
  return visibleGeneration(index, revision) !== undefined;
}

/** The main revision of the latest put or tombstone. */
export function latestRevision(index: KeyIndex): number {
  return index.revisions === undefined ? (index.endMain ?? index.main) : lastMain(index);
}

/** Returns the newest part that starts at or below `revision`. */
function partAt(newest: Generation, revision: number): Generation | undefined {
  return firstMain(newest) <= revision ? newest : oldestAbove(newest, firstMain, revision).older;
}

function visibleGeneration(newest: Generation, revision: number): Generation | undefined {
  const generation = partAt(newest, revision);
  if (generation === undefined || (generation.closed && lastMain(generation) <= revision)) return undefined;
  return generation;
}

/** Visits the revisions of a key from revision `from` on, in ascending order, until the visitor returns false. */
export function visitRevisions(index: KeyIndex, from: number, visitor: OnRevision<boolean>): void {
  const newest = asGeneration(index);
  let part: Generation | undefined = oldestAbove(newest, lastMain, from - 1);
  for (; part !== undefined; part = nextOf(newest, part)) {
    const { revisions, closed } = part;
    const count = revisions.length / 2;
    const first = (revisions[0] as number) >= from ? 0 : newestUpTo(revisions, from - 1) + 1;
    for (let at = first; at < count; at++) {
      const isTombstone = closed && at === count - 1;
      if (!visitor(revisions[at * 2] as number, revisions[at * 2 + 1] as number, isTombstone)) return;
    }
  }
}

/** Whether a compaction to `target` would drop revisions of this key. */
export function isCompactable(index: KeyIndex, target: number): boolean {
  if (index.revisions === undefined) return index.endMain !== undefined && index.endMain <= target;
  const last = partAt(index, target);
  if (last === undefined) return false;
  // Besides the last part, this loop only passes tombstones of the revision `target`.
  for (let part: Generation | undefined = oldestOf(last); part !== undefined; part = nextOf(last, part)) {
    if (keptFrom(part, target, part !== last) > 0) return true;
  }
  return false;
}

/** If the index only contains a tombstone that was written in revision `main`, returns its sub-revision. */
export function loneTombstone(index: KeyIndex, main: number): number | undefined {
  if (index.revisions === undefined || !index.closed || index.older !== undefined) return undefined;
  return index.revisions.length === 2 && lastMain(index) === main ? index.revisions[1] : undefined;
}

/**
 * Removes up to `limit` revisions that a compaction to `target` drops, oldest first. Reads of the key stay correct if
 * the member crashes between two slices, because a tombstone is removed after all revisions that it hides.
 */
export function compactKey(
  index: KeyIndex,
  target: number,
  limit: number,
  removed: OnRevision<void>,
): KeyIndex | undefined {
  if (!isCompactable(index, target)) return index;
  const head = asGeneration(index);
  const last = must(partAt(head, target), "a compactable key has no revision up to the target");
  let left = limit;
  let part: Generation | undefined = oldestOf(last);
  while (part !== undefined && left > 0) {
    const next: Generation | undefined = nextOf(head, part);
    const dropped = Math.min(left, keptFrom(part, target, part !== last));
    left -= dropped;
    // A tombstone at `target` stays, and later generations of that revision can still have rows to drop.
    if (dropOldest(part, dropped, removed)) {
      if (next === undefined) return undefined;
      unlink(part, next);
    }
    part = part === last ? undefined : next;
  }
  return smallest(head);
}

/**
 * Returns how many revisions of a generation are dropped. The generation starts at or below `target`. All are dropped
 * if a later generation also starts at or below it (`superseded`), or if the key was deleted before `target`.
 */
function keptFrom(generation: Generation, target: number, superseded: boolean): number {
  const count = generation.revisions.length / 2;
  if (generation.closed && lastMain(generation) === target) return count - 1;
  // Only the oldest part can leave the list. Behind a tombstone that stays, the next compaction drops the last revision.
  if (superseded && generation.older !== undefined) return count - 1;
  if (superseded || (generation.closed && lastMain(generation) < target)) return count;
  return newestUpTo(generation.revisions, target);
}

/** Returns true when no revision is left. */
function dropOldest(generation: Generation, dropped: number, removed: OnRevision<void>): boolean {
  const { revisions, closed } = generation;
  const count = revisions.length / 2;
  for (let i = 0; i < dropped; i++) {
    removed(revisions[i * 2] as number, revisions[i * 2 + 1] as number, closed && i === count - 1);
  }
  if (dropped > 0) {
    generation.revisions = revisions.slice(dropped * 2);
    generation.firstVersion += dropped;
  }
  return dropped === count;
}

/** Returns the compact form of the index, if there is one. */
function smallest(generation: Generation): KeyIndex {
  const { revisions, closed, older } = generation;
  if (closed || older !== undefined || revisions.length > 2) return generation;
  return {
    main: revisions[0] as number,
    sub: revisions[1] as number,
    createRevision: generation.createRevision,
    version: generation.firstVersion,
  };
}

function asGeneration(index: KeyIndex): Generation {
  if (index.revisions !== undefined) return index;
  const generation = newGeneration(index.main, index.sub, index.createRevision, index.version, undefined);
  if (index.endMain !== undefined) {
    generation.revisions = extended(generation.revisions, index.endMain, index.endSub);
    generation.closed = true;
  }
  return generation;
}

/** Returns an open generation with one revision. */
function newGeneration(
  main: number,
  sub: number,
  createRevision: number,
  firstVersion: number,
  older: Generation | undefined,
): Generation {
  const revisions = new Array<number>(2);
  revisions[0] = main;
  revisions[1] = sub;
  const generation: Generation = {
    createRevision,
    firstVersion,
    revisions,
    closed: false,
    position: 0,
    older: undefined,
    skip: undefined,
  };
  if (older !== undefined) link(generation, older);
  return generation;
}

const PART_REVISIONS = 1_024;
/** push() allocates arrays much larger than their content, so short arrays are created with the exact length. */
const EXACT_LENGTH_BELOW = 64;

/** Adds a revision to the newest part of a generation. Returns `generation`, or a new part that refers to it. */
function appended(generation: Generation, main: number, sub: number): Generation {
  const { revisions, createRevision, firstVersion } = generation;
  const newest = lastMain(generation);
  const newestSub = lastSub(generation);
  assert(main > newest || (main === newest && sub > newestSub), "revisions of a key do not ascend");
  const count = revisions.length / 2;
  if (count === PART_REVISIONS) return newGeneration(main, sub, createRevision, firstVersion + count, generation);
  if (revisions.length < EXACT_LENGTH_BELOW) generation.revisions = extended(revisions, main, sub);
  else revisions.push(main, sub);
  return generation;
}

/** Does the same as concat() in a fifth of the time. */
function extended(revisions: readonly number[], main: number, sub: number): number[] {
  const { length } = revisions;
  const longer = new Array<number>(length + 2);
  for (let i = 0; i < length; i++) longer[i] = revisions[i] as number;
  longer[length] = main;
  longer[length + 1] = sub;
  return longer;
}

function firstMain(generation: Generation): number {
  return generation.revisions[0] as number;
}

function lastMain(generation: Generation): number {
  return generation.revisions[generation.revisions.length - 2] as number;
}

function lastSub(generation: Generation): number {
  return generation.revisions[generation.revisions.length - 1] as number;
}

/** Returns the position of the newest revision with main <= `revision`. The caller knows that it exists. */
function newestUpTo(revisions: readonly number[], revision: number): number {
  let low = 0;
  let high = revisions.length / 2 - 1;
  if ((revisions[high * 2] as number) <= revision) return high;
  while (low < high) {
    const middle = (low + high + 1) >>> 1;
    if ((revisions[middle * 2] as number) <= revision) low = middle;
    else high = middle - 1;
  }
  return low;
}
