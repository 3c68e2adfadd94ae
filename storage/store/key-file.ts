/**
 * The key file of a segment describes its first blocks without their values. A start and a hash of a large store read it instead of
 * these blocks. It is never synced, because the segment has all that it lacks. README.md describes the format.
 */
import { Reader, sizeUint, writeUint } from "../../proto/codec.ts";
import { ChunkReader } from "../chunk-reader.ts";
import { crc32c } from "../crc32c.ts";
import type { Disk, ReadableFile } from "../disk/disk.ts";
import { closing } from "../disk/files.ts";
import { readIfReadable } from "../disk/unreadable.ts";
import { ignoring } from "../is-error.ts";
import { valueFieldOf } from "../mvcc/stored-pair.ts";
import { copy } from "../short-copy.ts";
import { blockBytesAt, checksumOfRow, copyOutline, directoryBytesOf, HEADER_BYTES } from "./block.ts";

/** A checksum, the size of the part, and the offsets at which its blocks begin and end. */
const PART_HEAD_BYTES = 16;
/** The rows of this many bytes are indexed or hashed in one turn of the event loop. */
const PART_BYTES = 32 << 10;
const READ_BYTES = 256 << 10;
const QUEUED_BYTES = 1 << 20;
const NUMBER_BYTES = 4;

export function keyNameOf(segmentName: string): string {
  return segmentName.replace(/\.seg$/, ".key");
}

/** The name of the key file after damage was found in its segment. Only a restore reads it, to name the keys of lost rows. */
export function asideNameOf(segmentName: string): string {
  return `${keyNameOf(segmentName)}.old`;
}

export class KeyFile {
  /** Whether the disk may have the file, and one that was set aside. */
  mayExist = false;
  mayBeAside = false;
  /** After an error or damage, no more blocks are added. */
  isAbandoned = false;
  /** The offset in the segment of the next block to add. */
  covered = 0;
  readonly #disk: Disk;
  readonly #path: string;
  readonly #onError: ((error: unknown) => void) | undefined;
  /** The size of the parts that are written or being written, and the end of their blocks. */
  #written = { bytes: 0, covered: 0 };
  #pending: Buffer[] = [];
  #pendingBytes = 0;
  #queuedBytes = 0;
  /** Each change waits for the one before it. Never rejects. */
  #last = Promise.resolve();

  constructor(disk: Disk, segmentPath: string, onError: ((error: unknown) => void) | undefined) {
    this.#disk = disk;
    this.#path = keyNameOf(segmentPath);
    this.#onError = onError;
  }

  get bytes(): number {
    return this.#written.bytes + this.#pendingBytes;
  }

  /** The caller should then wait for `settled`. */
  get isCongested(): boolean {
    return this.#queuedBytes > QUEUED_BYTES;
  }

  /** Resolves when all writes have ended. */
  get settled(): Promise<void> {
    return this.#last;
  }

  /**
   * Calls `onBlock` for the blocks of the intact parts that end within `segmentBytes`, with the position of each header, which its
   * directory follows. New blocks are added after them.
   */
  async open(segmentBytes: number, onBlock: (bytes: Buffer, at: number) => void): Promise<void> {
    for await (const part of this.#parts(Number.POSITIVE_INFINITY)) {
      if (endOf(part) > segmentBytes) return;
      visitEntries(part, (at) => onBlock(part, at));
      this.#continueAfter(this.#written.bytes + part.length, endOf(part));
    }
  }

