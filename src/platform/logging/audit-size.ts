import { stat } from "node:fs/promises";
import { dirname } from "node:path";
import { codeOf } from "../../../storage/is-error.ts";
import { backupsOf, type LogRotation } from "./log-rotation.ts";

/** Of the free space plus the space that the files take already. The write-ahead log takes the same share. */
const DISK_SHARE = 1 / 4;

/**
 * Returns the size of a file at which all files of the log together stay within their share of the disk. Undefined if unknown.
 *
 * Only the size of new files follows the disk, and not their number. So the log deletes an old file only after it has filled a
 * new one, and another program that takes the space for a moment does not erase the log.
 */
export async function fittingFileBytes(
  path: string,
  { maxBackups }: LogRotation,
  freeBytes: (directory: string) => Promise<number>,
): Promise<number | undefined> {
  const free = await freeBytes(dirname(path));
  // Some file systems always report 0. On the others, the log cannot grow now.
  if (free === 0) return undefined;
  let ownBytes = await sizeOf(path);
  for (const backup of await backupsOf(path)) ownBytes += await sizeOf(backup.path);
  return (DISK_SHARE * (free + ownBytes)) / (maxBackups + 1);
}

/** A file may have been deleted since it was listed. */
async function sizeOf(path: string): Promise<number> {
  try {
    return (await stat(path)).size;
  } catch (error) {
    if (codeOf(error) !== "ENOENT") throw error;
    return 0;
  }
}
