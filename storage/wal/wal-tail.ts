/**
 * Decides whether the end of a log is a write that a crash tore, or damage.
 *
 * **What a crash can leave.** While a sync is in progress, nothing else is written except commit indexes that nothing
 * waits for. So all data that may not be on disk is one range, the tail, which begins at the end of the last sync. A
 * file is filled with zeros before it is used, and disks write sectors of 512 bytes atomically. So each sector of the
 * tail has either its new content or its previous one, which is zero from the start of the tail (or of the write) on. A
 * file that was extended or copied may also end early, and a copy may be zero from any byte to its end. Everything else
 * is damage.
 *
 * **What proves damage.** The first write after a sync begins with a crc record in the middle of the file, called a
 * *settled mark*. It does not change the checksum, and etcd ignores it. It means that everything before it was on disk.
 * The head of a segment also ends with one. These rules apply to the first unreadable record G in the last segment:
 *
 * 1. A settled mark follows G: damage. If there is no mark before G (in a log that etcd wrote), any record after G
 *    counts as one.
 * 2. G's length is zero, and so is everything after it: this is the end of the log.
 * 3. G's length is zero up to the end of its sector, and later sectors have content: torn.
 * 4. G's length is zero, and the same sector has content after it: damage.
 * 5. The file ends within the record: torn.
 * 6. The record does not match its length or checksum, and
 *    - a single changed byte explains it: damage, even if it could be a torn write;
 *    - a whole sector after G's first one is zero, and the missing bytes are in it: torn;
 *    - everything from a byte within the record to the end of the file is zero: torn;
 *    - otherwise: damage.
 * 7. The record is complete, but impossible (wrong index, term or content): damage.
 * 8. The segment is not the last one, or G is one of its first two records: damage. A file gets its name only after its
 *    head was synced.
 *
 * **Repair.** Two kinds of torn writes lose so few bytes that the rest determines them. These bytes are restored,
 * because either decision could be wrong, but the complete record cannot be. In the first case, only the 8 bytes of a
 * length field are in the lost sector. In the second case, only the last 8 bytes of a record are, and at most one of
 * them was not zero.
 *
 * **What cannot be detected:** acknowledged sectors that became zero if no settled mark remains after them, several
 * changed bytes in a record of the last write whose own data has a sector of zeros or ends the log with zeros, and a
 * missing last segment. A single flipped bit is always detected.
 */

import { writeUint } from "../../proto/codec.ts";
import { crc32c, oneByteApart } from "../crc32c.ts";
import {
  CRC,
  CRC_FRAME_BYTES,
  isOneBit,
  type Malformed,
  parseFrame,
  type RecordFrame,
  RecordWriter,
  sizeOfRecord,
} from "./wal-record.ts";

export const SECTOR_BYTES = 512;

export interface Tail {
  /** The data from G on, up to the end of the content and of the record, and one more sector. */
  readonly bytes: Buffer;
  /** The offset of G in the file. */
  readonly offset: number;
  /** The end of the content, relative to G. Only zeros follow. */
  readonly contentEnd: number;
  /** The end of the file, relative to G. */
  readonly fileEnd: number;
  /** The rolling checksum before G. */
  readonly crc: number;
  /** Whether the segment has a settled mark before G. */
  readonly marked: boolean;
}

/** Returns undefined for a torn write, which can be removed from G on. Otherwise returns what is wrong. */
export function judgeTail(tail: Tail): string | undefined {
  const { bytes, contentEnd, fileEnd } = tail;
  const frame = parseFrame(bytes, 0, Math.min(bytes.length, fileEnd));
  switch (frame.kind) {
    case "end": {
      const sectorEnd = nextSector(tail, 0);
      if (!isZero(bytes, 8, sectorEnd)) return "the record's length is zero, but content follows it";
      return settledBehind(tail, sectorEnd);
    }
    case "short":
      return undefined;
    case "malformed": {
      const expected = expectedAt(bytes, frame);
      if (differsInOneByte(bytes, markFrame(tail.crc), contentEnd)) return expected;
      if (contentEnd <= frame.at) return undefined;
      const sector = sectorOf(tail, frame.at);
      if (sector > 0 && isZero(bytes, sector, sector + SECTOR_BYTES)) return settledBehind(tail, sector + SECTOR_BYTES);
      return expected;
    }
    case "record": {
      const actual = checksum(bytes, frame, tail.crc);
      const expected = `its checksum is ${hex(frame.crc)}, its content gives ${hex(actual)}`;
      if (frame.type === CRC) return expected;
      if (!lacksSector(tail, frame.end) && contentEnd >= frame.dataEnd) return expected;
      if (oneByteExplains(frame, actual)) return `${expected}, as after a change of one byte`;
      return settledBehind(tail, frame.end);
    }
  }
}

/**
 * Returns the complete record at G if a lost sector contained only a few of its bytes. `replaced` is the range of the
 * restored bytes, relative to G.
 */
