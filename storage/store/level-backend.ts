/** Opens the state store on a real disk: its segments, and its table in LevelDB. */

import { randomUUID } from "node:crypto";
import { mkdtemp, readFile, rmdir } from "node:fs/promises";
import { tmpdir } from "node:os";
import { dirname, join } from "node:path";
import type { Backend } from "../backend.ts";
import type { Disk, DiskFile } from "../disk/disk.ts";
import { nodeDiskUsage } from "../disk/disk-usage.ts";
import { writeNewFile } from "../disk/files.ts";
import { nodeDisk, readOnlyNodeDisk } from "../disk/node-disk.ts";
import { isUnreadable } from "../disk/unreadable.ts";
import { withoutSync } from "../disk/unsynced-disk.ts";
import { checkedFiles, isLevelName, type LevelFiles } from "../leveldb/manifest.ts";
import { BackendError, openError } from "./errors.ts";
import { checkRoom, copyFormat4, LOCK_PREFIX, whileLocked } from "./format-4.ts";
import { readLevelTable } from "./level-table.ts";
import { scratchStore } from "./memory-store.ts";
import { isSegmentName } from "./segment-set.ts";
import { SegmentStore, type StoreOptions } from "./segment-store.ts";
import type { NextSlice } from "./table.ts";

/**
 * The file with the name of the format. In a store of format 4, LevelDB's file of this name points to the MANIFEST. So a single
 * rename completes a conversion, and prevents earlier versions from opening the result.
 */
const MARK = "CURRENT";
const FORMAT = "quorate 5";
export const TABLE = "table";

export interface LevelBackendOptions extends Omit<Partial<StoreOptions>, "directory"> {
  /** Called from time to time with the number of rows while a store of format 4 is converted. */
  readonly onCopied?: (rows: number) => void;
  /** Default: one slice in each turn of the event loop. */
  readonly nextSlice?: NextSlice;
}

/** Opens the store. Creates it if the directory has none, and converts an older one. Throws BackendError. */
export async function openLevelBackend(directory: string, given: LevelBackendOptions = {}): Promise<Backend> {
  // If the file system does not say, a rewrite finds out by writing.
  const freeBytes = (): Promise<number> => nodeDiskUsage.freeBytes(directory).catch(() => Number.POSITIVE_INFINITY);
  const options = { disk: nodeDisk, freeBytes, ...given, directory };
  const { disk } = options;
  try {
    const create = async (): Promise<void> => {
      if (await isMarked(disk, directory)) return;
      await prepare(options, await checkedFiles(directory), given.onCopied);
      await mark(disk, directory);
    };
    const isOlder = (await disk.list(directory)).includes(MARK) && !(await isMarked(disk, directory));
    await (isOlder ? whileLocked(directory, create) : create());
    const table = await readLevelTable(join(directory, TABLE), false, given.nextSlice);
    const store = await SegmentStore.open(options, table);
    const opened = table.open().then(async () => {
      // LevelDB does not sync its last rename. A killed process may not have synced the rename of the mark or of the store.
      for (const path of [join(directory, TABLE), directory, dirname(directory)]) await disk.syncDirectory(path);
      await removeFormat4(disk, directory);
    });
    await opened.catch((error: unknown) => store.close().then(() => Promise.reject(error)));
    return store;
  } catch (error) {
    throw openError(error, directory);
  }
}

const temporaryPrefix = (): string => join(tmpdir(), "quorate-store-");

/** Changes no existing file. A new file is temporary and unlinked at once, so the system frees it even if the process is killed. */
const temporaryDisk: Disk = withoutSync({
  ...readOnlyNodeDisk,
  remove: async () => undefined,
  async create(): Promise<DiskFile> {
    const path = temporaryPrefix() + randomUUID();
    const file = await nodeDisk.create(path);
    await nodeDisk.remove(path);
    return file;
  },
});

/**
 * Opens a store without changing it. A flush writes to temporary files, and so does the conversion of format 4. Returns
 * undefined if there is no store. Throws BackendError.
 */
