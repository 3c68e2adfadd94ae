import { isTombstoneKey, REVISION_KEY_BYTES, revisionKey, subOf, tombstoneKey } from "../schema.ts";

const UINT32_LIMIT = 2 ** 32;

/** Twice the sub-revision of a row's key, plus 1 for a tombstone. Rows ascend by main revision, and then by this number. */
export function changeOf(key: string): number {
  return 2 * subOf(key) + Number(isTombstoneKey(key));
}

/** A list of 32-bit numbers outside the V8 heap. */
export class Column {
  #values = new Uint32Array(16);
  length = 0;

  at(position: number): number {
    return this.#values[position] as number;
  }

  get last(): number {
    return this.at(this.length - 1);
  }

  push(value: number): void {
    if (this.length === this.#values.length) this.#resize(2 * this.length);
    this.#values[this.length++] = value;
  }

  /** Returns the last position with at most this value, or 0. The values must ascend. */
  floor(value: number): number {
    const values = this.#values;
    let low = 0;
    for (let high = this.length - 1; low < high; ) {
      const middle = (low + high + 1) >>> 1;
      if ((values[middle] as number) <= value) low = middle;
      else high = middle - 1;
    }
    return low;
  }

  #resize(length: number): void {
    const values = new Uint32Array(length);
    values.set(this.#values);
    this.#values = values;
  }
}

/**
 * The revision and the length of each row of a segment, in 12 bytes of memory. So a row is found, or known to be missing,
 * without a read. Rows are numbered from 0, in ascending order.
 */
export class RowIndex {
  /** The length of the longest value. */
  longest = 0;
  #base = 0;
  /** Relative to #base. */
  readonly #mains = new Column();
  readonly #changes = new Column();
  /** Has one more element: the end of the last value. */
  readonly #starts = new Column();

  constructor() {
    this.#starts.push(0);
  }

  get count(): number {
    return this.#mains.length;
  }

  get valueBytes(): number {
    return this.#starts.last;
  }

  /** Whether the numbers of another row would fit into their columns. */
  fits(main: number, length: number): boolean {
    return (this.count === 0 || main - this.#base < UINT32_LIMIT) && this.valueBytes + length < UINT32_LIMIT / 2;
  }

  add(main: number, change: number, length: number): void {
    if (this.count === 0) this.#base = main;
    if (length > this.longest) this.longest = length;
    this.#mains.push(main - this.#base);
    this.#changes.push(change);
    this.#starts.push(this.valueBytes + length);
  }

  main(row: number): number {
    return this.#base + this.#mains.at(row);
  }

  /** See `changeOf`. */
  change(row: number): number {
    return this.#changes.at(row);
  }

  /** The size of all values before this row, which may be `count`. */
  start(row: number): number {
    return this.#starts.at(row);
  }

  length(row: number): number {
    return this.start(row + 1) - this.start(row);
  }

  /** Splits the values of the rows `from` to `to` - 1. */
  split(values: Buffer, from: number, to: number): Buffer[] {
    if (to === from + 1 && values.length === this.length(from)) return [values];
    const base = this.start(from);
    const rows: Buffer[] = [];
    for (let row = from; row < to; row++)
      rows.push(values.subarray(this.start(row) - base, this.start(row + 1) - base));
    return rows;
  }

  key(row: number): string {
    const change = this.change(row);
    return (change & 1) === 0 ? revisionKey(this.main(row), change >>> 1) : tombstoneKey(this.main(row), change >>> 1);
  }

  keyLength(row: number): number {
    return REVISION_KEY_BYTES + (this.change(row) & 1);
  }

  /** Negative if the row is before this revision, 0 if it is at it. */
  compare(row: number, main: number, change: number): number {
    return this.main(row) - main || this.change(row) - change;
  }

  /** Returns the row with this revision, or -1. */
  find(main: number, change: number): number {
    // The row is there if each revision has one row, and no row was removed.
    const guess = Math.max(0, Math.min(main - this.#base, this.count - 1));
    const toGuess = this.compare(guess, main, change);
    if (toGuess === 0) return guess;
    // A watcher finds the end of each revision by asking for a row that does not exist.
    if (toGuess < 0 && guess + 1 < this.count && this.compare(guess + 1, main, change) > 0) return -1;
    let low = 0;
    for (let high = this.count; low < high; ) {
      const middle = (low + high) >>> 1;
      const difference = this.compare(middle, main, change);
      if (difference === 0) return middle;
      if (difference < 0) low = middle + 1;
      else high = middle;
    }
    return -1;
  }

  /** Returns the first row whose key is at least `key`, which may be any text, or `count`. */
  lowerBound(key: string): number {
    let low = 0;
    for (let high = this.count; low < high; ) {
      const middle = (low + high) >>> 1;
      if (this.key(middle) < key) low = middle + 1;
      else high = middle;
    }
    return low;
  }
}

/** A set of rows, with one bit for each. */
export class RowSet {
  /** The first row is the lowest bit of the first byte. */
  bits: Buffer;

  constructor(bits: Buffer = Buffer.alloc(0)) {
    this.bits = bits;
  }

  has(row: number): boolean {
    const at = row >>> 3;
    return at < this.bits.length && ((this.bits[at] as number) & (1 << (row & 7))) !== 0;
  }

  /** `rows` is the number of rows that exist so far. */
  add(row: number, rows: number): void {
    const at = row >>> 3;
    if (at >= this.bits.length) this.bits = Buffer.concat([this.bits], Math.ceil(rows / 8));
    this.bits[at] = (this.bits[at] as number) | (1 << (row & 7));
  }

  copy(): RowSet {
    return new RowSet(Buffer.from(this.bits));
  }

  /** Calls `onRow` for each row that is not in `other`. */
  visit(onRow: (row: number) => void, other = new RowSet()): void {
    for (let at = 0; at < this.bits.length; at++) {
      const bits = (this.bits[at] as number) & ~(other.bits[at] ?? 0);
      for (let bit = 0; bits >>> bit !== 0; bit++) if (((bits >>> bit) & 1) !== 0) onRow(8 * at + bit);
    }
  }
}