  /** Yields the parts with the first rows, for `visitStubs`. The file continues anew at a damaged part. */
  async *parts(): AsyncGenerator<Buffer, void, undefined> {
    const { bytes } = this.#written;
    if (bytes === 0) return;
    await this.#last;
    let [read, covered] = [0, 0];
    for await (const part of this.#parts(bytes)) {
      yield part;
      [read, covered] = [read + part.length, endOf(part)];
    }
    if (read < Math.min(bytes, this.#written.bytes)) this.#continueAfter(read, covered);
  }

  #continueAfter(bytes: number, covered: number): void {
    this.#written = { bytes, covered };
    this.covered = covered;
    this.#pending = [];
    this.#pendingBytes = 0;
  }

  /** Ends at the first part that is damaged or cannot be read. */
  async *#parts(maxBytes: number): AsyncGenerator<Buffer, void, undefined> {
    let file: ReadableFile | undefined;
    try {
      file = this.isAbandoned ? undefined : await this.#disk.open(this.#path);
      if (file === undefined) return;
      let left = Math.min(maxBytes, await file.size());
      const input = new ChunkReader(chunksOf(file));
      const head = Buffer.alloc(PART_HEAD_BYTES);
      for (let covered = 0; (await input.read(head)) === head.length; covered = endOf(head)) {
        const bytes = head.readUInt32LE(4);
        if (bytes <= head.length || bytes > left || head.readUInt32LE(8) !== covered) return;
        const part = Buffer.allocUnsafe(bytes);
        const read = await input.read(part.subarray(head.copy(part)));
        if (head.length + read < bytes || crc32c(part.subarray(4)) !== part.readUInt32LE(0)) return;
        yield part;
        left -= bytes;
      }
    } catch (error) {
      // The caller reads the segment instead.
      this.#onError?.(error);
    } finally {
      await file?.close();
    }
  }

