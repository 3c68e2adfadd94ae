/** The state store on any Disk. It does not use LevelDB, which needs a real disk. */
import { deserialize, serialize } from "node:v8";
import type { Backend } from "../backend.ts";
import { crc32c } from "../crc32c.ts";
import type { Disk } from "../disk/disk.ts";
import { readWholeFile, writeNewFile } from "../disk/files.ts";
import { MemoryDisk } from "../disk/memory-disk.ts";
import { DamageError, openError } from "./errors.ts";
import { SegmentStore, type StoreOptions } from "./segment-store.ts";
import type { TableFile } from "./table.ts";

/** As on a real disk, the table has its own directory. So its syncs do not make the name of a segment durable. */
const TABLE = "table";
const ROWS = "rows";
const NEXT_ROWS = "rows.new";

/** Opens or creates a store on a disk in memory, for the simulator and for test clusters. Rejects with BackendError. */
export async function openMemoryStore(options: StoreOptions): Promise<Backend> {
  const { disk, directory } = options;
  const table = await openWholeTable(disk, `${directory}/${TABLE}`).catch((error: unknown) => {
    throw openError(error, directory);
  });
  return SegmentStore.open(options, table);
}

/** Returns an empty store whose table is only in memory. With the default options, it must not be flushed. */
export function scratchStore(
  options: StoreOptions = { disk: new MemoryDisk(), directory: "", cacheBytes: 0 },
): Backend {
  const nothing = async (): Promise<void> => undefined;
  return new SegmentStore(options, { rows: new Map(), write: nothing, close: nothing });
}

/** Each write replaces the whole file, which has a checksum and the rows. */
async function openWholeTable(disk: Disk, directory: string): Promise<TableFile> {
  await disk.makeDirectory(directory);
  // A killed process may not have synced its last rename. LevelDB also makes durable what it finds.
  await disk.syncDirectory(directory);
  const rows = await readWholeTable(disk, directory);
  let hasLeftover = (await disk.list(directory)).includes(NEXT_ROWS);
  const next = `${directory}/${NEXT_ROWS}`;
  return {
    rows,
    async write() {
      const bytes = Buffer.concat([Buffer.alloc(4), serialize(rows)]);
      bytes.writeUInt32LE(crc32c(bytes.subarray(4)));
      if (hasLeftover) await disk.remove(next);
      hasLeftover = false;
      await writeNewFile(disk, next, [bytes]);
      await disk.rename(next, `${directory}/${ROWS}`);
      await disk.syncDirectory(directory);
    },
    close: async () => undefined,
  };
}

/** Whether a file of this name belongs to such a table. */
export const isWholeTableName = (name: string): boolean => name === ROWS || name === NEXT_ROWS;

/** Returns no rows if there is no table. Throws DamageError. */
export async function readWholeTable(disk: Disk, directory: string): Promise<Map<string, string>> {
  const bytes = await readWholeFile(disk, `${directory}/${ROWS}`);
  if (bytes === undefined) return new Map();
  const isIntact = bytes.length > 4 && bytes.readUInt32LE() === crc32c(bytes.subarray(4));
  if (!isIntact) throw new DamageError(`${TABLE}/${ROWS} has a wrong checksum`);
  return deserialize(bytes.subarray(4));
}
