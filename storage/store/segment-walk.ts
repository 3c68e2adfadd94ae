/** Walks through the rows that segments have in some state, for snapshots and rewrites. */
import type { KeyRows, Rows, Stub } from "../backend.ts";
import { slices } from "../row-slices.ts";
import { visitStubs } from "./key-file.ts";
import type { SegmentState } from "./segment.ts";
import type { TableFile } from "./table.ts";

/** A range reads about this much at a time, even if its limit allows more. */
const RANGE_BYTES = 1 << 20;
/** The pages of a database file are laid out for this many rows in one turn of the event loop. */
const SIZED_ROWS = 4_000;

/** Like BackendSnapshot.range, for segments in these states. */
export async function rangeOf(
  states: readonly SegmentState[],
  from: string,
  to: string | undefined,
  limit: number,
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
    if (rows.length > 0) return (await segment.values(rows)).map((value, i) => [index.key(rows[i] as number), value]);
  }
  return [];
}

/** Like BackendSnapshot.keySizes, for segments in these states. */
export async function* sizesOf(
  states: readonly SegmentState[],
  from: string,
  nextTurn: TableFile["nextTurn"],
): AsyncGenerator<number[], void, undefined> {
  for (const state of states) {
    for (let row = state.segment.index.lowerBound(from); row < state.rows; row += SIZED_ROWS) {
      await nextTurn?.();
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
  nextTurn: TableFile["nextTurn"],
): AsyncGenerator<KeyRows, void, undefined> {
  const { index, file } = state.segment;
  const end = Math.min(state.rows, to === undefined ? state.rows : index.lowerBound(to));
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
    // One read has several parts.
    await nextTurn?.();
  }
  const first = index.key(row);
  yield* slices({ range: (_, from, __, limit) => rangeOf([state], from || first, to, limit) }, "key", to, sliceRows);
}
