/** The table of a store in LevelDB. It is read without LevelDB, which changes its files when it opens them. */
import { setImmediate } from "node:timers/promises";
import { ClassicLevel } from "classic-level";
import { must } from "../../raft/assert.ts";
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
  const open = async (): Promise<void> => {
    db = new ClassicLevel(path, OPTIONS);
    await db.open();
    if (db.getSync(Buffer.from(SEAL))?.toString() === rows.get(SEAL)) return;
    await db.close();
    throw Object.assign(new Error("another process has written to the table since it was read"), {
      code: "LEVEL_LOCKED",
    });
  };
  const write = async (changes: Changes): Promise<void> => {
    const batch = must(db, "the store is read-only").batch();
    for (const [key, value] of changes) {
      if (value === null) batch.del(Buffer.from(key, "latin1"));
      else batch.put(Buffer.from(key, "latin1"), Buffer.from(value, "latin1"));
      if (batch.length % BATCH_ROWS === 0) await nextSlice("flushes");
    }
    await batch.write({ sync: true });
  };
  return { rows, open, write, nextSlice, close: async () => await db?.close() };
}
