/**
 * Protobuf primitives for the generated codecs.
 *
 * Contracts:
 * - Decoded `bytes` fields are views of the input, not copies. Copy a field to keep it longer than the input.
 * - Fields marked (as)="key" are latin1 strings with one character per byte, so `<` compares bytes.
 * - An int64 held as `number` is clamped to the safe integers. Comparisons with real revisions, limits and times have
 *   the same result. A uint64 held as `number` (term, index) must be a safe integer, otherwise decoding fails.
 * - Decoding fails if messages are nested deeper than MAX_DEPTH, so no input can exhaust the stack.
 */

import { RecentNames } from "./recent-names.ts";

export const EMPTY: Buffer = Buffer.alloc(0);

/**
 * Splits a 64-bit integer into two 32-bit words and back. Arithmetic with bigints would allocate for each operation.
 */
const words = new DataView(new ArrayBuffer(8));

const recentNames = new RecentNames();

export class DecodeError extends Error {
  override readonly name = "DecodeError";
}

/** The input has more nested messages than the caller allows. Each can take two bytes, and a hundred as an object. */
export class TooManyMessagesError extends DecodeError {}
/** More than any input has, and a small integer for the engine. */
const ANY_MESSAGES = 2 ** 30 - 1;

/** The maximum depth of nested messages. A nested transaction takes two levels: TxnRequest and RequestOp. */
export const MAX_DEPTH = 1_000;

export interface Codec<T> {
  /** Returns a message with the given fields, and the default values of all others. */
  create(init?: Partial<T>): T;
  /** The number of bytes that `write` writes. */
  size(message: T): number;
  /** Writes the message at `at`. Returns the position after it. */
  write(message: T, out: Buffer, at: number): number;
  /** Reads fields up to `end`. */
  read(reader: Reader, end: number): T;
}

/** Encodes a message into a buffer of its own, or into memory of `slabs`. */
export function encode<T>(codec: Codec<T>, message: T, slabs?: Slabs): Buffer {
  const size = codec.size(message);
  const out = slabs === undefined ? Buffer.allocUnsafeSlow(size) : slabs.allocate(size);
  codec.write(message, out, 0);
  return out;
}

/** Throws DecodeError. Unknown fields are skipped. */
export function decode<T>(codec: Codec<T>, input: Uint8Array, maxMessages = ANY_MESSAGES): T {
  const reader = new Reader(input);
  reader.messagesLeft = maxMessages;
  return codec.read(reader, reader.end);
}

/**
 * Allocating a buffer takes about a microsecond, mostly in the garbage collector. So small buffers share a block of
 * this size.
 */
const SLAB_BYTES = 64 << 10;
/**
 * Larger buffers get memory of their own. They are worth the allocation, and would keep too much of a shared block in
 * memory.
 */
const SLICED_BYTES = 4 << 10;

/**
 * Allocates buffers. Small ones share a block with the buffers that were allocated before and after them. A block stays
 * in memory as long as any of its buffers. So each kind of long-lived data needs slabs of its own: otherwise one log
 * entry could keep a block of old responses in memory.
 */
export class Slabs {
  #slab = EMPTY;
  #at = 0;

  allocate(bytes: number): Buffer {
    if (bytes > SLICED_BYTES) return Buffer.allocUnsafeSlow(bytes);
    if (this.#at + bytes > this.#slab.length) {
      this.#slab = Buffer.allocUnsafeSlow(SLAB_BYTES);
      this.#at = 0;
    }
    const start = this.#at;
    this.#at += bytes;
    return this.#slab.subarray(start, this.#at);
  }
}

export class Reader {
  readonly #buffer: Buffer;
  #depth = 0;
  messagesLeft = ANY_MESSAGES;
  position = 0;
  readonly end: number;

  constructor(input: Uint8Array, end = input.byteLength) {
    this.#buffer = Buffer.isBuffer(input) ? input : Buffer.from(input.buffer, input.byteOffset, input.byteLength);
    this.end = end;
  }

  /** Reads the next tag before `end`. Throws if it has no valid field number. */
  tag(end: number): number {
    const tag = this.uint32();
    if (tag >>> 3 === 0) throw new DecodeError(`proto: illegal tag ${tag >>> 3} (wire type ${tag & 7})`);
    if (this.position > end) throw new DecodeError("unexpected EOF");
    return tag;
  }

  expect(tag: number, wireType: number): void {
    if ((tag & 7) !== wireType) {
      throw new DecodeError(`proto: wrong wireType = ${tag & 7} for field ${tag >>> 3}`);
    }
  }

