/**
 * The operations that storage needs from a file system. node-disk.ts implements them with Node. The simulator
 * implements them with torn writes and lost data. Paths are separated by "/". After any error except a missing file
 * or a full disk, the member stops.
 */
export interface Disk {
  /** Creates the directory and its parents with mode 0700. Their names are durable when it resolves. */
  makeDirectory(path: string): Promise<void>;
  /** Returns the sorted names in the directory. Empty if there is no such directory. */
  list(path: string): Promise<readonly string[]>;
  /** Opens a file for reading and writing. Returns undefined if it does not exist. */
  open(path: string): Promise<DiskFile | undefined>;
  /** Opens a file for reads that bypass the page cache, where the system allows that. Undefined if it does not exist. */
  openUncached(path: string): Promise<ReadableFile | undefined>;
  /**
   * Creates an empty file with mode 0600. Rejects if the name exists. The name is durable only after `syncDirectory`.
   */
  create(path: string): Promise<DiskFile>;
  /** Atomically replaces the file `to`, or moves a directory to an unused name. Durable after `syncDirectory`. */
  rename(from: string, to: string): Promise<void>;
  remove(path: string): Promise<void>;
  /**
   * Removes a directory with its content, which must not be in use. No effect if it does not exist. After a crash, a
   * part may remain.
   */
  removeTree(path: string): Promise<void>;
  /** Makes the names in this directory durable. */
  syncDirectory(path: string): Promise<void>;
  /**
   * Locks the path until the lock is released or the process ends. If another process holds the lock, rejects with a
   * message that says what to do.
   */
  lock(path: string): Promise<{ release(): Promise<void> }>;
  /** See DiskUsage.freeBytes. A disk without a size does not have this method. An error does not stop the member. */
  freeBytes?(directory: string): Promise<number>;
}

/** Runs a step that needs room on the disk, and may repeat it if the disk is full. */
export type WriteRepeater = <T>(write: () => Promise<T>) => Promise<T>;

export const writeOnce: WriteRepeater = (write) => write();

export type ReadableFile = Pick<DiskFile, "size" | "read" | "readUncached" | "close">;

export interface DiskFile {
  size(): Promise<number>;
  /**
   * Reads into `into` from `position` on. Resolves with the number of bytes, which is smaller only at the end of the
   * file.
   */
  read(into: Uint8Array, position: number): Promise<number>;
  /** The same, but blocks the event loop. Ten times as fast if the system has the data in memory. */
  readNow(into: Uint8Array, position: number): number;
  /** Like `read`, but bypasses the page cache where the system allows that. A disk without a cache does not have this method. */
  readUncached?(into: Uint8Array, position: number): Promise<number>;
  /** Writes all of `from`. The data is readable at once, and durable after `sync`. */
  write(from: Uint8Array, position: number): Promise<void>;
  /**
   * Writes all of `from` and makes it durable. This is faster than `write` and `sync`.
   *
   * - The range must be within the file. On some systems, data that makes a file longer would not be durable.
   * - All earlier writes must already be synced.
   * - The file must contain only zeros after the range. Some of them are overwritten with zeros.
   * - No other write may run at the same time.
   */
  writeSynced(from: Uint8Array, position: number): Promise<void>;
  /**
   * Fills the file with zeros up to this size and syncs it. The blocks are allocated, so that a later write cannot fail
   * because the disk is full.
   */
  allocate(size: number): Promise<void>;
  /**
   * Makes all written data durable (fdatasync). After an error the content of the file is unknown, and this must not be
   * called again.
   */
  sync(): Promise<void>;
  close(): Promise<void>;
}
