import { lstat, readdir, realpath, stat } from "node:fs/promises";
import { dirname, join, resolve } from "node:path";
import { usedDiskBytes } from "../../../../storage/disk/disk-usage.ts";
import { codeOf } from "../../../../storage/is-error.ts";
import { backupsOf } from "../../../platform/logging/log-rotation.ts";
import type { Config } from "../../config/config.ts";
import { logFilesAmong } from "../../config/logging.ts";
import { memberDirOf, stateFiles } from "./state-files.ts";

export interface DiskUse {
  readonly kind: "store" | "wal" | "audit" | "log" | "replaced" | "other";
  /** For `other`, the mount point. */
  readonly path: string;
  readonly bytes: number;
}

const REPLACED = /^(damaged|removed|before-restore)-\d+$/;
/** The unit of `blocks` in the status of a file. */
const BLOCK_BYTES = 512;

/** Measures what takes the space on the disk of the store. Reads only the member's own folders, one file at a time. */
export async function measureDiskUse(
  config: Pick<Config, "dataDir" | "walDir" | "auditLog" | "log">,
): Promise<DiskUse[]> {
  const { dataDir, walDir, auditLog, log } = config;
  const storeDir = stateFiles(memberDirOf(config)).state;
  const dev = (await unlessGone(stat(storeDir)))?.dev;
  if (dev === undefined) return [];
  const uses: DiskUse[] = [];
  const add = async (kind: DiskUse["kind"], path: string, ...more: string[]): Promise<void> => {
    if ((await unlessGone(stat(path)))?.dev !== dev) return;
    uses.push({ kind, path: resolve(path), bytes: await bytesOf([await realpath(path), ...more]) });
  };
  const addLog = async (kind: DiskUse["kind"], path: string): Promise<void> =>
    add(kind, path, ...((await unlessGone(backupsOf(path))) ?? []).map((backup) => backup.path));
  await add("store", storeDir);
  await add("wal", walDir);
  if (auditLog !== undefined) await addLog("audit", auditLog.path);
  for (const path of logFilesAmong(log.outputs)) await addLog("log", path);
  for (const name of await readdir(dataDir)) if (REPLACED.test(name)) await add("replaced", join(dataDir, name));
  const rest = uses.reduce((sum, { bytes }) => sum - bytes, await usedDiskBytes(storeDir));
  return [
    ...uses,
    { kind: "other", path: await mountPointOf(await realpath(storeDir), dev), bytes: Math.max(0, rest) },
  ];
}

async function bytesOf(paths: readonly string[]): Promise<number> {
  let bytes = 0;
  for (const path of paths) {
    const status = await unlessGone(lstat(path));
    const names = status?.isDirectory() ? await unlessGone(readdir(path)) : undefined;
    bytes += (status?.blocks ?? 0) * BLOCK_BYTES + (await bytesOf(names?.map((name) => join(path, name)) ?? []));
  }
  return bytes;
}

async function mountPointOf(path: string, dev: number): Promise<string> {
  const parent = dirname(path);
  return parent !== path && (await stat(parent)).dev === dev ? mountPointOf(parent, dev) : path;
}

/** The member deletes files all the time. */
function unlessGone<T>(result: Promise<T>): Promise<T | undefined> {
  return result.catch((error: unknown) => {
    if (codeOf(error) !== "ENOENT") throw error;
    return undefined;
  });
}
