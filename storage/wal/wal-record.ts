/**
 * Encodes and parses the frames of the log, in etcd's format:
 *
 *     8 bytes, little endian   low 56 bits: size of the record; top byte: 0x80 | padding, or 0 if there is none
 *     size bytes               walpb.Record: 08 type, 10 crc, [1a length data]
 *     padding                  zeros up to a multiple of 8
 *
 * `crc` is the CRC-32C of the data of all records so far, across files. It does not cover the length, the type and the
 * padding. So the parser only accepts exactly the bytes that the encoder writes. This way, every changed byte in a
 * frame is detected. The only exception is a type that was changed to another valid type. The checks of the content
 * detect that (wal-replay.ts).
 */
import { putUint32LE, sizeUint, writeUint } from "../../proto/codec.ts";
import { writeHardState } from "../../proto/generated/raftpb.ts";
import type { Entry, HardState } from "../../raft/types.ts";
import { crc32c } from "../crc32c.ts";
import { checksumOfData } from "./entry-checksum.ts";

export const METADATA = 1;
export const ENTRY = 2;
export const HARD_STATE = 3;
export const CRC = 4;
export const SNAPSHOT = 5;

/** A crc record has no data: 8 bytes for the length, 4 to 8 for the record, and padding. */
export const CRC_FRAME_BYTES = 16;
/** The maximum size of the length field, type, crc, and length of the data. */
export const MAX_HEADER_BYTES = 8 + 2 + 6 + 8;

/** All positions refer to the parsed buffer. */
interface RecordFields {
  readonly type: number;
  readonly crc: number;
  readonly dataStart: number;
  readonly dataEnd: number;
}

export type RecordFrame = RecordFields & { readonly kind: "record"; readonly end: number };
/** The byte at `at` is wrong. */
export type Malformed = { readonly kind: "malformed"; readonly at: number; readonly expected: string };

/** The result of parsing at a position. */
export type Frame =
  | RecordFrame
  | Malformed
  /** The length is zero, so nothing was written here. */
  | { readonly kind: "end" }
  /** More data is needed: at least `bytes` from the start of the frame on. */
  | { readonly kind: "short"; readonly bytes: number };

export function parseFrame(buffer: Buffer, start: number, end: number): Frame {
  if (end - start < 8) return { kind: "short", bytes: 8 };
  const low = buffer.readUInt32LE(start);
  const high = buffer.readUInt32LE(start + 4);
  if (low === 0 && high === 0) return { kind: "end" };
  const padding = -low & 7;
  if (high >>> 24 !== (padding === 0 ? 0 : 0x80 | padding)) {
    return { kind: "malformed", at: start + 7, expected: "a padding that fits the length" };
  }
  const upper = high & 0xffffff;
  // A multiplication makes V8 store the result as a double, even if it is small.
  const size = upper === 0 ? low : upper * 0x1_0000_0000 + low;
  const dataLimit = start + 8 + size;

  // Check the header before using `size`. It contains the length, too.
  const header = parseHeader(buffer, start + 8, Math.min(end, dataLimit));
  if (header.kind === "malformed") return header;
  if (header.kind === "short") {
    if (end < dataLimit) return { kind: "short", bytes: Math.min(MAX_HEADER_BYTES, 8 + size, end - start + 8) };
    return { kind: "malformed", at: dataLimit - 1, expected: "a whole record in the length given" };
  }
  if (header.dataEnd !== dataLimit) {
    return { kind: "malformed", at: header.dataStart - 1, expected: `a record of ${size} bytes` };
  }
  if (end < dataLimit + padding) return { kind: "short", bytes: 8 + size + padding };
  for (let at = dataLimit; at < dataLimit + padding; at++) {
    if (buffer[at] !== 0) return { kind: "malformed", at, expected: "zeros as padding" };
  }
  const { type, crc, dataStart, dataEnd } = header;
  return { kind: "record", type, crc, dataStart, dataEnd, end: dataLimit + padding };
}

