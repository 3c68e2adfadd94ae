import { readdir, readFile } from "node:fs/promises";
import { join } from "node:path";
import { crc32c } from "../crc32c.ts";
import { isError } from "../is-error.ts";
import { damageOfTable, masked } from "./level-tables.ts";

/**
 * Checks the checksums in the files of a LevelDB. LevelDB only does this if an option is set, and the binding does not
 * support that option. In a test with one flipped bit, LevelDB did not detect nine of ten flips in its tables, and
 * returned other rows or none. It did not detect any flip in its log, and skipped the records that it could not read.
 *
 * The formats are described in doc/table_format.md and doc/log_format.md of LevelDB.
 */
export interface Damage {
  readonly file: string;
  readonly offset: number;
}

export interface FileCheck {
  /** Damage in the log. Nothing of the log may be used then. */
  readonly log: Damage | undefined;
  /**
   * Damaged tables. A table that a crash left incomplete does not belong to the store, and is deleted when the store is
   * opened.
   */
  readonly tables: readonly Damage[];
}

/** `counted` are the logs that belong to the store. By default, all do. */
export async function checkLevelFiles(path: string, counted?: readonly string[]): Promise<FileCheck> {
  const names = (await levelNames(path)).sort();
  const logs = names.filter((name) => name.endsWith(".log") && counted?.includes(name) !== false);
  const tables: Damage[] = [];
  for (const file of names.filter((name) => /\.(ldb|sst)$/.test(name))) {
    const offset = damageOfTable(await readFile(join(path, file)));
    if (offset !== undefined) tables.push({ file, offset });
  }
  // A crash while LevelDB opens the store leaves an empty log after the last one.
  let isNewest = true;
  let log: Damage | undefined;
  for (const file of logs.toReversed()) {
    const bytes = await readFile(join(path, file));
    const offset = damageOfLog(bytes, isNewest);
    if (offset !== undefined) log = { file, offset };
    if (bytes.length > 0) isNewest = false;
  }
  return { log, tables };
}

/** Returns the names of the files in the directory of a store, or none if it does not exist. */
export async function levelNames(path: string): Promise<string[]> {
  try {
    return await readdir(path);
  } catch (error) {
    if (isError(error) && "code" in error && error.code === "ENOENT") return [];
    throw error;
  }
}

const LOG_BLOCK_BYTES = 32_768;
const LOG_HEADER_BYTES = 7;
const [ZERO, FULL, FIRST, MIDDLE, LAST] = [0, 1, 2, 3, 4] as const;

/**
 * Returns the offset of the first record that is damaged and not just torn. A batch is synced before the next one is
 * written. So an invalid record that is followed by the start of another batch was complete before. The last batch of
 * the newest log may be torn. This is not a loss, because the write was not reported as durable.
 */
export function damageOfLog(bytes: Buffer, isNewest: boolean): number | undefined {
  let bad: number | undefined;
  for (let at = 0; at < bytes.length; ) {
    const left = LOG_BLOCK_BYTES - (at % LOG_BLOCK_BYTES);
    if (left < LOG_HEADER_BYTES) {
      at += left;
      continue;
    }
    const end = recordEnd(bytes, at, left);
    if (end === undefined) {
      bad ??= at;
      // Search for the next record byte by byte, up to the end of the block. A record always starts there.
      at = nextRecord(bytes, at + 1, at + left);
      continue;
    }
    const type = bytes[at + 6];
    if (bad !== undefined && (type === FULL || type === FIRST)) return bad;
    at = end;
  }
  return isNewest ? undefined : bad;
}

/** Returns the complete records of an undamaged log, and the position after them. The record there is torn. */
export function logRecords(bytes: Buffer): {
  readonly records: { readonly offset: number; readonly data: Buffer }[];
  readonly end: number;
} {
  const records: { readonly offset: number; readonly data: Buffer }[] = [];
  let parts: Buffer[] = [];
  let offset = 0;
  let whole = 0;
  for (let at = 0; at < bytes.length; ) {
    const left = LOG_BLOCK_BYTES - (at % LOG_BLOCK_BYTES);
    if (left < LOG_HEADER_BYTES) {
      at += left;
      continue;
    }
    const end = recordEnd(bytes, at, left);
    if (end === undefined) break;
    const type = bytes[at + 6];
    if (type === FULL || type === FIRST) {
      parts = [];
      offset = at;
    }
    parts.push(bytes.subarray(at + LOG_HEADER_BYTES, end));
    at = end;
    if (type !== FULL && type !== LAST) continue;
    records.push({ offset, data: Buffer.concat(parts) });
    whole = end;
  }
  return { records, end: whole };
}

/** Returns a log with a single record. */
export function logOf(record: Buffer): Buffer {
  const parts: Buffer[] = [];
  const room = LOG_BLOCK_BYTES - LOG_HEADER_BYTES;
  for (let at = 0; at === 0 || at < record.length; at += room) {
    const part = record.subarray(at, at + room);
    const isLast = at + room >= record.length;
    const header = Buffer.alloc(LOG_HEADER_BYTES);
    header.writeUInt16LE(part.length, 4);
    header[6] = at === 0 ? (isLast ? FULL : FIRST) : isLast ? LAST : MIDDLE;
    header.writeUInt32LE(masked(crc32c(part, crc32c(header.subarray(6)))), 0);
    parts.push(header, part);
  }
  return Buffer.concat(parts);
}

/**
 * Returns the end of the record at this position if it is valid. `left` is the number of bytes up to the end of the
 * block.
 */
function recordEnd(bytes: Buffer, at: number, left: number): number | undefined {
  if (at + LOG_HEADER_BYTES > bytes.length) return undefined;
  const length = bytes.readUInt16LE(at + 4);
  const type = bytes[at + 6] ?? 0;
  const end = at + LOG_HEADER_BYTES + length;
  if (type === ZERO || type > LAST || LOG_HEADER_BYTES + length > left || end > bytes.length) return undefined;
  return masked(crc32c(bytes.subarray(at + 6, end))) === bytes.readUInt32LE(at) ? end : undefined;
}

function nextRecord(bytes: Buffer, from: number, blockEnd: number): number {
  for (let at = from; at < blockEnd - LOG_HEADER_BYTES && at < bytes.length; at++) {
    if (recordEnd(bytes, at, blockEnd - at) !== undefined) return at;
  }
  return blockEnd;
}
