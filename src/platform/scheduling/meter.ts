/**
 * Work whose size depends on the state is done in slices. It is written as a generator that charges its steps to a `Meter`,
 * and yields when the meter is spent. Where a slice ends has no influence on the result. This file is pure.
 */

export type Sliced<Result> = Generator<undefined, Result, undefined>;

/** The unit of work is the visit of one key in the index. A slice of this size takes about a millisecond. */
export const SLICE_WORK = 8_192;
/** Finding the first key of a range, a lease or a watcher. */
export const SEEK_WORK = 8;
/** Passing on one item of a sequence: a pair, an event, or an element of a list. */
export const ITEM_WORK = 16;
/** Putting, deleting or compacting a key. */
export const CHANGE_WORK = 32;
/** Reading a single value, which may have to wait for the disk. */
const READ_WORK = 128;
/** So a slice reads or stages half a MiB, or one larger value. */
export const BYTES_PER_WORK = 64;
/** One step of a sort. */
export const SORT_WORK = 2;

/** For work that is measured by the clock, because it cannot be counted. */
export function workIn(milliseconds: number): number {
  return milliseconds * SLICE_WORK;
}

export function itemsWork(items: number, bytes: number): number {
  return items * ITEM_WORK + Math.floor(bytes / BYTES_PER_WORK);
}

/** Counts work, and says when a slice is used up. */
export class Meter {
  #total = 0;
  #sliceEnd: number;

  constructor(work: number = SLICE_WORK) {
    this.#sliceEnd = work;
  }

  /** The work of all slices so far. */
  get total(): number {
    return this.#total;
  }

  /** Called by the driver before it continues the generator. */
  refill(work: number = SLICE_WORK): void {
    this.#sliceEnd = this.#total + work;
  }

  get isSpent(): boolean {
    return this.#total >= this.#sliceEnd;
  }

  /** The keys that may still be visited. At least one, so that each slice makes progress. */
  get keysLeft(): number {
    return Math.max(1, Math.floor(this.#sliceEnd - this.#total));
  }

  /** For a slice that has taken much longer than its work says. */
  endSlice(): void {
    this.#sliceEnd = this.#total;
  }

  charge(work: number): void {
    this.#total += work;
  }

  visited(keys: number): void {
    this.charge(SEEK_WORK + keys);
  }

  passed(items: number, bytes = 0): void {
    this.charge(itemsWork(items, bytes));
  }

  changed(bytes: number): void {
    this.charge(CHANGE_WORK + Math.floor(bytes / BYTES_PER_WORK));
  }

  read(bytes: number): void {
    this.charge(READ_WORK + Math.floor(bytes / BYTES_PER_WORK));
  }

  sorted(steps: number): void {
    this.charge(steps * SORT_WORK);
  }
}
