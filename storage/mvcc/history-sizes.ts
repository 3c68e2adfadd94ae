import type { Backend } from "../backend.ts";
import { revisionKey, tombstoneKey } from "../schema.ts";
import { baseHeapBytes, isLive, type KeyIndex, PART_BYTES, put, REVISION_BYTES, visitRevisions } from "./key-index.ts";
import type { KeyTree } from "./key-tree.ts";
import type { CompactionGain, HistorySurvey } from "./mvcc.ts";

/** Revisions are grouped by their age. A group spans about 0.3 % of its age, so the newest revisions each have their own. */
const GROUPS_PER_DOUBLING = 256;

/** The place of the walk within the revisions of one key. */
interface Cursor {
  readonly key: string;
  /** The revision with which to continue. */
  from: number;
  /** The size of the last put, which the next revision turns into history. Undefined after a tombstone. */
  putBytes: number | undefined;
  /** The last revision so far, or 0. */
  last: number;
  /** The heap of the key's generations that is already counted. */
  partBytes: number;
}

/**
 * Walks once through the index in bounded slices, and sums up what compactions up to the revision `through` would free. It reads no
 * values. Writes between slices are allowed, but a compaction makes the result wrong.
 */
export class HistorySizes implements HistorySurvey {
  readonly #tree: KeyTree;
  readonly #backend: Backend;
  readonly #through: number;
  readonly #groups = new Map<number, { revision: number; disk: number; memory: number }>();
  /** All keys below this one are done, apart from those in `#waiting`. Undefined when the walk has passed the last key. */
  #from: string | undefined = "";
  #waiting: Cursor[] = [];

  constructor(tree: KeyTree, backend: Backend, through: number) {
    this.#tree = tree;
    this.#backend = backend;
    this.#through = through;
  }

  slice(maxItems: number): boolean {
    if (this.#waiting.length === 0) this.#findKeys(maxItems);
    let left = maxItems;
    for (let cursor = this.#waiting.pop(); cursor !== undefined; cursor = this.#waiting.pop()) {
      left -= this.#walk(cursor, left);
      if (left <= 0) break;
    }
    return this.#waiting.length === 0 && this.#from === undefined;
  }

  gains(): CompactionGain[] {
    const sum = { disk: 0, memory: 0 };
    return [...this.#groups.values()]
      .sort((a, b) => a.revision - b.revision)
      .map(({ revision, disk, memory }) => {
        sum.disk += disk;
        sum.memory += memory;
        return { revision, ...sum };
      });
  }

  #findKeys(maxKeys: number): void {
    const from = this.#from;
    if (from === undefined) return;
    let seen = 0;
    this.#from = undefined;
    this.#tree.visit(from, undefined, (entry) => {
      if (seen++ >= maxKeys) {
        this.#from = entry.key;
        return false;
      }
      const { index } = entry;
      if (index.revisions !== undefined || !isLive(index)) {
        this.#waiting.push({ key: entry.key, from: 0, putBytes: undefined, last: 0, partBytes: 0 });
      }
      return true;
    });
  }

  /** Returns the number of visited revisions. A key with more than `limit` goes back to `#waiting`. */
  #walk(cursor: Cursor, limit: number): number {
    const index = this.#tree.get(cursor.key);
    if (index === undefined) return 1;
    let rows = 0;
    let end: "complete" | "newer" | "later" = "complete";
    visitRevisions(index, cursor.from, (main, sub, isTombstone) => {
      if (main > this.#through) end = "newer";
      else if (rows >= limit && main !== cursor.last) end = "later";
      else this.#count(cursor, main, sub, isTombstone);
      cursor.from = main;
      rows++;
      return end === "complete";
    });
    if (end === "complete") this.#countKey(cursor, index);
    else if (end === "later") this.#waiting.push(cursor);
    return rows;
  }

  #count(cursor: Cursor, main: number, sub: number, isTombstone: boolean): void {
    if (cursor.putBytes !== undefined) this.#add(main, cursor.putBytes, REVISION_BYTES);
    else if (cursor.last > 0) {
      // The key was deleted, and begins a further generation.
      this.#add(cursor.last, 0, PART_BYTES);
      cursor.partBytes += PART_BYTES;
    }
    const bytes = this.#diskBytes(isTombstone ? tombstoneKey(main, sub) : revisionKey(main, sub));
    if (isTombstone) this.#add(main, bytes, REVISION_BYTES);
    cursor.putBytes = isTombstone ? undefined : bytes;
    cursor.last = main;
  }

  /** A compaction to the last revision of a key leaves a single version, or removes the key. */
  #countKey({ key, last, partBytes }: Cursor, index: KeyIndex): void {
    const left = isLive(index) ? baseHeapBytes(key, put(undefined, last, 0)) : 0;
    this.#add(last, 0, baseHeapBytes(key, index) - left - partBytes);
  }

  #diskBytes(row: string): number {
    return this.#backend.diskBytesOf?.(row) ?? this.#backend.get("key", row)?.length ?? 0;
  }

  #add(revision: number, disk: number, memory: number): void {
    const number = Math.floor(Math.log2(1 + this.#through - revision) * GROUPS_PER_DOUBLING);
    const group = this.#groups.get(number);
    if (group === undefined) this.#groups.set(number, { revision, disk, memory });
    else {
      group.revision = Math.max(group.revision, revision);
      group.disk += disk;
      group.memory += memory;
    }
  }
}
