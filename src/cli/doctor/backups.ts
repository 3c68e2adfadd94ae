import { open, readdir, stat } from "node:fs/promises";
import { basename, join } from "node:path";
import { hexId } from "../../api/ids.ts";
import { clusterOfBackup } from "../etcdctl/backup.ts";
import { messageOf } from "../etcdctl/failure.ts";

export interface Backups {
  readonly isDirectory: boolean;
  readonly newest?: { readonly path: string; readonly at: number };
  /** Why the place cannot be read. */
  readonly error?: string;
}

/** The content of such a file cannot be checked quickly, so its name counts. */
const PACKED = /\.(gz|tgz|zst|xz|bz2|lz4|zip|tar|gpg|age|enc)$/i;
const BOLT_MAGIC = { at: 16, value: 0xed0cdaed };
/** A snapshot consists of whole sectors and a hash. */
const SECTOR_BYTES = 512;
const HASH_BYTES = 32;

/** Finds the newest complete snapshot at a path. Logs, interrupted backups and files named for another cluster do not count. */
export async function backupsAt(place: string, clusterId?: bigint): Promise<Backups> {
  const counts = (path: string): boolean => {
    const named = clusterOfBackup(basename(path));
    return !path.endsWith(".part") && (named === undefined || clusterId === undefined || named === hexId(clusterId));
  };
  let isDirectory = false;
  try {
    isDirectory = (await stat(place)).isDirectory();
    const files: { path: string; at: number; size: number }[] = [];
    for (const path of isDirectory ? (await readdir(place)).map((name) => join(place, name)) : [place]) {
      // A script may delete old backups meanwhile.
      const found = await stat(path).catch(() => undefined);
      if (found?.isFile() && counts(path)) files.push({ path, at: found.mtimeMs, size: found.size });
    }
    for (const newest of files.sort((a, b) => b.at - a.at)) {
      if (await isSnapshot(newest.path, newest.size)) return { isDirectory, newest };
    }
    return { isDirectory };
  } catch (error) {
    return { isDirectory, error: messageOf(error) };
  }
}

async function isSnapshot(path: string, size: number): Promise<boolean> {
  if (PACKED.test(path)) return size >= 128;
  if (size < SECTOR_BYTES || size % SECTOR_BYTES !== HASH_BYTES) return false;
  const file = await open(path).catch((error: NodeJS.ErrnoException) => {
    if (error.code !== "EACCES") throw error;
  });
  // Only its owner may read a backup. For other users, the size must be enough.
  if (file === undefined) return true;
  try {
    const { buffer } = await file.read(Buffer.alloc(4), 0, 4, BOLT_MAGIC.at);
    return buffer.readUInt32LE() === BOLT_MAGIC.value;
  } finally {
    await file.close();
  }
}
