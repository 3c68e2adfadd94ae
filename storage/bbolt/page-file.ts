import { BoltError } from "./format.ts";

/** The part of a file that the reader uses. A DiskFile implements it. */
export interface BoltFile {
  size(): Promise<number>;
  /**
   * Reads into `into` from `position` on. Resolves with the number of bytes, which is smaller only at the end of the
   * file.
   */
  read(into: Uint8Array, position: number): Promise<number>;
}

/** A page is always within a single block, because both sizes are powers of two. */
const BLOCK_BYTES = 256 * 1024;
const MAX_BLOCKS = 8;

/**
 * Reads a file in large blocks and caches a few of them, because most pages are read in their order. Several reads may
 * run at the same time. A read rejects with BoltError if the file is too short.
 */
export class PageFile {
  readonly size: number;
  readonly #file: BoltFile;
  /** The least recently used block is first. */
  readonly #blocks = new Map<number, Promise<Buffer>>();
  /** The last block that was read ahead. */
  #ahead = -1;

  constructor(file: BoltFile, size: number) {
    this.#file = file;
    this.size = size;
  }

  /** Returns a view that may keep a whole block in memory. For short use. */
  async view(position: number, bytes: number): Promise<Buffer> {
    const offset = position % BLOCK_BYTES;
    if (offset + bytes > BLOCK_BYTES) return this.read(position, bytes);
    const block = await this.#block(Math.floor(position / BLOCK_BYTES));
    if (offset + bytes > block.length) throw this.#ended(position);
    return block.subarray(offset, offset + bytes);
  }

  /** Returns a copy. For long use. */
  async read(position: number, bytes: number): Promise<Buffer> {
    const into = Buffer.allocUnsafeSlow(bytes);
    if (bytes >= BLOCK_BYTES) await this.#fill(into, position);
    else await this.#assemble(into, position);
    return into;
  }

  async #assemble(into: Buffer, position: number): Promise<void> {
    for (let done = 0; done < into.length; ) {
      const at = position + done;
      const copied = (await this.#block(Math.floor(at / BLOCK_BYTES))).copy(into, done, at % BLOCK_BYTES);
      if (copied === 0) throw this.#ended(at);
      done += copied;
    }
  }

  #block(number: number): Promise<Buffer> {
    const found = this.#blocks.get(number);
    this.#blocks.delete(number);
    const block = found ?? this.#load(number);
    this.#keep(number, block);
    const isInOrder = number === this.#ahead || (found === undefined && this.#blocks.has(number - 1));
    if (isInOrder) this.#readAhead(number + 1);
    return block;
  }

  #keep(number: number, block: Promise<Buffer>): void {
    this.#blocks.set(number, block);
    for (const oldest of this.#blocks.keys()) {
      if (this.#blocks.size <= MAX_BLOCKS) break;
      this.#blocks.delete(oldest);
    }
  }

  #readAhead(number: number): void {
    this.#ahead = number;
    if (number * BLOCK_BYTES >= this.size || this.#blocks.has(number)) return;
    const block = this.#load(number);
    // A caller that needs the block gets the error, or reads it again.
    block.catch(() => undefined);
    this.#keep(number, block);
  }

  async #load(number: number): Promise<Buffer> {
    try {
      const start = number * BLOCK_BYTES;
      const block = Buffer.allocUnsafeSlow(Math.max(0, Math.min(BLOCK_BYTES, this.size - start)));
      await this.#fill(block, start);
      return block;
    } catch (error) {
      this.#blocks.delete(number);
      throw error;
    }
  }

  async #fill(into: Buffer, position: number): Promise<void> {
    const read = await this.#file.read(into, position);
    if (read < into.length) throw this.#ended(position + read);
  }

  #ended(at: number): BoltError {
    return new BoltError(
      `the database file has at most ${at} bytes now, but had ${this.size} when it was opened: make sure that nothing writes ` +
        "to it, or use another copy",
    );
  }
}
