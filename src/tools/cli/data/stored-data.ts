/** Opens data that no program uses: the data directory of a stopped member or etcd, or a snapshot file. */

import { stat } from "node:fs/promises";
import { join } from "node:path";
import { setTimeout as sleep } from "node:timers/promises";
import type { RowSource } from "../../../../storage/backend.ts";
import { checkBolt } from "../../../../storage/bbolt/check.ts";
import { openBolt } from "../../../../storage/bbolt/reader.ts";
import { nodeDiskUsage } from "../../../../storage/disk/disk-usage.ts";
import { closing } from "../../../../storage/disk/files.ts";
import { BUCKETS } from "../../../../storage/schema.ts";
import { findEtcdData } from "../../../server/datadir/etcd/etcd-data.ts";
import { openSnapshotFile } from "./snapshot-file.ts";
import { processOf, readStopped, type StoppedDeps, userOf } from "./stopped-member.ts";

export interface StoredData {
  readonly rows: RowSource;
  /** The names of all buckets, in ascending order. */
  readonly buckets: readonly string[];
  /** The size of the database, or of the state store. */
  readonly bytes: number;
}

/** Runs `work` with the data at `path`. Rejects if a program uses the data, or if it is damaged. */
export async function readStored<T>(
  path: string,
  givenWalDir: string | undefined,
  deps: StoppedDeps,
  work: (data: StoredData) => Promise<T>,
): Promise<T> {
  // Errors are reported when the path is opened as a file.
  const found = await stat(path).catch(() => undefined);
  if (!found?.isDirectory()) return await readFile(path, deps, work);
  const place = { dataDir: path, walDir: givenWalDir ?? join(path, "member", "wal") };
  const etcd = await findEtcdData(deps.disk, place);
  if (etcd?.database !== undefined) return await readFile(etcd.database.path, deps, work);
  return await readStopped(place, deps, (backend) =>
    closing(backend.snapshot(), (rows) => work({ rows, buckets: BUCKETS, bytes: backend.size().total })),
  );
}

const LOCK_POLL_MS = 100;

/** Resolves when no program uses the data at `path`, or when the time is over. 0 is no limit. */
export async function waitUntilUnused(
  path: string,
  walDir: string | undefined,
  timeoutMs: number,
  { disk, progress, signal }: StoppedDeps,
): Promise<void> {
  // Errors are reported when the path is opened.
  const found = await stat(path).catch(() => undefined);
  if (found === undefined) return;
  const place = { dataDir: path, walDir: walDir ?? join(path, "member", "wal") };
  const file = found.isDirectory() ? (await findEtcdData(disk, place))?.database?.path : path;
  const findUser = () => (file === undefined ? userOf(place, disk) : nodeDiskUsage.lockedAmong([file]));
  const user = await findUser();
  if (user === undefined) return;
  progress.say(`waiting for ${processOf(user)}, which uses ${path}`);
  const deadline = performance.now() + (timeoutMs || Number.POSITIVE_INFINITY);
  while (performance.now() < deadline && (await findUser()) !== undefined) {
    await sleep(LOCK_POLL_MS);
    signal.throwIfAborted();
  }
}

async function readFile<T>(path: string, deps: StoppedDeps, work: (data: StoredData) => Promise<T>): Promise<T> {
  const file = await openSnapshotFile(path, "if present", deps);
  try {
    return await file.read(async (database) => {
      const { pages, pageBytes } = await checkBolt(database, () => deps.signal.throwIfAborted());
      const rows = await openBolt(database);
      return await work({ rows, buckets: rows.buckets, bytes: pages * pageBytes });
    });
  } finally {
    await file.close();
  }
}
