/** Restores a multi-version store from its rows. */
import { assert, fail } from "../../raft/assert.ts";
import type { Backend, Stub } from "../backend.ts";
import {
  decodeRevision,
  FINISHED_COMPACT_REVISION,
  isRevisionKey,
  isTombstoneKey,
  mainOf,
  SCHEDULED_COMPACT_REVISION,
  subOf,
} from "../schema.ts";
import type { LoneTombstones } from "./compaction.ts";
import type { Gap } from "./history.ts";
import { addedHeapBytes, isLive, type KeyIndex, restorePut, restoreTombstone } from "./key-index.ts";
import type { Mvcc } from "./mvcc.ts";
import { type BatchedRow, RowBatch } from "./row-batch.ts";
import { Store } from "./store.ts";
import { TreeFiller } from "./tree-filler.ts";

/** Called regularly, and at the end, with the heap size of the index. If it throws, the restore fails. */
export type OnGrown = (heapBytes: number) => void;

/** Rows between two calls of OnGrown. */
const GROWN_ROWS = 500;

/** Reads the compact revisions from the bucket `meta`. Restoring without rows creates an empty store. */
export function createMvccRestore(backend: Backend, onGrown?: OnGrown): MvccRestore {
  return new MvccRestore(backend, onGrown);
}

/** Returns -1 if no revision is stored. */
function storedRevision(backend: Backend, metaKey: string): number {
  const value = backend.get("meta", metaKey);
  return value === undefined ? -1 : decodeRevision(value);
}

/** The caller passes the rows of the bucket `key` in ascending order. */
export class MvccRestore {
  readonly #backend: Backend;
  readonly #compactRevision: number;
  readonly #finished: number;
  readonly #pendingCompaction: number | undefined;
  readonly #filler = new TreeFiller();
  readonly #gaps: Gap[] = [];
  readonly #tombstones: LoneTombstones[] = [];
  readonly #leased = new Map<string, bigint>();
  readonly #batch = new RowBatch();
  readonly #onGrown: OnGrown | undefined;
  readonly #lastRow = { main: -1, change: 0 };
  #lastMain = 1;
  #liveCount = 0;
  #highestSubAtCompactRevision = -1;
  #heapBytes = 0;
  #isFinished = false;

  constructor(backend: Backend, onGrown: OnGrown | undefined) {
    this.#onGrown = onGrown;
    const scheduled = storedRevision(backend, SCHEDULED_COMPACT_REVISION);
    this.#backend = backend;
    this.#finished = storedRevision(backend, FINISHED_COMPACT_REVISION);
    this.#compactRevision = Math.max(scheduled, this.#finished);
    this.#pendingCompaction = scheduled > this.#finished ? scheduled : undefined;
  }

  row(rowKey: string, value: Uint8Array): void {
    if (!isRevisionKey(rowKey)) fail(`a stored row has no revision for a key: ${JSON.stringify(rowKey)}`);
    this.#collect(mainOf(rowKey), subOf(rowKey), isTombstoneKey(rowKey), value, 0, value.length);
  }

  stub({ main, sub, isTombstone, bytes, from, to }: Stub): void {
    this.#collect(main, sub, isTombstone, bytes, from, to);
  }

  #collect(main: number, sub: number, isTombstone: boolean, bytes: Uint8Array, from: number, to: number): void {
    assert(!this.#isFinished, "a row came after the restore was finished");
    const last = this.#lastRow;
    const change = 2 * sub + Number(isTombstone);
    assert(main > last.main || (main === last.main && change > last.change), "restored rows do not ascend");
    last.main = main;
    last.change = change;
    this.#noteRevision(main, sub);
    this.#batch.add(main, sub, isTombstone, bytes, from, to);
    if (this.#batch.isFull) this.index();
  }

  /** Adds the rows so far to the index. Otherwise that is done for many rows at once, and by `finish`. */
  index(): void {
    let rows = 0;
    this.#batch.drain((row) => {
      this.#add(row);
      if (++rows % GROWN_ROWS === 0) this.#onGrown?.(this.#heapBytes);
    });
    this.#onGrown?.(this.#heapBytes);
  }

  #add({ key, main, sub, isTombstone, createRevision, version, lease }: BatchedRow): void {
    if (isTombstone && main === this.#finished && this.#filler.tree.get(key) === undefined) {
      this.#tombstones[0] = { main, lastSub: Math.max(sub, this.#tombstones[0]?.lastSub ?? 0) };
      return;
    }
    const restored = (before: KeyIndex | undefined): KeyIndex => {
      if (before !== undefined && isLive(before)) this.#liveCount--;
      const after = isTombstone
        ? restoreTombstone(before, main, sub)
        : restorePut(before, main, sub, createRevision, version);
      this.#heapBytes += addedHeapBytes(key, before, after);
      return after;
    };
    this.#filler.update(key, restored);
    if (!isTombstone) this.#liveCount++;
    if (lease !== 0n && !isTombstone) this.#leased.set(key, lease);
    else if (this.#leased.size > 0) this.#leased.delete(key);
  }

  #noteRevision(main: number, sub: number): void {
    const after = Math.max(this.#lastMain, this.#compactRevision);
    if (main > after + 1) this.#gaps.push({ after, before: main });
    if (main === this.#compactRevision) this.#highestSubAtCompactRevision = sub;
    this.#lastMain = main;
  }

  /** Also returns every existing key that is attached to a lease. Another `backend` must have the same rows. */
  finish(backend = this.#backend): { readonly mvcc: Mvcc; readonly leased: ReadonlyMap<string, bigint> } {
    assert(!this.#isFinished, "a restore was finished twice");
    this.#isFinished = true;
    this.index();
    const mvcc = new Store(backend, {
      tree: this.#filler.tree,
      gaps: this.#gaps,
      tombstones: this.#tombstones,
      liveCount: this.#liveCount,
      heapBytes: this.#heapBytes,
      currentRevision: Math.max(this.#lastMain, this.#compactRevision),
      compactRevision: this.#compactRevision,
      pendingCompaction: this.#pendingCompaction,
      highestSubAtCompactRevision: this.#highestSubAtCompactRevision,
    });
    return { mvcc, leased: this.#leased };
  }
}
