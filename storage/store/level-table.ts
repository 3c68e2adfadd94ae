/**
 * The table of a store in LevelDB. LevelDB 1.20 can bring back old rows if they are overwritten while an iterator is open. Here
 * the only iterator is closed before the first write.
 */
import { setImmediate } from "node:timers/promises";
import { ClassicLevel } from "classic-level";
import { checkedFiles } from "../leveldb/manifest.ts";
import { newestRows } from "../leveldb/versions.ts";
import { DamageError } from "./errors.ts";
import type { Changes, TableFile } from "./table.ts";

/** Rows that are added to a batch in one turn of the event loop. This takes about a millisecond. */
const BATCH_ROWS = 256;
const READ_ROWS = 1_000;

/** Without `mayBeNew`, a missing table is damage. */
export async function openLevelTable(path: string, mayBeNew: boolean): Promise<TableFile> {
  // LevelDB would change a damaged table, and not notice the damage.
  if ((await checkedFiles(path)) === undefined && !mayBeNew) throw missing();
  const encodings = { keyEncoding: "buffer", valueEncoding: "buffer" };
  const db = new ClassicLevel<Buffer, Buffer>(path, { ...encodings, writeBufferSize: 1 << 20, maxOpenFiles: 74 });
  const rows = new Map<string, string>();
  try {
    await db.open();
    const iterator = db.iterator();
    for (let slice = await iterator.nextv(READ_ROWS); slice.length > 0; slice = await iterator.nextv(READ_ROWS)) {
      addRows(rows, slice);
    }
    await iterator.close();
    if (rows.size === 0 && !mayBeNew) throw missing();
  } catch (error) {
    await db.close();
    throw error;
  }
  const write = async (changes: Changes): Promise<void> => {
    const batch = db.batch();
    for (const [key, value] of changes) {
      if (value === null) batch.del(Buffer.from(key, "latin1"));
      else batch.put(Buffer.from(key, "latin1"), Buffer.from(value, "latin1"));
      if (batch.length % BATCH_ROWS === 0) await setImmediate();
    }
    await batch.write({ sync: true });
  };
  return { rows, write, close: () => db.close() };
}

/** Reads the files without LevelDB, which changes them when it opens them. */
export async function readLevelTable(path: string): Promise<TableFile> {
  const files = await checkedFiles(path);
  const rows = new Map<string, string>();
  if (files !== undefined) for await (const slice of newestRows(path, files)) addRows(rows, slice);
  if (rows.size === 0) throw missing();
  return { rows, write: () => Promise.reject(new Error("the store is read-only")), close: async () => undefined };
}

function addRows(rows: Map<string, string>, slice: readonly (readonly [Buffer, Buffer])[]): void {
  for (const [key, value] of slice) rows.set(key.toString("latin1"), value.toString("latin1"));
}

function missing(): DamageError {
  return new DamageError("its table is missing or empty");
}
