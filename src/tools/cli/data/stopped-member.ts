/** Reads the state of a stopped member. Changes nothing in its directories. */

import type { Backend } from "../../../../storage/backend.ts";
import type { Disk } from "../../../../storage/disk/disk.ts";
import { nodeDiskUsage } from "../../../../storage/disk/disk-usage.ts";
import { closing } from "../../../../storage/disk/files.ts";
import type { LockedFile } from "../../../../storage/disk/kernel-locks.ts";
import { hasOpenFilesIn, lockHolder } from "../../../../storage/disk/node-lock.ts";
import { inspectLevelBackend } from "../../../../storage/store/level-backend.ts";
import { type ReadOnlyWal, readWal } from "../../../../storage/wal/wal-look.ts";
import type { Config } from "../../../server/config/config.ts";
import { stateToOpen } from "../../../server/datadir/files/install.ts";
import type { DataDirs } from "../../../server/datadir/files/state-files.ts";
import { applyWhole } from "../../../server/datadir/start/apply-whole.ts";
import { restoreMachine } from "../../../server/datadir/start/restored-machine.ts";
import { type MakeDeps, RestoreError } from "../../../server/recovery/restore/new-member.ts";
import { storedPoint } from "../../../server/state/open-machine.ts";
import { configOf } from "./member-config.ts";

export type StoppedDeps = Pick<MakeDeps, "disk" | "progress" | "signal">;

/** Changes from the log stay in memory up to this size, so that most logs need no temporary files. */
const STAGED_BYTES = 16 << 20;

/** Throws RestoreError if the member runs. */
export async function refuseRunningMember(place: DataDirs, disk: Disk): Promise<void> {
  const user = await userOf(place, disk);
  if (user !== undefined)
    throw new RestoreError(`${place.dataDir} is in use by ${processOf(user)}: stop this member first`);
}

/** Returns the process that runs a member on this data, if there is one. Its id is unknown if it runs in a container. */
export async function userOf(place: DataDirs, disk: Disk): Promise<Pick<LockedFile, "pid"> | undefined> {
  const { dataDir, walDir } = place;
  const memberDir = `${dataDir}/member`;
  for (const directory of [memberDir, walDir]) {
    const pid = await lockHolder(`${directory}/lock`);
    // A copy of a running member's directory contains its lock, too.
    if (pid !== undefined && (await hasOpenFilesIn(pid, directory)) !== false) return { pid };
  }
  // The member's own lock is not visible if it runs in a container, but that of the store's table is.
  const locks: string[] = [];
  for (const name of await disk.list(memberDir)) {
    if (!name.startsWith("state")) continue;
    // A store of an earlier version is itself a LevelDB.
    for (const level of [`${memberDir}/${name}/table`, `${memberDir}/${name}`]) {
      if ((await disk.list(level)).includes("LOCK")) locks.push(`${level}/LOCK`);
    }
  }
  return await nodeDiskUsage.lockedAmong(locks);
}

/** Names the process that has locked a file. */
export function processOf({ pid }: Pick<LockedFile, "pid">): string {
  return pid === undefined ? "a process in a container" : `process ${pid}`;
}

/** Returns the path of the state store that the member will start with. Throws RestoreError if there is none. */
export async function stateOf({ dataDir, walDir }: DataDirs, disk: Disk): Promise<string> {
  const path = await stateToOpen(disk, { dataDir, walDir });
  if ((await disk.list(path)).length > 0) return path;
  throw new RestoreError(
    `there is no data of a member in ${dataDir}: use the --data-dir of a member, or a snapshot file`,
  );
}

/**
 * Runs `work` with the state that the member will have after its next start. Changes that only the log has are applied to
 * a temporary copy. Rejects if data is damaged, or if the member is started meanwhile.
 */
export function readStopped<T>(place: DataDirs, deps: StoppedDeps, work: (backend: Backend) => Promise<T>): Promise<T> {
  return openStopped(place, deps, async (backend, log) => {
    await applyLog(place, backend, log, deps);
    return await work(backend);
  });
}

/** Like `readStopped`, but `work` gets the store as it is on the disk, and the log after it. */
export async function openStopped<T>(
  place: DataDirs,
  deps: StoppedDeps,
  work: (backend: Backend, log: ReadOnlyWal) => Promise<T>,
): Promise<T> {
  const { disk } = deps;
  await refuseRunningMember(place, disk);
  const path = await stateOf(place, disk);
  try {
    const backend = await inspectLevelBackend(path);
    if (backend === undefined) throw new RestoreError(`there is no state store in ${path}`);
    try {
      return await closing(await readLog(place, backend, deps), (log) => work(backend, log));
    } finally {
      await backend.close();
    }
  } finally {
    // A member that was started meanwhile has changed the files, which also looks like damage.
    await refuseRunningMember(place, disk);
  }
}

const configAt = ({ dataDir, walDir }: DataDirs): Config => configOf({ "data-dir": dataDir, "wal-dir": walDir });

async function readLog(
  place: DataDirs,
  backend: Backend,
  { disk, progress, signal }: StoppedDeps,
): Promise<ReadOnlyWal> {
  const { walDir } = place;
  const log = await readWal(disk, walDir, storedPoint(backend), {
    segmentBytes: configAt(place).walSegmentBytes,
    onProgress: (done, total) => {
      signal.throwIfAborted();
      progress.at("reading the log", done, total);
    },
  });
  if (log === undefined) {
    throw new RestoreError(
      `there is no log in ${walDir}, which may have later changes: set --wal-dir to that of the member`,
    );
  }
  return log;
}

async function applyLog(
  place: DataDirs,
  backend: Backend,
  log: ReadOnlyWal,
  { progress, signal }: StoppedDeps,
): Promise<void> {
  if (log.entries.length === 0) return;
  const config = configAt(place);
  const limits = { ...config.limits, flushAtBytes: STAGED_BYTES };
  const machine = await restoreMachine(backend, config, progress.log);
  let left = log.entries.length;
  for (const entry of log.entries) {
    signal.throwIfAborted();
    // A member without others has committed all that is in its log.
    if (entry.index > log.hardState.commit && machine.confState.voters.length > 1) break;
    await applyWhole({ machine, backend }, entry, limits);
    left--;
  }
  if (left === 0) return;
  progress.say(
    `note: the last ${left} entries in the log of ${place.dataDir} are not included, because the other members may not have them`,
  );
}
