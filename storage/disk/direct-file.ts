/**
 * Writes that bypass the page cache (O_DIRECT).
 *
 * The log is only read for followers that are far behind, so caching it would waste memory and copying. Without the
 * cache, a synced write of 100 KB takes half the CPU time, and the zeros with which the file was filled before are not
 * cached either.
 *
 * Such a write must consist of whole blocks in aligned memory. If a write begins within a block, the existing content
 * of the block is written again, as the page cache would do. If it ends within a block, the rest of the block is filled
 * with zeros.
 */
import { constants } from "node:fs";
import type { FileHandle } from "node:fs/promises";
import { open } from "node:fs/promises";
import { assert, must } from "../../raft/assert.ts";
import { releaseArea, takeArea } from "./aligned-memory.ts";
import { writeAll } from "./file-writes.ts";

/** Sufficient for almost all disks and file systems. Others return EINVAL. */
export const BLOCK_BYTES = 4096;
/** The value of `#end` if the area does not contain the start of any block. */
const NOWHERE = -1;

export class DirectFile {
  readonly #handle: FileHandle;
  readonly #reading: FileHandle;
  /** Undefined after `close`. */
  #area: Buffer | undefined;
  /** The position after the last write. */
  #end = NOWHERE;
  /** The offset in the area of the block that contains `#end`. */
  #endBlockAt = 0;
  #isWriting = false;

  private constructor(handle: FileHandle, reading: FileHandle, area: Buffer) {
    this.#handle = handle;
    this.#reading = reading;
    this.#area = area;
  }

  /**
   * Opens the file of an existing handle again, even if it was renamed. `flags` are added to O_RDWR. Returns undefined
   * if the system or the file system does not support such writes.
   */
  static async open(file: FileHandle, flags: number): Promise<DirectFile | undefined> {
    if (process.platform !== "linux") return undefined;
    const area = takeArea();
    if (area === undefined) return undefined;
    try {
      const handle = await open(`/proc/self/fd/${file.fd}`, constants.O_RDWR | constants.O_DIRECT | flags);
      return new DirectFile(handle, file, area);
    } catch {
      // There is no /proc, or the file system does not support O_DIRECT. The caller uses another method.
      releaseArea(area);
      return undefined;
    }
  }

  /**
   * Writes all of `from`. The file must contain only zeros after the written range, or end there. Afterwards it
   * contains zeros up to the end of the block. Data that is larger than the area is written in several pieces, in
   * order. Only one write may run at a time. A write that makes the file longer is not durable without a sync.
   *
   * Rejects with EINVAL if the file system does not support the write. The pieces that were written before are correct.
   */
  write(from: Uint8Array, position: number): Promise<void> {
    const area = must(this.#area, "a write to a closed file");
    assert(!this.#isWriting, "two writes to one file at the same time");
    if (from.length === 0) return Promise.resolve();
    this.#isWriting = true;
    const isOnePiece = this.#isLoaded(position) && (position % BLOCK_BYTES) + from.length <= area.length;
    const writing = isOnePiece ? this.#writePiece(area, from, position) : this.#writePieces(area, from, position);
    return writing.then(
      () => {
        this.#isWriting = false;
        this.#end = position + from.length;
      },
      (error: unknown) => {
        this.#isWriting = false;
        throw error;
      },
    );
  }

  /** Whether the area contains the start of the block up to `position`. */
  #isLoaded(position: number): boolean {
    return position % BLOCK_BYTES === 0 || position === this.#end;
  }

  async #writePieces(area: Buffer, from: Uint8Array, position: number): Promise<void> {
    if (!this.#isLoaded(position)) await this.#load(area, position);
    for (let done = 0; done < from.length; ) {
      const at = position + done;
      const piece = from.subarray(done, done + area.length - (at % BLOCK_BYTES));
      await this.#writePiece(area, piece, at);
      done += piece.length;
    }
  }

  /** The area must contain the start of the block, and have enough space. */
  #writePiece(area: Buffer, piece: Uint8Array, position: number): Promise<void> {
    this.#end = NOWHERE;
    const head = position % BLOCK_BYTES;
    if (head > 0) area.copyWithin(0, this.#endBlockAt, this.#endBlockAt + head);
    area.set(piece, head);
    const filled = head + piece.length;
    this.#endBlockAt = filled - (filled % BLOCK_BYTES);
    const blocks = area.subarray(0, Math.ceil(filled / BLOCK_BYTES) * BLOCK_BYTES);
    blocks.fill(0, filled);
    return writeAll(this.#handle.fd, blocks, position - head, BLOCK_BYTES);
  }

  /** Must be called after the file was written by other means. The start of a block is then read again. */
  forget(): void {
    this.#end = NOWHERE;
  }

  async close(): Promise<void> {
    const area = this.#area;
    this.#area = undefined;
    await this.#handle.close();
    // A write in flight still reads the area.
    if (area !== undefined && !this.#isWriting) releaseArea(area);
  }

  /** Reads the start of the block up to `position`. */
  async #load(area: Buffer, position: number): Promise<void> {
    this.#end = NOWHERE;
    const bytes = position % BLOCK_BYTES;
    const start = position - bytes;
    for (let done = 0; done < bytes; ) {
      const { bytesRead } = await this.#reading.read(area, done, bytes - done, start + done);
      if (bytesRead === 0) throw new Error(`the file ends at ${start + done}, before what is to be written`);
      done += bytesRead;
    }
    this.#end = position;
    this.#endBlockAt = 0;
  }
}
