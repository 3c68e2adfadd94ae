import { Reader, writeBits, writeInt, writeUint } from "../../proto/codec.ts";
import { HEAD_BYTES, headIn, readUint, skipUint } from "./leaf-block.ts";
import { indexedFields } from "./stored-pair.ts";

export interface BatchedRow {
  readonly key: string;
  readonly main: number;
  readonly sub: number;
  readonly isTombstone: boolean;
  readonly createRevision: number;
  readonly version: number;
  readonly lease: bigint;
}

/** About two million rows. A larger batch saves little more time. */
const FULL_BYTES = 64 << 20;
/** The length of the key, the tombstone's mark and five more numbers. */
const MAX_NUMBER_BYTES = 5 + 1 + 5 * 10;
/** Keys that only differ after so many bytes are not sorted. */
const SORTED_BYTES = 256;
/** Longer keys fill a batch at about this size. Their copies are not collected while it is drained. */
const LONG_KEYS_BYTES = 2 << 20;
/** Makes a head (leaf-block.ts) an unsigned number with the same order. */
const UNSIGNED = 0x80000000;

/**
 * Collects rows outside the V8 heap, and returns them in the order of their keys. In the order of their revisions, each row would
 * go to another leaf of the index and miss the processor's cache. That takes three times as long.
 *
 * The sorting only affects speed, so it need not be exact. It must keep the order of the rows of one key.
 */
export class RowBatch {
  /** Each row is its key with the length before it, and its numbers as varints. */
  #bytes = Buffer.allocUnsafeSlow(1 << 10);
  #end = 0;
  #count = 0;

  get isFull(): boolean {
    return this.#end >= Math.min(FULL_BYTES, LONG_KEYS_BYTES + this.#count * SORTED_BYTES);
  }

  /** The pair is from `from` to `to` - 1. Throws if it is damaged. */
  add(main: number, sub: number, isTombstone: boolean, pair: Uint8Array, from: number, to: number): void {
    const { keyAt, keyEnd, createRevision, version, lease } = indexedFields(pair, from, to);
    this.#reserve(keyEnd - keyAt + MAX_NUMBER_BYTES);
    const bytes = this.#bytes;
    let at = writeUint(keyEnd - keyAt, bytes, this.#end);
    for (let i = keyAt; i < keyEnd; i++) bytes[at++] = pair[i] as number;
    at = writeUint(sub, bytes, writeUint(main, bytes, at));
    at = writeInt(version, bytes, writeInt(createRevision, bytes, at));
    bytes[at++] = Number(isTombstone) + 2 * Number(lease !== 0n);
    this.#end = lease === 0n ? at : writeBits(lease, bytes, at);
    this.#count++;
  }

  #reserve(neededBytes: number): void {
    if (this.#end + neededBytes <= this.#bytes.length) return;
    // Grows in large steps: untouched pages cost nothing, but each copy takes time.
    const larger = Buffer.allocUnsafeSlow(Math.min(16 * this.#bytes.length, FULL_BYTES + (1 << 20)) + neededBytes);
    this.#bytes.copy(larger, 0, 0, this.#end);
    this.#bytes = larger;
  }

  /** Visits all rows, and empties the batch. */
  drain(onRow: (row: BatchedRow) => void): void {
    // Two words for each row: its position, and the head of its key. As one number they sort by head, and then by position.
    const rows = new BigUint64Array(this.#count);
    const words = new Uint32Array(rows.buffer);
    const reader = new Reader(this.#bytes);
    for (let i = 0; i < rows.length; i++) {
      words[2 * i] = reader.position;
      reader.position = reader.limit();
      for (let numbers = 0; numbers < 4; numbers++) reader.uint32();
      if (reader.uint32() >= 2) reader.uint32();
    }
    this.#sort(rows, words, 0, rows.length, 0);
    for (let i = 0; i < rows.length; i++) {
      reader.position = words[2 * i] as number;
      const key = reader.latin1();
      const [main, sub, createRevision, version] = [reader.uint64(), reader.uint32(), reader.int64(), reader.int64()];
      const marks = reader.uint32();
      const lease = marks >= 2 ? reader.int64Bits() : 0n;
      onRow({ key, main, sub, isTombstone: (marks & 1) !== 0, createRevision, version, lease });
    }
    this.#end = 0;
    this.#count = 0;
  }

  /** Sorts the rows `from` to `to` - 1, whose keys have the same first `depth` bytes. */
  #sort(rows: BigUint64Array, words: Uint32Array, from: number, to: number, depth: number): void {
    const bytes = this.#bytes;
    let isSorted = true;
    let hasLonger = false;
    for (let i = from; i < to; i++) {
      const keyBytes = readUint(bytes, words[2 * i] as number);
      const keyAt = skipUint(bytes, words[2 * i] as number);
      words[2 * i + 1] = headIn(bytes, keyAt + depth, keyAt + keyBytes) ^ UNSIGNED;
      if (i > from && (words[2 * i + 1] as number) < (words[2 * i - 1] as number)) isSorted = false;
      if (keyBytes > depth + HEAD_BYTES) hasLonger = true;
    }
    if (!isSorted) rows.subarray(from, to).sort();
    if (!hasLonger || depth >= SORTED_BYTES) return;
    for (let first = from, end = from; first < to; first = end) {
      while (end < to && words[2 * end + 1] === words[2 * first + 1]) end++;
      if (end - first > 1) this.#sort(rows, words, first, end, depth + HEAD_BYTES);
    }
  }
}
