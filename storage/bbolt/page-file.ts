import type { DiskFile } from "../disk/disk.ts";
import { BoltError } from "./format.ts";

export type BoltFile = Pick<DiskFile, "size" | "read">;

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
  readonly #blocks = new LruCache<Promise<Buffer>>(MAX_BLOCKS);
  /** The last block that was read ahead. */
  #ahead = -1;

  constructor(file: BoltFile, size: number) {
    this.#file = file;
    this.size = size;
  }

  /** Returns a view of a cached block. The caller should not keep it, because it retains the whole block. */
  async view(position: number, bytes: number): Promise<Buffer> {
    const offset = position % BLOCK_BYTES;
    if (offset + bytes > BLOCK_BYTES) return this.read(position, bytes);
    const block = await this.#block(Math.floor(position / BLOCK_BYTES));
    if (offset + bytes > block.length) throw this.#ended(position);
    return block.subarray(offset, offset + bytes);
  }

  /** Reads into new memory, without the cache. */
  async read(position: number, bytes: number): Promise<Buffer> {
    const into = Buffer.allocUnsafeSlow(bytes);
    const read = await this.#file.read(into, position);
    if (read < bytes) throw this.#ended(position + read);
    return into;
  }

  #block(number: number): Promise<Buffer> {
    const found = this.#blocks.get(number);
    const block = found ?? this.#load(number);
    const isInOrder = number === this.#ahead || (found === undefined && this.#blocks.has(number - 1));
    if (isInOrder) this.#readAhead(number + 1);
    return block;
  }

  #readAhead(number: number): void {
    this.#ahead = number;
    if (number * BLOCK_BYTES < this.size && !this.#blocks.has(number)) void this.#load(number);
  }

  #load(number: number): Promise<Buffer> {
    const start = number * BLOCK_BYTES;
    const block = this.read(start, Math.max(0, Math.min(BLOCK_BYTES, this.size - start)));
    this.#blocks.set(number, block);
    // Callers that wait for the block get the error. Later ones read it again.
    block.catch(() => this.#blocks.delete(number));
    return block;
  }

  #ended(at: number): BoltError {
    return new BoltError(
      `the database file has at most ${at} bytes now, but had ${this.size} when it was opened: make sure that nothing writes ` +
        "to it, or use another copy",
    );
  }
}

/** A map that deletes its least recently used entry when it is full. */
export class LruCache<Value> extends Map<number, Value> {
  readonly #limit: number;

  constructor(limit: number) {
    super();
    this.#limit = limit;
  }

  override get(key: number): Value | undefined {
    const value = super.get(key);
    if (value !== undefined) this.set(key, value);
    return value;
  }

  override set(key: number, value: Value): this {
    this.delete(key);
    if (this.size === this.#limit) this.delete(this.keys().next().value as number);
    return super.set(key, value);
  }
}
