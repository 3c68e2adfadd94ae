import type { Rows } from "../backend.ts";
import { isRevisionKey, mainOf } from "../schema.ts";
import { changeOf } from "./row-index.ts";
import type { Segment, SegmentState } from "./segment.ts";

/** A range reads about this much at a time, even if its limit allows more. */
const RANGE_BYTES = 1 << 20;

/** Segments in ascending order, none of them empty. Together they are the bucket `key`, or a part of it. */
export class Segments {
  readonly all: Segment[] = [];
  /** The row that `find` has found. */
  foundRow = 0;
  readonly #create: () => Segment;
  readonly #currentFullSize: () => number;
  #fullSize = 0;

  /** `fullSize` returns the size at which a segment is full. */
  constructor(create: () => Segment, fullSize: () => number) {
    this.#create = create;
    this.#currentFullSize = fullSize;
  }

  /** Throws unless the key is a revision after all others. */
  append(key: string, value: Uint8Array): void {
    if (!isRevisionKey(key)) throw new Error(`the bucket key has a row ${hexOf(key)}, which is not a revision`);
    const main = mainOf(key);
    const change = changeOf(key);
    let last = this.all.at(-1);
    if (last !== undefined && last.index.compare(last.index.count - 1, main, change) >= 0) {
      throw new Error(`the row ${hexOf(key)} of the bucket key is not after all others`);
    }
    // The limit is only computed again when it seems to be reached.
    if (last !== undefined && last.size >= this.#fullSize) this.#fullSize = this.#currentFullSize();
    if (last === undefined || last.isSealed || last.size >= this.#fullSize || !last.index.fits(main, value.length)) {
      last?.seal();
      last = this.#create();
      this.all.push(last);
      this.#fullSize = 0;
    }
    last.append(main, change, value);
  }

  /** Returns the segment of a row that exists, and sets `foundRow`. */
  find(main: number, change: number): Segment | undefined {
    const { all } = this;
    let low = 0;
    for (let high = all.length - 1; low < high; ) {
      const middle = (low + high + 1) >>> 1;
      if ((all[middle] as Segment).index.compare(0, main, change) <= 0) low = middle;
      else high = middle - 1;
    }
    const segment = all[low];
    this.foundRow = segment?.index.find(main, change) ?? -1;
    return this.foundRow < 0 || segment?.isDropped(this.foundRow) ? undefined : segment;
  }

  /** No effect if the row does not exist. */
  drop(main: number, change: number): void {
    this.find(main, change)?.drop(this.foundRow);
  }

  /** Returns the states of the segments that have changed since their last commit. */
  changes(): SegmentState[] {
    return this.all.map(({ state }) => state).filter((state) => state !== state.segment.committed);
  }
}

function hexOf(key: string): string {
  return Buffer.from(key, "latin1").toString("hex");
}

export type ValuesOf = (segment: Segment, rows: readonly number[]) => Promise<Uint8Array[]>;
export const storedValues: ValuesOf = (segment, rows) => segment.values(rows);

/** Like BackendSnapshot.range, for segments in these states. */
export async function rangeOf(
  states: readonly SegmentState[],
  from: string,
  to: string | undefined,
  limit: number,
  valuesOf = storedValues,
): Promise<Rows> {
  for (const state of states) {
    const { segment } = state;
    const { index } = segment;
    if (index.key(state.rows - 1) < from) continue;
    const end = Math.min(state.rows, to === undefined ? state.rows : index.lowerBound(to));
    const rows: number[] = [];
    for (let row = index.lowerBound(from); row < end && rows.length < limit; row++) {
      if (state.dropped.has(row)) continue;
      if (index.start(row) - index.start(rows[0] ?? row) >= RANGE_BYTES) break;
      rows.push(row);
    }
    if (rows.length > 0)
      return (await valuesOf(segment, rows)).map((value, i) => [index.key(rows[i] as number), value]);
  }
  return [];
}
