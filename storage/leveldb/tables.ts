import { DecodeError, Reader } from "../../proto/codec.ts";
import { crc32c } from "../crc32c.ts";
import { uncompress } from "../snappy.ts";

/** The format of LevelDB's tables (doc/table_format.md of LevelDB). */
const FOOTER_BYTES = 48;
const MAGIC = 0xdb4775248b80fb57n;
/** Each block is followed by its type of compression and a checksum. */
const TRAILER_BYTES = 5;
const SNAPPY = 1;

/** Returns the offset of the first damaged block. */
export function damageOfTable(bytes: Buffer): number | undefined {
  const footer = bytes.length - FOOTER_BYTES;
  if (footer < 0 || bytes.readBigUInt64LE(bytes.length - 8) !== MAGIC) return Math.max(0, footer);
  const blocks = footerHandles(bytes);
  if (blocks.length === 0) return footer;
  for (const index of blocks.toReversed()) {
    if (!isWhole(bytes, index, footer)) return index.offset;
    for (const handle of handlesIn(bytes, index)) blocks.push(handle);
  }
  blocks.sort((a, b) => a.offset - b.offset);
  // The blocks must follow each other without a gap, so that each byte of the file is covered by a checksum.
  let at = 0;
  for (const block of blocks) {
    if (block.offset !== at || !isWhole(bytes, block, footer)) return at;
    at += block.size + TRAILER_BYTES;
  }
  return at === footer ? undefined : at;
}

/** A version of a row. The key is a latin1 string. */
export interface RowVersion {
  readonly key: string;
  readonly sequence: number;
  /** Undefined if the row was deleted. */
  readonly value: Buffer | undefined;
}

/** The key of a version is the key of its row, a byte that is 0 if the row was deleted, and the sequence number in 7 bytes. */
export function versionOf(bytes: Buffer, length: number, value?: Buffer): RowVersion {
  const end = length - 8;
  const sequence = bytes.readUIntLE(end + 1, 6);
  return { key: bytes.toString("latin1", 0, end), sequence, value: bytes[end] === 0 ? undefined : value };
}

/** Yields all rows in a table, in their order. The table must be undamaged (damageOfTable). */
export function* rowsOfTable(bytes: Buffer): Generator<RowVersion, undefined, undefined> {
  for (const handle of handlesIn(bytes, footerHandles(bytes)[1] as Handle)) yield* entriesIn(bytes, handle, versionOf);
  return undefined;
}

/** Decodes a block. Each key shares a prefix with the previous one. The block ends with restart points and their count. */
function entriesIn<T>(
  bytes: Buffer,
  { offset, size }: Handle,
  entryOf: (key: Buffer, length: number, value: Buffer) => T,
): T[] {
  const stored = bytes.subarray(offset, offset + size);
  const block = bytes[offset + size] === SNAPPY ? uncompress(stored) : stored;
  const end = block.length - 4 - 4 * block.readUInt32LE(block.length - 4);
  const entries: T[] = [];
  for (let key = Buffer.alloc(0), reader = new Reader(block); reader.position < end; ) {
    const shared = reader.uint32();
    const length = shared + reader.uint32();
    const valueBytes = reader.uint32();
    if (length > key.length) key = Buffer.concat([key], length);
    for (let at = shared; at < length; at++) key[at] = block[reader.position++] as number;
    entries.push(entryOf(key, length, block.subarray(reader.position, reader.position + valueBytes)));
    reader.position += valueBytes;
  }
  return entries;
}

interface Handle {
  readonly offset: number;
  readonly size: number;
}

function isWhole(bytes: Buffer, { offset, size }: Handle, footer: number): boolean {
  const end = offset + size;
  if (end + TRAILER_BYTES > footer) return false;
  return masked(crc32c(bytes.subarray(offset, end + 1))) === bytes.readUInt32LE(end + 1);
}

/** Returns the meta index and the index, or nothing if the footer is damaged. */
function footerHandles(bytes: Buffer): Handle[] {
  const reader = new Reader(bytes.subarray(-FOOTER_BYTES));
  try {
    return [handleOf(reader), handleOf(reader)];
  } catch (error) {
    if (error instanceof DecodeError) return [];
    throw error;
  }
}

/** The values of an index are the handles of other blocks. */
function handlesIn(bytes: Buffer, index: Handle): Handle[] {
  return entriesIn(bytes, index, (_key, _length, value) => handleOf(new Reader(value)));
}

function handleOf(reader: Reader): Handle {
  return { offset: reader.uint64(), size: reader.uint64() };
}

/** LevelDB modifies the checksums that it stores, because checksums of data that contains checksums are weak. */
export function masked(crc: number): number {
  return ((((crc >>> 15) | (crc << 17)) >>> 0) + 0xa282ead8) >>> 0;
}
