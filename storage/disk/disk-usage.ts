/** Asks the system for the file locks of other programs, and for the free space on a disk. */
import type { StatsFs } from "node:fs";
import { readFile, statfs } from "node:fs/promises";
import { promisify } from "node:util";
import { nativeModule } from "../native-module.ts";
import { firstLocked, type LockedFile } from "./kernel-locks.ts";

export interface DiskUsage {
  /**
   * Returns the first of these files that a process has locked, as a running etcd does with its files. Only Linux tells
   * of such locks. The process is unknown if it is in another container.
   */
  lockedAmong(paths: readonly string[]): Promise<LockedFile | undefined>;
  /** Returns how many bytes this process can still write in the directory. */
  freeBytes(directory: string): Promise<number>;
}

export const nodeDiskUsage: DiskUsage = {
  lockedAmong: (paths) => firstLocked(paths),

  async freeBytes(directory) {
    const stats = await statfs(directory);
    // Some FUSE file systems report no size.
    if (stats.blocks === 0) return Number.POSITIVE_INFINITY;
    // ext4 reserves blocks for root, and does not count them as available.
    const ofRoot = stats.type === EXT4 && (await isRootOfMachine()) ? stats.bfree - keptByExt4(stats) : 0;
    const blocks = Math.max(stats.bavail, ofRoot);
    return blocks * (await blockBytes(directory, stats));
  },
};

/** Returns the space that all files take on the disk of the directory. */
export async function usedDiskBytes(directory: string): Promise<number> {
  const stats = await statfs(directory);
  return (stats.blocks - stats.bfree) * (await blockBytes(directory, stats));
}

/** The type that Linux reports for FUSE and virtiofs. */
const FUSE = 0x6573_5546;
const EXT4 = 0xef53;
const USUAL_BLOCK_BYTES = 4_096;

/** ext4 counts these blocks as free, but keeps them for its own metadata. */
const keptByExt4 = ({ blocks }: StatsFs): number => Math.min(4_096, Math.ceil(blocks / 50));

/** The root of a rootless container is another user to the file system. A system without user namespaces has no map. */
async function isRootOfMachine(): Promise<boolean> {
  if (process.geteuid?.() !== 0) return false;
  const map = await readFile("/proc/self/uid_map", "latin1").catch(() => undefined);
  return map === undefined || /^\s*0\s+0\s/m.test(map);
}

type Statvfs = (path: string, fields: number[]) => Promise<number>;
let statvfs: Statvfs | undefined;

/**
 * Blocks are counted in `frsize`, which only recent versions of Node report. `bsize` is the best size for a transfer. It is the
 * same on most file systems, but can be 256 times as much on virtiofs.
 */
async function blockBytes(directory: string, { type, bsize, frsize }: StatsFs & { frsize?: number }): Promise<number> {
  if (frsize) return frsize;
  if (type !== FUSE || bsize <= USUAL_BLOCK_BYTES) return bsize;
  statvfs ??= loadStatvfs();
  // `f_frsize` is the second field of the structure. If it is unknown, too little free space is the safer error.
  const fields = new Array<number>(32).fill(0);
  return (await statvfs?.(directory, fields)) === 0 ? Number(fields[1]) : USUAL_BLOCK_BYTES;
}

/** Returns undefined without the optional package for this processor. */
function loadStatvfs(): Statvfs | undefined {
  try {
    const libc = nativeModule<typeof import("koffi")>(`@koromix/koffi-linux-${process.arch}`).load(null);
    return promisify(libc.func("int statvfs(const char *path, _Out_ unsigned long *fields)").async) as Statvfs;
  } catch {
    return undefined;
  }
}
