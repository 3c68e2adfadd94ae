/** Asks the system for the file locks of other programs, and for the free space on a disk. */
import { statfs } from "node:fs/promises";
import { firstLocked, type LockedFile } from "./kernel-locks.ts";

export interface DiskUsage {
  /**
   * Returns the first of these files that a process has locked, as a running etcd does with its files. Only Linux lists
   * such locks. The process is unknown if it is in another container.
   */
  lockedAmong(paths: readonly string[]): Promise<LockedFile | undefined>;
  /** Returns how many bytes this process can still write in the directory. */
  freeBytes(directory: string): Promise<number>;
}

export const nodeDiskUsage: DiskUsage = {
  lockedAmong: (paths) => firstLocked(paths),

  async freeBytes(directory) {
    const { blocks, bavail, bsize } = await statfs(directory);
    // Some FUSE file systems report no size.
    return blocks === 0 ? Number.POSITIVE_INFINITY : bavail * bsize;
  },
};