/** Returns the value of the length field for the record at `start`, or undefined if the record is invalid. */
export function sizeOfRecord(buffer: Buffer, start: number, end: number): number | undefined {
  const header = parseHeader(buffer, start, end);
  return header.kind === "header" ? header.dataEnd - start : undefined;
}

type Header = (RecordFields & { readonly kind: "header" }) | Malformed | { readonly kind: "short" };

function parseHeader(buffer: Buffer, start: number, end: number): Header {
  const short: Header = { kind: "short" };
  const malformed = (at: number, expected: string): Header => ({ kind: "malformed", at, expected });
  if (start >= end) return short;
  if (buffer[start] !== 0x08) return malformed(start, "a record's type (08)");
  if (start + 1 >= end) return short;
  const type = buffer[start + 1] as number;
  if (type < METADATA || type > SNAPSHOT) return malformed(start + 1, "a record type of 1 to 5");
  if (start + 2 >= end) return short;
  if (buffer[start + 2] !== 0x10) return malformed(start + 2, "a record's crc (10)");
  const crc = parseVarint(buffer, start + 3, end, 5);
  if (crc.kind === "short") return short;
  if (crc.kind === "malformed" || crc.value > 0xffff_ffff) return malformed(crc.at, "a crc of 32 bits");
  if (type === CRC) return { kind: "header", type, crc: crc.value, dataStart: crc.at, dataEnd: crc.at };
  if (crc.at >= end) return short;
  if (buffer[crc.at] !== 0x1a) return malformed(crc.at, "a record's data (1a)");
  const length = parseVarint(buffer, crc.at + 1, end, 7);
  if (length.kind === "short") return short;
  if (length.kind === "malformed" || length.value === 0) return malformed(length.at, "the length of the data");
  return { kind: "header", type, crc: crc.value, dataStart: length.at, dataEnd: length.at + length.value };
}

type Varint =
  /** `at` is the position after the number. */
  | { readonly kind: "value"; readonly value: number; readonly at: number }
  | { readonly kind: "short" }
  | { readonly kind: "malformed"; readonly at: number };

function parseVarint(buffer: Buffer, start: number, end: number, maxBytes: number): Varint {
  let value = 0;
  let factor = 1;
  for (let at = start; at < start + maxBytes; at++) {
    if (at >= end) return { kind: "short" };
    const byte = buffer[at] as number;
    if (byte === 0 && at > start) return { kind: "malformed", at };
    value += (byte & 0x7f) * factor;
    if (byte < 0x80) return { kind: "value", value, at: at + 1 };
    factor *= 128;
  }
  return { kind: "malformed", at: start + maxBytes - 1 };
}

/**
 * Returns the type of a record whose checksum is correct. It differs from `frame.type` if the type was changed, which
 * the fields of the data show. `offset` is the position of the frame in its file.
 */
export function typeByContent(buffer: Buffer, { type, dataStart, dataEnd }: RecordFrame, offset: number): number {
  let at = dataStart;
  let numbers = 0;
  while (numbers < 3 && at < dataEnd && buffer[at] === 8 * (numbers + 1)) {
    do at++;
    while ((buffer[at] as number) >= 0x80);
    at++;
    numbers++;
  }
  if (numbers < 2) return type;
  if (numbers === 2) return offset === CRC_FRAME_BYTES ? METADATA : SNAPSHOT;
  // An entry without data has type 0, and no hard state has term 0.
  return at < dataEnd || buffer[dataStart + 1] === 0 ? ENTRY : HARD_STATE;
}

export function isOneBit(value: number): boolean {
  return value !== 0 && (value & (value - 1)) === 0;
}

/** Returns an upper bound of the frame's size. */
export function entryFrameBound(entry: Entry): number {
  return entry.data.length + 72;
}

export const HARD_STATE_FRAME_BOUND = 64;
export const SNAPSHOT_FRAME_BOUND = 64;

/** Encodes frames into one buffer, with the rolling checksum. `start` reuses the buffer. */
export class RecordWriter {
  #buffer = Buffer.alloc(0);
  #length = 0;
  #crc: number;

  constructor(crc: number) {
    this.#crc = crc;
  }

  get crc(): number {
    return this.#crc;
  }

  get length(): number {
    return this.#length;
  }

