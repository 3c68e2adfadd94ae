/**
 * Work whose size depends on the state is done in slices. It is written as a generator that charges its steps to a `Meter`,
 * and yields when the meter is spent. Where a slice ends has no influence on the result.
 */
import type { KeyVersion, Mvcc } from "../../storage/mvcc/mvcc.ts";

export type Sliced<Result> = Generator<undefined, Result, undefined>;

/** The unit of work is the visit of one key in the index. A slice of this size takes about a millisecond. */
export const SLICE_WORK = 8_192;
/** Finding the first key of a range. */
const SEEK_WORK = 8;
/** Putting or deleting a key. */
const CHANGE_WORK = 32;
/** Reading a value, which may have to wait for the disk. */
const READ_WORK = 128;
/** So a slice reads or stages half a MiB, or one larger value. */
const BYTES_PER_WORK = 64;
/** One step of a sort. */
const SORT_WORK = 2;
/** Runs of this length are sorted without a break. */
const RUN_ITEMS = 256;
/** The steps for each item of a run. */
const RUN_STEPS = 16;

/** Counts work, and says when a slice is used up. */
export class Meter {
  /** The work of all slices so far. */
  total = 0;
  #sliceEnd: number;

  constructor(work: number = SLICE_WORK) {
    this.#sliceEnd = work;
  }

  /** Called by the driver before it continues the generator. */
  refill(work: number = SLICE_WORK): void {
    this.#sliceEnd = this.total + work;
  }

  get isSpent(): boolean {
    return this.total >= this.#sliceEnd;
  }

  /** The keys that may still be visited. At least one, so that each slice makes progress. */
  get keysLeft(): number {
    return Math.max(1, Math.floor(this.#sliceEnd - this.total));
  }

  /** For work that may be large but cannot be counted. */
  endSlice(): void {
    this.#sliceEnd = this.total;
  }

  visited(keys: number): void {
    this.total += SEEK_WORK + keys;
  }

  changed(bytes: number): void {
    this.total += CHANGE_WORK + Math.floor(bytes / BYTES_PER_WORK);
  }

  read(bytes: number): void {
    this.total += READ_WORK + Math.floor(bytes / BYTES_PER_WORK);
  }

  sorted(steps: number): void {
    this.total += steps * SORT_WORK;
  }
}

/** A stable merge sort. Does not change `items`. */
export function* sortInSlices<Item>(
  items: readonly Item[],
  order: (a: Item, b: Item) => number,
  meter: Meter,
): Sliced<Item[]> {
  let from: Item[] = [];
  if (meter.isSpent) yield;
  const runItems = Math.min(RUN_ITEMS, Math.ceil(meter.keysLeft / RUN_STEPS / SORT_WORK));
  for (let start = 0; start < items.length; start += runItems) {
    if (meter.isSpent) yield;
    const run = items.slice(start, start + runItems).sort(order);
    from.push(...run);
    meter.sorted(run.length * RUN_STEPS);
  }
  let to = from.slice();
  for (let length = runItems; length < from.length; length *= 2) {
    for (let start = 0; start < from.length; start += 2 * length) {
      const middle = Math.min(start + length, from.length);
      const end = Math.min(middle + length, from.length);
      for (let at = start, left = start, right = middle; at < end; at++) {
        if (meter.isSpent) yield;
        const isLeft = right === end || (left < middle && order(from[left] as Item, from[right] as Item) <= 0);
        to[at] = from[isLeft ? left++ : right++] as Item;
        meter.sorted(1);
      }
    }
    [from, to] = [to, from];
  }
  return from;
}

/** Like `Mvcc.value`. */
export function readValue(mvcc: Mvcc, version: KeyVersion, meter: Meter): Uint8Array {
  const kv = mvcc.value(version);
  meter.read(kv.length);
  return kv;
}

/**
 * Like `Mvcc.visit`, until the meter is spent. The visitor charges what it does with a key. Returns the key with which to
 * continue, or undefined if the range has ended or the visitor has returned false.
 */
export function visitSlice(
  mvcc: Mvcc,
  from: string,
  end: string,
  revision: number,
  meter: Meter,
  visitor: (version: KeyVersion) => boolean,
): string | undefined {
  const { visitedKeys } = mvcc;
  let afterSpent: string | undefined;
  const metered = (version: KeyVersion): boolean => {
    if (!visitor(version)) return false;
    if (meter.isSpent && end !== "") afterSpent = `${version.key}\0`;
    return afterSpent === undefined;
  };
  const next = mvcc.visit(from, end, revision, metered, meter.keysLeft);
  meter.visited(mvcc.visitedKeys - visitedKeys);
  return afterSpent ?? next;
}