  /**
   * Returns the end position of the length-delimited field that starts here. It is never beyond the end of the input.
   */
  limit(): number {
    const length = this.uint64();
    const end = this.position + length;
    if (end > this.end) throw new DecodeError("unexpected EOF");
    return end;
  }

  message<T>(read: (reader: Reader, end: number) => T): T {
    if (--this.messagesLeft < 0) throw new TooManyMessagesError("proto: too many nested messages");
    if (++this.#depth > MAX_DEPTH) throw new DecodeError(`proto: messages nested deeper than ${MAX_DEPTH}`);
    const end = this.limit();
    const value = read(this, end);
    if (this.position !== end) throw new DecodeError("unexpected EOF");
    this.#depth--;
    return value;
  }

  bytes(): Buffer {
    const end = this.limit();
    const view = this.#buffer.subarray(this.position, end);
    this.position = end;
    return view;
  }

  latin1(): string {
    const end = this.limit();
    const text = this.#buffer.toString("latin1", this.position, end);
    this.position = end;
    return text;
  }

  string(): string {
    const end = this.limit();
    const text = this.#buffer.toString("utf8", this.position, end);
    this.position = end;
    return text;
  }

  /** Like `string`, for text that is mostly the same in many messages. */
  name(): string {
    const end = this.limit();
    const text = recentNames.decode(this.#buffer, this.position, end);
    this.position = end;
    return text;
  }

  bool(): boolean {
    return this.uint64Bits() !== 0n;
  }

  /** Reads an enum or int32: the low 32 bits, signed. Unknown enum numbers are kept. */
  int32(): number {
    return this.uint32() | 0;
  }

  uint32(): number {
    const buffer = this.#buffer;
    let result = 0;
    for (let shift = 0; shift < 70; shift += 7) {
      if (this.position >= this.end) throw new DecodeError("unexpected EOF");
      const byte = buffer[this.position++] as number;
      if (shift < 32) result |= (byte & 0x7f) << shift;
      if (byte < 0x80) return result >>> 0;
    }
    throw new DecodeError("proto: integer overflow");
  }

  /** Reads a uint64 that must be a safe integer. */
  uint64(): number {
    const start = this.position;
    const fast = this.#short();
    if (fast >= 0) return fast;
    this.position = start;
    const value = this.uint64Bits();
    if (value > BigInt(Number.MAX_SAFE_INTEGER)) throw new DecodeError(`proto: integer ${value} is out of range`);
    return Number(value);
  }

  /** Reads an int64 and clamps it to the safe integers. */
  int64(): number {
    const start = this.position;
    const fast = this.#short();
    if (fast >= 0) return fast;
    this.position = start;
    const value = BigInt.asIntN(64, this.uint64Bits());
    if (value > BigInt(Number.MAX_SAFE_INTEGER)) return Number.MAX_SAFE_INTEGER;
    if (value < BigInt(Number.MIN_SAFE_INTEGER)) return Number.MIN_SAFE_INTEGER;
    return Number(value);
  }

  int64Bits(): bigint {
    return BigInt.asIntN(64, this.uint64Bits());
  }

  uint64Bits(): bigint {
    const buffer = this.#buffer;
    let low = 0;
    let high = 0;
    for (let shift = 0; shift < 70; shift += 7) {
      if (this.position >= this.end) throw new DecodeError("unexpected EOF");
      const byte = buffer[this.position++] as number;
      const bits = byte & 0x7f;
      if (shift < 32) low |= bits << shift;
      // The fifth byte has bits of both words.
      if (shift === 28) high |= bits >>> 4;
      else if (shift > 28) high |= bits << (shift - 32);
      if (byte < 0x80) {
        words.setInt32(0, high);
        words.setInt32(4, low);
        return words.getBigUint64(0);
      }
    }
    throw new DecodeError("proto: integer overflow");
  }

  /** Reads a varint of up to seven bytes. Returns -1 if it is longer, and then the position is undefined. */
  #short(): number {
    const buffer = this.#buffer;
    let result = 0;
    let factor = 1;
    for (let i = 0; i < 7; i++) {
      if (this.position >= this.end) throw new DecodeError("unexpected EOF");
      const byte = buffer[this.position++] as number;
      result += (byte & 0x7f) * factor;
      if (byte < 0x80) return result;
      factor *= 128;
    }
    return -1;
  }

  skip(tag: number): void {
    switch (tag & 7) {
      case 0:
        this.uint32();
        return;
      case 1:
        this.position += 8;
        break;
      case 2:
        this.position = this.limit();
        return;
      case 5:
        this.position += 4;
        break;
      case 3:
        this.#skipGroup(tag >>> 3);
        return;
      default:
        throw new DecodeError(`proto: illegal wireType ${tag & 7}`);
    }
    if (this.position > this.end) throw new DecodeError("unexpected EOF");
  }

  #skipGroup(field: number): void {
    if (++this.#depth > MAX_DEPTH) throw new DecodeError(`proto: messages nested deeper than ${MAX_DEPTH}`);
    for (;;) {
      const tag = this.tag(this.end);
      if ((tag & 7) === 4) {
        if (tag >>> 3 !== field) throw new DecodeError("proto: unexpected end of group");
        this.#depth--;
        return;
      }
      this.skip(tag);
    }
  }
}

export function sizeUint(value: number): number {
  if (value < 0x80) return 1;
  if (value < 0x4000) return 2;
  if (value < 0x200000) return 3;
  if (value < 0x10000000) return 4;
  if (value < 0x800000000) return 5;
  if (value < 0x40000000000) return 6;
  if (value < 0x2000000000000) return 7;
  return 8;
}

export function writeUint(value: number, out: Buffer, at: number): number {
  let rest = value;
  let position = at;
  while (rest >= 0x80) {
    if (rest < 0x80000000) {
      out[position++] = (rest & 0x7f) | 0x80;
      rest >>>= 7;
    } else {
      out[position++] = (rest % 128) | 0x80;
      rest = Math.floor(rest / 128);
    }
  }
  out[position++] = rest;
  return position;
}

/** The size of a signed number. Negative numbers take ten bytes, as protobuf requires. */
export function sizeInt(value: number): number {
  return value < 0 ? 10 : sizeUint(value);
}

export function writeInt(value: number, out: Buffer, at: number): number {
  return value < 0 ? writeBits(BigInt(value), out, at) : writeUint(value, out, at);
}

export function sizeBits(value: bigint): number {
  words.setBigUint64(0, value);
  const high = words.getUint32(0);
  return high === 0 ? sizeUint(words.getUint32(4)) : Math.floor((70 - Math.clz32(high)) / 7);
}

export function writeBits(value: bigint, out: Buffer, at: number): number {
  words.setBigUint64(0, value);
  let high = words.getUint32(0);
  let low = words.getUint32(4);
  let position = at;
  while (high !== 0 || low >= 0x80) {
    out[position++] = (low & 0x7f) | 0x80;
    low = ((low >>> 7) | (high << 25)) >>> 0;
    high >>>= 7;
  }
  out[position++] = low;
  return position;
}

/** The size of the length prefix and the content. */
export function sizeBytes(value: Uint8Array): number {
  return sizeUint(value.length) + value.length;
}

export function writeBytes(value: Uint8Array, out: Buffer, at: number): number {
  const position = writeUint(value.length, out, at);
  out.set(value, position);
  return position + value.length;
}

export function sizeLatin1(value: string): number {
  return sizeUint(value.length) + value.length;
}

export function writeLatin1(value: string, out: Buffer, at: number): number {
  const position = writeUint(value.length, out, at);
  return putLatin1(value, out, position);
}

/** For strings up to this length, a loop is faster than a call of Buffer.write. */
const LOOPED_CHARS = 48;

/** Writes the string without a length prefix. Returns the position after it. */
export function putLatin1(value: string, out: Buffer, at: number): number {
  const { length } = value;
  if (length > LOOPED_CHARS) return at + out.write(value, at, "latin1");
  for (let i = 0; i < length; i++) out[at + i] = value.charCodeAt(i);
  return at + length;
}

/** Writes the low 32 bits and returns the position after them. Skips the checks of Buffer's own method. */
export function putUint32LE(value: number, out: Buffer, at: number): number {
  out[at] = value;
  out[at + 1] = value >>> 8;
  out[at + 2] = value >>> 16;
  out[at + 3] = value >>> 24;
  return at + 4;
}

export function sizeString(value: string): number {
  const length = isShortAscii(value) ? value.length : Buffer.byteLength(value, "utf8");
  return sizeUint(length) + length;
}

export function writeString(value: string, out: Buffer, at: number): number {
  if (isShortAscii(value)) return writeLatin1(value, out, at);
  const position = writeUint(Buffer.byteLength(value, "utf8"), out, at);
  return position + out.write(value, position, "utf8");
}

function isShortAscii(value: string): boolean {
  if (value.length > LOOPED_CHARS) return false;
  for (let i = 0; i < value.length; i++) if (value.charCodeAt(i) >= 0x80) return false;
  return true;
}

/** The size of a sub-message with its length prefix. */
export function sizeDelimited(size: number): number {
  return sizeUint(size) + size;
}
