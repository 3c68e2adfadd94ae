/**
 * Finds the files that belong to a store, from LevelDB's newest MANIFEST (doc/impl.md of LevelDB). Other files are left
 * from a crash, and LevelDB deletes them. If CURRENT, which names the MANIFEST, is missing, LevelDB deletes all files
 * and creates a new store. So such a store must not be opened.
 */

import { readdir, readFile } from "node:fs/promises";
import { join } from "node:path";
import { DecodeError, Reader } from "../../proto/codec.ts";
import { must } from "../../raft/assert.ts";
import { ignoring } from "../is-error.ts";
import { DamageError } from "../store/errors.ts";
import { readLog } from "./log.ts";
import { damageOfTable, type RowVersion, versionOf } from "./tables.ts";

/** The files with the rows of a LevelDB. */
export interface LevelFiles {
  readonly tables: readonly { readonly name: string; readonly smallest: RowVersion }[];
  readonly tableBytes: number;
  readonly logs: readonly string[];
}

/** The result of all changes that a MANIFEST lists. */
interface Version {
  /** By number. */
  readonly tables: Map<number, { readonly bytes: number; readonly smallest: RowVersion }>;
  log: number;
  previousLog: number;
  /** The offset of the last change if it is torn. */
  readonly tornAt: number | undefined;
}

function damaged(file: string, offset: number | undefined, what: string): DamageError {
  return new DamageError(`${file}${offset === undefined ? "" : ` at offset ${offset}`}: ${what}`);
}

export function isLevelName(name: string): boolean {
  return /^(\d+\.(ldb|sst|log|dbtmp)|MANIFEST-\d+|CURRENT|LOCK|LOG|LOG\.old)$/.test(name);
}

/**
 * Returns the files after checking all their checksums, or undefined if there is no LevelDB in the directory yet. Throws
 * DamageError. Changes nothing.
 *
 * LevelDB only checks them if an option is set, which the binding does not support. In a test with one flipped bit, it missed
 * nine of ten flips in its tables, and returned other rows or none. It missed all flips in its log, and skipped those records.
 */
export async function checkedFiles(directory: string): Promise<LevelFiles | undefined> {
  const files = await levelFiles(directory);
  const check = (name: string, offset: number | undefined): void => {
    if (offset !== undefined) throw new DamageError(`${name} has a wrong checksum at offset ${offset}`);
  };
  // A crash while LevelDB opens its files leaves an empty log after the last one.
  let isNewest = true;
  for (const name of files?.logs.toReversed() ?? []) {
    const bytes = await read(directory, name);
    check(name, readLog(bytes, isNewest).damage);
    if (bytes.length > 0) isNewest = false;
  }
  for (const { name } of files?.tables ?? []) check(name, damageOfTable(await read(directory, name)));
  return files;
}

/** Returns the number at the start of a file's name. */
function numberOf(name: string): number {
  return Number.parseInt(name, 10);
}

async function levelFiles(directory: string): Promise<LevelFiles | undefined> {
  const names = (await ignoring(["ENOENT"], readdir(directory))) ?? [];
  const contents = names.filter((name) => /^\d+\.(ldb|sst|log)$/.test(name)).sort();
  if (!names.includes("CURRENT")) {
    // LevelDB would create a new store here, and delete the remaining files.
    if (contents.length > 0) throw damaged("CURRENT", undefined, "the file is missing");
    return undefined;
  }
  const [manifest] = /^MANIFEST-\d+(?=\n$)/.exec((await read(directory, "CURRENT")).toString("latin1")) ?? [];
  if (manifest === undefined) throw damaged("CURRENT", 0, "it names no MANIFEST");
  if (!names.includes(manifest)) throw damaged(manifest, undefined, "the file is missing, or CURRENT is wrong");
  const version = readManifest(manifest, await read(directory, manifest));
  const tables = contents.filter((name) => !name.endsWith(".log") && version.tables.has(numberOf(name)));
  const missing = (number: number, ending: string): DamageError => {
    const name = `${String(number).padStart(6, "0")}.${ending}`;
    if (version.tornAt === undefined) return damaged(name, undefined, "the file is missing");
    return damaged(manifest, version.tornAt, `a change that cannot be read, and without it ${name} is missing`);
  };
  for (const number of version.tables.keys()) {
    if (!tables.some((name) => numberOf(name) === number)) throw missing(number, "ldb");
  }
  // The last change of a MANIFEST may be torn. All files that the previous changes list exist then. If the last change
  // is damaged instead, it looks the same, but the files that it had replaced are missing.
  const hasLog = contents.some((name) => name.endsWith(".log") && numberOf(name) === version.log);
  if (version.log !== 0 && !hasLog) throw missing(version.log, "log");
  if (version.log === 0 && (await hasContent(directory, contents))) {
    throw damaged(manifest, version.tornAt, "it lists none of the files that are here");
  }
  const logs = contents.filter(
    (name) => name.endsWith(".log") && (numberOf(name) >= version.log || numberOf(name) === version.previousLog),
  );
  const listed = tables.map((name) => ({ name, ...must(version.tables.get(numberOf(name)), "a table is not listed") }));
  return { tables: listed, tableBytes: listed.reduce((sum, { bytes }) => sum + bytes, 0), logs };
}

async function hasContent(directory: string, names: readonly string[]): Promise<boolean> {
  for (const name of names) if ((await read(directory, name)).length > 0) return true;
  return false;
}

function read(directory: string, name: string): Promise<Buffer> {
  return readFile(join(directory, name));
}

function readManifest(file: string, bytes: Buffer): Version {
  const { records, end, damage } = readLog(bytes);
  if (damage !== undefined) throw damaged(file, damage, "a record that cannot be read");
  const version: Version = { tables: new Map(), log: 0, previousLog: 0, tornAt: end < bytes.length ? end : undefined };
  for (const { offset, data } of records) {
    try {
      for (const reader = new Reader(data); reader.position < reader.end; ) readChange(reader, version);
    } catch (error) {
      throw error instanceof DecodeError ? damaged(file, offset, "a change that cannot be read") : error;
    }
  }
  return version;
}

function readChange(reader: Reader, version: Version): void {
  const tag = reader.uint32();
  // The level of a compaction. Its position follows.
  if (tag === 5) reader.uint32();
  // That position, or the name of the comparator.
  if (tag === 5 || tag === 1) reader.bytes();
  else if (tag === 2) version.log = reader.uint64();
  else if (tag === 9) version.previousLog = reader.uint64();
  // The number of the next file, or of the last change.
  else if (tag === 3 || tag === 4) reader.uint64();
  else if (tag === 6 || tag === 7) readTableChange(reader, version, tag === 7);
  else throw new DecodeError(`the unknown kind ${tag}`);
}

function readTableChange(reader: Reader, { tables }: Version, isAdded: boolean): void {
  // The level.
  reader.uint32();
  const number = reader.uint64();
  if (isAdded) {
    const [bytes, smallest] = [reader.uint64(), reader.bytes()];
    tables.set(number, { bytes, smallest: versionOf(smallest, smallest.length) });
    // The largest key.
    reader.bytes();
  } else {
    tables.delete(number);
  }
}
