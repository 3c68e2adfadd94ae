import { existsSync, readdirSync, readFileSync } from "node:fs";

/** A chroot may lack it. */
const HAS_PROC = process.platform === "linux" && existsSync("/proc/self/limits");

/** The number of files that this process has open. Undefined if the system does not tell. */
export function openFiles(): number | undefined {
  if (!HAS_PROC) return undefined;
  // The directory is open itself while it is read.
  return readdirSync("/proc/self/fd").length - 1;
}

/** The number of files that this process may have open. Undefined if there is no limit or the system does not tell. */
export function openFilesLimit(): number | undefined {
  if (!HAS_PROC) return undefined;
  const limit = /^Max open files +(\d+)/m.exec(readFileSync("/proc/self/limits", "latin1"))?.[1];
  return limit === undefined ? undefined : Number(limit);
}

/** The resident memory of this process. Undefined if the system does not tell. */
export function residentBytes(): number | undefined {
  return HAS_PROC || process.platform !== "linux" ? process.memoryUsage.rss() : undefined;
}
