import type { ChunkReader } from "./chunk-reader.ts";
import type { PackedRows } from "./packed-rows.ts";

/**
 * The state store: etcd's buckets, which are ordered maps of bytes to bytes.
 *
 * Writes are staged in memory and visible to all reads at once. `flush` makes everything durable that was staged when
 * it was called. It writes a single atomic batch, without blocking the event loop. It is called between entries, or
 * with `unfinishedRevision`. So the disk always has the state after a complete entry, and the consistent index in the same batch says which one.
 * The log has all entries that are not flushed yet.
 *
 * A row of the bucket `key` is put once, after all others, and never changes. Its key is a revision (schema.ts).
 *
 * Keys are latin1 strings with one character per byte, so the order of strings is the order of bytes. The backend owns
 * a value once it is staged: nothing may write to it any more. Values that the backend returns must not be written to
 * either.
 */
export type Bucket =
  | "key"
  | "meta"
  | "lease"
  | "alarm"
  | "cluster"
  | "members"
  | "members_removed"
  | "auth"
  | "authUsers"
  | "authRoles";

export interface Backend {
  /** Synchronous. */
  get(bucket: Bucket, key: string): Uint8Array | undefined;
  /** The length of a value of the bucket `key`, without a read of the disk. */
  lengthOf?(key: string): number | undefined;
  /** The part of `inUseBytes` or `stagedBytes` that such a row takes, also without a read. */
  diskBytesOf?(key: string): number | undefined;
  /** With false, the store empties its cache, and keeps it empty. */
  keepCache?(isKept: boolean): void;
  /**
   * Returns the values of many keys, in their order. Blocks the event loop for a few milliseconds at most, even if
   * the disk is slow. The values are those at the time of the call. The caller limits the number of keys.
   */
  getMany(bucket: Bucket, keys: readonly string[]): Promise<readonly (Uint8Array | undefined)[]>;
  /** Defined while `get` often has to wait for the disk. */
  readonly slowReads?: SlowReads | undefined;
  /** The store may keep the value without a copy, so it must not change. */
  put(bucket: Bucket, key: string, value: Uint8Array): void;
  /** Stages CONSISTENT_INDEX in `meta`, faster than `put`. Called for each entry. */
  putAppliedIndex(index: number): void;
  delete(bucket: Bucket, key: string): void;
  /**
   * Set between the slices of an entry, which may stage nothing but rows of this revision. Snapshots do not have these rows.
   * A flush writes them to the disk to free their memory, but they only count after a flush that follows the end of the entry.
   */
  unfinishedRevision: number | undefined;

  /** The size of the changes that are staged and not durable yet. The caller flushes before it exceeds a limit. */
  readonly stagedBytes: number;
  /** Resolves when the changes are durable. Only one flush may run at a time. If it rejects, the member stops. */
  flush(): Promise<void>;

  /**
   * Copies all rows of `source` into this store, which must be new or have only received files. Resolves when they are durable.
   * Calls `onSlice` for each slice of rows, and rejects if that throws. After any error, only `close` may be called.
   */
  load(source: RowSource, onSlice: OnSlice): Promise<void>;
  /**
   * Stages the StoredFiles of another store in this one, which must be new. Calls `onValue` for each row, and rejects if that throws,
   * or with DamageError or DecodeError if the files are invalid. After an error of `input`, the store still counts as new, and
   * has `receivedFiles`. After any other error, only `close` may be called.
   */
  loadFiles(input: ChunkReader, onValue: (value: Uint8Array) => void): Promise<void>;
  /** What the calls of `loadFiles` have received, until one of them has succeeded. */
  readonly receivedFiles?: readonly ReceivedFile[];

  /**
   * Returns a view of the staged and durable rows at the time of the call. The caller must close it. Until then, the files that it
   * reads stay on the disk.
   */
  snapshot(): BackendSnapshot;
  readonly hasSnapshots: boolean;

  /** The size of the store after the last flush. */
  size(): BackendSize;
  /** The same as `size().inUse`. Cheap enough to be read for each request. */
  readonly inUseBytes: number;
  /** The approximate part of `inUseBytes` that deleted rows of the bucket `key` take. */
  readonly droppedBytes: number;
  /**
   * Reclaims the disk space of deleted rows without blocking reads or writes. Resolves when `size` reflects the result. Calls run one
   * after the other. If the disk is too full for it, it rejects, and the store can still be used.
   */
  defragment(options?: DefragmentOptions): Promise<void>;

  readonly integrity: Integrity;

  close(): Promise<void>;
}

/** For rows of the bucket `key`. */
export interface SlowReads {
  /** Whether `get` would read the disk. */
  readonly wouldWait: (key: string) => boolean;
  /** Brings rows into the cache without blocking. Skips damaged ones. */
  fetch(keys: readonly string[]): Promise<void>;
}

/** The beginning of a file of another store. `id` is the checksum of its first block. */
export interface ReceivedFile {
  readonly id: number;
  readonly bytes: number;
  readonly checksum: number;
}

