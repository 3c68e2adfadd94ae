/**
 * Finds the files that belong to a store, from LevelDB's newest MANIFEST (doc/impl.md of LevelDB). Other files are left
 * from a crash, and LevelDB deletes them. If CURRENT, which names the MANIFEST, is missing, LevelDB deletes all files
 * and creates a new store. So such a store must not be opened.
 */

import { readFile } from "node:fs/promises";
import { join } from "node:path";
import { isError } from "../is-error.ts";
import { type Damage, damageOfLog, levelNames, logOf, logRecords } from "./level-files.ts";
import { compareVersions, rowKeyOf } from "./level-keys.ts";
import { damageOfTable } from "./level-tables.ts";

/** Describes the damage and names the file. */
export class LevelDamagedError extends Error {
  override readonly name = "LevelDamagedError";

  constructor(file: string, offset: number | undefined, what: string) {
    super(`${file}${offset === undefined ? "" : ` at offset ${offset}`}: ${what}`);
  }
}

/** The names of all files that LevelDB uses, except CURRENT. */
export interface LevelFiles {
  readonly manifest: string;
  readonly tables: readonly string[];
  readonly logs: readonly string[];
  readonly version: Version;
}

/** `smallest` and `largest` are keys of versions (level-keys.ts). */
export interface Table {
  readonly level: number;
  readonly bytes: number;
  readonly smallest: Buffer;
  readonly largest: Buffer;
}

/** The result of all changes that a MANIFEST lists. */
export interface Version {
  /** By number. */
  readonly tables: ReadonlyMap<number, Table>;
  readonly log: number;
  readonly previousLog: number;
  readonly nextFile: number;
  readonly lastSequence: number;
  /** The offset of the last change if it is torn. */
  readonly tornAt: number | undefined;
}

/**
 * Whether two tables of the same level contain the same row. LevelDB 1.20 leaves a store like that if rows are
 * overwritten while a snapshot is open (snapshot-gate.ts). Its next compaction may bring back the older version.
 */
export function isSplitWithinRow({ tables }: Version): boolean {
  const lastOf = new Map<number, Buffer>();
  const ascending = [...tables.values()].sort((a, b) => compareVersions(a.smallest, b.smallest));
  for (const { level, smallest, largest } of ascending) {
    const last = lastOf.get(level);
    if (level > 0 && last !== undefined && rowKeyOf(last).compare(rowKeyOf(smallest)) >= 0) return true;
    lastOf.set(level, largest);
  }
  return false;
}

/**
 * Whether marks are after all rows of the store (level-writer.ts). Earlier versions began a new store with such a mark if
 * it was flushed before it had pairs. All later tables overlap there, so LevelDB writes every pair three times.
 */
export function hasMarksAfterRows({ tables }: Version, endOfRevisions: Buffer): boolean {
  return [...tables.values()].some(({ largest }) => largest.subarray(0, endOfRevisions.length).equals(endOfRevisions));
}

/** Returns the number at the start of a file's name. */
export function numberOf(name: string): number {
  return Number.parseInt(name, 10);
}

/** Returns undefined if there is no store in the directory yet. Throws LevelDamagedError. Changes nothing. */
export async function levelFiles(directory: string): Promise<LevelFiles | undefined> {
  const names = await levelNames(directory);
  const contents = names.filter((name) => /^\d+\.(ldb|sst|log)$/.test(name)).sort();
  if (!names.includes("CURRENT")) {
    // LevelDB would create a new store here, and delete the remaining files.
    if (contents.length > 0) throw new LevelDamagedError("CURRENT", undefined, "the file is missing");
    return undefined;
  }
  const manifest = (await read(directory, "CURRENT")).toString("latin1").trimEnd();
  if (!/^MANIFEST-\d+$/.test(manifest)) throw new LevelDamagedError("CURRENT", 0, "it names no MANIFEST");
  if (!names.includes(manifest)) throw new LevelDamagedError(manifest, undefined, "the file is missing");
  const version = readManifest(manifest, await read(directory, manifest));
  const tables = contents.filter((name) => !name.endsWith(".log") && version.tables.has(numberOf(name)));
  const missing = (name: string): LevelDamagedError =>
    version.tornAt === undefined
      ? new LevelDamagedError(name, undefined, "the file is missing")
      : new LevelDamagedError(
          manifest,
          version.tornAt,
          `a change that cannot be read, and without it ${name} is missing`,
        );
  for (const number of version.tables.keys()) {
    if (tables.some((name) => numberOf(name) === number)) continue;
    throw missing(`${String(number).padStart(6, "0")}.ldb`);
  }
  // The last change of a MANIFEST may be torn. All files that the previous changes list exist then. If the last change
  // is damaged instead, it looks the same, but the files that it had replaced are missing.
  const hasLog = contents.some((name) => name.endsWith(".log") && numberOf(name) === version.log);
  if (version.log !== 0 && !hasLog) {
    throw missing(`${String(version.log).padStart(6, "0")}.log`);
  }
  if (version.log === 0 && (await hasContent(directory, contents))) {
    throw new LevelDamagedError(manifest, version.tornAt, "it lists none of the files that are here");
  }
  const logs = contents.filter(
    (name) => name.endsWith(".log") && (numberOf(name) >= version.log || numberOf(name) === version.previousLog),
  );
  return { manifest, tables, logs, version };
}

