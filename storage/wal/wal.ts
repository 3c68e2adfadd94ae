import type { Entry, EntryList, HardState } from "../../raft/types.ts";
import type { WriteRepeater } from "../disk/disk.ts";

/**
 * The write-ahead log. It contains the persistent state of Raft: this member's entries, term and vote. The format
 * is etcd's: records in preallocated segments.
 */
export interface WalMetadata {
  readonly nodeID: bigint;
  readonly clusterID: bigint;
}

/** A position in the log: the index and term of an entry. */
export interface LogPoint {
  readonly index: number;
  readonly term: number;
}

export interface WalBatch {
  /** Set if the state at this point came from another member. The log restarts after it. */
  readonly snapshot?: LogPoint;
  readonly hardState: HardState | undefined;
  readonly entries: readonly Entry[];
  readonly mustSync: boolean;
  /** Begins a new file, so that a cut can delete all earlier entries. No other batch may be waiting. */
  readonly startsSegment?: boolean;
}

export interface WalOptions {
  /** The size of a file. Files are smaller on a disk with little free space. */
  readonly segmentBytes: number;
  /** If the entries after the state store take more memory than this, they stay on the disk (wal-backlog.ts). */
  readonly loadedBytes?: number;
  /** Runs the steps of an append that need room. Default: `writeOnce`. */
  readonly repeatWrite?: WriteRepeater | undefined;
  /** Called when a sync starts. The returned function is called when it has succeeded. */
  readonly onSync?: () => () => void;
  /** Called after records were written, with their size. */
  readonly onWrite?: (bytes: number) => void;
  /** Called during replay with the number of bytes read so far and in total. */
  readonly onProgress?: (done: number, total: number) => void;
}

export interface WalEntries {
  readonly prevTerm: number;
  readonly entries: readonly Entry[];
}

export interface Wal {
  readonly metadata: WalMetadata;
  /** The first and last index that `read` can return. If the log is empty, `lastIndex` is `firstIndex` - 1. */
  readonly firstIndex: number;
  readonly lastIndex: number;
  readonly segmentCount: number;
  /** The files, oldest first, and the offset in the last one up to which all writes have finished. */
  readonly written: { readonly paths: readonly string[]; readonly end: number };
  /**
   * Writes the batch. Syncs it if `mustSync` is set or the batch has entries or a snapshot. Resolves when the write and
   * the sync are done.
   *
   * Calls may overlap. They are executed in order, and all that wait during a sync share the next one. After a failed
   * write or sync, this and all later calls reject with the same error.
   */
  append(batch: WalBatch): Promise<void>;
  /** Allocates the next segment now. If that fails, it rejects, and the log stays usable. */
  reserveSegment(): Promise<void>;
  /**
   * Reads committed entries from `from` to `through`, which must be between `firstIndex` and `lastIndex`. Returns as many
   * as fit into `maxBytes` of memory, but at least one, and the term of the entry before them. Returns undefined if `from` or the
   * entry before it was removed by a cut.
   */
  read(from: number, through: number, maxBytes: number): Promise<WalEntries | undefined>;
  /**
   * Deletes the oldest files as long as more than `keepSegments` remain and a file has no entries after `through`. The
   * state store must have all entries up to `through` on disk, because the log will start after them. Must not be
   * called during another cut. Rejects if the disk fails.
   */
  cut(through: number, keepSegments: number): Promise<void>;
  close(): Promise<void>;
}

export interface WalReplay {
  readonly wal: Wal;
  readonly hardState: HardState;
  /** The newest snapshot that another member sent. {0,0} if there is none. */
  readonly start: LogPoint;
  /** The entry before `entries`. */
  readonly before: LogPoint;
  /** All entries after `keepAfter.index`. They can be read until the log is closed, or cut after them. */
  readonly entries: EntryList;
  /** The size of a torn write at the end that was removed. 0 if there was none. */
  readonly tornBytes: number;
}

/**
 * The log is damaged, or does not belong to the state store. The message says where and what to do. Nothing was changed
 * on disk.
 */
export class WalDamagedError extends Error {
  override readonly name = "WalDamagedError";
}
