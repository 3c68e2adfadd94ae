/** Walks through the rows that segments have in some state, for snapshots and rewrites. */
import type { KeyRows, Rows, Stub, WholeRows } from "../backend.ts";
import { PackedRows } from "../packed-rows.ts";
import { readAhead } from "../row-slices.ts";
import { putRevisionKey, REVISION_KEY_BYTES } from "../schema.ts";
import { visitStubs } from "./key-file.ts";
import type { Segment, SegmentState } from "./segment.ts";
import type { TableFile } from "./table.ts";

/** A range reads about this much at a time, even if its limit allows more. */
const RANGE_BYTES = 1 << 20;
/** The pages of a database file are laid out for this many rows in one slice. */
const SIZED_ROWS = 4_000;
/** Rows are packed if there is one for this many bytes. With fewer, the further copy costs more than it saves. */
const PACKED_ROW_BYTES = 1 << 10;
/** This many packed rows take as long as one other. */
const PACKED_GAIN = 4;

/** Like BackendSnapshot.range, for segments in these states. */
export async function rangeOf(
  states: readonly SegmentState[],
  from: string,
  to: string | undefined,
  limit: number,
): Promise<Rows> {
  for (const state of states) {
    const { index } = state.segment;
    if (index.key(state.rows - 1) < from) continue;
    const rows = keptRows(state, index.lowerBound(from), endOf(state, to), limit);
    if (rows.length > 0) return await pairsOf(state.segment, rows);
  }
  return [];
}

function endOf({ segment, rows }: SegmentState, to: string | undefined): number {
  return to === undefined ? rows : Math.min(rows, segment.index.lowerBound(to));
}

/** The next rows that are not dropped, as many as one read should take. */
function keptRows({ segment: { index }, dropped }: SegmentState, from: number, end: number, limit: number): number[] {
  const rows: number[] = [];
  for (let row = from; row < end && rows.length < limit; row++) {
    if (dropped.has(row)) continue;
    if (index.start(row) - index.start(rows[0] ?? row) >= RANGE_BYTES) break;
    rows.push(row);
  }
  return rows;
}

async function pairsOf(segment: Segment, rows: readonly number[]): Promise<Rows> {
  return (await segment.values(rows)).map((value, i) => [segment.index.key(rows[i] as number), value]);
}

/** Like BackendSnapshot.wholeRows, for a segment in this state from the row `from` on. */
export function wholeRowsOf(
  state: SegmentState,
  to: string | undefined,
  sliceRows: number,
  mayPack = false,
  from = 0,
): AsyncIterable<WholeRows> {
  const { segment } = state;
  const end = endOf(state, to);
  let next = from;
  return readAhead(async (): Promise<WholeRows> => {
    let rows = mayPack ? keptRows(state, next, Math.min(end, segment.file.rows), PACKED_GAIN * sliceRows) : [];
    const packed = await packedOf(segment, rows);
    if (packed === undefined) rows = keptRows(state, next, end, sliceRows);
    next = (rows.at(-1) ?? end) + 1;
    return packed ?? (await pairsOf(segment, rows));
  });
}

/** The rows must be in the file. Undefined if packing does not pay, or if a block is damaged: a copy may have its rows. */
async function packedOf({ index, file }: Segment, rows: readonly number[]): Promise<PackedRows | undefined> {
  const [first, last] = [rows[0], rows.at(-1)];
  if (first === undefined || last === undefined) return undefined;
  if (index.start(last + 1) - index.start(first) > rows.length * PACKED_ROW_BYTES) return undefined;
  const span = await file.span(first, last, rows.length * (REVISION_KEY_BYTES + 1));
  return span && pack(index, rows, span.bytes, span.start - index.start(first));
}

/** Moves the values to the front of `bytes`, each after its key. They are at `shift` plus their start in the index. */
function pack(index: Segment["index"], rows: readonly number[], bytes: Buffer, shift: number): PackedRows {
  const view = new DataView(bytes.buffer, bytes.byteOffset, bytes.length);
  const sizes: number[] = [];
  let at = 0;
  for (const row of rows) {
    const change = index.change(row);
    const start = shift + index.start(row);
    const length = index.length(row);
    const valueAt = putRevisionKey(index.main(row), change >>> 1, (change & 1) !== 0, view, at);
    bytes.copyWithin(valueAt, start, start + length);
    sizes.push(valueAt - at, length);
    at = valueAt + length;
  }
  return new PackedRows(bytes.subarray(0, at), sizes);
}

/** Like BackendSnapshot.keySizes, for segments in these states. */
export async function* sizesOf(
  states: readonly SegmentState[],
  from: string,
  nextSlice: TableFile["nextSlice"],
): AsyncGenerator<number[], void, undefined> {
  for (const state of states) {
    for (let row = state.segment.index.lowerBound(from); row < state.rows; row += SIZED_ROWS) {
      await nextSlice?.("walks");
      yield sizesBetween(state, row, Math.min(state.rows, row + SIZED_ROWS));
    }
  }
}

function sizesBetween({ segment: { index }, dropped }: SegmentState, from: number, to: number): number[] {
  const sizes: number[] = [];
  for (let row = from; row < to; row++) if (!dropped.has(row)) sizes.push(index.keyLength(row), index.length(row));
  return sizes;
}

/** Like BackendSnapshot.keyRows, for a segment in this state. The rows after its key file are whole. */
export async function* keyRowsOf(
  state: SegmentState,
  to: string | undefined,
  sliceRows: number,
  mayPack: boolean | undefined,
): AsyncGenerator<KeyRows, void, undefined> {
  const { index, file } = state.segment;
  const end = endOf(state, to);
  if (end === 0) return;
  let row = 0;
  for await (const bytes of file.keyFile.parts()) {
    const stubs: Stub[] = [];
    visitStubs(bytes, (from, pairEnd, checksum) => {
      if (row < end && !state.dropped.has(row)) {
        const [main, change, length] = [index.main(row), index.change(row), index.length(row)];
        const isTombstone = (change & 1) !== 0;
        stubs.push({ main, sub: change >>> 1, isTombstone, bytes, from, to: pairEnd, length, checksum });
      }
      row++;
    });
    yield stubs;
    if (row >= end) return;
  }
  yield* wholeRowsOf(state, to, sliceRows, mayPack, row);
}
