/** The names in the directories of a member, and the durable ways to change them. install.ts explains the staged states. */
import { posix } from "node:path";
import type { Disk } from "../../../../storage/disk/disk.ts";
import { withLocks, writeNewFile } from "../../../../storage/disk/files.ts";
import { segmentsIn } from "../../../../storage/wal/wal-segment.ts";
import type { Config } from "../../config/config.ts";

export type DataDirs = Pick<Config, "dataDir" | "walDir">;
export type Move = readonly [from: string, to: string];

/** The directory with all data of the member, except for a log in a separate --wal-dir. */
export function memberDirOf(config: Pick<Config, "dataDir">): string {
  return `${config.dataDir}/member`;
}

/** The state store in use, a received bbolt file, and the state store that is built. */
export function stateFiles(memberDir: string): Record<"state" | "part" | "building", string> {
  return { state: `${memberDir}/state`, part: `${memberDir}/snapshot.part`, building: `${memberDir}/state.new` };
}

/** The names of the segments of a log, which may be damaged. */
export async function logFilesIn(disk: Disk, directory: string): Promise<string[]> {
  return (await disk.list(directory)).filter((name) => name.endsWith(".wal"));
}

export async function hasStore(disk: Disk, dirs: DataDirs): Promise<boolean> {
  return (await disk.list(stateFiles(memberDirOf(dirs)).state)).length > 0;
}

export async function hasLog(disk: Disk, { walDir }: DataDirs): Promise<boolean> {
  return (await segmentsIn(disk, walDir)).length > 0;
}

/** The locks that a process holds, by directory. */
export type Locks = Map<string, { release(): Promise<void> }>;

export async function createAndLock(disk: Disk, directory: string, locks: Locks): Promise<void> {
  await disk.makeDirectory(directory);
  locks.set(directory, await disk.lock(`${directory}/lock`));
}

export async function releaseAll(locks: Locks): Promise<void> {
  for (const [directory, lock] of [...locks].reverse()) if (locks.delete(directory)) await lock.release();
}

export function withDataLocks<T>(disk: Disk, dirs: DataDirs, work: () => Promise<T>): Promise<T> {
  return withLocks(disk, [`${memberDirOf(dirs)}/lock`, `${dirs.walDir}/lock`], work);
}

/** Renames files or directories within one file system. Each move is durable before the next one begins. */
export async function move(disk: Disk, ...moves: readonly Move[]): Promise<void> {
  for (const [from, to] of moves) {
    const [source, target] = [posix.dirname(from), posix.dirname(to)];
    if (source !== target) await disk.makeDirectory(target);
    await disk.rename(from, to);
    for (const directory of new Set([target, source])) await disk.syncDirectory(directory);
  }
}

/** Replaces a file atomically. Resolves when that is durable. Calls for one path must not overlap. */
export async function replaceFile(disk: Disk, path: string, content: Buffer): Promise<void> {
  await disk.removeTree(`${path}.new`);
  await writeNewFile(disk, `${path}.new`, [content]);
  await move(disk, [`${path}.new`, path]);
}
