import { EMPTY } from "../proto/codec.ts";
import type { Backend, BackendSnapshot, KeyRows, RowSource, Rows } from "./backend.ts";
import { closing } from "./disk/files.ts";
import { createHashKv, KvHash, RowChecksum } from "./mvcc/hash.ts";
import type { Mvcc } from "./mvcc/mvcc.ts";
import { createMvccRestore, type MvccRestore, type OnGrown } from "./mvcc/restore.ts";
import { PackedRows } from "./packed-rows.ts";
import { slices } from "./row-slices.ts";
import { BUCKETS, CONSISTENT_INDEX, revisionKey, STORAGE_VERSION, TERM, VERSION_LOWERED } from "./schema.ts";
import { scratchStore } from "./store/memory-store.ts";

/**
 * The functions in this file read many rows, a limited number per turn of the event loop. Those that get a backend take
 * their snapshot, and their pin on the index, before they first await. So they see the store at the time of the call,
 * whatever is applied meanwhile.
 */
const SLICE_ROWS = 1_000;
/** Hashing a slice takes less than 1 ms. It is kept short, because each step of another request may wait for one. */
const HASHED_SLICE_ROWS = 250;

/** The rows of the bucket `key` below `to`, without their values where the store can do that. */
function keyRows(
  snapshot: BackendSnapshot,
  to: string | undefined,
  sliceRows: number,
  mayPack?: boolean,
): AsyncIterable<KeyRows> {
  const walk = snapshot.keyRows ?? snapshot.wholeRows;
  return walk?.(to, sliceRows, mayPack) ?? slices(snapshot, "key", to, sliceRows);
}

function addAll(rows: KeyRows, target: MvccRestore | KvHash): void {
  for (const row of rows) {
    if ("main" in row) target.stub(row);
    else target.row(row[0], row[1]);
  }
}

/** Reads all keys. Calls `onProgress` after each slice with the number of rows so far. */
export async function restoreMvcc(
  backend: Backend,
  onProgress?: (rows: number) => void,
  onGrown?: OnGrown,
): Promise<{ readonly mvcc: Mvcc; readonly leased: ReadonlyMap<string, bigint> }> {
  const restore = createMvccRestore(backend, onGrown);
  await closing(backend.snapshot(), async (snapshot) => {
    let count = 0;
    for await (const rows of keyRows(snapshot, undefined, SLICE_ROWS)) {
      addAll(rows, restore);
      count += rows.length;
      onProgress?.(count);
    }
  });
  return restore.finish();
}

/** Returns a restore to which the rows of the bucket `key` can be added. `source` must not change meanwhile. */
export async function startRestore(source: RowSource, onGrown?: OnGrown): Promise<MvccRestore> {
  const meta = scratchStore();
  for await (const rows of slices(source, "meta", undefined, SLICE_ROWS)) {
    for (const [key, value] of rows) meta.put("meta", key, value);
  }
  return createMvccRestore(meta, onGrown);
}

/** Builds the index of `source`, and counts its existing keys. Rejects if `onSlice` throws. */
export async function countKeys(
  source: RowSource,
  onSlice: (rows: Rows) => void,
): Promise<{ readonly revision: number; readonly compactRevision: number; readonly keys: number }> {
  const restore = await startRestore(source);
  for await (const rows of slices(source, "key", undefined, SLICE_ROWS)) {
    onSlice(rows);
    for (const [key, value] of rows) restore.row(key, value);
  }
  const { mvcc } = restore.finish();
  const { currentRevision: revision, compactRevision } = mvcc;
  return { revision, compactRevision, keys: mvcc.count("\0", "\0", revision) };
}

/** Computes HashKV for a revision from compactRevision to currentRevision. Rejects with the signal's reason. */
export function hashKv(
  backend: Backend,
  mvcc: Mvcc,
  revision: number,
  compactRevision: number,
  signal?: AbortSignal,
): Promise<number> {
  return hashKeys(backend, mvcc, revision, compactRevision, createHashKv(mvcc, revision, compactRevision), signal);
}

/**
 * Computes the hash that is stored for a compaction to `target`. `previous` is the compact revision before it. Must be
 * called after the compaction was accepted and before its first slice. Not for a compaction that continues after a
 * restart, because some of the rows are already deleted.
 */
export function hashCompaction(
  backend: Backend,
  mvcc: Mvcc,
  target: number,
  previous: number,
  signal?: AbortSignal,
): Promise<number> {
  return hashKeys(backend, mvcc, target, previous, new KvHash(mvcc, target, previous, true), signal);
}

/**
 * Computes the hash of all rows in all buckets, except for those in which members of the same cluster may differ.
 * `source` must not change meanwhile. Rejects with the signal's reason.
 */
export async function hashStore(source: RowSource, signal?: AbortSignal): Promise<number> {
  const checksum = new RowChecksum(0);
  for (const bucket of BUCKETS) {
    checksum.add(bucket, EMPTY);
    const walk = bucket === "key" ? source.wholeRows : undefined;
    const all = walk?.(undefined, HASHED_SLICE_ROWS, true) ?? slices(source, bucket, undefined, HASHED_SLICE_ROWS);
    for await (const rows of all) {
      if (rows instanceof PackedRows) checksum.add("", rows.bytes);
      else for (const [key, value] of rows) if (bucket !== "meta" || !NOT_HASHED.has(key)) checksum.add(key, value);
      signal?.throwIfAborted();
    }
  }
  return checksum.sum();
}

/** Rows of the bucket `meta`. */
const NOT_HASHED: ReadonlySet<string> = new Set([TERM, CONSISTENT_INDEX, STORAGE_VERSION, VERSION_LOWERED]);

async function hashKeys(
  backend: Backend,
  mvcc: Mvcc,
  revision: number,
  compactRevision: number,
  hash: KvHash,
  signal: AbortSignal | undefined,
): Promise<number> {
  const snapshot = backend.snapshot();
  const pin = mvcc.pin(Math.min(revision, compactRevision));
  try {
    for await (const rows of keyRows(snapshot, revisionKey(revision + 1, 0), HASHED_SLICE_ROWS, true)) {
      if (rows instanceof PackedRows) hash.packed(rows);
      else addAll(rows, hash);
      signal?.throwIfAborted();
    }
  } finally {
    pin.release();
    await snapshot.close();
  }
  return hash.sum();
}
