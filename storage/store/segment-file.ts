import { must } from "../../raft/assert.ts";
import type { ChunkReader } from "../chunk-reader.ts";
import type { Disk, DiskFile } from "../disk/disk.ts";
import {
  blockBytesAt,
  checksumOf,
  directoryBytesOf,
  encodeBlock,
  HEADER_BYTES,
  isIntact,
  maxBlockBytes,
  readDirectory,
  valuesOf,
} from "./block.ts";
import { DamageError } from "./errors.ts";
import { Column, type RowIndex } from "./row-index.ts";

export interface FileSettings {
  readonly disk: Disk;
  readonly directory: string;
  /** A block ends with the row that brings its values to this size. A read of one row reads its whole block. */
  readonly blockBytes: number;
  /** Bytes that are encoded between two writes. This takes half a millisecond. */
  readonly writeBytes: number;
  /** See `encodeBlock`. */
  readonly minSaving: number;
}

/** Called when the index has the rows of the block, from `firstRow` on. */
export type BlockCheck = (block: Buffer, firstRow: number) => boolean;

/** A block of another member may have this size, also uncompressed. It is in memory as a whole, and is checked in one turn. */
export const MAX_RECEIVED_BYTES = 16 << 20;
/** Enough for a block of 4 KiB whose rows have one byte each. */
const MAX_RECEIVED_DIRECTORY_BYTES = 128 << 10;

const SCAN_BYTES = 1 << 20;
/** After this many incompressible blocks, only one in this many is tried. That saves a third of the time of a write. */
const UNCOMPRESSED_RUN = 16;

/** Holds the last block that was read synchronously, because the next row is often in it too. */
const last = { bytes: Buffer.allocUnsafeSlow(64 << 10), file: 0, block: -1, values: Buffer.alloc(0) as Buffer };
let files = 0;

/** The file of a segment, and where its blocks are. It has the values of the first `rows` rows of the index. */
export class SegmentFile {
  readonly name: string;
  /** Depends on all blocks, so that a file of another store or of another time is not mistaken for this one. */
  checksum = 0;
  readonly #id = ++files;
  readonly #settings: FileSettings;
  readonly #index: RowIndex;
  /** The first row and the offset of each block. Both have one more element, for the next block. */
  readonly #firstRows = new Column();
  readonly #offsets = new Column();
  /** Undefined until the first write of a new segment. */
  #file: DiskFile | undefined;
  #uncompressed = 0;

  constructor(settings: FileSettings, name: string, index: RowIndex) {
    this.#settings = settings;
    this.name = name;
    this.#index = index;
    this.#firstRows.push(0);
    this.#offsets.push(0);
  }

  get rows(): number {
    return this.#firstRows.last;
  }

  get bytes(): number {
    return this.#offsets.last;
  }