export async function inspectLevelBackend(directory: string): Promise<Backend | undefined> {
  const open = async (): Promise<Backend> => {
    const table = { ...(await readLevelTable(join(directory, TABLE))), write: async () => undefined };
    return await SegmentStore.open({ disk: temporaryDisk, directory, isSealed: true }, table);
  };
  try {
    if (await isMarked(readOnlyNodeDisk, directory)) return await open();
    const files = await checkedFiles(directory);
    if (files !== undefined) return await temporaryCopy(directory, files);
    return (await nodeDisk.list(directory)).some(isSegmentName) ? await open() : undefined;
  } catch (error) {
    throw openError(error, directory);
  }
}

/** Converts a store of format 4 for reading. The table stays in memory. */
async function temporaryCopy(source: string, files: LevelFiles): Promise<Backend> {
  // Fails with an error that `isCopyFailure` recognizes if the directory is missing or not writable.
  await rmdir(await mkdtemp(temporaryPrefix()));
  await checkRoom(source, files, tmpdir());
  const disk = { ...temporaryDisk, open: async () => undefined };
  const store = scratchStore({ disk, directory: tmpdir(), minSaving: 0 });
  try {
    await copyFormat4(source, files, store);
    return store;
  } catch (error) {
    await Promise.allSettled([store.close()]);
    throw error;
  }
}

/** Throws if the mark names a later format. */
async function isMarked(disk: Disk, directory: string): Promise<boolean> {
  if (!(await disk.list(directory)).includes(MARK)) return false;
  const format = (await readFile(join(directory, MARK), "latin1")).trimEnd();
  if (format === FORMAT || !/^quorate ([6-9]|\d\d+)$/.test(format)) return format === FORMAT;
  throw new BackendError(
    `the state store ${directory} has format ${JSON.stringify(format)}, this program knows ${JSON.stringify(FORMAT)}: ` +
      "run the version that wrote it, or let this member join again with an empty data directory",
  );
}

/** Whether the directory has a store of format 4, which may be damaged. Throws BackendError for a later format. */
export async function isFormat4(disk: Disk, directory: string): Promise<boolean> {
  const isMarkIntact = await isMarked(disk, directory).catch((error: unknown) => {
    if (!isUnreadable(error)) throw error;
  });
  return !isMarkIntact && (await disk.list(directory)).some((name) => name !== MARK && isLevelName(name));
}

async function mark(disk: Disk, directory: string): Promise<void> {
  const next = join(directory, `${MARK}.new`);
  await disk.removeTree(next);
  await writeNewFile(disk, next, [Buffer.from(`${FORMAT}\n`)]);
  // LevelDB syncs its files, but not the last rename of one of them.
  await disk.syncDirectory(join(directory, TABLE));
  await disk.syncDirectory(directory);
  await disk.rename(next, join(directory, MARK));
  await disk.syncDirectory(directory);
}

/** Creates a store without its mark. If `files` are given, it gets the rows of this store of format 4. */
async function prepare(
  options: StoreOptions,
  files: LevelFiles | undefined,
  onCopied?: (rows: number) => void,
): Promise<void> {
  const { disk, directory } = options;
  const removeCopy = async (): Promise<void> => {
    const names = (await disk.list(directory)).filter((name) => name === TABLE || isSegmentName(name));
    for (const name of names) await disk.removeTree(join(directory, name));
  };
  await disk.makeDirectory(directory);
  if (files !== undefined) {
    await removeCopy();
    await checkRoom(directory, files, directory);
  }
  const table = await readLevelTable(join(directory, TABLE), true);
  await table.open();
  // Every block is compressed that gets smaller, so that the copy does not take more of the quota than the original.
  const store = await SegmentStore.open({ ...options, minSaving: 0, onFailure: undefined }, table);
  try {
    if (files !== undefined) await copyFormat4(directory, files, store, onCopied);
    await store.close();
  } catch (error) {
    await Promise.allSettled([store.close().finally(() => files && removeCopy())]);
    throw error;
  }
}

/** Removes the old files of a converted store, and its saved index. */
async function removeFormat4(disk: Disk, directory: string): Promise<void> {
  const isFormer = (name: string): boolean =>
    isLevelName(name) || name.startsWith(LOCK_PREFIX) || ["index", "index.new", "copy"].includes(name);
  for (const name of await disk.list(directory)) {
    if (name !== MARK && isFormer(name)) await disk.removeTree(join(directory, name));
  }
}
