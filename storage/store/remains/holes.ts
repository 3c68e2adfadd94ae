export interface RevisionRange {
  readonly from: number;
  /** Infinite if it is unknown where the range ends. */
  to: number;
}

/** Records what a copy of the bucket `key` lacks. The rows are reported in ascending order. */
export class Holes {
  /** The rows that were copied without their values. */
  readonly emptied = new Set<string>();
  /** The revisions of the rows that were left out, because not even their keys are known. */
  readonly ranges: RevisionRange[] = [];
  /** The number of those rows. Infinite if it is unknown. */
  missingRows = 0;
  /** The copy may have rows below this revision that a compaction had deleted. It may also lack the tombstones of their keys. */
  compactedBelow = 0;
  /** The sub-revision of the last row that was left out. */
  lastMissingSub = 0;
  #lastRevision = 1;
  #isInRange = false;

  get isEmpty(): boolean {
    return this.emptied.size + this.missingRows + this.compactedBelow === 0;
  }

  /** The last revision of the copy, if its rows were left out. */
  get missingEnd(): number | undefined {
    return this.#isInRange ? this.ranges.at(-1)?.to : undefined;
  }

  noteCopied(revision: number): void {
    if (this.missingEnd === Number.POSITIVE_INFINITY) this.#extend(revision, revision);
    this.#isInRange = false;
    this.#lastRevision = revision;
  }

  noteMissing(revision: number, sub: number): void {
    this.lastMissingSub = sub;
    this.missingRows++;
    this.#extend(revision, revision);
  }

  noteGap(): void {
    this.missingRows = Number.POSITIVE_INFINITY;
    this.#extend(this.#lastRevision, Number.POSITIVE_INFINITY);
  }

  /** For a lost file whose place among the others is unknown. No row may follow. */
  noteGapAnywhere(): void {
    this.ranges.length = 0;
    this.#isInRange = false;
    this.#lastRevision = 1;
    this.noteGap();
  }

  noteCompactedBelow(revision: number): void {
    this.compactedBelow = Math.max(this.compactedBelow, revision);
  }

  #extend(from: number, to: number): void {
    const last = this.#isInRange ? this.ranges.at(-1) : undefined;
    if (last === undefined) this.ranges.push({ from, to });
    else last.to = to;
    this.#isInRange = true;
  }
}