export function mendRecord(
  tail: Tail,
): { readonly bytes: Buffer; readonly replaced: { readonly start: number; readonly end: number } } | undefined {
  const { bytes, crc, fileEnd } = tail;
  const limit = Math.min(bytes.length, fileEnd);
  const frame = parseFrame(bytes, 0, limit);
  const copy = Buffer.from(bytes.subarray(0, limit));
  let replaced: { readonly start: number; readonly end: number };
  if (frame.kind === "end" && nextSector(tail, 0) === 8) {
    const size = sizeOfRecord(bytes, 8, limit);
    if (size === undefined) return undefined;
    const padding = -size & 7;
    copy.writeUIntLE(size, 0, 6);
    copy[7] = padding === 0 ? 0 : 0x80 | padding;
    replaced = { start: 0, end: 8 };
  } else if (frame.kind === "record" && frame.type !== CRC) {
    const sector = sectorOf(tail, frame.end - 1);
    if (sector <= 0 || frame.end - sector !== 8 || !isZero(bytes, sector, sector + SECTOR_BYTES)) return undefined;
    const change = oneByteApart(frame.crc, checksum(bytes, frame, crc), frame.dataEnd - sector);
    if (change === undefined) return undefined;
    const at = frame.dataEnd - change.fromEnd;
    copy[at] = change.xor;
    replaced = { start: at, end: at + 1 };
  } else {
    return undefined;
  }
  const mended = parseFrame(copy, 0, limit);
  if (mended.kind !== "record" || checksum(copy, mended, crc) !== mended.crc) return undefined;
  return { bytes: copy.subarray(0, mended.end), replaced };
}

/** Returns the checksum that the record must have. A crc record has no data, so it repeats the previous checksum. */
export function checksum(bytes: Buffer, frame: RecordFrame, before: number): number {
  return crc32c(bytes.subarray(frame.dataStart, frame.dataEnd), before);
}

export function expectedAt(bytes: Buffer, frame: Malformed): string {
  return `expected ${frame.expected}, found the byte ${(bytes[frame.at] ?? 0).toString(16).padStart(2, "0")}`;
}

function settledBehind(tail: Tail, start: number): string | undefined {
  for (let at = (start + 7) & ~7; at < tail.contentEnd; at += 8) {
    const frame = parseFrame(tail.bytes, at, tail.bytes.length);
    if (frame.kind !== "record" || (tail.marked && frame.type !== CRC)) continue;
    const what = tail.marked ? "a later mark proves that it was synced" : "a whole record follows it";
    return `the record cannot be read, and ${what} (at offset ${tail.offset + at})`;
  }
  return undefined;
}

/** Whether the record includes a sector after the first one that is zero. */
function lacksSector(tail: Tail, frameEnd: number): boolean {
  for (let at = nextSector(tail, 0); at < frameEnd; at += SECTOR_BYTES) {
    if (isZero(tail.bytes, at, at + SECTOR_BYTES)) return true;
  }
  return false;
}

/**
 * For a torn record, this is true by chance in length * 255 / 2^32 of all cases. So for large records only changes of a
 * single bit count, because refusing to start after a power failure does harm, too.
 */
function oneByteExplains(frame: RecordFrame, actual: number): boolean {
  const length = frame.dataEnd - frame.dataStart;
  const change = oneByteApart(frame.crc, actual, length);
  if (change !== undefined && (length <= MAX_ANY_BYTE_BYTES || isOneBit(change.xor))) return true;
  const expected = varint(actual);
  const found = varint(frame.crc);
  return found.length === expected.length && differsInOneByte(found, expected, found.length);
}

const MAX_ANY_BYTE_BYTES = 64 * 1024;

/** Bytes of `content` from `contentEnd` on count as zero. */
function differsInOneByte(content: ArrayLike<number>, expected: ArrayLike<number>, contentEnd: number): boolean {
  let differences = 0;
  for (let at = 0; at < expected.length; at++) {
    if ((at < contentEnd ? (content[at] ?? 0) : 0) !== expected[at]) differences++;
  }
  return differences === 1;
}

function markFrame(crc: number): Buffer {
  const writer = new RecordWriter(crc);
  writer.seed();
  return writer.bytes.subarray(0, CRC_FRAME_BYTES);
}

function varint(value: number): Buffer {
  const bytes = Buffer.alloc(5);
  return bytes.subarray(0, writeUint(value, bytes, 0));
}

function nextSector(tail: Tail, at: number): number {
  return sectorOf(tail, at) + SECTOR_BYTES;
}

/** Returns the start of the sector that contains `at`, relative to G. Not positive for the sector of G. */
function sectorOf(tail: Tail, at: number): number {
  return at - ((tail.offset + at) % SECTOR_BYTES);
}

export function isZero(bytes: Buffer, start: number, end: number): boolean {
  for (let at = Math.max(start, 0); at < Math.min(end, bytes.length); at++) if (bytes[at] !== 0) return false;
  return true;
}

function hex(value: number): string {
  return value.toString(16).padStart(8, "0");
}
