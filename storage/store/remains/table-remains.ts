/** Reads what the table of a store still has. */
import { readFile } from "node:fs/promises";
import { join } from "node:path";
import type { Disk } from "../../disk/disk.ts";
import { isUnreadable } from "../../disk/unreadable.ts";
import { messageOf } from "../../is-error.ts";
import type { LevelFiles } from "../../leveldb/manifest.ts";
import { damageOfTable, type RowVersion, rowsOfTable } from "../../leveldb/tables.ts";
import { newestRows, versionsInLog } from "../../leveldb/versions.ts";
import { DamageError } from "../errors.ts";
import { readLevelTable } from "../level-table.ts";
import { isWholeTableName, readWholeTable } from "../memory-store.ts";
import { SEAL, Table, type TableCopy } from "../table.ts";
import { unlessUnreadable } from "./blocks.ts";

export interface TableRemains {
  /** Without `whole`, any of them may be missing or outdated. */
  readonly rows: ReadonlyMap<string, string>;
  /** Defined if the rows are those after one flush. With `damage`, there may have been later flushes. */
  readonly whole: TableCopy | undefined;
  readonly damage: string | undefined;
}

export async function tableRemains(disk: Disk, path: string): Promise<TableRemains> {
  try {
    // The table of a store in memory (memory-store.ts) is not on the real disk, where LevelDB's files are read.
    const isInMemory = (await disk.list(path)).every(isWholeTableName);
    const rows = isInMemory ? await readWholeTable(disk, path) : (await readLevelTable(path)).rows;
    if (rows.size === 0) throw new DamageError("its table is missing or empty");
    return { rows, whole: copyOf(rows), damage: undefined };
  } catch (error) {
    if (!(error instanceof DamageError || isUnreadable(error))) throw error;
    const rows = await rowsIn(path, await readableFiles(disk, path));
    return { rows, whole: ifSealed(rows), damage: `${path}: ${messageOf(error)}` };
  }
}

/**
 * Returns the table after the last flush at which `isTooLate` was true for none of its rows. LevelDB keeps the earlier versions of
 * rows until it merges its files. The result is not whole if it has merged that flush with later ones.
 */
export async function earlierTable(
  disk: Disk,
  path: string,
  isTooLate: (key: string, value: Buffer) => boolean,
): Promise<TableRemains> {
  const { tables, logs } = await readableFiles(disk, path);
  const versions: RowVersion[][] = [];
  for (const { name } of tables) versions.push([...rowsOfTable(await readFile(join(path, name)))]);
  for (const name of logs) versions.push(versionsInLog(await readFile(join(path, name))));
  const changes = versions.flat().sort((a, b) => a.sequence - b.sequence);
  const late = new Set<string>();
  let end = 0;
  for (const [at, { key, value }] of changes.entries()) {
    if (value !== undefined && isTooLate(key, value)) late.add(key);
    else late.delete(key);
    // The seal is the last row of each flush.
    if (key === SEAL && late.size === 0) end = at + 1;
  }
  const rows = new Map<string, string>();
  for (const { key, value } of changes.slice(0, end)) {
    if (value === undefined) rows.delete(key);
    else rows.set(key, value.toString("latin1"));
  }
  return { rows, whole: ifSealed(rows), damage: undefined };
}

/** Ignores the MANIFEST, and returns all intact tables and all logs. A log is read up to its first damage. */
async function readableFiles(disk: Disk, path: string): Promise<LevelFiles> {
  const logs: string[] = [];
  const tables = [];
  const smallest = { key: "", sequence: 0, value: undefined };
  for (const name of await disk.list(path)) {
    if (!/^\d+\.(ldb|sst|log)$/.test(name)) continue;
    const bytes = await readFile(join(path, name)).catch(unlessUnreadable);
    if (bytes === undefined) continue;
    if (name.endsWith(".log")) logs.push(name);
    else if (damageOfTable(bytes) === undefined) tables.push({ name, smallest });
  }
  return { logs, tables, tableBytes: 0 };
}

async function rowsIn(path: string, files: LevelFiles): Promise<Map<string, string>> {
  const rows = new Map<string, string>();
  for await (const slice of newestRows(path, files)) {
    for (const [key, value] of slice) rows.set(key, value.toString("latin1"));
  }
  return rows;
}

/** Throws DamageError unless the rows are those after one flush. */
function copyOf(rows: Map<string, string>): TableCopy {
  const nothing = async (): Promise<void> => undefined;
  return new Table({ rows, write: nothing, close: nothing }).copy();
}

function ifSealed(rows: Map<string, string>): TableCopy | undefined {
  try {
    return rows.size === 0 ? undefined : copyOf(rows);
  } catch (error) {
    if (error instanceof DamageError) return undefined;
    throw error;
  }
}