async function hasContent(directory: string, names: readonly string[]): Promise<boolean> {
  for (const name of names) if ((await read(directory, name)).length > 0) return true;
  return false;
}

/**
 * Returns the first damaged table of an open store. Tables are created and deleted meanwhile, and some are incomplete.
 * So a table only counts if the MANIFEST still lists it after the damage was found, and if it is still damaged then.
 */
export async function damageInUse(directory: string, isWanted: () => boolean): Promise<Damage | undefined> {
  for (const file of (await levelNames(directory)).filter((name) => /^\d+\.(ldb|sst)$/.test(name))) {
    if (!isWanted()) return undefined;
    if ((await damageOfFile(directory, file)) === undefined || !(await isListed(directory, file))) continue;
    const offset = await damageOfFile(directory, file);
    if (offset !== undefined) return { file, offset };
  }
  return undefined;
}

async function damageOfFile(directory: string, name: string): Promise<number | undefined> {
  try {
    return damageOfTable(await read(directory, name));
  } catch (error) {
    if (isError(error) && "code" in error && error.code === "ENOENT") return undefined;
    throw error;
  }
}

async function isListed(directory: string, name: string): Promise<boolean> {
  try {
    return (await levelFiles(directory))?.tables.includes(name) === true;
  } catch (error) {
    // The files changed between reading the MANIFEST and the directory. The next check will find the damage if there is
    // any.
    if (error instanceof LevelDamagedError) return false;
    throw error;
  }
}

function read(directory: string, name: string): Promise<Buffer> {
  return readFile(join(directory, name));
}

function readManifest(file: string, bytes: Buffer): Version {
  const tables = new Map<number, Table>();
  let log = 0;
  let previousLog = 0;
  let nextFile = 0;
  let lastSequence = 0;
  const damage = damageOfLog(bytes, true);
  if (damage !== undefined) throw new LevelDamagedError(file, damage, "a record that cannot be read");
  const { records, end } = logRecords(bytes);
  for (const { offset, data } of records) {
    const cursor = new Cursor(data, 0, data.length);
    const number = (): number => {
      const value = cursor.varint();
      if (value === undefined) throw new LevelDamagedError(file, offset, "a change that cannot be read");
      return value;
    };
    const text = (): Buffer => {
      const length = number();
      cursor.at += length;
      return data.subarray(cursor.at - length, cursor.at);
    };
    while (cursor.at < data.length) {
      const tag = number();
      switch (tag) {
        case 1: // name of the comparator
          text();
          break;
        case 2:
          log = number();
          break;
        case 3:
          nextFile = number();
          break;
        case 4:
          lastSequence = number();
          break;
        case 5: // position of a compaction
          number();
          text();
          break;
        case 6:
          number();
          tables.delete(number());
          break;
        case 7: {
          const level = number();
          tables.set(number(), { level, bytes: number(), smallest: text(), largest: text() });
          break;
        }
        case 9:
          previousLog = number();
          break;
        default:
          throw new LevelDamagedError(file, offset, `a change of the unknown kind ${tag}`);
      }
    }
  }
  return { tables, log, previousLog, nextFile, lastSequence, tornAt: end < bytes.length ? end : undefined };
}

/** Returns the content of a MANIFEST that lists only this version. */
export function manifestOf({ tables, log, nextFile, lastSequence }: Omit<Version, "tornAt">): Buffer {
  const parts: Buffer[] = [];
  const add = (...numbers: number[]): void => {
    for (const number of numbers) parts.push(varint(number));
  };
  const addText = (text: Buffer): void => {
    add(text.length);
    parts.push(text);
  };
  add(1);
  addText(Buffer.from("leveldb.BytewiseComparator"));
  add(2, log, 3, nextFile, 4, lastSequence);
  for (const [number, { level, bytes, smallest, largest }] of tables) {
    add(7, level, number, bytes);
    addText(smallest);
    addText(largest);
  }
  return logOf(Buffer.concat(parts));
}

/** Returns the number as LevelDB writes it in a MANIFEST and in the index of a table. */
export function varint(value: number): Buffer {
  const bytes: number[] = [];
  let rest = value;
  for (; rest >= 128; rest = Math.floor(rest / 128)) bytes.push(128 + (rest % 128));
  return Buffer.from([...bytes, rest]);
}

class Cursor {
  readonly #bytes: Buffer;
  readonly #end: number;
  at: number;

  constructor(bytes: Buffer, at: number, end: number) {
    this.#bytes = bytes;
    this.at = at;
    this.#end = end;
  }

  /** Returns undefined if the number is incomplete or above the safe integers. */
  varint(): number | undefined {
    let value = 0;
    for (let factor = 1; factor <= 2 ** 49 && this.at < this.#end; factor *= 128) {
      const byte = this.#bytes[this.at++] as number;
      value += (byte & 0x7f) * factor;
      if (byte < 0x80) return Number.isSafeInteger(value) ? value : undefined;
    }
    return undefined;
  }
}
