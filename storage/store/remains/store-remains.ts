/** Reads what a damaged store still has. It changes nothing, and keeps no revisions in memory. */
import { must } from "../../../raft/assert.ts";
import type { RowSource, Rows } from "../../backend.ts";
import type { Disk } from "../../disk/disk.ts";
import { mainOf, revisionKey, tombstoneKey } from "../../schema.ts";
import { readDirectory, valuesOf } from "../block.ts";
import { TABLE } from "../level-backend.ts";
import { RowSet } from "../row-index.ts";
import { bytesOfRecord, RECORD_BYTES } from "../segment.ts";
import { RECORDS } from "../segment-set.ts";
import { type KnownBlock, piecesOf } from "./blocks.ts";
import { Holes } from "./holes.ts";
import { continues, hasRows, numberOf, type OnRead, type SegmentRemains, surveySegment } from "./segment-remains.ts";
import { earlierTable, type TableRemains, tableRemains } from "./table-remains.ts";

const SLICE_BYTES = 256 << 10;

type Row = readonly [key: string, value: Uint8Array];

/** How far the segments go on from their start without a missing row. */
export interface Unbroken {
  /** The revision of the last such row, or 0. Further rows of this revision may be missing. */
  readonly lastRevision: number;
  /** The revision before that, or 0. */
  readonly wholeRevision: number;
  /** False if some file has readable rows of later revisions. */
  readonly isAll: boolean;
  /** The last of these segments ends within a block. */
  readonly isCut: boolean;
}

export class StoreRemains {
  readonly table: TableRemains;
  /** Whether a rewrite has replaced segments that the table lists. The table is then older than the files. */
  readonly isTableOutdated: boolean;
  readonly #disk: Disk;
  readonly #directory: string;
  /** In the order of their rows. */
  readonly #segments: readonly SegmentRemains[];

