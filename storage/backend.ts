/**
 * The state store: etcd's buckets, which are ordered maps of bytes to bytes.
 *
 * Writes are staged in memory and visible to all reads at once. `flush` makes everything durable that was staged when
 * it was called. It writes a single atomic batch, without blocking the event loop. It is only called between entries.
 * So the disk always has the state after a complete entry, and the consistent index in the same batch says which one.
 * The log has all entries that are not flushed yet.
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
  /**
   * Returns the values of many keys, in their order. Values that are not in memory are read without blocking the event
   * loop. All values are those at the time of the call, even if they are changed, deleted or flushed before the result
   * arrives. The caller limits the number of keys.
   */
  getMany(bucket: Bucket, keys: readonly string[]): Promise<readonly (Uint8Array | undefined)[]>;
  put(bucket: Bucket, key: string, value: Uint8Array): void;
  /** Stages CONSISTENT_INDEX in `meta`, faster than `put`. Called for each entry. */
  putAppliedIndex(index: number): void;
  delete(bucket: Bucket, key: string): void;

  /** The size of the changes that are staged and not durable yet. The caller flushes before it exceeds a limit. */
  readonly stagedBytes: number;
  /** Resolves when the changes are durable. Only one flush may run at a time. If it rejects, the member stops. */
  flush(): Promise<void>;

  /**
   * Copies all rows of `source` into this store, which must never have had any. Resolves when they are durable. Faster than
   * `put` and `flush`, and needs little memory. Calls `onSlice` with all rows, but their pairs may lack the values. If
   * `onSlice` throws, rejects with that error. After any error, only `close` may be called.
   */
  load(source: RowSource, onSlice: OnSlice, options?: LoadOptions): Promise<void>;

  /** Returns a view of the staged and durable rows at the time of the call. The caller must close it. */
  snapshot(): BackendSnapshot;
  /**
   * Whether a snapshot is open. The store then keeps each old row that is changed or deleted in memory, so compactions
   * of the history wait.
   */
  readonly hasSnapshots: boolean;

  /** The size of the store: the last measurement, plus what was flushed since. */
  size(): BackendSize;
  /** The same as `size().inUse`. Cheap enough to be read for each request. */
  readonly inUseBytes: number;
  /** Measures the size now. `size` continues from the result. */
  measure(): Promise<BackendSize>;

  /**
   * Rows that were deleted since the store was opened, without those that were durable when `compact` last started.
   * They show how much space `compact` may reclaim.
   */
  readonly deletedRows: number;
  /**
   * Reclaims the disk space of deleted and overwritten rows without blocking reads or writes. Resolves when `size`
   * reflects the result. Only one compaction runs at a time; calls made during it share the next one.
   */
  compact(): Promise<void>;

  /**
   * Reads the whole store to find damage that normal reads would not detect. Does not block other operations. Rejects
   * if there is damage. The member then stops before the data gets to another member or into a backup. Rejects with the
   * signal's reason if the signal is aborted.
   */
  verify(signal?: AbortSignal): Promise<void>;

  close(): Promise<void>;
}

export interface OpenOptions {
  /** This process has just written the whole store, so its files are not checked. */
  readonly isJustWritten?: boolean;
}

export interface BackendSize {
  /** The size of all files of the store (Status.dbSize). */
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
  range(
    bucket: Bucket,
    from: string,
    to: string | undefined,
    limit: number,
  ): Promise<readonly (readonly [key: string, value: Uint8Array])[]>;
  close(): Promise<void>;
}

/** The part of a snapshot that is needed to read all rows. A database file also implements it (bbolt/reader.ts). */
export interface RowSource extends Pick<BackendSnapshot, "range"> {
  /** The database file with the same rows. Another thread can read it. */
  readonly file?: { readonly path: string; readonly bytes: number } | undefined;
}

export interface LoadOptions {
  /** Default: true. Without compression, the copy takes half the time, and up to the size of its source. */
  readonly isCompressed?: boolean;
}

export type OnSlice = (rows: readonly (readonly [key: string, value: Uint8Array])[], bucket: Bucket) => void;
