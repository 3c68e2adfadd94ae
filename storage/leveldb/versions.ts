import { readFile } from "node:fs/promises";
import { join } from "node:path";
import { Reader } from "../../proto/codec.ts";
import type { Rows } from "../backend.ts";
import { readLog } from "./log.ts";
import type { LevelFiles } from "./manifest.ts";
import { type RowVersion, rowsOfTable } from "./tables.ts";

const SLICE_ROWS = 1_000;
/** The header of a batch: sequence number and number of changes. */
const BATCH_HEADER_BYTES = 12;

/**
 * Yields the newest version of each row in a closed store, in ascending order. Reads the files directly, because
 * LevelDB would start a compaction as soon as it opens the store. Memory is limited by the size of the log and of the
 * tables that overlap at a key.
 */
export async function* newestRows(directory: string, files: LevelFiles): AsyncGenerator<Rows<Buffer>> {
  const sources: Source[] = [];
  for (const name of files.logs) addSource(sources, versionsInLog(await readFile(join(directory, name))).values());
  const unread = files.tables.toSorted((a, b) => compareVersions(b.smallest, a.smallest));
  let last: string | undefined;
  let slice: [string, Buffer][] = [];
  for (;;) {
    let next = leastOf(sources);
    for (let table = unread.at(-1); table !== undefined; table = unread.at(-1)) {
      if (next !== undefined && compareVersions(next.head, table.smallest) < 0) break;
      unread.pop();
      addSource(sources, rowsOfTable(await readFile(join(directory, table.name))));
      next = leastOf(sources);
    }
    if (next === undefined) break;
    const { key, value } = next.head;
    advance(sources, next);
    // The newest version of a row comes first. Skip the others.
    if (key !== last && value !== undefined) slice.push([key, value]);
    last = key;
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
    if (least === undefined || compareVersions(source.head, least.head) < 0) least = source;
  }
  return least;
}

/** Returns the changes before the first damage, in the order of LevelDB. */
export function versionsInLog(bytes: Buffer): RowVersion[] {
  const versions: RowVersion[] = [];
  for (const { data } of readLog(bytes).records) {
    const reader = new Reader(data);
    reader.position = BATCH_HEADER_BYTES;
    for (let sequence = data.readUIntLE(0, 6); reader.position < reader.end; sequence++) {
      const isPut = reader.uint32() !== 0;
      versions.push({ key: reader.bytes().toString("latin1"), sequence, value: isPut ? reader.bytes() : undefined });
    }
  }
  return versions.sort(compareVersions);
}

/** The order of LevelDB: by row, with the newest version first. */
function compareVersions(a: RowVersion, b: RowVersion): number {
  if (a.key === b.key) return b.sequence - a.sequence;
  return a.key < b.key ? -1 : 1;
}
