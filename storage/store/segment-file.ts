import { assert, must } from "../../raft/assert.ts";
import type { ChunkReader } from "../chunk-reader.ts";
import { type Disk, type DiskFile, type ReadableFile, type WriteRepeater, writeOnce } from "../disk/disk.ts";
import { isUnreadable, readIfReadable } from "../disk/unreadable.ts";
import { ignoring } from "../is-error.ts";
import {
  blockBytesAt,
  checksumOf,
  directoryAt,
  directoryBytesOf,
  HEADER_BYTES,
  isIntact,
  joinedValuesOf,
  maxBlockBytes,
  mayHaveChecksum,
  readDirectory,
  valuesOf,
} from "./block.ts";
import { BlockEncoder } from "./block-encoder.ts";
import { BlockIndex } from "./block-index.ts";
import { checksumError, invalidError, missingError, SCAN_BYTES, scanBlocks, unreadableError } from "./block-scan.ts";
import { DamageError } from "./errors.ts";
import { IndexFile } from "./index-file.ts";
import { KeyFile } from "./key-file.ts";
import { type RecentBlock, RecentBlocks } from "./recent-blocks.ts";
import type { RowIndex } from "./row-index.ts";

export interface FileSettings {
  readonly disk: Disk;
  readonly directory: string;
  /** A block ends with the row that brings its values to this size. A read of one row reads its whole block. */
  readonly blockBytes: number;
  /** Bytes that are encoded between two writes. This takes half a millisecond. */
  readonly writeBytes: number;
  /** See `encodeBlock`. */
  readonly minSaving: number;
  /** A segment whose rows have this size on average gets a key file. Default: none gets one. */
  readonly keyFileRowBytes?: number;
  /** Called if a key file cannot be read or written. The store works without it. */
  readonly onKeyFileError?: (error: unknown) => void;
  /** Runs the writes of a flush. Default: `writeOnce`. */
  readonly repeatWrite?: WriteRepeater;
  /** Called once for each damaged block. */
  readonly onDamage?: (description: string) => void;
}

/** A row of this size has its own block, so that a read of a small row does not read it. */
export const largeRowBytes = ({ blockBytes }: FileSettings): number => 4 * blockBytes;

/** Called when the index has the rows of the block, from `firstRow` on. Returns these rows, or undefined if it is invalid. */
export type BlockCheck = (block: Buffer, firstRow: number) => readonly Buffer[] | undefined;

/** A block of another member may have this size, also uncompressed. It is in memory as a whole, and is checked in one turn. */
export const MAX_RECEIVED_BYTES = 16 << 20;
/** Enough for a block of 4 KiB whose rows have one byte each. */
const MAX_RECEIVED_DIRECTORY_BYTES = 128 << 10;

/** The scrub copies up to this many damaged blocks of a file from the page cache into memory. */
const RESCUED_BLOCKS = 64;
/** A step through the whole file has the size of this many writes, because its system calls cost more than checking one. */
const STEP_WRITES = 4;
/** A key file ends at this share of its segment. With such long keys, it would save little. */
const KEY_FILE_SHARE = 1 / 4;

/** For the synchronous reads of all files. */
const recentBlocks = new RecentBlocks();
let files = 0;

/** The file of a segment, and where its blocks are. It has the values of the first `rows` rows of the index. */
export class SegmentFile {
  readonly name: string;
  /** Describes the damaged blocks that were found, by their numbers. */
  readonly damage = new Map<number, string>();
  readonly keyFile: KeyFile;
  /** Intact values for rows of damaged blocks. */
  readonly #copies = new Map<number, Buffer>();
  readonly #indexFile: IndexFile;
  readonly #id = ++files;
  readonly #settings: FileSettings;
  readonly #index: RowIndex;
  readonly #blocks = new BlockIndex();
  readonly #encoder: BlockEncoder;
  /** Undefined until the first write of a new segment, and if the file is missing. */
  #file: DiskFile | undefined;

