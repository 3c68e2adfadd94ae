/** The table of a store in LevelDB. It is read without LevelDB, which changes its files when it opens them. */
import { setImmediate } from "node:timers/promises";
import { ClassicLevel } from "classic-level";
import { must } from "../../raft/assert.ts";
import { nodeDiskUsage } from "../disk/disk-usage.ts";
import { nodeDisk } from "../disk/node-disk.ts";
import { checkedFiles } from "../leveldb/manifest.ts";
import { newestRows } from "../leveldb/versions.ts";
import { DamageError } from "./errors.ts";
import { type Changes, type NextSlice, SEAL, type TableFile } from "./table.ts";

/** Rows that are added to a batch in one slice. */
const BATCH_ROWS = 256;
const OPTIONS = { keyEncoding: "buffer", valueEncoding: "buffer", writeBufferSize: 1 << 20, maxOpenFiles: 74 };

/** No file is changed or locked before `open`. Without `mayBeNew`, a missing table is damage. */
export async function readLevelTable(
  path: string,
  mayBeNew = false,
  nextSlice: NextSlice = () => setImmediate(),
): Promise<TableFile & { open(): Promise<void> }> {
  const files = await checkedFiles(path);
  const rows = new Map<string, string>();
  for await (const slice of files === undefined ? [] : newestRows(path, files)) {
    for (const [key, value] of slice) rows.set(key, value.toString("latin1"));
  }
  if (rows.size === 0 && !mayBeNew) throw new DamageError("its table is missing or empty");
  let db: ClassicLevel<Buffer, Buffer> | undefined;
  let writtenSeal = rows.get(SEAL);
  /** The error of the last write. */
  let failure: unknown;
  const open = async (): Promise<void> => {
    db = new ClassicLevel(path, OPTIONS);
    await db.open();
    // A write that has failed may be complete.
    if ([writtenSeal, rows.get(SEAL)].includes(db.getSync(Buffer.from(SEAL))?.toString())) return;
    await db.close();
    throw Object.assign(new Error("another process has written to the table since it was read"), {
      code: "LEVEL_LOCKED",
    });
  };
  /** After a failed write, LevelDB's log may end within a record, and would lose all later ones. A recovery begins a new log. */
  const recover = async (): Promise<void> => {
    // Each recovery that fails can leave an empty log behind.
    const freeBytes = await nodeDiskUsage.freeBytes(path).catch(() => Number.POSITIVE_INFINITY);
    if (freeBytes < OPTIONS.writeBufferSize) throw failure;
    await db?.close();
    await open();
    // LevelDB does not sync its last rename.
    await nodeDisk.syncDirectory(path);
    failure = undefined;
  };
  const write = async (changes: Changes): Promise<void> => {
    if (failure !== undefined) await recover();
    const batch = must(db, "the store is read-only").batch();
    for (const [key, value] of changes) {
      if (value === null) batch.del(Buffer.from(key, "latin1"));
      else batch.put(Buffer.from(key, "latin1"), Buffer.from(value, "latin1"));
      if (batch.length % BATCH_ROWS === 0) await nextSlice("flushes");
    }
    try {
      await batch.write({ sync: true });
    } catch (error) {
      failure = error;
      throw error;
    }
    writtenSeal = rows.get(SEAL);
  };
  return { rows, open, write, nextSlice, close: async () => await db?.close() };
}
