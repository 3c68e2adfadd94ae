/** Opens the state store in LevelDB. */

import { copyFile, mkdtemp, rm, symlink } from "node:fs/promises";
import { tmpdir } from "node:os";
import { join, resolve } from "node:path";
import { ClassicLevel } from "classic-level";
import { must } from "../../raft/assert.ts";
import type { Backend, OpenOptions } from "../backend.ts";
import { isError } from "../is-error.ts";
import { bytesOfCopy, copyStore, hasRoomForCopy, removeCopy } from "./level-copy.ts";
import { BackendError, damagedError, misread, openError } from "./level-errors.ts";
import { checkLevelFiles } from "./level-files.ts";
import { FORMAT_KEY, FORMATS, type LevelFormat, LevelLayout, NEWEST_FORMAT } from "./level-layout.ts";
import { hasMarksAfterRows, isSplitWithinRow, type LevelFiles, levelFiles } from "./level-manifest.ts";
import { LevelStore } from "./level-store.ts";
import type { Level } from "./level-writer.ts";

/** A copy of this size takes about 10 s. A larger store with such marks only stays as slow as it is. */
const MAX_OPTIONAL_COPY_BYTES = 256 << 20;

export interface LevelBackendOptions extends OpenOptions {
  /**
   * Called once, with the first error of any operation on the open store. The operation itself also rejects or throws. A
   * member with a failing disk must stop before it responds with incomplete data.
   */
  readonly onFailure?: (error: BackendError) => void;
  /** Called from time to time with the number of rows while the store is copied (level-copy.ts). */
  readonly onCopied?: (rows: number) => void;
  /** Called when a copy that would have made the store faster has failed. The store is intact. */
  readonly onCopyFailed?: (error: Error) => void;
  /** Called after each step of `compact`, with the part of the store that is done, from 0 to 1. */
  readonly onCompacted?: (part: number) => void;
}

/**
 * Reads and checks the whole store, unless this process has just written it. Creates it if the directory has none. Throws
 * BackendError.
 */
export async function openLevelBackend(path: string, options: LevelBackendOptions = {}): Promise<Backend> {
  const files = await checkedFiles(path, options);
  try {
    if (files !== undefined) await copyIfUseful(path, files, options);
    return await openChecked(path, options);
  } catch (error) {
    throw openError(error, path);
  }
}

async function copyIfUseful(path: string, files: LevelFiles, options: LevelBackendOptions): Promise<void> {
  await removeCopy(path);
  if (isSplitWithinRow(files.version)) return copyInPlace(path, files, options);
  if (!hasMarksAfterRows(files.version, new LevelLayout(NEWEST_FORMAT).endOfRevisions)) return;
  if (bytesOfCopy(files) > MAX_OPTIONAL_COPY_BYTES || !(await hasRoomForCopy(path, files))) return;
  try {
    await copyInPlace(path, files, options);
  } catch (error) {
    await removeCopy(path);
    options.onCopyFailed?.(isError(error) ? error : new Error(String(error)));
  }
}

async function openChecked(path: string, options: LevelBackendOptions): Promise<Backend> {
  const db: Level = new ClassicLevel(path, { keyEncoding: "buffer", valueEncoding: "buffer" });
  try {
    await db.open();
    if ((await formatOf(db, path)) === NEWEST_FORMAT) {
      const store = new LevelStore(db, path, options);
      await store.start();
      return store;
    }
  } catch (error) {
    await db.close();
    throw error;
  }
  await db.close();
  await copyInPlace(path, must(await levelFiles(path), "an opened store has no files"), options);
  return await openChecked(path, options);
}

function copyInPlace(path: string, files: LevelFiles, { onCopied }: LevelBackendOptions): Promise<void> {
  return copyStore(path, files, (copy) => openChecked(copy, {}), onCopied);
}

/**
 * Opens a store for inspection, without changing it. Returns undefined if there is none. Throws BackendError.
 *
 * LevelDB changes the files of a store when it opens it. So it gets a temporary directory with links to the tables, which
 * LevelDB never changes, and copies of the other files. Only tables that belong to the store are linked, because LevelDB
 * overwrites others.
 */
export async function openLevelShadow(path: string): Promise<Backend | undefined> {
  const files = await checkedFiles(path);
  if (files === undefined) return undefined;
  const shadow = await mkdtemp(join(tmpdir(), "quorate-shadow-"));
  const remove = (): Promise<void> => rm(shadow, { recursive: true, force: true });
  try {
    for (const name of files.tables) await symlink(resolve(path, name), join(shadow, name));
    for (const name of ["CURRENT", files.manifest, ...files.logs]) await copyFile(join(path, name), join(shadow, name));
    const backend = isSplitWithinRow(files.version) ? await openLevelBackend(shadow) : await openChecked(shadow, {});
    const close = backend.close.bind(backend);
    backend.close = () => close().finally(remove);
    return backend;
  } catch (error) {
    await remove();
    throw openError(error, path);
  }
}

/** Checks the files before LevelDB opens them, because it would change a damaged store. Undefined if there is no store. */
async function checkedFiles(path: string, { isJustWritten }: OpenOptions = {}): Promise<LevelFiles | undefined> {
  let files: LevelFiles | undefined;
  try {
    files = await levelFiles(path);
  } catch (error) {
    throw openError(error, path);
  }
  if (isJustWritten) return files;
  const { log, tables } = await checkLevelFiles(path, files?.logs);
  // An incomplete table that a crash left does not belong to the store. LevelDB deletes it.
  const damage = log ?? tables.find(({ file }) => files?.tables.includes(file));
  if (damage !== undefined) throw damagedError(path, misread(damage));
  return files;
}

async function formatOf(db: Level, path: string): Promise<LevelFormat> {
  const marker = db.getSync(FORMAT_KEY);
  if (marker !== undefined) {
    const name = marker.toString("latin1");
    const known = (FORMATS as readonly string[]).indexOf(name);
    if (known >= 0) return (known + 1) as LevelFormat;
    throw new BackendError(
      `the state store ${path} has format ${JSON.stringify(name)}, this program knows ${JSON.stringify(FORMATS.at(-1))}: ` +
        "run the version that wrote it, or let this member join again with an empty data directory",
    );
  }
  const keys = db.keys({ limit: 1 });
  const foreign = await keys.next();
  await keys.close();
  if (foreign !== undefined) {
    throw new BackendError(
      `${path} contains a LevelDB that is not a state store of Quorate: choose another data directory`,
    );
  }
  const value = Buffer.from(FORMATS[NEWEST_FORMAT - 1] as string);
  await db.batch([{ type: "put", key: FORMAT_KEY, value }], { sync: true });
  return NEWEST_FORMAT;
}
