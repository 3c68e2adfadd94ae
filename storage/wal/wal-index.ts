import { assert, fail } from "../../raft/assert.ts";

/** The position of a record, and the rolling checksum before it. */
export interface Place {
  readonly segment: number;
  readonly offset: number;
  readonly crc: number;
}

interface Point extends Place {
  readonly index: number;
}

const POINT_EVERY_ENTRIES = 512;
const POINT_EVERY_BYTES = 64 * 1024;

/**
 * The position and term of each entry. To save memory, it stores only the positions of some entries, called points, and
 * one item for each sequence of entries with the same term.
 *
 * The files also contain entries that were replaced by later ones. Invariant: the entries that are read from a point
 * on, within its segment, are consecutive and valid up to the index of the next point. From there on, reading continues
 * at that point. So there is a point for each entry that does not follow its predecessor in the file: the first one of
 * a segment, and the first one after a replacement.
 */
export class WalIndex {
  #points: Point[] = [];
  /** Each term with its first index, in ascending order. The first item is for the entry before the log. */
  #terms: { readonly index: number; readonly term: number | undefined }[];
  #first: number;
  #last: number;

  /** Creates the index of an empty log after the entry `index`. The term of this entry may be unknown. */
  constructor(index: number, term: number | undefined) {
    this.#terms = [{ index, term }];
    this.#first = index + 1;
    this.#last = index;
  }

  /** The index of the first entry, or of the next one if the log is empty. */
  get first(): number {
    return this.#first;
  }

  get last(): number {
    return this.#last;
  }

  /** The first index for which the term of the previous entry is known. After a cut, this is the second entry. */
  get firstReadable(): number {
    return this.termAt(this.#first - 1) === undefined ? this.#first + 1 : this.#first;
  }

  /** Returns the term of an entry in the log, or of the one before it. */
  termAt(index: number): number | undefined {
    if (index < this.#first - 1 || index > this.#last) return undefined;
    return this.#terms[lastUpTo(this.#terms, index)]?.term;
  }

  /** Replaces all entries from `index` on. */
  append(index: number, term: number, place: Place): void {
    if (index < this.#first || index > this.#last + 1) fail(`entry ${index} of a log that ends at ${this.#last}`);
    const replaces = index <= this.#last;
    if (replaces) this.#truncate(index);
    const termBefore = this.termAt(index - 1);
    if (termBefore !== undefined && termBefore > term) {
      fail(`term ${term} of entry ${index} after term ${termBefore}`);
    }
    if (termBefore !== term) this.#terms.push({ index, term });
    this.#last = index;
    const point = this.#points.at(-1);
    if (
      replaces ||
      point === undefined ||
      point.segment !== place.segment ||
      index - point.index >= POINT_EVERY_ENTRIES ||
      place.offset - point.offset >= POINT_EVERY_BYTES
    ) {
      this.#points.push({ index, segment: place.segment, offset: place.offset, crc: place.crc });
    }
  }

  /** Restarts the log after this entry. */
  restart(index: number, term: number): void {
    this.#points = [];
    this.#terms = [{ index, term }];
    this.#first = index + 1;
    this.#last = index;
  }

  /** Returns the lowest index of the entries in this segment and in later ones. */
  firstIn(segment: number): number | undefined {
    return this.#points.find((point) => point.segment >= segment)?.index;
  }

  /** Removes all entries before `first`, which must be the first entry of its segment. */
  cut(first: number): void {
    assert(
      first > this.#first && first <= this.#last,
      `a cut before ${first} of a log of ${this.#first}..${this.#last}`,
    );
    this.#points.splice(0, lastUpTo(this.#points, first));
    assert(this.#points[0]?.index === first, `entry ${first} is not the first of its segment`);
    this.#terms.splice(0, lastUpTo(this.#terms, first - 1));
    this.#first = first;
  }

  /** Returns where to start reading for this entry, and the index before which to stop. */
  find(index: number): { readonly place: Place; readonly from: number; readonly until: number } {
    assert(index >= this.#first && index <= this.#last, `entry ${index} of ${this.#first}..${this.#last}`);
    const at = lastUpTo(this.#points, index);
    const point = this.#points[at];
    assert(point !== undefined, `no place for entry ${index}`);
    return { place: point, from: point.index, until: this.#points[at + 1]?.index ?? this.#last + 1 };
  }

  #truncate(index: number): void {
    this.#points.length = lastUpTo(this.#points, index - 1) + 1;
    // The item of the entry before the log remains, because its index is lower than all others.
    this.#terms.length = lastUpTo(this.#terms, index - 1) + 1;
    this.#last = index - 1;
  }
}

/** Returns the position of the last element whose index is not above `index`, or -1. */
export function lastUpTo(sorted: readonly { readonly index: number }[], index: number): number {
  let low = 0;
  let high = sorted.length;
  while (low < high) {
    const middle = (low + high) >>> 1;
    if ((sorted[middle]?.index as number) <= index) low = middle + 1;
    else high = middle;
  }
  return low - 1;
}
