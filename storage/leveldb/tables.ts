import { crc32c } from "../crc32c.ts";
import { uncompress } from "../snappy.ts";

/** The format of LevelDB's tables (doc/table_format.md of LevelDB). */
const FOOTER_BYTES = 48;
const MAGIC = 0xdb4775248b80fb57n;
/** Each block is followed by its type of compression and a checksum. */
const TRAILER_BYTES = 5;
const PLAIN = 0;
const SNAPPY = 1;

/** Returns the offset of the first damaged block. */
export function damageOfTable(bytes: Buffer): number | undefined {
  const footer = bytes.length - FOOTER_BYTES;
  if (footer < 0 || bytes.readBigUInt64LE(bytes.length - 8) !== MAGIC) return Math.max(0, footer);
  const reader = new Reader(bytes, footer);
  const metaIndex = reader.handle();
  const index = reader.handle();
  const blocks: Handle[] = [metaIndex, index];
  for (const { offset, size } of [index, metaIndex]) {
    if (!isWhole(bytes, { offset, size }, footer)) return offset;
    const content = contentOf(bytes, { offset, size });
    const handles = content && handlesOf(content);
    if (handles === undefined) return offset;
    blocks.push(...handles);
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
  const footer = new Reader(bytes, bytes.length - FOOTER_BYTES);
  footer.handle();
  const index = contentOf(bytes, footer.handle());
  for (const handle of (index && handlesOf(index)) ?? [])
    yield* rowsOfBlock(contentOf(bytes, handle) ?? Buffer.alloc(0));
  return undefined;
}

/** Each key shares a prefix with the previous one. */
function rowsOfBlock(block: Buffer): RowVersion[] {
  const rows: RowVersion[] = [];
  const reader = new Reader(block, 0);
  for (let key = Buffer.alloc(0), end = entriesEnd(block); reader.at < end; ) {
    const shared = reader.varint();
    const length = shared + reader.varint();
    const valueBytes = reader.varint();
    if (length > key.length) key = Buffer.concat([key], length);
    for (let at = shared; at < length; at++) key[at] = block[reader.at++] as number;
    rows.push(versionOf(key, length, block.subarray(reader.at, reader.at + valueBytes)));
    reader.at += valueBytes;
  }
  return rows;
}

/** The entries are followed by their restart points and the number of these. */
function entriesEnd(block: Buffer): number {
  return block.length < 4 ? 0 : block.length - 4 - 4 * block.readUInt32LE(block.length - 4);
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

function contentOf(bytes: Buffer, { offset, size }: Handle): Buffer | undefined {
  const content = bytes.subarray(offset, offset + size);
  switch (bytes[offset + size]) {
    case PLAIN:
      return content;
    case SNAPPY:
      return uncompress(content);
    default:
      return undefined;
  }
}

/** Returns the values of an index block. */
function handlesOf(block: Buffer): Handle[] | undefined {
  if (block.length < 4) return undefined;
  const end = entriesEnd(block);
  const reader = new Reader(block, 0);
  const handles: Handle[] = [];
  while (reader.at < end) {
    reader.varint();
    const keyBytes = reader.varint();
    const valueBytes = reader.varint();
    reader.at += keyBytes;
    const next = reader.at + valueBytes;
    handles.push(reader.handle());
    reader.at = next;
  }
  return reader.at === end ? handles : undefined;
}

class Reader {
  at: number;
  readonly #bytes: Buffer;

  constructor(bytes: Buffer, at: number) {
    this.#bytes = bytes;
    this.at = at;
  }

  varint(): number {
    let value = 0;
    for (let scale = 1; ; scale *= 128) {
      const byte = this.#bytes[this.at++] ?? 0;
      value += (byte & 127) * scale;
      if (byte < 128) return value;
    }
  }

  handle(): Handle {
    return { offset: this.varint(), size: this.varint() };
  }
}

/** LevelDB modifies the checksums that it stores, because checksums of data that contains checksums are weak. */
export function masked(crc: number): number {
  return ((((crc >>> 15) | (crc << 17)) >>> 0) + 0xa282ead8) >>> 0;
}
