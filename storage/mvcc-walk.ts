import { EMPTY } from "../proto/codec.ts";
import type { Backend, Bucket, RowSource } from "./backend.ts";
import { createCompactionHash, createHashKv, type KeyHash, RowChecksum } from "./mvcc/hash.ts";
import type { Mvcc, MvccRestore } from "./mvcc/mvcc.ts";
import { createMvccRestore, type OnGrown } from "./mvcc/restore.ts";
import { slices } from "./row-slices.ts";
import { BUCKETS, CONSISTENT_INDEX, revisionKey, STORAGE_VERSION, TERM, VERSION_LOWERED } from "./schema.ts";
import { scratchStore } from "./store/memory-store.ts";

/**
 * The functions in this file read many rows, a limited number per turn of the event loop. Those that get a backend take
 * their snapshot, and their pin on the index, before they first await. So they see the store at the time of the call,
 * whatever is applied meanwhile.
 */
const SLICE_ROWS = 1_000;
/** Other requests wait for a slice several times, once for each of their steps. It takes about 0.3 ms. */
const HASHED_SLICE_ROWS = 250;

/** Reads all rows. Calls `onProgress` after each slice with the number of rows so far. */
export async function restoreMvcc(
  backend: Backend,
  onProgress?: (rows: number) => void,
  onGrown?: OnGrown,
): Promise<{ readonly mvcc: Mvcc; readonly leased: ReadonlyMap<string, bigint> }> {
  const restore = createMvccRestore(backend, onGrown);
  const snapshot = backend.snapshot();
  try {
    let rows = 0;
    await walk(
      snapshot,
      "key",
      undefined,
      (key, value) => restore.row(key, value),
      (count) => {
        rows += count;
        onProgress?.(rows);
      },
    );
  } finally {
    await snapshot.close();
  }
  return restore.finish();
}

/** Returns a restore to which the rows of the bucket `key` can be added. `source` must not change meanwhile. */
export async function startRestore(source: RowSource, onGrown?: OnGrown): Promise<MvccRestore> {
  const meta = scratchStore();
  await walk(source, "meta", undefined, (key, value) => meta.put("meta", key, value));
  return createMvccRestore(meta, onGrown);
}

/**
 * Computes the hash of HashKV for a revision from compactRevision to currentRevision. Rejects with the signal's reason.
 */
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
  return hashKeys(backend, mvcc, target, previous, createCompactionHash(mvcc, target, previous), signal);
}

/**
 * Computes the hash of all rows in all buckets, except for those in which members of the same cluster may differ.
 * `source` must not change meanwhile. Rejects with the signal's reason.
 */
export async function hashStore(source: RowSource, signal?: AbortSignal): Promise<number> {
  const checksum = new RowChecksum(0);
  for (const bucket of BUCKETS) {
    checksum.add(bucket, EMPTY);
    await walk(
      source,
      bucket,
      undefined,
      (key, value) => {
        if (bucket !== "meta" || !NOT_HASHED.has(key)) checksum.add(key, value);
      },
      () => signal?.throwIfAborted(),
      HASHED_SLICE_ROWS,
    );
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
  hash: KeyHash,
  signal: AbortSignal | undefined,
): Promise<number> {
  const snapshot = backend.snapshot();
  const pin = mvcc.pin(Math.min(revision, compactRevision));
  try {
    await walk(
      snapshot,
      "key",
      revisionKey(revision + 1, 0),
      (key, value) => hash.row(key, value),
      () => signal?.throwIfAborted(),
      HASHED_SLICE_ROWS,
    );
  } finally {
    pin.release();
    await snapshot.close();
  }
  return hash.sum();
}

async function walk(
  source: RowSource,
  bucket: Bucket,
  to: string | undefined,
  onRow: (key: string, value: Uint8Array) => void,
  onSlice?: (rows: number) => void,
  sliceRows = SLICE_ROWS,
): Promise<void> {
  for await (const rows of slices(source, bucket, to, sliceRows)) {
    for (const [key, value] of rows) onRow(key, value);
    onSlice?.(rows.length);
  }
}
