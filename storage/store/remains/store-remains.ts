/** Reads what a damaged store still has. It changes nothing, and keeps no revisions in memory. */
import { must } from "../../../raft/assert.ts";
import type { RowSource, Rows } from "../../backend.ts";
import type { Disk } from "../../disk/disk.ts";
import { revisionKey, tombstoneKey } from "../../schema.ts";
import { readDirectory, valuesOf } from "../block.ts";
import { chained } from "../block-index.ts";
import { TABLE } from "../level-backend.ts";
import { RowSet } from "../row-index.ts";
import { bytesOfRecord, RECORD_BYTES } from "../segment.ts";
import { RECORDS } from "../segment-set.ts";
import { type KnownBlock, piecesOf } from "./blocks.ts";
import type { Holes } from "./holes.ts";
import { earlierTable, type TableRemains, tableRemains } from "./table-remains.ts";

/** A rewrite never has this name. */
const FIRST_NAME = "000001.seg";
const SLICE_BYTES = 256 << 10;
const NO_ROW = { main: Number.POSITIVE_INFINITY, change: 0 };

interface SegmentRemains {
  readonly name: string;
  /** Undefined unless a whole table lists the segment. */
  readonly record: Buffer | undefined;
  /** Of all known blocks, also those after the committed length. Without any, they are NO_ROW and 0. */
  readonly first: { readonly main: number; readonly change: number };
  readonly lastRevision: number;
  /** The last revision within the committed length, or 0. */
  readonly committedRevision: number;
  /** The first damage within the committed length, or anywhere if there is no record. */
  readonly damage: string | undefined;
  /** The offset of the first damage that includes rows which were not deleted. */
  readonly lostAt: number | undefined;
}

type Row = readonly [key: string, value: Uint8Array];
/** Called with the number of bytes since the last call. It may throw. */
type OnRead = (bytes: number) => void;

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

  /** The store as it was before the flush that wrote the first lost row, as far as its table can go back. */
  async beforeLoss(onRead: OnRead): Promise<StoreRemains> {
    const lostAt = new Map(this.#listed.map(({ name, lostAt }) => [RECORDS + name, lostAt]));
    const table = await earlierTable(this.#disk, `${this.#directory}/${TABLE}`, (key, record) => {
      const offset = lostAt.get(key);
      return offset !== undefined && bytesOfRecord(record) > offset;
    });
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
    for (const { name, record, first, lastRevision } of this.#segments) {
      if (lastRevision <= revision) continue;
      // A rewrite drops the tombstone of a deleted key together with the puts in the same file. Earlier files may still have a put.
      const mayBeRewritten = name !== FIRST_NAME && !(continuesTable && record !== undefined);
      if (mayBeRewritten) holes.noteCompactedBelow(Math.max(revision + 1, first.main));
      for await (const piece of piecesOf(this.#disk, `${this.#directory}/${name}`)) {
        if (piece.kind === "gap") holes.noteGap();
        else yield copier.rowsOf(piece, () => false);
      }
    }
  }
}

const hasRows = ({ lastRevision }: SegmentRemains): boolean => lastRevision > 0;

async function surveySegment(
  disk: Disk,
  directory: string,
  name: string,
  record: Buffer | undefined,
  onRead: OnRead,
): Promise<SegmentRemains> {
  const path = `${directory}/${name}`;
  const bytes = record === undefined ? Number.POSITIVE_INFINITY : bytesOfRecord(record);
  const dropped = new RowSet(record?.subarray(RECORD_BYTES));
  let first: SegmentRemains["first"] | undefined;
  let [lastRevision, committedRevision, row, end, checksum] = [0, 0, 0, 0, 0];
  let damagedAt: number | undefined;
  let lostAt: number | undefined;
  for await (const piece of piecesOf(disk, path)) {
    onRead(piece.end - piece.offset);
    end = piece.end;
    const isCommitted = piece.offset < bytes;
    const isDamaged = isCommitted && (piece.kind === "gap" || piece.bytes === undefined);
    if (isDamaged) damagedAt ??= piece.offset;
    if (piece.kind === "gap") {
      if (isDamaged) lostAt ??= piece.offset;
      continue;
    }
    if (isCommitted) checksum = chained(checksum, piece.checksum);
    readDirectory(piece.directory, (main, change) => {
      first ??= { main, change };
      lastRevision = Math.max(lastRevision, main);
      if (isDamaged && !dropped.has(row)) lostAt ??= piece.offset;
      row++;
    });
    if (isCommitted) committedRevision = lastRevision;
  }
  if (record !== undefined && end < bytes) {
    damagedAt ??= end;
    lostAt ??= end;
  }
  if (record !== undefined && damagedAt === undefined && checksum !== record.readUInt32LE(4)) {
    const damage = `${path}: not the file that this store has written`;
    return { name, record, first: NO_ROW, lastRevision: 0, committedRevision: 0, damage, lostAt: 0 };
  }
  const damage = damagedAt === undefined ? undefined : `${path}: damaged or missing at offset ${damagedAt}`;
  return { name, record, first: first ?? NO_ROW, lastRevision, committedRevision, damage, lostAt };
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
