import type { Backend } from "../backend.ts";
import { revisionKey, tombstoneKey } from "../schema.ts";
import { baseHeapBytes, compactKey, isCompactable, loneTombstone, REVISION_BYTES } from "./key-index.ts";
import type { KeyTree } from "./key-tree.ts";

/** A key with revisions to drop is copied and compared. So a long key counts once more for each part of this size. */
const BYTES_PER_KEY = 1 << 10;

/**
 * The rows of tombstones whose keys are no longer in the index. A compaction to the revision of a delete keeps its
 * tombstones, and there may be a million. Only the next compaction needs them, to delete their rows. So the store only
 * remembers that there are some with sub-revisions from 0 to `lastSub` in revision `main`.
 */
export interface LoneTombstones {
  readonly main: number;
  lastSub: number;
}

/**
 * Walks once through the index in bounded slices, and drops the revisions that a compaction to `target` does not keep.
 *
 * Writes between slices are allowed. A key that is put or deleted behind the walk only gets revisions above `target`,
 * so the walk never has to return to it. After a restart the walk starts again at the first key.
 */
export class Compaction {
  readonly target: number;
  readonly #tree: KeyTree;
  readonly #backend: Backend;
  /** The tombstones of this compaction and of earlier ones, in ascending order. */
  readonly #tombstones: LoneTombstones[];
  /** All keys below this one are done. Undefined when all keys are done. */
  #from: string | undefined = "";
  /** The highest sub-revision that was dropped in revision `target`, or -1. */
  highestSubAtTarget = -1;
  /** The heap that all slices so far have freed in the index. */
  freedHeapBytes = 0;
  /** The number of rows that all slices so far have dropped. */
  droppedRows = 0;

  constructor(target: number, tree: KeyTree, backend: Backend, tombstones: LoneTombstones[]) {
    this.target = target;
    this.#tree = tree;
    this.#backend = backend;
    this.#tombstones = tombstones;
  }

  /** Visits up to `maxKeys` keys and drops up to `maxKeys` rows. Returns true when the walk is complete. */
  slice(maxKeys: number): boolean {
    let left = maxKeys - this.#dropTombstones(maxKeys);
    if (left === 0) return false;
    for (const key of this.#nextCompactable(maxKeys)) {
      left -= this.#compact(key, left);
      if (left === 0) {
        this.#from = key;
        return false;
      }
    }
    return this.#from === undefined;
  }

  /** Drops tombstones of earlier compactions. Returns the number of rows. */
  #dropTombstones(limit: number): number {
    let rows = 0;
    while (rows < limit) {
      const [oldest] = this.#tombstones;
      if (oldest === undefined || oldest.main >= this.target) break;
      this.#backend.delete("key", tombstoneKey(oldest.main, oldest.lastSub));
      this.droppedRows++;
      rows++;
      if (oldest.lastSub-- === 0) this.#tombstones.shift();
    }
    return rows;
  }

  #noteTombstone(sub: number): void {
    const newest = this.#tombstones.at(-1);
    if (newest?.main === this.target) newest.lastSub = Math.max(newest.lastSub, sub);
    else this.#tombstones.push({ main: this.target, lastSub: sub });
  }

  #nextCompactable(maxKeys: number): readonly string[] {
    const from = this.#from;
    const found: string[] = [];
    if (from === undefined) return found;
    let seen = 0;
    let next: string | undefined;
    this.#tree.visit(from, undefined, (entry) => {
      if (seen >= maxKeys) {
        next = entry.key;
        return false;
      }
      seen++;
      const { index } = entry;
      if (isCompactable(index, this.target) || loneTombstone(index, this.target) !== undefined) {
        const { key } = entry;
        found.push(key);
        seen += Math.floor(key.length / BYTES_PER_KEY);
      }
      return true;
    });
    this.#from = next;
    return found;
  }

  /** Returns the number of dropped rows. */
  #compact(key: string, limit: number): number {
    let rows = 0;
    const before = this.#tree.get(key);
    if (before === undefined) return rows;
    const bytesBefore = baseHeapBytes(key, before);
    const left = compactKey(before, this.target, limit, (main, sub, isTombstone) => {
      this.#backend.delete("key", isTombstone ? tombstoneKey(main, sub) : revisionKey(main, sub));
      if (main === this.target) this.highestSubAtTarget = Math.max(this.highestSubAtTarget, sub);
      this.droppedRows++;
      rows++;
    });
    const tombstone = left && loneTombstone(left, this.target);
    if (tombstone !== undefined) this.#noteTombstone(tombstone);
    const after = tombstone === undefined ? left : undefined;
    const revisions = tombstone === undefined ? rows : rows + 1;
    this.freedHeapBytes += bytesBefore - baseHeapBytes(key, after) + revisions * REVISION_BYTES;
    if (after === undefined) this.#tree.delete(key);
    else if (after !== before) this.#tree.update(key, () => after);
    return rows;
  }
}
