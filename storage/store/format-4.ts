/**
 * Reads a state store of format 4, which the releases e6f0186 and c73ed26 write. It is one LevelDB:
 *
 * - The first row names the format. The key of each other row is a byte for its bucket, followed by the key in the bucket.
 * - A value is followed by the CRC-32C of key and value.
 * - `meta` has no rows. The last row of `key` has a mark with all of `meta`, between its value and its checksum. The mark is
 *   followed by its length. A constant that is XORed with the checksum says that there is a mark, or only a mark.
 *
 * LevelDB does not open the store. In some stores of e6f0186, its next compaction would bring back old rows.
 */
import { link, mkdtemp, rm } from "node:fs/promises";
import { join } from "node:path";
import { ClassicLevel } from "classic-level";
import type { Backend, Bucket } from "../backend.ts";
import { crc32c } from "../crc32c.ts";
import { nodeDiskUsage } from "../disk/disk-usage.ts";
import { ignoring } from "../is-error.ts";
import type { LevelFiles } from "../leveldb/manifest.ts";
import { newestRows } from "../leveldb/versions.ts";
import { BUCKETS } from "../schema.ts";
import { BackendError, DamageError } from "./errors.ts";

const FORMAT_KEY = "\0format";
const FORMAT = "quorate 4";
/** By the first byte of a key, from 1 on. */
const BUCKET_ORDER: readonly Bucket[] = [...BUCKETS.filter((bucket) => bucket !== "key"), "key"];
const WITH_MARK = 0x6b72616d;
const MARK_ONLY = 0x796c6e6f;
/** A row of `meta` that only the saved index of c73ed26 needed. */
const STORE_LIFE = "quorateStoreLife";
const FLUSH_BYTES = 8 << 20;

/** The start of the name of a directory that `whileLocked` uses. A kill leaves it behind. */
export const LOCK_PREFIX = "lock-";
/** Without a LOCK, no process has the store open. The other codes mean that the file system has no hard links. */
const NO_LINK = ["ENOENT", "EPERM", "ENOTSUP", "ENOSYS"];

/**
 * Holds the kernel's lock on the store during `work`. Only this lock detects a member in another container (disk/node-lock.ts).
 * Node has no call for it, so this opens an empty LevelDB whose LOCK is a hard link to that of the store. Rejects with LEVEL_LOCKED.
 */
export async function whileLocked(path: string, work: () => Promise<void>): Promise<void> {
  const holder = await mkdtemp(join(path, LOCK_PREFIX));
  let db: ClassicLevel | undefined;
  try {
    await ignoring(NO_LINK, link(join(path, "LOCK"), join(holder, "LOCK")));
    db = new ClassicLevel(holder);
    await db.open();
    await work();
  } finally {
    await db?.close();
    await rm(holder, { recursive: true, force: true });
  }
}

/** Throws unless the disk of `target` has room for a copy of the store. `isDiskFull` is true for the error. */
export async function checkRoom(path: string, { tableBytes }: LevelFiles, target: string): Promise<void> {
  const neededBytes = tableBytes + FLUSH_BYTES;
  if ((await nodeDiskUsage.freeBytes(target)) >= neededBytes) return;
  const advice = target === path ? "free some space" : "set TMPDIR to a directory with more";
  throw new BackendError(
    `the state store ${path} has an earlier format, and its conversion needs ${Math.ceil(neededBytes / 2 ** 20)} MiB of ` +
      `free space in ${target}: ${advice}, or run the earlier version; the store was not changed`,
    { cause: Object.assign(new Error("no space left on device"), { code: "ENOSPC" }) },
  );
}

/** Copies all rows into an empty store, and flushes it. `onCopied` gets the number of rows so far. Rejects with DamageError. */
export async function copyFormat4(
  path: string,
  files: LevelFiles,
  store: Backend,
  onCopied?: (rows: number) => void,
): Promise<void> {
  let rows = 0;
  let meta: Buffer | undefined = Buffer.alloc(0);
  for await (const slice of newestRows(path, files)) {
    for (const [key, stored] of slice) {
      if (rows++ === 0) {
        checkFormat(path, key, stored);
        continue;
      }
      const { bucket, value, mark } = decodeRow(key, stored);
      if (bucket === "key") meta = mark;
      if (value !== undefined) store.put(bucket, key.slice(1), value);
    }
    if (store.stagedBytes >= FLUSH_BYTES) await store.flush();
    onCopied?.(rows);
  }
  if (meta === undefined) throw new DamageError("its last row does not say which entry it is at");
  // Each row of `meta` has the length of its key (2 bytes) and of its value (4 bytes), the key and the value.
  for (let at = 0; at < meta.length; ) {
    const valueAt = at + 6 + meta.readUInt16LE(at);
    const key = meta.toString("latin1", at + 6, valueAt);
    at = valueAt + meta.readUInt32LE(at + 2);
    if (key !== STORE_LIFE) store.put("meta", key, meta.subarray(valueAt, at));
  }
  await store.flush();
}

function checkFormat(path: string, key: string, stored: Buffer): void {
  if (key !== FORMAT_KEY) {
    throw new BackendError(
      `${path} contains a LevelDB that is not a state store of Quorate: choose another data directory`,
    );
  }
  if (stored.toString("latin1") === FORMAT) return;
  throw new BackendError(
    `the state store ${path} has format ${JSON.stringify(stored.toString("latin1"))}, which this program cannot convert: ` +
      "run the version that wrote it, or let this member join again with an empty data directory",
  );
}

function decodeRow(text: string, stored: Buffer): { bucket: Bucket; value?: Buffer; mark?: Buffer } {
  const key = Buffer.from(text, "latin1");
  const bucket = BUCKET_ORDER[(key[0] as number) - 1];
  const end = stored.length - 4;
  if (bucket !== undefined && end >= 0) {
    const kind = (crc32c(stored, crc32c(key), end) ^ stored.readUInt32LE(end)) >>> 0;
    if (kind === 0) return { bucket, value: stored.subarray(0, end) };
    if (kind === WITH_MARK || kind === MARK_ONLY) {
      const valueEnd = end - 4 - stored.readUInt32LE(end - 4);
      const mark = stored.subarray(valueEnd, end - 4);
      return kind === MARK_ONLY ? { bucket, mark } : { bucket, value: stored.subarray(0, valueEnd), mark };
    }
  }
  throw new DamageError(`the row ${key.toString("hex")} is not what was written`);
}