  private constructor(disk: Disk, directory: string, table: TableRemains, segments: SegmentRemains[]) {
    this.#disk = disk;
    this.#directory = directory;
    this.table = table;
    this.#segments = segments.sort(({ first: a }, { first: b }) =>
      a.main === b.main ? a.change - b.change : a.main - b.main,
    );
    const withRows = (isListed: boolean) =>
      segments.filter(({ record }) => (record !== undefined) === isListed).map(hasRows);
    this.isTableOutdated = withRows(true).includes(false) && withRows(false).includes(true);
  }

  /** Checks all blocks. */
  static async survey(disk: Disk, directory: string, onRead: OnRead): Promise<StoreRemains> {
    return await StoreRemains.#withTable(
      disk,
      directory,
      await tableRemains(disk, `${directory}/${TABLE}`),
      [],
      onRead,
    );
  }

  /** The store after the last flush of which no row is lost, as far as its table can go back. */
  async beforeLoss(onRead: OnRead): Promise<StoreRemains> {
    const usableBytes = ({ record, lostAt, intact }: SegmentRemains): number =>
      record === undefined ? intact.bytes : (lostAt ?? Number.POSITIVE_INFINITY);
    const usable = new Map(this.#segments.map((segment) => [RECORDS + segment.name, usableBytes(segment)]));
    const table = await earlierTable(
      this.#disk,
      `${this.#directory}/${TABLE}`,
      (key, record) => key.startsWith(RECORDS) && bytesOfRecord(record) > (usable.get(key) ?? 0),
    );
    return await StoreRemains.#withTable(this.#disk, this.#directory, table, this.#listed, onRead);
  }

  /** Reads the segments, except those that are `known` with the same record. */
  static async #withTable(
    disk: Disk,
    directory: string,
    table: TableRemains,
    known: readonly SegmentRemains[],
    onRead: OnRead,
  ) {
    const records = new Map(await table.whole?.range(RECORDS, "", undefined, Number.POSITIVE_INFINITY));
    const found = (await disk.list(directory)).flatMap((name) => /^\d+(?=\.(seg|idx)$)/.exec(name)?.[0] ?? []);
    const segments: SegmentRemains[] = [];
    for (const name of new Set([...records.keys(), ...found.map((number) => `${number}.seg`)])) {
      const stored = records.get(name);
      const record = stored && Buffer.from(stored);
      const same = record && known.find((each) => each.name === name && each.record?.equals(record));
      segments.push(same ?? (await surveySegment(disk, directory, name, record, onRead)));
    }
    return new StoreRemains(disk, directory, table, segments);
  }

  /** Describes the first damage in each file. Files that a whole table does not list are left from a crash. */
  get damage(): string[] {
    if (this.isTableOutdated) {
      const names = this.#listed.flatMap((segment) => (hasRows(segment) ? [] : segment.name)).join(", ");
      return [this.table.damage ?? `${this.#directory}: its table is outdated, and lists missing files (${names})`];
    }
    const used = this.#segments.filter(({ record }) => record !== undefined || this.table.whole === undefined);
    return [this.table, ...used].flatMap(({ damage }) => damage ?? []);
  }

  get hasLostRows(): boolean {
    return this.#listed.some(({ lostAt }) => lostAt !== undefined);
  }

  /** Whether a segment has wrong bytes. In a copy of a running member, segments only end too early or are missing. */
  get isCorrupt(): boolean {
    return this.#segments.some(({ isCorrupt }) => isCorrupt);
  }

  /** Whether a listed segment is missing, and may have had earlier rows than the others. */
  mayLackEarlyRows(hasCompacted: boolean): boolean {
    const highest = Math.max(0, ...this.#segments.filter(hasRows).map(numberOf));
    // After a compaction, a rewrite puts early rows into a file with a new number.
    return this.#listed.some((segment) => !hasRows(segment) && (hasCompacted || numberOf(segment) < highest));
  }

  /** Whether the highest revision is in a whole unlisted segment with no gap before its number. A start may have written its first rows again. */
  get endsInKeptSegment(): boolean {
    const highest = Math.max(0, ...this.#listed.map(numberOf));
    const isKept = (segment: SegmentRemains): boolean =>
      segment.record === undefined && segment.damage === undefined && numberOf(segment) <= highest + 1;
    const isLast = ({ lastRevision }: SegmentRemains): boolean =>
      lastRevision === this.lastRevision && lastRevision > this.committedRevision;
    return this.#segments.some((segment) => isKept(segment) && isLast(segment));
  }

  /** With `usesTable`, the listed segments count even if they are rewrites, because the table says which of their rows are deleted. */
  unbroken(usesTable: boolean): Unbroken {
    let [lastRevision, wholeRevision] = [0, 0];
    for (const { intact } of this.#unbrokenSegments(usesTable)) {
      if (intact.last.main <= lastRevision) continue;
      [lastRevision, wholeRevision] = [intact.last.main, intact.previousRevision || lastRevision];
    }
    const isAll = this.#segments.every(({ intact }) => intact.last.main <= lastRevision);
    const isCut = this.#unbrokenSegments(usesTable).at(-1)?.damage !== undefined;
    return { lastRevision, wholeRevision, isAll, isCut };
  }

  #unbrokenSegments(usesTable: boolean): SegmentRemains[] {
    const listed = usesTable && !this.isTableOutdated ? this.#listed.filter(hasRows) : [];
    const short = listed.findIndex(({ damage }) => damage !== undefined);
    if (short >= 0) return listed.slice(0, short + 1);
    const found = [...listed];
    // A rewrite may lack rows. It repeats earlier rows, or its originals leave a gap in the numbers. The first file is never one.
    for (let number = Math.max(0, ...listed.map(numberOf)) + 1; ; number++) {
      const [last, next] = [found.at(-1), this.#segments.find((segment) => numberOf(segment) === number)];
      if (next === undefined || (last !== undefined && !continues(next, last))) return found;
      found.push(next);
    }
  }

  /** Yields the rows above a revision, up to `wholeRevision` of `unbroken`. */
  wholeRowsAfter(revision: number, usesTable: boolean): AsyncIterable<Rows> {
    return inSlices(this.#wholeBlocksAfter(revision, usesTable));
  }

  async *#wholeBlocksAfter(revision: number, usesTable: boolean): AsyncGenerator<Row[], void, undefined> {
    const { wholeRevision } = this.unbroken(usesTable);
    const copier = new RowCopier(new Holes(), revision);
    for (const { name, record, intact } of this.#unbrokenSegments(usesTable)) {
      if (intact.last.main <= revision) continue;
      const dropped = new RowSet(usesTable && !this.isTableOutdated ? record?.subarray(RECORD_BYTES) : undefined);
      let row = 0;
      for await (const piece of piecesOf(this.#disk, `${this.#directory}/${name}`)) {
        if (piece.kind === "gap" || piece.offset >= intact.bytes) break;
        yield copier.rowsOf(piece, () => dropped.has(row++)).filter(([key]) => mainOf(key) <= wholeRevision);
      }
    }
  }

  /** The highest revision that any file shows, or 0. */
  get lastRevision(): number {
    return Math.max(0, ...this.#segments.map(({ lastRevision }) => lastRevision));
  }

  /** The highest revision that the table has committed, as far as the files show it, or 0. */
  get committedRevision(): number {
    return Math.max(0, ...this.#listed.map(({ committedRevision }) => committedRevision));
  }

  get #listed(): SegmentRemains[] {
    return this.#segments.filter(({ record }) => record !== undefined);
  }

  /** The state that the whole table describes. Its bucket `key` can be read once, from its start. */
  committedRows(holes: Holes): RowSource {
    const table = must(this.table.whole, "a store without a table has no committed rows");
    const slices = inSlices(this.#committedBlocks(holes));
    return {
      range: async (bucket, from, to, limit) =>
        bucket === "key" ? ((await slices.next()).value ?? []) : await table.range(`${bucket}/`, from, to, limit),
    };
  }

  async *#committedBlocks(holes: Holes): AsyncGenerator<Row[], void, undefined> {
    const copier = new RowCopier(holes, 0);
    for (const { name, record, lastRevision } of this.#listed) {
      // Such segments come last.
      if (lastRevision === 0) return holes.noteGapAnywhere();
      const bytes = bytesOfRecord(must(record, "a listed segment has no record"));
      /** Unknown after a gap, because it is unknown how many rows the gap had. */
      let dropped: RowSet | undefined = new RowSet(record?.subarray(RECORD_BYTES));
      let [row, end] = [0, 0];
      for await (const piece of piecesOf(this.#disk, `${this.#directory}/${name}`)) {
        if (piece.offset >= bytes) break;
        end = piece.end;
        if (piece.kind === "gap") {
          holes.noteGap();
          dropped = undefined;
          continue;
        }
        if (dropped === undefined && record?.subarray(RECORD_BYTES).some(Boolean))
          holes.noteCompactedBelow(lastRevision + 1);
        yield copier.rowsOf(piece, () => dropped?.has(row++) === true);
      }
      if (end < bytes) holes.noteGap();
    }
  }

  /**
   * Yields the rows of all files above a revision, whether or not the table lists them. Each comes from a committed entry. With
   * `continuesTable`, the caller has the committed rows.
   */
  rowsAfter(revision: number, continuesTable: boolean, holes: Holes): AsyncIterable<Rows> {
    return inSlices(this.#blocksAfter(revision, continuesTable, holes));
  }

  async *#blocksAfter(revision: number, continuesTable: boolean, holes: Holes): AsyncGenerator<Row[], void, undefined> {
    const copier = new RowCopier(holes, revision);
    const unbroken = this.#unbrokenSegments(continuesTable);
    for (const segment of this.#segments) {
      const { name, record, first, lastRevision } = segment;
      if (lastRevision <= revision) continue;
      // A rewrite drops the tombstone of a deleted key together with the puts in the same file. Earlier files may still have a put.
      const mayBeRewritten = !unbroken.includes(segment) && !(continuesTable && record !== undefined);
      if (mayBeRewritten) holes.noteCompactedBelow(Math.max(revision + 1, first.main));
      for await (const piece of piecesOf(this.#disk, `${this.#directory}/${name}`)) {
        if (piece.kind === "gap") holes.noteGap();
        else yield copier.rowsOf(piece, () => false);
      }
    }
  }
}

/** Turns blocks into rows, and reports to `holes` what it cannot copy. Skips rows that do not ascend, because files may overlap. */
class RowCopier {
  readonly #holes: Holes;
  #main: number;
  #change = Number.POSITIVE_INFINITY;

  constructor(holes: Holes, afterRevision: number) {
    this.#holes = holes;
    this.#main = afterRevision;
  }

  /** `isDropped` is called once for each row. */
  rowsOf({ directory, bytes, stubs }: KnownBlock, isDropped: () => boolean): Row[] {
    let valueBytes = 0;
    readDirectory(directory, (_main, _change, length) => {
      valueBytes += length;
    });
    let values: Buffer | undefined;
    const rows: Row[] = [];
    let [place, end] = [-1, 0];
    readDirectory(directory, (main, change, length) => {
      place++;
      end += length;
      if (isDropped()) return;
      if (main < this.#main || (main === this.#main && change <= this.#change)) {
        // A gap before this row had only rows that the copy does not need.
        if (this.#holes.missingEnd === Number.POSITIVE_INFINITY) this.#holes.noteCopied(main);
        return;
      }
      [this.#main, this.#change] = [main, change];
      values ??= bytes && valuesOf(bytes, valueBytes);
      const value = values?.subarray(end - length, end) ?? stubs?.[place];
      if (value === undefined) return this.#holes.noteMissing(main, change >>> 1);
      const key = (change & 1) === 0 ? revisionKey(main, change >>> 1) : tombstoneKey(main, change >>> 1);
      // The stub of a tombstone or of an empty value is the whole row.
      if (value.length < length) this.#holes.emptied.add(key);
      this.#holes.noteCopied(main);
      rows.push([key, value]);
    });
    return rows;
  }
}

/** Joins the rows of several blocks. No slice is empty. */
async function* inSlices(blocks: AsyncIterable<Row[]>): AsyncGenerator<Rows, undefined, undefined> {
  let slice: Row[] = [];
  let bytes = 0;
  for await (const rows of blocks) {
    for (const row of rows) {
      slice.push(row);
      bytes += row[0].length + row[1].length;
    }
    if (bytes < SLICE_BYTES) continue;
    yield slice;
    [slice, bytes] = [[], 0];
  }
  if (slice.length > 0) yield slice;
  return undefined;
}
