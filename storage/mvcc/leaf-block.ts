/** How keys are stored in the block of a PackedLeaf. */

import { copy } from "../short-copy.ts";
import type { KeyVersion, Revision } from "./mvcc.ts";

/** A leaf has one more key between an insert and its split. */
export const MAX_KEYS = 64;

/**
 * The table of a block has a slot for each key: the position of its entry, and its head. The head is the four bytes after
 * the common prefix. Most comparisons only need the heads, so they cause a single miss of the processor's cache.
 */
export const SLOT_BYTES = 8;
export const HEAD_BYTES = 4;
export const TABLE_BYTES = SLOT_BYTES * (MAX_KEYS + 1);

/** `keyIn` assembles keys here. */
let keyBuffer: Buffer = Buffer.allocUnsafeSlow(1 << 10);

/**
 * A version that decodes its key lazily, because most ranges only need the rows. This is safe even if the leaf changes: the
 * keys in a block are never overwritten, and a leaf that is rebuilt gets a new block.
 */
export class StoredVersion implements KeyVersion {
  readonly #main: number;
  readonly #sub: number;
  readonly createRevision: number;
  readonly version: number;
  readonly #bytes: Buffer;
  readonly #position: number;
  readonly #prefixBytes: number;

  constructor(
    main: number,
    sub: number,
    createRevision: number,
    version: number,
    bytes: Buffer,
    position: number,
    prefixBytes: number,
  ) {
    this.#main = main;
    this.#sub = sub;
    this.createRevision = createRevision;
    this.version = version;
    this.#bytes = bytes;
    this.#position = position;
    this.#prefixBytes = prefixBytes;
  }

  get mod(): Revision {
    return { main: this.#main, sub: this.#sub };
  }

  get key(): string {
    return keyIn(this.#bytes, this.#position, this.#prefixBytes);
  }

  get keyBytes(): number {
    return this.#prefixBytes + readUint(this.#bytes, this.#position);
  }

  copyKey(out: Buffer, at: number): number {
    const bytes = this.#bytes;
    const restAt = copy(bytes, TABLE_BYTES, this.#prefixBytes, out, at);
    return copy(bytes, skipUint(bytes, this.#position), readUint(bytes, this.#position), out, restAt);
  }
}

export function keyIn(bytes: Buffer, position: number, prefixBytes: number): string {
  const restBytes = readUint(bytes, position);
  const keyBytes = prefixBytes + restBytes;
  if (keyBytes > keyBuffer.length) keyBuffer = Buffer.allocUnsafeSlow(2 * keyBytes);
  copy(bytes, skipUint(bytes, position), restBytes, keyBuffer, copy(bytes, TABLE_BYTES, prefixBytes, keyBuffer, 0));
  return keyBuffer.toString("latin1", 0, keyBytes);
}

/**
 * Returns the head of a key as a number, which has the same order as the key because its highest bit is inverted. A short key
 * is filled with zeros.
 */
export function headOf(key: string, prefixBytes: number): number {
  const end = prefixBytes + HEAD_BYTES;
  let head = 0;
  for (let i = prefixBytes; i < end; i++) head = (head << 8) | (i < key.length ? key.charCodeAt(i) : 0);
  return head ^ 0x80000000;
}

/** Does the same for the bytes from `start` to `end` - 1. */
export function headIn(bytes: Buffer, start: number, end: number): number {
  let head = 0;
  for (let i = start; i < start + HEAD_BYTES; i++) head = (head << 8) | (i < end ? (bytes[i] as number) : 0);
  return head ^ 0x80000000;
}

export function readInt32(bytes: Buffer, at: number): number {
  return (
    (bytes[at] as number) |
    ((bytes[at + 1] as number) << 8) |
    ((bytes[at + 2] as number) << 16) |
    ((bytes[at + 3] as number) << 24)
  );
}

/** Returns the position after the varint at `at`. */
export function skipUint(bytes: Buffer, at: number): number {
  let position = at;
  while ((bytes[position] as number) >= 0x80) position++;
  return position + 1;
}

/** Reads a varint. Most have one byte, and this function is small enough for V8 to inline it everywhere. */
export function readUint(bytes: Buffer, at: number): number {
  const first = bytes[at] as number;
  return first < 0x80 ? first : readLongUint(bytes, at);
}

function readLongUint(bytes: Buffer, at: number): number {
  let position = at;
  let result = 0;
  // Shifts are faster than a multiplication, and work for numbers of up to four bytes.
  for (let shift = 0; shift < 28; shift += 7) {
    const byte = bytes[position++] as number;
    result |= (byte & 0x7f) << shift;
    if (byte < 0x80) return result;
  }
  for (let factor = 2 ** 28; ; factor *= 0x80) {
    const byte = bytes[position++] as number;
    result += (byte & 0x7f) * factor;
    if (byte < 0x80) return result;
  }
}

export function commonBytes(a: string, b: string): number {
  const end = Math.min(a.length, b.length);
  let at = 0;
  while (at < end && a.charCodeAt(at) === b.charCodeAt(at)) at++;
  return at;
}