  /** The frames since the last `start`. Valid until the next `start`. */
  get bytes(): Buffer {
    return this.#buffer.subarray(0, this.#length);
  }

  start(): void {
    this.#length = 0;
    // Do not keep the memory of a single very large entry.
    if (this.#buffer.length > MAX_KEPT_BYTES) this.#buffer = Buffer.alloc(0);
  }

  /** Writes a crc record with the current checksum. */
  seed(): void {
    this.#header(CRC, -1);
    this.#pad();
  }

  metadata(data: Uint8Array): void {
    this.record(METADATA, data);
  }

  snapshot(data: Uint8Array): void {
    this.record(SNAPSHOT, data);
  }

  hardState(state: HardState): void {
    const length = writeHardState(state, SCRATCH, 0);
    this.#crc = crc32c(SCRATCH, this.#crc, length);
    this.#header(HARD_STATE, length);
    this.#appendScratch(length);
    this.#pad();
  }

  /** Encodes a raftpb.Entry in place, so that its data is copied only once. */
  entry(entry: Entry): void {
    SCRATCH[0] = 0x08;
    SCRATCH[1] = entry.type;
    SCRATCH[2] = 0x10;
    let at = writeUint(entry.term, SCRATCH, 3);
    SCRATCH[at] = 0x18;
    at = writeUint(entry.index, SCRATCH, at + 1);
    if (entry.data.length > 0) {
      SCRATCH[at] = 0x22;
      at = writeUint(entry.data.length, SCRATCH, at + 1);
    }
    this.#crc = checksumOfData(entry, crc32c(SCRATCH, this.#crc, at));
    this.#header(ENTRY, at + entry.data.length);
    this.#appendScratch(at);
    this.#append(entry.data);
    this.#pad();
  }

  /** Appends the first bytes of SCRATCH. The buffer must have space for them. */
  #appendScratch(length: number): void {
    const buffer = this.#buffer;
    let to = this.#length;
    for (let i = 0; i < length; i++) buffer[to++] = SCRATCH[i] as number;
    this.#length = to;
  }

  record(type: number, data: Uint8Array): void {
    this.#crc = crc32c(data, this.#crc);
    this.#header(type, data.length);
    this.#append(data);
    this.#pad();
  }

  /** Writes the length field and the record up to its data. `dataLength` is -1 for a record without data. */
  #header(type: number, dataLength: number): void {
    const size = 3 + sizeUint(this.#crc) + (dataLength < 0 ? 0 : 1 + sizeUint(dataLength) + dataLength);
    const padding = -size & 7;
    this.#reserve(8 + size + padding);
    const buffer = this.#buffer;
    putUint32LE(size, buffer, this.#length);
    const high = ((padding === 0 ? 0 : 0x80 | padding) << 24) | Math.floor(size / 0x1_0000_0000);
    putUint32LE(high, buffer, this.#length + 4);
    buffer[this.#length + 8] = 0x08;
    buffer[this.#length + 9] = type;
    buffer[this.#length + 10] = 0x10;
    let at = writeUint(this.#crc, buffer, this.#length + 11);
    if (dataLength >= 0) {
      buffer[at] = 0x1a;
      at = writeUint(dataLength, buffer, at + 1);
    }
    this.#length = at;
  }

  #append(bytes: Uint8Array): void {
    this.#buffer.set(bytes, this.#length);
    this.#length += bytes.length;
  }

  #pad(): void {
    while ((this.#length & 7) !== 0) this.#buffer[this.#length++] = 0;
  }

  #reserve(bytes: number): void {
    const needed = this.#length + bytes;
    if (needed <= this.#buffer.length) return;
    const larger = Buffer.allocUnsafeSlow(Math.max(needed, this.#buffer.length * 2, MIN_BUFFER_BYTES));
    larger.set(this.bytes);
    this.#buffer = larger;
  }
}

const MIN_BUFFER_BYTES = 4096;
const MAX_KEPT_BYTES = 8 << 20;
/** For data whose length is not known in advance: the fields of an entry before its data, and a hard state. */
const SCRATCH = Buffer.alloc(64);
