import { must } from "../../raft/assert.ts";
import type { RowIndex } from "./row-index.ts";

/**
 * The values of the newest rows of a segment, until they are in its file. Small values are copied into one buffer, so that a block
 * is a view of it. A large value has its own block, so it is kept without a copy.
 */
export class Tail {
  readonly #index: RowIndex;
  readonly #largeBytes: number;
  readonly #large = new Map<number, Buffer>();
  #small = Buffer.alloc(0);
  /** For each row, and for the next one: the size of the small values before it. */
  #starts = [0];

  /** The tail has the last rows of `index`. */
  constructor(index: RowIndex, largeBytes: number) {
    this.#index = index;
    this.#largeBytes = largeBytes;
  }

  get isEmpty(): boolean {
    return this.#starts.length === 1;
  }

  /** The caller must add the row to the index next. */
  append(value: Uint8Array): void {
    let end = this.#startOf(this.#index.count);
    if (value.length >= this.#largeBytes) {
      this.#large.set(this.#index.count, Buffer.from(value.buffer, value.byteOffset, value.length));
    } else {
      if (end + value.length > this.#small.length) this.#moveSmall(0, 2 * (end + value.length));
      this.#small.set(value, end);
      end += value.length;
    }
    this.#starts.push(end);
  }

  /** The values of one large row, or of the small rows `from` to `to` - 1. Valid until the tail changes. */
  values(from: number, to: number): Buffer {
    return this.#large.get(from) ?? this.#small.subarray(this.#startOf(from), this.#startOf(to));
  }

  /** Removes the rows before this one. With `expectsMore`, the buffer stays if the next flush probably needs it. */
  removeBefore(row: number, expectsMore: boolean): void {
    const [start, end] = [this.#startOf(row), this.#startOf(this.#index.count)];
    const isKept = expectsMore && 4 * end >= this.#small.length;
    this.#moveSmall(start, isKept ? this.#small.length : end - start);
    this.#starts = this.#starts.slice(row - this.#index.count - 1).map((at) => at - start);
    for (const large of this.#large.keys()) if (large < row) this.#large.delete(large);
  }

  #startOf(row: number): number {
    return must(this.#starts[this.#starts.length - 1 - (this.#index.count - row)], "a row is not in the tail");
  }

  /** Keeps the small values from this position on, in a buffer of this size. */
  #moveSmall(start: number, bytes: number): void {
    const kept = this.#small.subarray(start, this.#startOf(this.#index.count));
    if (bytes !== this.#small.length) this.#small = Buffer.allocUnsafeSlow(bytes);
    this.#small.set(kept);
  }
}
