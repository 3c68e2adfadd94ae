import { sizeUint } from "../../proto/codec.ts";
import { must } from "../../raft/assert.ts";
import { crc32c } from "../crc32c.ts";
import { nativeModule } from "../native-module.ts";
import { versionKey } from "./level-keys.ts";
import { varint } from "./level-manifest.ts";
import { FOOTER_BYTES, MAGIC, masked, PLAIN, SNAPPY, TRAILER_BYTES } from "./level-tables.ts";

/** The sizes that LevelDB itself uses for blocks and for the distance between complete keys. */
const BLOCK_BYTES = 4 << 10;
const RESTART_INTERVAL = 16;
/** The maximum size of a varint below 2^32, of which an entry has three. */
const VARINT_BYTES = 5;
/** The sequence number of all rows that a TableWriter writes. */
export const WRITTEN_SEQUENCE = 1;
/** What follows the key of each row (level-keys.ts). */
const TAG = versionKey(Buffer.alloc(0), BigInt(WRITTEN_SEQUENCE), 1);
const compress = loadSnappy();

/**
 * Writes one table of LevelDB in memory (doc/table_format.md of LevelDB). Can compress its blocks like LevelDB, if the system
 * has a module for that. Can be used again after `finish`.
 */
export class TableWriter {
  #out: Buffer;
  readonly #isCompressed: boolean;
  #at = 0;
  #blockAt = 0;
  /** Positions in the current block at which a complete key is stored. */
  #restarts: number[] = [];
  #sinceRestart = 0;
  readonly #blocks: { readonly last: Buffer; readonly offset: number; readonly size: number }[] = [];
  #smallest: Buffer | undefined;
  #last: Buffer = Buffer.alloc(0);

  /** `bytes` is the expected size of a table. */
  constructor(bytes: number, isCompressed: boolean) {
    this.#out = Buffer.allocUnsafeSlow(bytes);
    this.#isCompressed = isCompressed;
  }

  get bytes(): number {
    return this.#at;
  }

  /**
   * Adds a row whose key is above all previous ones. Returns the place for its value, which the caller must fill before the
   * next call. The key may change afterwards.
   */
  add(key: Buffer, valueBytes: number): Buffer {
    if (this.#at - this.#blockAt >= BLOCK_BYTES) this.#endBlock();
    this.#ensure(key.length + TAG.length + valueBytes + 3 * VARINT_BYTES);
    this.#smallest ??= versionOf(key);
    const isRestart = this.#sinceRestart === 0;
    if (isRestart) this.#restarts.push(this.#at - this.#blockAt);
    const shared = isRestart ? 0 : this.#sharedWithLast(key);
    this.#sinceRestart = (this.#sinceRestart + 1) % RESTART_INTERVAL;
    this.#varint(shared);
    this.#varint(key.length - shared + TAG.length);
    this.#varint(valueBytes);
    const out = this.#out;
    for (let i = shared; i < key.length; i++) out[this.#at++] = key[i] as number;
    for (let i = 0; i < TAG.length; i++) out[this.#at++] = TAG[i] as number;
    const value = out.subarray(this.#at, this.#at + valueBytes);
    this.#at += valueBytes;
    if (this.#last.length === key.length) key.copy(this.#last);
    else this.#last = Buffer.from(key);
    return value;
  }

  /**
   * Returns the content of the file, which is valid until the next `add`, and the keys of its first and last row as the
   * MANIFEST has them. There must be a row.
   */
  finish(): { readonly content: Buffer; readonly smallest: Buffer; readonly largest: Buffer } {
    const smallest = must(this.#smallest, "a table without rows");
    const largest = versionOf(this.#last);
    this.#endBlock();
    const metaIndex = this.#writeBlock(() => this.#restarts.push(0));
    const index = this.#writeBlock(() => {
      for (const { last, offset, size } of this.#blocks) {
        this.#ensure(last.length + 5 * VARINT_BYTES);
        this.#restarts.push(this.#at - this.#blockAt);
        this.#varint(0);
        this.#varint(last.length);
        this.#varint(sizeUint(offset) + sizeUint(size));
        this.#at += last.copy(this.#out, this.#at);
        this.#varint(offset);
        this.#varint(size);
      }
    });
    this.#ensure(FOOTER_BYTES);
    const footer = this.#out.subarray(this.#at, this.#at + FOOTER_BYTES).fill(0);
    footer.set([metaIndex, index].flatMap(({ offset, size }) => [...varint(offset), ...varint(size)]));
    footer.writeBigUInt64LE(MAGIC, FOOTER_BYTES - 8);
    const content = this.#out.subarray(0, this.#at + FOOTER_BYTES);
    this.#at = 0;
    this.#blockAt = 0;
    this.#blocks.length = 0;
    this.#smallest = undefined;
    this.#last = Buffer.alloc(0);
    return { content, smallest, largest };
  }

  #sharedWithLast(key: Buffer): number {
    const last = this.#last;
    const end = Math.min(key.length, last.length);
    let at = 0;
    while (at < end && key[at] === last[at]) at++;
    return at;
  }

  #endBlock(): void {
    const last = versionOf(this.#last);
    this.#blocks.push({ last, ...this.#writeBlock(() => undefined) });
  }

  /** Completes the current block after `fill` has added its last entries. */
  #writeBlock(fill: () => void): { readonly offset: number; readonly size: number } {
    fill();
    this.#ensure(4 * (this.#restarts.length + 1) + TRAILER_BYTES);
    for (const restart of this.#restarts) this.#at = this.#out.writeUInt32LE(restart, this.#at);
    this.#at = this.#out.writeUInt32LE(this.#restarts.length, this.#at);
    const offset = this.#blockAt;
    const type = this.#compress(offset) ? SNAPPY : PLAIN;
    const size = this.#at - offset;
    this.#out[this.#at++] = type;
    this.#at = this.#out.writeUInt32LE(masked(crc32c(this.#out.subarray(offset, this.#at))), this.#at);
    this.#blockAt = this.#at;
    this.#restarts = [];
    this.#sinceRestart = 0;
    return { offset, size };
  }

  /** Replaces the block at the end of the output by a compressed one, unless that saves less than an eighth. */
  #compress(offset: number): boolean {
    if (!this.#isCompressed) return false;
    const block = this.#out.subarray(offset, this.#at);
    const compressed = compress?.(block);
    if (compressed === undefined || compressed.length >= block.length - (block.length >>> 3)) return false;
    this.#at = offset + compressed.copy(block);
    return true;
  }

  #varint(value: number): void {
    let rest = value;
    for (; rest >= 128; rest >>>= 7) this.#out[this.#at++] = (rest & 127) | 128;
    this.#out[this.#at++] = rest;
  }

  #ensure(bytes: number): void {
    if (this.#out.length - this.#at >= bytes) return;
    const larger = Buffer.allocUnsafeSlow(Math.max(2 * this.#out.length, this.#at + bytes));
    this.#out.copy(larger, 0, 0, this.#at);
    this.#out = larger;
  }
}

function versionOf(key: Buffer): Buffer {
  const out = Buffer.allocUnsafe(key.length + TAG.length);
  key.copy(out);
  TAG.copy(out, key.length);
  return out;
}

/** Returns undefined on a system for which the package has no module. */
function loadSnappy(): ((bytes: Buffer) => Buffer) | undefined {
  try {
    return nativeModule<{ compressSync(bytes: Buffer): Buffer }>("snappy").compressSync;
  } catch {
    return undefined;
  }
}
