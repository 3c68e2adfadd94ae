/**
 * The index file of a segment has a copy of the header and the directory of each block. It says which revisions a damaged block had,
 * and where the next one begins. An intact segment does not need it. README.md describes the format.
 */
import { crc32c } from "../crc32c.ts";
import { type Disk, type ReadableFile, type WriteRepeater, writeOnce } from "../disk/disk.ts";
import { closing } from "../disk/files.ts";
import { isUnreadable, readIfReadable } from "../disk/unreadable.ts";
import { ignoring } from "../is-error.ts";
import { blockBytesAt, copyOutline, directoryBytesOf, HEADER_BYTES } from "./block.ts";

const CRC_BYTES = 4;
const HEAD_BYTES = CRC_BYTES + HEADER_BYTES;
/** Entries of new blocks wait in memory for the next sync, up to this size. */
const PENDING_BYTES = 1 << 20;

export function indexNameOf(segmentName: string): string {
  return segmentName.replace(/\.seg$/, ".idx");
}

/** The size of the entry for the block with the header at this position. */
export function entryBytesOf(header: Buffer, at = 0): number {
  return entryBytesFor(directoryBytesOf(header, at));
}

export function entryBytesFor(directoryBytes: number): number {
  return HEAD_BYTES + directoryBytes;
}

export class IndexFile {
  readonly #disk: Disk;
  readonly #path: string;
  readonly #repeatWrite: WriteRepeater;
  #pending: Buffer[] = [];
  #pendingAt = 0;
  /** A flush and the scrub may both have to create the file, so each change waits for the one before it. */
  #last: Promise<unknown> = Promise.resolve();

  constructor(disk: Disk, segmentPath: string, repeatWrite = writeOnce) {
    this.#disk = disk;
    this.#repeatWrite = repeatWrite;
    this.#path = indexNameOf(segmentPath);
  }

  /** Adds the entries of consecutive new blocks at this offset. They are durable after `sync`. */
  async append(blocks: Buffer, at: number): Promise<void> {
    if (this.#pending.length === 0) this.#pendingAt = at;
    this.#pending.push(entriesOf(blocks));
    if (at - this.#pendingAt >= PENDING_BYTES) await this.sync();
  }

  async sync(): Promise<void> {
    if (this.#pending.length === 0) return;
    try {
      await this.#write(Buffer.concat(this.#pending.splice(0)), this.#pendingAt);
    } catch (error) {
      if (!isUnreadable(error)) throw error;
      // A bad sector would fail each flush. The scrub writes the file anew.
      await this.remove();
    }
  }

  /** Writes the entries of consecutive intact blocks, unless the disk has them. */
  async restore(blocks: Buffer, at: number): Promise<void> {
    const entries = entriesOf(blocks);
    const found = Buffer.alloc(entries.length);
    const file = await this.#disk.openUncached(this.#path);
    const isLost = file && (await closing(file, () => readIfReadable(file, found, at))) === undefined;
    // A part of an unreadable sector cannot be written. The next pass restores the earlier entries.
    if (isLost) await this.remove();
    if (!found.equals(entries)) await this.#write(entries, at);
  }

  /** Returns the header and the directory in the entry at this offset, or undefined if it is missing or damaged. */
  async read(at: number): Promise<Buffer | undefined> {
    const file = await this.#disk.open(this.#path);
    return file && (await closing(file, () => readEntry(file, at)));
  }

  remove(): Promise<void> {
    return this.#inTurn(() => ignoring(["ENOENT"], this.#disk.remove(this.#path)));
  }

  #write(entries: Buffer, at: number): Promise<void> {
    return this.#inTurn(async () => {
      const open = async () => (await this.#disk.open(this.#path)) ?? (await this.#disk.create(this.#path));
      await closing(await this.#repeatWrite(open), async (file) => {
        await this.#repeatWrite(() => file.write(entries, at));
        await file.sync();
      });
    });
  }

  #inTurn(change: () => Promise<void>): Promise<void> {
    const changed = this.#last.then(change);
    this.#last = Promise.allSettled([changed]);
    return changed;
  }
}

function entriesOf(blocks: Buffer): Buffer {
  let size = 0;
  for (let block = 0; block < blocks.length; block += blockBytesAt(blocks, block)) size += entryBytesOf(blocks, block);
  const entries = Buffer.allocUnsafeSlow(size);
  for (let block = 0, at = 0; block < blocks.length; block += blockBytesAt(blocks, block)) {
    const end = copyOutline(blocks, block, entries, at + CRC_BYTES);
    entries.writeUInt32LE(crc32c(entries.subarray(at + CRC_BYTES, end)), at);
    at = end;
  }
  return entries;
}

async function readEntry(file: ReadableFile, at: number): Promise<Buffer | undefined> {
  const head = Buffer.alloc(HEAD_BYTES);
  if ((await readIfReadable(file, head, at)) !== HEAD_BYTES) return undefined;
  const bytes = entryBytesOf(head, CRC_BYTES);
  if (bytes <= HEAD_BYTES || at + bytes > (await file.size())) return undefined;
  const entry = Buffer.alloc(bytes);
  if ((await readIfReadable(file, entry, at)) !== bytes) return undefined;
  const outline = entry.subarray(CRC_BYTES);
  return entry.readUInt32LE(0) === crc32c(outline) ? outline : undefined;
}
