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

/** Counts the work of one slice. */
export class Meter {
  #left: number;

  constructor(work: number = SLICE_WORK) {
    this.#left = work;
  }

  /** Called by the driver before it continues the generator. */
  refill(work: number = SLICE_WORK): void {
    this.#left = work;
  }

  get isSpent(): boolean {
    return this.#left <= 0;
  }

  /** The keys that may still be visited. At least one, so that each slice makes progress. */
  get keysLeft(): number {
    return Math.max(1, Math.floor(this.#left));
  }

  visited(keys: number): void {
    this.#left -= SEEK_WORK + keys;
  }

  changed(bytes: number): void {
    this.#left -= CHANGE_WORK + Math.floor(bytes / BYTES_PER_WORK);
  }

  read(bytes: number): void {
    this.#left -= READ_WORK + Math.floor(bytes / BYTES_PER_WORK);
  }
}

/** Does all slices at once, for callers that keep nothing else waiting. */
export function unsliced<Result>(work: (meter: Meter) => Sliced<Result>): Result {
  const meter = new Meter();
  for (const slices = work(meter); ; meter.refill()) {
    const step = slices.next();
    if (step.done) return step.value;
  }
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
