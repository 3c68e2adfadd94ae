/**
 * Opens a database file that a user has saved: a snapshot with its hash, or the db of an etcd's data directory. Explains
 * what is wrong with other files. Changes nothing.
 */
import { createHash } from "node:crypto";
import { stat } from "node:fs/promises";
import { BoltError } from "../../../../storage/bbolt/format.ts";
import type { BoltFile } from "../../../../storage/bbolt/page-file.ts";
import { boltBytes } from "../../../../storage/bbolt/reader.ts";
import type { DiskFile } from "../../../../storage/disk/disk.ts";
import { nodeDiskUsage } from "../../../../storage/disk/disk-usage.ts";
import { PLACEHOLDER_BYTES, PLACEHOLDER_TEXT } from "../../../server/datadir/etcd/placeholder.ts";
import { FILE_HASH_BYTES } from "../../../server/datadir/files/store-file.ts";
import { RestoreError } from "../../../server/recovery/restore/new-member.ts";
import { describeForeignFile, START_BYTES } from "./foreign-file.ts";
import { processOf, type StoppedDeps } from "./stopped-member.ts";

const SECTOR_BYTES = 512;
const READ_BYTES = 1 << 20;

/** "required": refuse a file without a hash. "if present": check the hash if there is one. "ignored": do not check it. */
export type HashCheck = "required" | "if present" | "ignored";

export interface SnapshotFile {
  /**
   * Runs `work` with the database in the file. If it finds damage, rejects with a RestoreError that names the likely cause.
   * Also rejects if the file has changed meanwhile.
   */
  read<T>(work: (database: BoltFile) => Promise<T>): Promise<T>;
  close(): Promise<void>;
}

/** Rejects with RestoreError if the file is no complete snapshot, or if a running etcd uses it. */
export async function openSnapshotFile(path: string, check: HashCheck, deps: StoppedDeps): Promise<SnapshotFile> {
  const before = await fingerprintOf(path);
  const file = await deps.disk.open(path);
  if (file === undefined) throw missing(path);
  try {
    const { bytes, hasHash } = await measure(file, path);
    if (check === "required" && !hasHash) throw new RestoreError(noHash(path));
    if (check !== "ignored" && hasHash) await checkHash(file, bytes, path, deps);
    const database: BoltFile = { size: async () => bytes, read: (into, position) => file.read(into, position) };
    return {
      read: (work) => readUnchanged(path, before, hasHash, () => work(database)),
      close: () => file.close(),
    };
  } catch (error) {
    await file.close();
    throw error;
  }
}

async function readUnchanged<T>(path: string, before: string, hasHash: boolean, work: () => Promise<T>): Promise<T> {
  const refuseChanged = async (): Promise<void> => {
    if ((await fingerprintOf(path)) === before) return;
    throw new RestoreError(`${path} has changed while it was read: make sure that no program writes to it`);
  };
  try {
    const result = await work();
    await refuseChanged();
    return result;
  } catch (error) {
    if (!(error instanceof BoltError)) throw error;
    await refuseChanged();
    if (hasHash) throw inFile(path, error);
    throw new RestoreError(
      `${inFile(path, error).message}. A db that was copied while etcd was running is often damaged like this: use etcdctl snapshot save, ` +
        "or stop etcd before you copy it",
    );
  }
}

/** Returns the metadata of the file, which change when it is written. Rejects with RestoreError if it cannot be a snapshot. */
async function fingerprintOf(path: string): Promise<string> {
  const found = await stat(path, { bigint: true }).catch((error: unknown) => {
    throw error instanceof Error && "code" in error && error.code === "ENOENT" ? missing(path) : error;
  });
  if (found.isDirectory()) {
    throw new RestoreError(
      `${path} is a directory, not a snapshot file: for the data directory of a stopped etcd, use quorate import; for an archive, write file:///DIRECTORY`,
    );
  }
  if (!found.isFile()) {
    throw new RestoreError(
      `${path} is not a regular file: save the snapshot to a file first, because it is read repeatedly`,
    );
  }
  const locked = await nodeDiskUsage.lockedAmong([path]);
  if (locked !== undefined) {
    throw new RestoreError(
      `${path} is in use by ${processOf(locked)}: save a snapshot of that etcd with etcdctl snapshot save, or stop it first`,
    );
  }
  return [found.ino, found.size, found.mtimeNs].join();
}

/** Returns the size of the database in the file, without the hash at its end. */
async function measure(file: DiskFile, path: string): Promise<{ readonly bytes: number; readonly hasHash: boolean }> {
  const size = await file.size();
  if (size === 0) throw new RestoreError(`${path} is empty: use another copy`);
  const start = Buffer.alloc(START_BYTES);
  const other = describeForeignFile(start.subarray(0, await file.read(start, 0)), path);
  if (other !== undefined) throw new RestoreError(`${path} ${other}`);
  const needed = await boltBytes(file).catch((error: unknown) => {
    throw error instanceof BoltError ? inFile(path, error) : error;
  });
  if (size === PLACEHOLDER_BYTES && needed < size) throw new RestoreError(`${path} ${PLACEHOLDER_TEXT}`);
  const hasHash = size % SECTOR_BYTES === FILE_HASH_BYTES;
  // The db of a data directory can be longer than its database.
  if (size < needed || (!hasHash && size % SECTOR_BYTES !== 0)) {
    const whole = needed + FILE_HASH_BYTES;
    throw new RestoreError(
      `${path} is ${size < whole ? "incomplete" : "damaged"}: it has ${size} bytes, and a snapshot of this database has ` +
        `${whole}: use another copy, or download it again`,
    );
  }
  return { bytes: hasHash ? size - FILE_HASH_BYTES : size, hasHash };
}

async function checkHash(file: DiskFile, bytes: number, path: string, deps: StoppedDeps): Promise<void> {
  const { progress, signal } = deps;
  const expected = Buffer.alloc(FILE_HASH_BYTES);
  await file.read(expected, bytes);
  const hash = createHash("sha256");
  const into = Buffer.allocUnsafe(READ_BYTES);
  for (let at = 0; at < bytes; ) {
    signal.throwIfAborted();
    const read = await file.read(into.subarray(0, Math.min(into.length, bytes - at)), at);
    if (read === 0) throw new RestoreError(`${path} has become shorter while it was read: use another copy`);
    hash.update(into.subarray(0, read));
    at += read;
    progress.at("checking the hash", at, bytes);
  }
  const got = hash.digest();
  if (got.equals(expected)) return;
  throw new RestoreError(
    `expected sha256 ${expected.toString("hex")}, got ${got.toString("hex")}: ${path} is damaged, use another copy. ` +
      "(etcdutl hashkv changes the file that it reads. Only if that is the cause, restore it with --skip-hash-check.)",
  );
}

function inFile(path: string, { message }: BoltError): RestoreError {
  return new RestoreError(`${path}: ${message}`);
}

function missing(path: string): RestoreError {
  return new RestoreError(`open ${path}: no such file or directory`);
}

function noHash(path: string): string {
  return (
    `snapshot missing hash but --skip-hash-check=false: ${path} is the db of a data directory, or a snapshot without its last ` +
    `${FILE_HASH_BYTES} bytes. If etcd was running when the file was copied, it may be inconsistent: use etcdctl snapshot save ` +
    "instead. If etcd was stopped, add --skip-hash-check, or use quorate import with the whole data directory"
  );
}