  constructor(settings: FileSettings, name: string, index: RowIndex) {
    this.#settings = settings;
    this.name = name;
    this.#index = index;
    this.#encoder = new BlockEncoder(settings, index);
    this.#indexFile = new IndexFile(settings.disk, this.#path, settings.repeatWrite);
    this.keyFile = new KeyFile(settings.disk, this.#path, settings.onKeyFileError);
  }

  get rows(): number {
    return this.#blocks.rows;
  }

  blockOf(row: number): { readonly from: number; readonly to: number; readonly bytes: number } {
    return this.#blocks.around(row);
  }

  get bytes(): number {
    return this.#blocks.bytes;
  }

  get checksum(): number {
    return this.#blocks.checksum;
  }

  /** The checksum of the first block. */
  get id(): number {
    return this.#blocks.checksumOf(0);
  }

  checksumAt(bytes: number): number | undefined {
    return this.#blocks.checksumAt(bytes);
  }

  /** The size and the checksum that the file had with this many rows. */
  extentOf(rows: number): { readonly bytes: number; readonly checksum: number } {
    if (rows === this.rows) return { bytes: this.bytes, checksum: this.checksum };
    const block = this.#blocks.withRow(rows);
    assert(this.#blocks.firstRow(block) === rows, "no block ends with the last row of a state");
    const bytes = this.#blocks.offset(block);
    return { bytes, checksum: this.checksumAt(bytes) as number };
  }

  get #path(): string {
    return `${this.#settings.directory}/${this.name}`;
  }

  /**
   * Checks the first `bytes` of an existing file, and adds their rows to the index. Bytes that a crash has left after them
   * are overwritten later. Rejects with DamageError if a block is damaged, and the index file does not describe it.
   * With `usesKeyFile`, the blocks that the key file describes are not read. The error may then be that of an outdated key file.
   */
  async open(bytes: number, checksum: number, usesKeyFile = false): Promise<void> {
    this.#file = await this.#settings.disk.open(this.#path);
    if (usesKeyFile && this.#file !== undefined && (await this.#file.size()) >= bytes) {
      await this.keyFile.open(bytes, this.#addOutline);
    }
    while (this.bytes < bytes) {
      try {
        if (this.#file === undefined) throw missingError(this.name);
        const read = (into: Buffer, position: number) => readFrom(this.#file, into, position);
        await scanBlocks({ name: this.name, read, onBlock: this.#addScanned }, this.bytes, bytes);
      } catch (error) {
        const from = this.bytes;
        if (error instanceof DamageError) await this.#scanByIndexFile(Math.min(bytes, from + SCAN_BYTES), bytes);
        if (this.bytes === from) throw error;
      }
    }
    this.#checkIdentity(checksum);
  }

  /** Adds blocks one by one, also damaged ones, up to about the offset `until`. Ends early if the index file lacks one. */
  async #scanByIndexFile(until: number, fileBytes: number): Promise<void> {
    while (this.bytes < until && this.rows === this.#index.count) {
      const outline = await this.#indexFile.read(this.#blocks.entryOffset(this.#blocks.count));
      if (outline === undefined || this.bytes + blockBytesAt(outline, 0) > fileBytes) return;
      this.#addOutline(outline, 0);
      await this.#intactBlock(this.#file, this.#blocks.count - 1);
    }
  }

  /** Like `open`, but `input` has the blocks from the end of this file up to `bytes`. The file may be new, and is not synced. */
  async receive(input: ChunkReader, bytes: number, checksum: number, isValid: BlockCheck): Promise<void> {
    const file = this.#file ?? (await this.#settings.disk.create(this.#path));
    this.#file = file;
    let writing = Promise.resolve();
    const read = async (into: Buffer, position: number): Promise<number> => {
      if (into.length > MAX_RECEIVED_BYTES) throw invalidError(this.name, this.bytes);
      const size = await input.read(into);
      await writing;
      // During this write, its bytes are checked and the next ones arrive. The next `await writing` reports an error.
      writing = file.write(into.subarray(0, size), position);
      writing.catch(() => undefined);
      return size;
    };
    const onBlock = (block: Buffer): void => {
      if (directoryBytesOf(block) > MAX_RECEIVED_DIRECTORY_BYTES) throw invalidError(this.name, this.bytes);
      readDirectory(block, this.#addRow, directoryAt(block));
      const rows = isValid(block, this.rows);
      if (rows === undefined) throw invalidError(this.name, this.bytes);
      if (this.#isNextOfKeyFile(this.bytes)) this.keyFile.add(block, rows);
      this.#blocks.add(block, this.#index.count);
    };
    const onBlocks = (blocks: Buffer): Promise<void> => this.#addToIndexFile(blocks, this.bytes - blocks.length);
    // A failed write comes before an error of the input, because nothing may be continued after it.
    await scanBlocks({ name: this.name, read, onBlock, onBlocks }, this.bytes, bytes).finally(() => writing);
    this.#checkIdentity(checksum);
  }

  /** Adds the blocks at this offset to the index file, and waits if the key file lags. */
  async #addToIndexFile(blocks: Buffer, offset: number): Promise<void> {
    await this.#indexFile.append(blocks, this.#blocks.entryOffset(this.#blocks.withOffset(offset)));
    if (this.keyFile.isCongested) await this.keyFile.settled;
  }

  #checkIdentity(checksum: number): void {
    if (this.checksum !== checksum) throw new DamageError(`${this.name} is not the file that this store has written`);
  }

  readonly #addRow = (main: number, change: number, length: number): void => {
    if (!this.#index.fits(main, length)) throw invalidError(this.name, this.bytes);
    this.#index.add(main, change, length);
  };

  /** Adds a block from its header at the position `at`, and its directory. */
  readonly #addOutline = (bytes: Buffer, at: number, directory = at + HEADER_BYTES): void => {
    readDirectory(bytes, this.#addRow, directory, directory + directoryBytesOf(bytes, at));
    this.#blocks.add(bytes, this.#index.count, at);
  };

  readonly #addScanned = (block: Buffer): void => this.#addOutline(block, 0, directoryAt(block));

  /** Writes the rows up to `to` - 1. `between` returns the values of a block with the rows `from` to `to` - 1. */
  async append(to: number, between: (from: number, to: number) => Buffer): Promise<void> {
    const { disk, blockBytes, writeBytes, repeatWrite = writeOnce } = this.#settings;
    const index = this.#index;
    const largeBytes = largeRowBytes(this.#settings);
    this.#file ??= await repeatWrite(() => disk.create(this.#path));
    const file = this.#file;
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
          const restBytes = index.start(to) - index.start(from);
          memory = Buffer.allocUnsafeSlow(Math.max(needed, Math.min(writeBytes, 2 * restBytes)));
        }
        const block = this.#encoder.encode(memory.subarray(used), values, from, end);
        blocks.push([block, end]);
        if (this.#isNextOfKeyFile(this.bytes + used)) this.keyFile.add(block, index.split(values, from, end));
        used += block.length;
      }
      await repeatWrite(() => file.write(memory.subarray(0, used), this.bytes));
      await this.#addToIndexFile(memory.subarray(0, used), this.bytes);
      // Only now may these rows be read from the file.
      for (const [block, endRow] of blocks) this.#blocks.add(block, endRow);
    }
  }

  #isNextOfKeyFile(offset: number): boolean {
    const { keyFile } = this;
    const { valueBytes, count } = this.#index;
    const hasLargeRows = valueBytes >= count * (this.#settings.keyFileRowBytes ?? Number.POSITIVE_INFINITY);
    return (
      keyFile.covered === offset &&
      hasLargeRows &&
      !keyFile.isAbandoned &&
      keyFile.bytes <= KEY_FILE_SHARE * offset + 1_024
    );
  }

  /** As for a segment of an earlier version, or one whose first rows were small. */
  get isKeyFileBehind(): boolean {
    return this.keyFile.covered < this.bytes && this.#isNextOfKeyFile(this.keyFile.covered);
  }

  /** Adds some blocks to a key file that is behind. */
  async extendKeyFile(): Promise<void> {
    const first = this.#blocks.withOffset(this.keyFile.covered);
    const end = this.#blocks.stepEnd(first, STEP_WRITES * this.#settings.writeBytes);
    const { intact } = await this.#read(this.#file, first, end);
    for (let block = first; block < end && this.#isNextOfKeyFile(this.#blocks.offset(block)); block++) {
      const bytes = intact(block);
      if (bytes === undefined) return;
      const [from, to] = [this.#blocks.firstRow(block), this.#blocks.firstRow(block + 1)];
      this.keyFile.add(bytes, this.#index.split(this.#valuesOf(block, bytes), from, to));
    }
    if (!this.isKeyFileBehind) this.keyFile.write();
    await this.keyFile.settled;
  }

  async sync(): Promise<void> {
    this.keyFile.write();
    await must(this.#file, "a segment was synced before its first write").sync();
    await this.#indexFile.sync();
  }

  /** Blocks the event loop. The result is only valid until the next call for any file. Throws DamageError. */
  valueNow(row: number): Buffer {
    let recent = recentBlocks.find(this.#id, row);
    if (recent === undefined) {
      const copy = this.#copies.get(row);
      if (copy !== undefined) return copy;
      recent = this.#readNow(this.#blocks.withRow(row));
    }
    return this.#valueIn(recent.values, recent.block, row);
  }

  #readNow(block: number): RecentBlock {
    const blocks = this.#blocks;
    const offset = blocks.offset(block);
    const recent = recentBlocks.vacate();
    const bytes = recent.room(blocks.offset(block + 1) - offset);
    if (!this.#check(block, bytes, readNowFrom(this.#file, bytes, offset))) throw this.#damageOf(block);
    recent.values = this.#valuesOf(block, bytes);
    recent.file = this.#id;
    recent.block = block;
    recent.firstRow = blocks.firstRow(block);
    recent.endRow = blocks.firstRow(block + 1);
    return recent;
  }

  /** Returns the values of these rows, which must ascend. Also reads the rows between them. Rejects with DamageError. */
  async values(rows: readonly number[]): Promise<Buffer[]> {
    const blocks = this.#blocks;
    let block = blocks.withRow(rows[0] as number);
    const { intact } = await this.#read(this.#file, block, blocks.withRow(rows.at(-1) as number) + 1);
    let values: Buffer | undefined;
    return rows.map((row) => {
      for (; row >= blocks.firstRow(block + 1); block++) values = undefined;
      if (values === undefined) {
        const copy = this.#copies.get(row);
        if (copy !== undefined) return copy;
        const bytes = intact(block);
        if (bytes === undefined) throw this.#damageOf(block);
        values = this.#valuesOf(block, bytes);
      }
      return this.#valueIn(values, block, row);
    });
  }

  /**
   * Returns the values of all blocks with the rows `first` to `last`, after `room` free bytes. The values of `first` begin at
   * `start`. Undefined if one of the blocks is damaged.
   */
  async span(first: number, last: number, room: number): Promise<{ bytes: Buffer; start: number } | undefined> {
    const blocks = this.#blocks;
    const [from, end] = [blocks.withRow(first), blocks.withRow(last) + 1];
    const { intact } = await this.#read(this.#file, from, end);
    const checked: [block: Buffer, valueBytes: number][] = [];
    for (let block = from; block < end; block++) {
      const bytes = intact(block);
      if (bytes === undefined) return undefined;
      checked.push([bytes, this.#valueBytesOf(block)]);
    }
    const start = room + this.#index.start(first) - this.#index.start(blocks.firstRow(from));
    return { bytes: joinedValuesOf(checked, room), start };
  }

  /** Yields the blocks from one offset to another, some writes at a time. Rejects with DamageError. */
  async *blocks(from: number, bytes: number): AsyncGenerator<Buffer, void, undefined> {
    for (let block = this.#blocks.withOffset(from); this.#blocks.offset(block) < bytes; ) {
      const end = this.#blocks.stepEnd(block, STEP_WRITES * this.#settings.writeBytes, bytes);
      const { chunk, intact } = await this.#read(this.#file, block, end);
      for (; block < end; block++) if (intact(block) === undefined) throw this.#damageOf(block);
      yield chunk;
    }
  }

  /** Checks some blocks on the disk from the one at this offset on, and completes the index file. Returns their size. */
  async scrub(offset: number): Promise<number> {
    const first = this.#blocks.withOffset(offset);
    const end = this.#blocks.stepEnd(first, STEP_WRITES * this.#settings.writeBytes);
    const file = await this.#settings.disk.openUncached(this.#path);
    const { chunk, intact } = await this.#read(file ?? this.#file, first, end).finally(() => file?.close());
    let isWhole = true;
    for (let block = first; block < end; block++) {
      if (intact(block) !== undefined) continue;
      isWhole = false;
      // The page cache, or the open file, may still have what the disk has lost.
      const cached = this.damage.size <= RESCUED_BLOCKS ? await this.#intactBlock(this.#file, block) : undefined;
      const values = cached && this.#valuesOf(block, cached);
      if (values) for (const row of this.lostRows(block)) this.#copies.set(row, this.#valueIn(values, block, row));
    }
    if (isWhole && file !== undefined) await this.#indexFile.restore(chunk, this.#blocks.entryOffset(first));
    return chunk.length;
  }

  /** The rows of a damaged block of which there is no copy. */
  lostRows(block: number): number[] {
    const from = this.#blocks.firstRow(block);
    const rows = Array.from({ length: this.#blocks.firstRow(block + 1) - from }, (_, i) => from + i);
    return rows.filter((row) => !this.#copies.has(row));
  }

  /** See LostBlock.supply. The checksum can only be compared if the values are those of the whole block. */
  supply(block: number, rows: readonly number[], values: readonly Uint8Array[]): boolean {
    const index = this.#index;
    const [from, to] = [this.#blocks.firstRow(block), this.#blocks.firstRow(block + 1)];
    if (rows.some((row, i) => index.length(row) !== values[i]?.length)) return false;
    const checksum = this.#blocks.checksumOf(block);
    if (rows.length === to - from && !mayHaveChecksum(checksum, Buffer.concat(values), index, from, to)) return false;
    for (const [i, row] of rows.entries()) this.#copies.set(row, Buffer.from(values[i] as Uint8Array));
    return true;
  }

  /** Reads the blocks `first` to `end` - 1. `intact` checks one of them, and returns it unless it is damaged. */
  async #read(
    file: ReadableFile | undefined,
    first: number,
    end: number,
  ): Promise<{ readonly chunk: Buffer; readonly intact: (block: number) => Buffer | undefined }> {
    const start = this.#blocks.offset(first);
    const at = (block: number): number => this.#blocks.offset(block) - start;
    const chunk = Buffer.allocUnsafeSlow(at(end));
    const read = await readFrom(file, chunk, start);
    // An unreadable sector must not cost the blocks around it.
    const readOfEach: (number | undefined)[] = [];
    for (let block = first; read === undefined && end > first + 1 && block < end; block++) {
      readOfEach.push(await readFrom(file, chunk.subarray(at(block), at(block + 1)), start + at(block)));
    }
    const intact = (block: number): Buffer | undefined => {
      const bytes = chunk.subarray(at(block), at(block + 1));
      const readBytes = read === undefined ? readOfEach[block - first] : read - at(block);
      return this.#check(block, bytes, readBytes) ? bytes : undefined;
    };
    return { chunk, intact };
  }

  async #intactBlock(file: ReadableFile | undefined, block: number): Promise<Buffer | undefined> {
    return (await this.#read(file, block, block + 1)).intact(block);
  }

  /** Returns whether the block is intact, and notes it if not. `readBytes` is undefined if the disk could not read it. */
  #check(block: number, bytes: Buffer, readBytes: number | undefined): boolean {
    const isRead = readBytes !== undefined && readBytes >= bytes.length;
    if (isRead && isIntact(bytes) && checksumOf(bytes) === this.#blocks.checksumOf(block)) return true;
    if (this.damage.has(block)) return false;
    const { message } = this.#describe(this.#blocks.offset(block), bytes, readBytes);
    this.damage.set(block, message);
    // The next start must find the damage too.
    this.keyFile.setAside();
    this.#settings.onDamage?.(message);
    return false;
  }

  #describe(offset: number, bytes: Buffer, readBytes: number | undefined): DamageError {
    if (this.#file === undefined) return missingError(this.name);
    if (readBytes === undefined) return unreadableError(this.name, offset);
    if (readBytes >= bytes.length) return checksumError(this.name, offset);
    return new DamageError(`${this.name} ends at offset ${offset + readBytes}, within or before a block`);
  }

  #damageOf(block: number): DamageError {
    return new DamageError(this.damage.get(block));
  }

  #valuesOf(block: number, bytes: Buffer): Buffer {
    return valuesOf(bytes, this.#valueBytesOf(block));
  }

  #valueBytesOf(block: number): number {
    return this.#index.start(this.#blocks.firstRow(block + 1)) - this.#index.start(this.#blocks.firstRow(block));
  }

  #valueIn(values: Buffer, block: number, row: number): Buffer {
    const index = this.#index;
    const base = index.start(this.#blocks.firstRow(block));
    return values.subarray(index.start(row) - base, index.start(row + 1) - base);
  }

  async close(): Promise<void> {
    await this.keyFile.settled;
    await this.#file?.close();
  }

  async remove(): Promise<void> {
    this.keyFile.remove();
    await this.close();
    await ignoring(["ENOENT"], this.#settings.disk.remove(this.#path));
    await this.#indexFile.remove();
  }
}

/** A missing file reads like an empty one. Returns undefined if the disk cannot read the data. */
function readFrom(file: ReadableFile | undefined, into: Buffer, position: number): Promise<number | undefined> {
  return file === undefined ? Promise.resolve(0) : readIfReadable(file, into, position);
}

function readNowFrom(file: DiskFile | undefined, into: Buffer, position: number): number | undefined {
  try {
    return file?.readNow(into, position) ?? 0;
  } catch (error) {
    if (isUnreadable(error)) return undefined;
    throw error;
  }
}