  get #path(): string {
    return `${this.#settings.directory}/${this.name}`;
  }

  /**
   * Checks the first `bytes` of an existing file, and adds their rows to the index. Bytes that a crash has left after them
   * are overwritten later. Rejects with DamageError.
   */
  async open(bytes: number, checksum: number): Promise<void> {
    const file = await this.#settings.disk.open(this.#path);
    if (file === undefined) throw new DamageError(`${this.name}: the file is missing`);
    this.#file = file;
    await this.#scanAll(bytes, checksum, (into, position) => file.read(into, position));
  }

  /** Like `open`, for a new file with the next `bytes` of `input`. It is not synced. */
  async receive(input: ChunkReader, bytes: number, checksum: number, isValid: BlockCheck): Promise<void> {
    const file = await this.#settings.disk.create(this.#path);
    this.#file = file;
    const copy = async (into: Buffer, position: number): Promise<number> => {
      if (into.length > MAX_RECEIVED_BYTES) throw this.#invalid();
      const read = await input.read(into);
      await file.write(into.subarray(0, read), position);
      return read;
    };
    await this.#scanAll(bytes, checksum, copy, isValid);
  }

  /** Gets each byte once from `read`, in their order. */
  async #scanAll(
    bytes: number,
    checksum: number,
    read: (into: Buffer, position: number) => Promise<number>,
    isValid?: BlockCheck,
  ): Promise<void> {
    let memory = Buffer.allocUnsafeSlow(Math.min(SCAN_BYTES, bytes));
    for (let kept = 0; this.bytes < bytes; ) {
      const wanted = memory.subarray(0, bytes - this.bytes);
      const end = this.bytes + kept + (await read(wanted.subarray(kept), this.bytes + kept));
      if (end < this.bytes + wanted.length) throw new DamageError(`${this.name} ends at offset ${end}, not ${bytes}`);
      const scanned = this.#scan(wanted, isValid);
      if (scanned === 0) {
        const blockBytes = wanted.length < HEADER_BYTES ? Number.POSITIVE_INFINITY : blockBytesAt(wanted, 0);
        if (blockBytes > bytes - this.bytes) throw this.#damageAt(this.bytes);
        memory = Buffer.allocUnsafeSlow(blockBytes);
      }
      kept = wanted.copy(memory, 0, scanned);
    }
    if (this.checksum !== checksum) throw new DamageError(`${this.name} is not the file that this store has written`);
  }

  /** Adds the whole blocks at the start of `bytes`, and returns their size. */
  #scan(bytes: Buffer, isValid: BlockCheck | undefined): number {
    const index = this.#index;
    const onRow = (main: number, change: number, length: number): void => {
      if (!index.fits(main, length)) throw this.#invalid();
      index.add(main, change, length);
    };
    let at = 0;
    while (at + HEADER_BYTES <= bytes.length && at + blockBytesAt(bytes, at) <= bytes.length) {
      const block = bytes.subarray(at, at + blockBytesAt(bytes, at));
      if (!isIntact(block)) throw this.#damageAt(this.bytes);
      if (isValid !== undefined && directoryBytesOf(block) > MAX_RECEIVED_DIRECTORY_BYTES) throw this.#invalid();
      readDirectory(block, onRow);
      if (isValid?.(block, this.rows) === false) throw this.#invalid();
      this.#add(block, index.count);
      at += block.length;
    }
    return at;
  }

  #add(block: Buffer, endRow: number): void {
    this.#firstRows.push(endRow);
    this.#offsets.push(this.bytes + block.length);
    this.checksum = (Math.imul(this.checksum, 31) + checksumOf(block)) >>> 0;
  }

  #invalid(): DamageError {
    return new DamageError(`${this.name} has an invalid block at offset ${this.bytes}`);
  }

  #damageAt(offset: number): DamageError {
    return new DamageError(`${this.name} has a wrong checksum at offset ${offset}`);
  }

  /** Writes the rows up to `to` - 1. `between` returns the values of the rows `from` to `to` - 1. */
  async append(to: number, between: (from: number, to: number) => Buffer): Promise<void> {
    const { disk, blockBytes, writeBytes } = this.#settings;
    const index = this.#index;
    // A row of this size has its own block, so that a read of a small row does not read it.
    const largeBytes = 4 * blockBytes;
    this.#file ??= await disk.create(this.#path);
    let memory = Buffer.alloc(0);
    while (this.rows < to) {
      const blocks: [block: Buffer, endRow: number][] = [];
      let used = 0;
      for (let from = this.rows, end = from; from < to && used < writeBytes; from = end) {
        end++;
        while (end < to && index.start(end) - index.start(from) < blockBytes && index.length(end) < largeBytes) end++;
        const values = between(from, end);
        const needed = maxBlockBytes(values.length, end - from);
        if (used + needed > memory.length) {
          if (used > 0) break;
          memory = Buffer.allocUnsafeSlow(Math.max(needed, Math.min(writeBytes, 2 * between(from, to).length)));
        }
        const block = this.#encode(memory.subarray(used), values, from, end);
        blocks.push([block, end]);
        used += block.length;
      }
      await this.#file.write(memory.subarray(0, used), this.bytes);
      // Only now may these rows be read from the file.
      for (const [block, endRow] of blocks) this.#add(block, endRow);
    }
  }

  #encode(out: Buffer, values: Buffer, from: number, to: number): Buffer {
    const { minSaving } = this.#settings;
    const isTried =
      minSaving === 0 || this.#uncompressed < UNCOMPRESSED_RUN || this.#uncompressed % UNCOMPRESSED_RUN === 0;
    const block = encodeBlock(out, values, this.#index, from, to, isTried ? minSaving : 1);
    this.#uncompressed = block.length > values.length ? this.#uncompressed + 1 : 0;
    return block;
  }

  sync(): Promise<void> {
    return this.#opened.sync();
  }

  get #opened(): DiskFile {
    return must(this.#file, "a segment was used before its first write");
  }

  /** Blocks the event loop. The result is only valid until the next call for any file. Throws DamageError. */
  valueNow(row: number): Buffer {
    const firstRows = this.#firstRows;
    if (last.file !== this.#id || row < firstRows.at(last.block) || row >= firstRows.at(last.block + 1)) {
      const block = firstRows.floor(row);
      const offset = this.#offsets.at(block);
      const length = this.#offsets.at(block + 1) - offset;
      const bytes = length > last.bytes.length ? Buffer.allocUnsafeSlow(length) : last.bytes.subarray(0, length);
      last.file = 0;
      last.values = this.#checkedValues(block, bytes, this.#opened.readNow(bytes, offset));
      last.file = this.#id;
      last.block = block;
    }
    return this.#valueIn(last.values, last.block, row);
  }

  /** Returns the values of these rows, which must ascend. Also reads the rows between them. Rejects with DamageError. */
  async values(rows: readonly number[]): Promise<Buffer[]> {
    const offsets = this.#offsets;
    let block = this.#firstRows.floor(rows[0] as number);
    const start = offsets.at(block);
    const bytes = Buffer.allocUnsafeSlow(offsets.at(this.#firstRows.floor(rows.at(-1) as number) + 1) - start);
    const end = start + (await this.#opened.read(bytes, start));
    let values: Buffer | undefined;
    return rows.map((row) => {
      for (; row >= this.#firstRows.at(block + 1); block++) values = undefined;
      const offset = offsets.at(block);
      values ??= this.#checkedValues(
        block,
        bytes.subarray(offset - start, offsets.at(block + 1) - start),
        end - offset,
      );
      return this.#valueIn(values, block, row);
    });
  }

  /** Yields the blocks in the first `bytes` of the file, about `writeBytes` at a time. Rejects with DamageError. */
  async *blocks(bytes: number): AsyncGenerator<Buffer, void, undefined> {
    const offsets = this.#offsets;
    for (let block = 0, start = 0; start < bytes; start = offsets.at(block)) {
      const end = Math.max(block + 1, offsets.floor(Math.min(bytes, start + this.#settings.writeBytes)));
      const chunk = Buffer.allocUnsafeSlow(offsets.at(end) - start);
      const read = await this.#opened.read(chunk, start);
      for (; block < end; block++) {
        const at = offsets.at(block) - start;
        this.#check(block, chunk.subarray(at, offsets.at(block + 1) - start), read - at);
      }
      yield chunk;
    }
  }

  #check(block: number, bytes: Buffer, readBytes: number): void {
    if (readBytes < bytes.length || !isIntact(bytes)) throw this.#damageAt(this.#offsets.at(block));
  }

  #checkedValues(block: number, bytes: Buffer, readBytes: number): Buffer {
    this.#check(block, bytes, readBytes);
    const index = this.#index;
    return valuesOf(bytes, index.start(this.#firstRows.at(block + 1)) - index.start(this.#firstRows.at(block)));
  }

  #valueIn(values: Buffer, block: number, row: number): Buffer {
    const index = this.#index;
    const base = index.start(this.#firstRows.at(block));
    return values.subarray(index.start(row) - base, index.start(row + 1) - base);
  }

  async close(): Promise<void> {
    await this.#file?.close();
  }

  async remove(): Promise<void> {
    if (this.#file === undefined) return;
    await this.close();
    await this.#settings.disk.remove(this.#path);
  }
}
