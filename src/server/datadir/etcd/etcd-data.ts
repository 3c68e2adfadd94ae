/**
 * Detects the data of an etcd in the directories of a member.
 *
 * etcd stores its keys in `member/snap/db`. Quorate stores them in `member/state`, and has a placeholder there. The
 * logs have the same format. So Quorate must not start on such data: it would only serve the keys that are still in the
 * log.
 *
 * `member/snap/db` alone is not sufficient evidence: an etcd that was started on a directory of Quorate by mistake
 * leaves an empty one. `member/state` is not sufficient evidence for data of Quorate either, because some releases of
 * Quorate start on the data of an etcd.
 */

import { BoltError } from "../../../../storage/bbolt/format.ts";
import { openBolt } from "../../../../storage/bbolt/reader.ts";
import type { Disk } from "../../../../storage/disk/disk.ts";
import { ignoring } from "../../../../storage/is-error.ts";
import { AUTH_ENABLED, CONSISTENT_INDEX, decodeUint64 } from "../../../../storage/schema.ts";
import { type LogOrigin, originOfLog } from "../../../../storage/wal/wal-origin.ts";
import { MARKS } from "../files/markers.ts";
import type { DataDirs } from "../files/state-files.ts";
import { hasPlaceholder } from "./placeholder.ts";

export interface EtcdData {
  /** Undefined if only the log is from an etcd. Its data directory is elsewhere then. */
  readonly database: EtcdDatabase | undefined;
  /** The program that created the log. If it is not "etcd", etcd's own log is elsewhere or lost. */
  readonly log: LogOrigin;
  /** Whether Quorate has started on this data. */
  readonly hasState: boolean;
}

export interface EtcdDatabase {
  readonly path: string;
  /** Undefined if the file cannot be read. */
  readonly content: { readonly appliedIndex: number; readonly isAuthEnabled: boolean } | undefined;
}

/** Returns undefined if there is no data of an etcd. Only reads. */
export async function findEtcdData(disk: Disk, { dataDir, walDir }: DataDirs): Promise<EtcdData | undefined> {
  const memberDir = `${dataDir}/member`;
  const names = await disk.list(memberDir);
  const hasState = names.includes("state");
  const path = `${memberDir}/snap/db`;
  const hasDatabase = await hasEtcdDatabase(disk, memberDir);
  // Without the database there is nothing to import. All data of Quorate is in its state store.
  if ((hasState || names.includes(MARKS.adopted)) && !hasDatabase) return undefined;
  const log = await originOfLog(disk, walDir);
  if (!hasDatabase) return log === "etcd" ? { database: undefined, log, hasState } : undefined;
  const { isEmpty, ...database } = await lookIntoDatabase(disk, path);
  // An etcd that could not read the log has created the database. The first segments of an adopted member are from etcd.
  const isNew = isEmpty && (database.content?.appliedIndex ?? 0) === 0;
  const isByMistake = hasState ? isNew || (isEmpty && log === "quorate") : isNew && log === "quorate";
  return isByMistake ? undefined : { database, log, hasState };
}

/** A placeholder that is cut short looks like a damaged database. The other files then show that the data is from Quorate. */
export function mayBeDamagedPlaceholder({ database, hasState, log }: EtcdData): boolean {
  return database !== undefined && database.content === undefined && (hasState || log === "quorate");
}

/** Whether `snap` contains a database. During an adoption, `snap` is a file (adoption.ts). */
export async function hasEtcdDatabase(disk: Disk, memberDir: string): Promise<boolean> {
  const names = await ignoring(["ENOTDIR"], disk.list(`${memberDir}/snap`));
  return names?.includes("db") === true && !(await hasPlaceholder(disk, memberDir));
}

/** `isEmpty` means that there are no keys, leases and users. */
async function lookIntoDatabase(disk: Disk, path: string): Promise<EtcdDatabase & { readonly isEmpty: boolean }> {
  const file = await disk.open(path);
  if (file === undefined) return { path, content: undefined, isEmpty: true };
  try {
    const bolt = await openBolt(file);
    const index = await bolt.get("meta", CONSISTENT_INDEX);
    const appliedIndex = index === undefined ? 0 : decodeUint64(index);
    const isAuthEnabled = (await bolt.get("auth", AUTH_ENABLED))?.[0] === 1;
    let isEmpty = true;
    for (const bucket of ["key", "lease", "authUsers"]) {
      isEmpty &&= (await bolt.range(bucket, "", undefined, 1)).length === 0;
    }
    return { path, content: { appliedIndex, isAuthEnabled }, isEmpty };
  } catch (error) {
    if (!(error instanceof BoltError)) throw error;
    // The file may contain data. The import reports what is wrong with it.
    return { path, content: undefined, isEmpty: false };
  } finally {
    await file.close();
  }
}
