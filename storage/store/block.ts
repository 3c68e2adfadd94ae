/** The blocks of which a segment file consists. README.md describes the format. */

import { Reader, writeUint } from "../../proto/codec.ts";
import { crc32c, crc32cOfPart } from "../crc32c.ts";
import { copy } from "../short-copy.ts";
import { compress, uncompress, uncompressAll } from "../snappy.ts";
import type { RowIndex } from "./row-index.ts";

export const HEADER_BYTES = 12;
/** Three varints: a revision, a change and a length. */
const MAX_ENTRY_BYTES = 8 + 5 + 5;

export function maxBlockBytes(valueBytes: number, rows: number): number {
  return HEADER_BYTES + valueBytes + rows * MAX_ENTRY_BYTES;
}

/**
 * Writes the block with the rows `from` to `to` - 1 at the start of `out`, and returns it. The values are compressed if that saves
 * more than the share `minSaving` of them.
 */
export function encodeBlock(
  out: Buffer,
  values: Buffer,
  rows: RowIndex,
  from: number,
  to: number,
  minSaving: number,
): Buffer {
  const compressed = minSaving < 1 ? compress(values) : undefined;
  const body = compressed !== undefined && compressed.length < values.length * (1 - minSaving) ? compressed : values;
  out.set(body, HEADER_BYTES);
  let end = HEADER_BYTES + body.length;
  let before = 0;
  for (let row = from; row < to; row++) {
    const main = rows.main(row);
    end = writeUint(rows.length(row), out, writeUint(rows.change(row), out, writeUint(main - before, out, end)));
    before = main;
  }
  out.writeUInt32LE(end, 4);
  out.writeUInt32LE(body.length, 8);
  out.writeUInt32LE(crc32c(out.subarray(4, end)), 0);
  return out.subarray(0, end);
}

/** The size that the header at this position states. It is not checked yet. */
export function blockBytesAt(bytes: Buffer, at: number): number {
  return bytes.readUInt32LE(at + 4);
}

export function checksumOf(block: Buffer, at = 0): number {
  return block.readUInt32LE(at);
}

export function isIntact(block: Buffer): boolean {
  const hasItsBody = block.length >= HEADER_BYTES && directoryAt(block) <= block.length;
  return hasItsBody && crc32c(block.subarray(4)) === checksumOf(block);
}

/** Returns the values of an intact block, which have `valueBytes` together. They may be a view of the block. */
export function valuesOf(block: Buffer, valueBytes: number): Buffer {
  const body = bodyOf(block);
  return body.length === valueBytes ? body : uncompress(body);
}

/** Returns the values of several intact blocks in a new buffer, after `room` free bytes. */
export function joinedValuesOf(
  blocks: readonly (readonly [block: Buffer, valueBytes: number])[],
  room: number,
): Buffer {
  const bodies = blocks.map(([block, valueBytes]) => ({ body: bodyOf(block), valueBytes }));
  const sizeOf = (some: typeof bodies): number => some.reduce((sum, { valueBytes }) => sum + valueBytes, 0);
  const compressed = bodies.filter(({ body, valueBytes }) => body.length !== valueBytes);
  const plain = uncompressAll(
    compressed.map(({ body }) => body),
    sizeOf(compressed),
  );
  const values = Buffer.allocUnsafeSlow(room + sizeOf(bodies));
  let [at, plainAt] = [room, 0];
  for (const { body, valueBytes } of bodies) {
    if (body.length === valueBytes) values.set(body, at);
    else plainAt += plain.copy(values, at, plainAt, plainAt + valueBytes);
    at += valueBytes;
  }
  return values;
}

/** The CRC-32C of one of the rows of an intact block. If the row is its whole body, that takes no second pass. */
export function checksumOfRow(block: Buffer, row: Buffer, rows: number): number {
  if (rows > 1 || block.readUInt32LE(8) !== row.length) return crc32c(row);
  return crc32cOfPart(block, checksumOf(block), HEADER_BYTES, HEADER_BYTES + row.length, 4);
}

/** Like `valuesOf`, for a block of another member. Returns undefined if it is invalid in spite of its checksum. */
export function foreignValuesOf(block: Buffer, valueBytes: number): Buffer | undefined {
  const body = bodyOf(block);
  if (body.length === valueBytes) return body;
  try {
    return new Reader(body).uint32() === valueBytes ? uncompress(body) : undefined;
  } catch {
    return undefined;
  }
}

export function directoryBytesOf(header: Buffer, at = 0): number {
  return blockBytesAt(header, at) - HEADER_BYTES - header.readUInt32LE(at + 8);
}

/** Where the directory begins in a block. It ends with the block. */
export function directoryAt(block: Buffer): number {
  return HEADER_BYTES + block.readUInt32LE(8);
}

/** Copies the header and the directory of the block at the position `from`. Returns the position after the copy. */
export function copyOutline(blocks: Buffer, from: number, to: Buffer, at: number): number {
  const count = directoryBytesOf(blocks, from);
  const end = from + blockBytesAt(blocks, from);
  return copy(blocks, end - count, count, to, copy(blocks, from, HEADER_BYTES, to, at));
}

/** Whether these values give a block with this checksum. */
export function mayHaveChecksum(checksum: number, values: Buffer, rows: RowIndex, from: number, to: number): boolean {
  const out = Buffer.allocUnsafeSlow(maxBlockBytes(values.length, to - from));
  const matches = (minSaving: number) => checksumOf(encodeBlock(out, values, rows, from, to, minSaving)) === checksum;
  return matches(0) || matches(1);
}

function bodyOf(block: Buffer): Buffer {
  return block.subarray(HEADER_BYTES, directoryAt(block));
}

/** Calls `onRow` for each row in the directory of an intact block, which is in `bytes` from `from` to `to` - 1. */
export function readDirectory(
  bytes: Buffer,
  onRow: (main: number, change: number, length: number) => void,
  from = 0,
  to = bytes.length,
): void {
  const reader = new Reader(bytes, to);
  reader.position = from;
  for (let main = 0; reader.position < reader.end; ) {
    main += reader.uint64();
    onRow(main, reader.uint32(), reader.uint32());
  }
}
