import type { LostBlock } from "../backend.ts";
import type { ChunkReader } from "../chunk-reader.ts";
import { isRevisionKey, mainOf, revisionKey } from "../schema.ts";
import { changeOf, RowIndex, RowSet } from "./row-index.ts";
import { type BlockCheck, type FileSettings, largeRowBytes, SegmentFile } from "./segment-file.ts";
import { Tail } from "./tail.ts";

/** The rows of a segment at some time: the first `rows`, except the dropped ones. */
export interface SegmentState {
  readonly segment: Segment;
  readonly rows: number;
  readonly dropped: RowSet;
}

/** The same states without the rows from this revision on. Undefined means all rows. */
export function before(main: number | undefined, states: readonly SegmentState[]): readonly SegmentState[] {
  if (main === undefined) return states;
  const first = revisionKey(main, 0);
  return states.flatMap((state) => {
    const rows = state.segment.index.lowerBound(first);
    return rows === 0 ? [] : rows < state.rows ? { ...state, rows } : state;
  });
}

/** A record begins with the size of the file and its checksum. */
export const RECORD_BYTES = 8;
/** The usual size of a row besides its value, in the directory of its block. */
const ENTRY_BYTES = 4;

export function bytesOfRecord(record: Buffer): number {
  return record.readUInt32LE(0);
}

/**
 * Consecutive rows of the bucket `key`. Rows are only added at the end, and keep their number and their value. A row that is
 * deleted is only marked as dropped. The newest rows are in memory until `write` has put them into the file.
 */
export class Segment {
  readonly index = new RowIndex();
  readonly file: SegmentFile;
  /** The state that the table lists. */
  committed: SegmentState = { segment: this, rows: 0, dropped: new RowSet() };
  /** A reference count: the store, and each snapshot or read that needs the file. */
  users = 1;
  isSealed = false;
  #dropped = new RowSet();
  #droppedSize = 0;
  /** Undefined if the segment has changed since `state` was last read. */
  #state: SegmentState | undefined = this.committed;
  readonly #tail: Tail;

  constructor(settings: FileSettings, name: string) {
    this.file = new SegmentFile(settings, name, this.index);
    this.#tail = new Tail(this.index, largeRowBytes(settings));
  }

  /** Opens an existing segment with its `record`. Rejects with DamageError. */
  async open(record: Buffer, usesKeyFile: boolean): Promise<void> {
    await this.file.open(bytesOfRecord(record), record.readUInt32LE(4), usesKeyFile);
    new RowSet(record.subarray(RECORD_BYTES)).visit((row) => this.drop(row));
    this.#state = undefined;
    this.committed = this.state;
    if (this.isDamaged) this.seal();
  }

  /** Fills a segment with the rest of a file of another store. Its rows are not committed yet. Rejects with DamageError. */
  async receive(input: ChunkReader, bytes: number, checksum: number, isValid: BlockCheck): Promise<void> {
    await this.file.receive(input, bytes, checksum, isValid);
    this.#state = undefined;
  }

  /** Encodes the row of the table for the segment in this state. A block of the file must end with its last row. */
  record({ rows, dropped }: SegmentState): Buffer {
    const { bytes, checksum } = this.file.extentOf(rows);
    const record = Buffer.concat([Buffer.alloc(RECORD_BYTES), dropped.bits]);
    record.writeUInt32LE(bytes, 0);
    record.writeUInt32LE(checksum, 4);
    return record;
  }

  /** The same object until the segment changes. */
  get state(): SegmentState {
    this.#state ??= { segment: this, rows: this.index.count, dropped: this.#dropped.copy() };
    return this.#state;
  }

  /** The size of all rows without compression. */
  get size(): number {
    return this.index.valueBytes + ENTRY_BYTES * this.index.count;
  }

  get droppedShare(): number {
    return this.#droppedSize / this.size;
  }

  /** The row's part of its compressed block. A row that is not written yet counts with its length. */
  diskBytes(row: number): number {
    const { index, file } = this;
    if (row >= file.rows) return index.length(row);
    const { from, to, bytes } = file.blockOf(row);
    return (
      (bytes * (index.length(row) + ENTRY_BYTES)) / (index.start(to) - index.start(from) + ENTRY_BYTES * (to - from))
    );
  }

  /** A large value is not copied, so it must not change. */
  append(main: number, change: number, value: Uint8Array): void {
    this.#tail.append(value);
    this.index.add(main, change, value.length);
    this.#state = undefined;
  }

  /** Writes the first `rows` rows to the file, without a sync. */
  async write(rows: number): Promise<void> {
    await this.file.append(rows, (from, to) => this.#tail.values(from, to));
    this.#tail.removeBefore(rows, !this.isSealed);
  }

  /** No more rows will be added. */
  seal(): void {
    this.isSealed = true;
    if (this.#tail.isEmpty) this.#tail.removeBefore(this.index.count, false);
  }

  get isDamaged(): boolean {
    return this.file.damage.size > 0;
  }

  /** See Integrity.lost. */
  lostBlocks(): LostBlock[] {
    const { file, index } = this;
    return [...file.damage].flatMap(([block, description]) => {
      const rows = file.lostRows(block).filter((row) => !this.isDropped(row));
      if (rows.length === 0) return [];
      return {
        description,
        get keys() {
          return rows.map((row) => index.key(row));
        },
        bytes: rows.reduce((sum, row) => sum + index.length(row), 0),
        supply: (values: readonly Uint8Array[]) => file.supply(block, rows, values),
      };
    });
  }

  isDropped(row: number): boolean {
    return this.#dropped.has(row);
  }

  drop(row: number): void {
    this.#dropped.add(row, this.index.count);
    this.#droppedSize += this.index.length(row) + ENTRY_BYTES;
    this.#state = undefined;
  }

  /** The result is only valid until the next call of any method. Throws DamageError. */
  valueNow(row: number): Buffer {
    return row < this.file.rows ? this.file.valueNow(row) : this.#tail.values(row, row + 1);
  }

  /** Returns the values of these rows, which must ascend. Rejects with DamageError. */
  async values(rows: readonly number[]): Promise<Buffer[]> {
    const written = rows.filter((row) => row < this.file.rows);
    const staged = rows.slice(written.length).map((row) => Buffer.from(this.#tail.values(row, row + 1)));
    return written.length === 0 ? staged : (await this.file.values(written)).concat(staged);
  }
}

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
      last = this.add();
    }
    last.append(main, change, value);
  }

  /** Begins a new segment, which the caller must give a row. */
  add(segment = this.#create()): Segment {
    this.all.at(-1)?.seal();
    this.all.push(segment);
    this.#fullSize = 0;
    return segment;
  }

  /** Returns the segment of a row that exists, and sets `foundRow`. */
  find(main: number, change: number): Segment | undefined {
    const segment = this.findEvenIfDropped(main, change);
    return segment?.isDropped(this.foundRow) ? undefined : segment;
  }

  findEvenIfDropped(main: number, change: number): Segment | undefined {
    const { all } = this;
    let low = 0;
    for (let high = all.length - 1; low < high; ) {
      const middle = (low + high + 1) >>> 1;
      if ((all[middle] as Segment).index.compare(0, main, change) <= 0) low = middle;
      else high = middle - 1;
    }
    const segment = all[low];
    this.foundRow = segment?.index.find(main, change) ?? -1;
    return this.foundRow < 0 ? undefined : segment;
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