  /** Adds the intact block at the offset `covered`, which has these rows. */
  add(block: Buffer, rows: readonly Buffer[]): void {
    const entry = entryOf(block, rows);
    this.#pending.push(entry);
    this.#pendingBytes += entry.length;
    this.covered += block.length;
    if (this.#pendingBytes >= PART_BYTES) this.write();
  }

  /** Starts to write the added blocks as one part. */
  write(): void {
    if (this.#pending.length === 0) return;
    const { bytes: at, covered: from } = this.#written;
    const part = Buffer.concat([Buffer.alloc(PART_HEAD_BYTES), ...this.#pending]);
    for (const [i, number] of [part.length, from, this.covered].entries()) part.writeUInt32LE(number, 4 + 4 * i);
    part.writeUInt32LE(crc32c(part.subarray(4)), 0);
    this.#continueAfter(at + part.length, this.covered);
    this.mayExist = true;
    this.#queuedBytes += part.length;
    this.#inTurn(async () => {
      if (this.isAbandoned) return;
      const file = (await this.#disk.open(this.#path)) ?? (await this.#disk.create(this.#path));
      await closing(file, async () => (this.isAbandoned ? undefined : await file.write(part, at)));
      this.#queuedBytes -= part.length;
    });
  }

  /** Starts to remove the file for good. It does not wait for a write, because the process may be about to exit. */
  remove(): void {
    this.#abandon(() => this.#unlink());
    if (this.mayBeAside) this.#inTurn(() => ignoring(["ENOENT"], this.#disk.remove(asideNameOf(this.#path))));
  }

  /** Like `remove`, but keeps the content under another name. */
  setAside(): void {
    this.mayBeAside ||= this.mayExist;
    this.#abandon(async () => await this.#disk.rename(this.#path, asideNameOf(this.#path)));
  }

  #abandon(takeAway: () => Promise<void>): void {
    this.isAbandoned = true;
    if (!this.mayExist) return;
    this.mayExist = false;
    const atOnce = Promise.allSettled([takeAway()]);
    // A write may still create it. This also reports an error.
    this.#inTurn(() => atOnce.then(() => this.#unlink()));
  }

  async #unlink(): Promise<void> {
    await ignoring(["ENOENT"], this.#disk.remove(this.#path));
  }

  #inTurn(change: () => Promise<void>): void {
    this.#last = this.#last.then(change).catch(async (error: unknown) => {
      this.isAbandoned = true;
      this.#onError?.(error);
      // A full disk needs the room.
      await Promise.allSettled([this.#unlink()]);
    });
  }
}

function endOf(part: Buffer): number {
  return part.readUInt32LE(12);
}

/** Ends at the first unreadable sector. */
async function* chunksOf(file: ReadableFile): AsyncGenerator<Buffer, void, undefined> {
  for (let at = 0; ; at += READ_BYTES) {
    const chunk = Buffer.allocUnsafeSlow(READ_BYTES);
    const read = await readIfReadable(file, chunk, at);
    if (!read) return;
    yield chunk.subarray(0, read);
    if (read < READ_BYTES) return;
  }
}

function entryOf(block: Buffer, rows: readonly Buffer[]): Buffer {
  const values = rows.map(valueFieldOf);
  let size = HEADER_BYTES + directoryBytesOf(block) + NUMBER_BYTES;
  for (const [i, { from, to }] of values.entries()) {
    const stubBytes = (rows[i] as Buffer).length - (to - from);
    size += NUMBER_BYTES + sizeUint(stubBytes) + stubBytes;
  }
  const entry = Buffer.allocUnsafe(size);
  const first = copyOutline(block, 0, entry, 0) + NUMBER_BYTES;
  let at = entry.writeUInt32LE(size - first, first - NUMBER_BYTES);
  for (const [i, { from, to }] of values.entries()) {
    const row = rows[i] as Buffer;
    at = writeUint(row.length - (to - from), entry, entry.writeUInt32LE(checksumOfRow(block, row, rows.length), at));
    at = copy(row, to, row.length - to, entry, copy(row, 0, from, entry, at));
  }
  return entry;
}

/** Calls `onEntry` with the positions of each block's header, of the end of its directory, and of the end of its stubs. */
function visitEntries(part: Buffer, onEntry: (at: number, directoryEnd: number, end: number) => void): void {
  for (let at = PART_HEAD_BYTES; at < part.length; ) {
    const directoryEnd = at + HEADER_BYTES + directoryBytesOf(part, at);
    const end = directoryEnd + NUMBER_BYTES + part.readUInt32LE(directoryEnd);
    onEntry(at, directoryEnd, end);
    at = end;
  }
}

/** A block as the key file describes it. Each stub is a row without its value. */
export interface KeyedBlock {
  readonly offset: number;
  /** The header and the directory. */
  readonly outline: Buffer;
  readonly stubs: readonly Buffer[];
}

/** Yields the blocks in the intact parts at the start of the key file with this path. */
export async function* keyedBlocks(disk: Disk, path: string): AsyncGenerator<KeyedBlock, undefined, undefined> {
  const file = new KeyFile(disk, path, undefined);
  await file.open(Number.POSITIVE_INFINITY, () => undefined);
  let offset = 0;
  for await (const part of file.parts()) {
    const blocks: KeyedBlock[] = [];
    const reader = new Reader(part);
    visitEntries(part, (at, directoryEnd, end) => {
      const stubs: Buffer[] = [];
      visitStubsBetween(part, reader, directoryEnd, end, (from, to) => stubs.push(part.subarray(from, to)));
      blocks.push({ offset, outline: part.subarray(at, directoryEnd), stubs });
      offset += blockBytesAt(part, at);
    });
    yield* blocks;
  }
  return undefined;
}

type OnStub = (from: number, to: number, checksum: number) => void;

/** Calls `onStub` for each row of a part: with the position of its pair, which lacks the value, and the CRC-32C of the whole row. */
export function visitStubs(part: Buffer, onStub: OnStub): void {
  const reader = new Reader(part);
  visitEntries(part, (_, directoryEnd, end) => visitStubsBetween(part, reader, directoryEnd, end, onStub));
}

function visitStubsBetween(part: Buffer, reader: Reader, directoryEnd: number, end: number, onStub: OnStub): void {
  for (let at = directoryEnd + NUMBER_BYTES; at < end; ) {
    const checksum = part.readUInt32LE(at);
    reader.position = at + NUMBER_BYTES;
    at = reader.limit();
    onStub(reader.position, at, checksum);
  }
}
