/** Durable writes to a file, with the fastest method that the system supports. */

import { constants } from "node:fs";
import { type FileHandle, open } from "node:fs/promises";
import { assert } from "../../raft/assert.ts";
import { isError } from "../is-error.ts";
import { BLOCK_BYTES, DirectFile } from "./direct-file.ts";
import { writeAll } from "./file-writes.ts";

const ZEROS = Buffer.alloc(1 << 20);

export class SyncedWrites {
  readonly #handle: FileHandle;
  #way: DirectFile | DsyncFile | "write, then sync" | undefined;
  #isWriting = false;

  constructor(handle: FileHandle) {
    this.#handle = handle;
  }

  /** See DiskFile.writeSynced. */
  write(from: Uint8Array, position: number): Promise<void> {
    assert(!this.#isWriting, "two synced writes to one file at the same time");
    if (!(this.#way instanceof DirectFile)) return this.#writeOtherwise(from, position);
    return this.#way.write(from, position).catch((error: unknown) => {
      if (!isRefusal(error)) throw error;
      return this.#writeOtherwise(from, position);
    });
  }

  /** Chooses a method, or uses one other than O_DIRECT. */
  async #writeOtherwise(from: Uint8Array, position: number): Promise<void> {
    this.#isWriting = true;
    try {
      if (this.#way === undefined) {
        this.#way = await DirectFile.open(this.#handle, constants.O_DSYNC);
        if (this.#way !== undefined && (await writtenDirectly(this.#way, from, position))) return;
      }
      if (this.#way === undefined || this.#way instanceof DirectFile) {
        await this.#way?.close();
        this.#way = await openCached(this.#handle);
      }
      if (this.#way instanceof DsyncFile) return await this.#way.write(from, position);
      await writeAll(this.#handle.fd, from, position);
      await this.#handle.datasync();
    } finally {
      this.#isWriting = false;
    }
  }

  /** Must be called after other writes to the file. */
  forget(): void {
    if (this.#way instanceof DirectFile) this.#way.forget();
  }

  async close(): Promise<void> {
    if (this.#way !== "write, then sync") await this.#way?.close();
  }
}

/** Writes zeros from `start` to `end`. */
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
    if (isRefusal(error)) return false;
    throw error;
  }
}

function isRefusal(error: unknown): boolean {
  return isError(error) && "code" in error && error.code === "EINVAL";
}

/**
 * The file, opened again with O_DSYNC. Compared with fdatasync, this saves a task of the thread pool, which takes 50 us
 * of CPU time and delays each client by as much.
 */
class DsyncFile {
  readonly #handle: FileHandle;

  constructor(handle: FileHandle) {
    this.#handle = handle;
  }

  write(from: Uint8Array, position: number): Promise<void> {
    return writeAll(this.#handle.fd, from, position);
  }

  close(): Promise<void> {
    return this.#handle.close();
  }
}

/** Works even if the file was renamed. */
async function openCached(handle: FileHandle): Promise<DsyncFile | "write, then sync"> {
  // On other systems, O_DSYNC may leave the data in the cache of the disk.
  if (process.platform !== "linux") return "write, then sync";
  try {
    return new DsyncFile(await open(`/proc/self/fd/${handle.fd}`, constants.O_RDWR | constants.O_DSYNC));
  } catch {
    // There is no /proc.
    return "write, then sync";
  }
}
