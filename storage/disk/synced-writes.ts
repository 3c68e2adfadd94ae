/** Durable writes to a file, with the fastest method that the system supports. */

import { constants } from "node:fs";
import { type FileHandle, open } from "node:fs/promises";
import { assert } from "../../raft/assert.ts";
import { codeOf } from "../is-error.ts";
import { BLOCK_BYTES, DirectFile } from "./direct-file.ts";
import { writeAll } from "./file-writes.ts";

const ZEROS = Buffer.alloc(1 << 20);

export class SyncedWrites {
  readonly #handle: FileHandle;
  /** Undefined before the first write. A FileHandle is the file opened with O_DSYNC. */
  #method: DirectFile | FileHandle | "write, then sync" | undefined;
  #isWriting = false;

  constructor(handle: FileHandle) {
    this.#handle = handle;
  }

  /** See DiskFile.writeSynced. */
  write(from: Uint8Array, position: number): Promise<void> {
    assert(!this.#isWriting, "two synced writes to one file at the same time");
    if (!(this.#method instanceof DirectFile)) return this.#writeOtherwise(from, position);
    return this.#method.write(from, position).catch((error: unknown) => {
      if (codeOf(error) !== "EINVAL") throw error;
      return this.#writeOtherwise(from, position);
    });
  }

  /** Chooses a method, or uses one other than O_DIRECT. */
  async #writeOtherwise(from: Uint8Array, position: number): Promise<void> {
    this.#isWriting = true;
    try {
      if (this.#method === undefined) {
        this.#method = await DirectFile.open(this.#handle, constants.O_DSYNC);
        if (this.#method !== undefined && (await writtenDirectly(this.#method, from, position))) return;
      }
      if (this.#method === undefined || this.#method instanceof DirectFile) {
        await this.#method?.close();
        this.#method = await openWithDsync(this.#handle);
      }
      if (this.#method !== "write, then sync") return await writeAll(this.#method.fd, from, position);
      await writeAll(this.#handle.fd, from, position);
      await this.#handle.datasync();
    } finally {
      this.#isWriting = false;
    }
  }

  /** Must be called after other writes to the file. */
  forget(): void {
    if (this.#method instanceof DirectFile) this.#method.forget();
  }

  async close(): Promise<void> {
    if (this.#method !== "write, then sync") await this.#method?.close();
  }
}

export async function writeZeros(handle: FileHandle, start: number, end: number): Promise<void> {
  for (let at = await writeBlocksOfZeros(handle, start, end); at < end; at += ZEROS.length) {
    await writeAll(handle.fd, ZEROS.subarray(0, Math.min(ZEROS.length, end - at)), at);
  }
}

/** Writes whole blocks with O_DIRECT if the file system supports it. Returns the position after them. */
async function writeBlocksOfZeros(handle: FileHandle, start: number, end: number): Promise<number> {
  const direct = await DirectFile.open(handle, 0);
  if (direct === undefined) return start;
  const blocksEnd = end - (end % BLOCK_BYTES);
  let at = start;
  try {
    while (at < blocksEnd) {
      const length = Math.min(ZEROS.length, blocksEnd - at);
      if (!(await writtenDirectly(direct, ZEROS.subarray(0, length), at))) break;
      at += length;
    }
  } finally {
    await direct.close();
  }
  return at;
}

/**
 * Returns false if the file system refuses the write. All of `from` must then be written with another method. Some file
 * systems refuse to open the file with O_DIRECT, some refuse the first write. One with larger blocks refuses the first
 * write that does not consist of whole blocks.
 */
async function writtenDirectly(file: DirectFile, from: Uint8Array, position: number): Promise<boolean> {
  try {
    await file.write(from, position);
    return true;
  } catch (error) {
    if (codeOf(error) === "EINVAL") return false;
    throw error;
  }
}

/**
 * Opens the file again with O_DSYNC, even if it was renamed. Compared with fdatasync, this saves a task of the thread
 * pool, which takes 50 us of CPU time and delays each client by as much.
 */
async function openWithDsync(handle: FileHandle): Promise<FileHandle | "write, then sync"> {
  // On other systems, O_DSYNC may leave the data in the cache of the disk.
  if (process.platform !== "linux") return "write, then sync";
  try {
    return await open(`/proc/self/fd/${handle.fd}`, constants.O_RDWR | constants.O_DSYNC);
  } catch {
    // There is no /proc.
    return "write, then sync";
  }
}
