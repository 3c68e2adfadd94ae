import { readFile } from "node:fs/promises";
import { join } from "node:path";
import { Reader } from "../../proto/codec.ts";
import { logRecords } from "./log.ts";
import type { LevelFiles } from "./manifest.ts";
import { type RowVersion, rowsOfTable } from "./tables.ts";

/**
 * The key of a version of a row is the key of the row followed by a number of 8 bytes. Its lowest byte is 0 if the row was
 * deleted and 1 if it was put. The other bytes are the sequence number.
 */
const TAG_BYTES = 8;
/** Rows per slice. */
const SLICE_ROWS = 1_000;
/** The header of a batch: sequence number and number of changes. */
const BATCH_HEADER_BYTES = 12;

/**
 * Yields the newest version of each row in a closed store, in ascending order. Reads the files directly, because
 * LevelDB would start a compaction as soon as it opens the store. Memory is limited by the size of the log and of the
 * tables that overlap at a key.
 */
export async function* newestRows(
  directory: string,
  files: LevelFiles,
): AsyncGenerator<readonly RowVersion[], void, undefined> {
  const sources: Source[] = [];
  for (const name of files.logs) addSource(sources, versionsInLog(await readFile(join(directory, name))).values());
  const unread = files.tables.toSorted((a, b) => compareVersions(b.smallest, a.smallest));
  let last: Buffer | undefined;
  let slice: RowVersion[] = [];
  for (;;) {
    let next = leastOf(sources);
    for (let table = unread.at(-1); table !== undefined; table = unread.at(-1)) {
      if (next !== undefined && compareVersions(next.head[0], table.smallest) < 0) break;
      unread.pop();
      addSource(sources, rowsOfTable(await readFile(join(directory, table.name))));
      next = leastOf(sources);
    }
    if (next === undefined) break;
    const [key, value] = next.head;
    advance(sources, next);
    // The newest version of a row comes first. Skip the others.
    const rowKey = key.subarray(0, -TAG_BYTES);
    if (last?.equals(rowKey)) continue;
    last = rowKey;
    if (key[rowKey.length] !== 0) slice.push([rowKey, value]);
    if (slice.length < SLICE_ROWS) continue;
    yield slice;
    slice = [];
  }
  yield slice;
}

/** Versions in ascending order. `head` is the next one. */
interface Source {
  head: RowVersion;
  readonly rest: Iterator<RowVersion, undefined>;
}

function addSource(sources: Source[], rest: Iterator<RowVersion, undefined>): void {
  const { value: head } = rest.next();
  if (head !== undefined) sources.push({ head, rest });
}

function advance(sources: Source[], source: Source): void {
  const { value: head } = source.rest.next();
  if (head === undefined) sources.splice(sources.indexOf(source), 1);
  else source.head = head;
}

function leastOf(sources: readonly Source[]): Source | undefined {
  let least: Source | undefined;
  for (const source of sources) {
    if (least === undefined || compareVersions(source.head[0], least.head[0]) < 0) least = source;
  }
  return least;
}

function versionsInLog(bytes: Buffer): RowVersion[] {
  const versions: RowVersion[] = [];
  for (const { data } of logRecords(bytes).records) {
    const reader = new Reader(data);
    reader.position = BATCH_HEADER_BYTES;
    for (let sequence = data.readBigUInt64LE(0); reader.position < reader.end; sequence++) {
      const kind = reader.uint32();
      const key = Buffer.concat([reader.bytes(), Buffer.alloc(TAG_BYTES)]);
      key.writeBigUInt64LE((sequence << 8n) | BigInt(kind), key.length - TAG_BYTES);
      versions.push([key, kind === 0 ? Buffer.alloc(0) : reader.bytes()]);
    }
  }
  return versions.sort(([a], [b]) => compareVersions(a, b));
}

/** The order of LevelDB: by row, with the newest version first. */
function compareVersions(a: Buffer, b: Buffer): number {
  const byRow = a.compare(b, 0, b.length - TAG_BYTES, 0, a.length - TAG_BYTES);
  return byRow || Number(b.readBigUInt64LE(b.length - TAG_BYTES) - a.readBigUInt64LE(a.length - TAG_BYTES));
}