/**
 * The damage in the bucket `key`. A snapshot or a rewrite that meets damage rejects, and the store can still be used. `get` and
 * `getMany` make the store fail, because they may interrupt the apply of an entry.
 */
export interface Integrity {
  /** Describes each damaged block that was found. `defragment` removes those that are not lost. */
  readonly damage: readonly string[];
  /** Called when another damaged block is found. It must not use the store. */
  onDamage: ((description: string) => void) | undefined;
  /** The damaged blocks with rows that the store needs, and has no copy of. */
  lost(): readonly LostBlock[];
  /**
   * Returns the highest revision that a flush has written without a commit, if it is above this one. The store then keeps the blocks
   * with such revisions until it has rows of these revisions again. Only reads. Must be called before the first change.
   */
  keepUncommitted(above: number): Promise<number | undefined>;
  /** Checks all blocks on the disk. Yields the number of bytes after each step. An error ends only the check of one file. */
  scrub(onError: (error: unknown) => void): AsyncGenerator<number, void, undefined>;
  /** Returns a row for another store, even a deleted one. Undefined if it is missing or damaged. */
  copyOf(key: string): Promise<Uint8Array | undefined>;
}

export interface LostBlock {
  readonly description: string;
  /** The rows that the store needs, and the size of their values. */
  readonly keys: readonly string[];
  readonly bytes: number;
  /** Keeps the values of `keys` in memory until `defragment`. Returns false if they cannot be those that the block had. */
  supply(values: readonly Uint8Array[]): boolean;
}

export interface DefragmentOptions {
  /** Files in which deleted rows have a smaller share stay as they are, unless they are damaged. Default: 0. */
  readonly minShare?: number;
  /** Resolves when all changes that are staged at its call are durable. Needed if others call `flush`. */
  readonly flushed?: () => Promise<void>;
  /** Called with the part that is done, from 0 to 1. */
  readonly onProgress?: (part: number) => void;
}

export interface BackendSize {
  /** The size of the segment files and of the values of all other buckets (Status.dbSize). */
  readonly total: number;
  /** The same without files that are waiting to be deleted (Status.dbSizeInUse). The quota limits this size. */
  readonly inUse: number;
}

export interface BackendSnapshot {
  /**
   * Returns up to `limit` pairs of the bucket with from <= key < to, in ascending order. If `to` is undefined, the
   * range extends to the end of the bucket. The result may have fewer pairs before the end, because large pairs are
   * returned in small numbers. Only an empty result means that there are no more. For reading the whole store: restore,
   * hashes and backups.
   */
  range(bucket: Bucket, from: string, to: string | undefined, limit: number): Promise<Rows>;
  /** The sizes of the key and of the value of each row of the bucket `key` from `from` on, in slices. It does not read the disk. */
  readonly keySizes?: ((from: string) => AsyncIterable<readonly number[]>) | undefined;
  /** Like `slices` for the bucket `key`. With `mayPack`, small rows may come packed, in longer slices. */
  readonly wholeRows?: KeyWalk<WholeRows> | undefined;
  /** The same, but pairs may lack their values. Only a large store has it. */
  readonly keyRows?: KeyWalk<KeyRows> | undefined;
  /** Undefined if no row is in a file yet. */
  readonly files?: StoredFiles | undefined;
  close(): Promise<void>;
}

/** The first rows of the bucket `key` as they are on the disk, for `loadFiles`. */
export interface StoredFiles {
  /** Returns the rows of the snapshot that are not in the files. */
  without(rows: RowSource): RowSource;
  /** The size of all chunks. */
  readonly bytes: number;
  /** The approximate size of their rows that are not deleted, without compression. */
  readonly rowBytes: number;
  chunks(): AsyncGenerator<Buffer, void, undefined>;
  /** The same files for a store that has these `receivedFiles`. */
  after(received: readonly ReceivedFile[]): StoredFiles;
}

/** The length and the CRC-32C of a row. */
export interface WholeRow {
  readonly length: number;
  readonly checksum: number;
}

/** A row of the bucket `key` without its value. The rest of its pair is in `bytes`, from `from` to `to` - 1. */
export interface Stub extends WholeRow {
  readonly main: number;
  readonly sub: number;
  readonly isTombstone: boolean;
  readonly bytes: Uint8Array;
  readonly from: number;
  readonly to: number;
}

export type { PackedRows };

export type WholeRows = Rows | PackedRows;

export type KeyRows = WholeRows | readonly Stub[];

export type KeyWalk<Slice> = (to: string | undefined, sliceRows: number, mayPack?: boolean) => AsyncIterable<Slice>;

/** The part of a snapshot that is needed to read all rows. A database file also implements it (bbolt/reader.ts). */
export type RowSource = Pick<BackendSnapshot, "range" | "keySizes" | "wholeRows">;

export type OnSlice = (rows: Rows, bucket: Bucket) => void;

export type Rows<Value = Uint8Array> = readonly (readonly [key: string, value: Value])[];
