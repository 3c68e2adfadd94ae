/**
 * Replaces the state of a member by one that another member sent or that was restored from a file. After a crash at any
 * point, the member can start.
 *
 * 1. A state store is built in `state.new`, from received segments and from a bbolt file, which is saved as
 *    `snapshot.part`. After a crash, both are removed.
 * 2. The new state is complete and on disk. `state.new` is renamed to `state-TERM-INDEX`. After a crash it is removed,
 *    because the log does not refer to it.
 * 3. Raft accepts the snapshot, and the log on disk restarts after it. This is the decision. From now on the previous
 *    state is useless, because its log is gone.
 * 4. `state` is renamed to `state.old`, `state-TERM-INDEX` is renamed to `state`, and `state.old` is removed. This
 *    happens at the next start: after a crash, or when the member restarts itself for this purpose.
 *
 * A restore from a file has the same steps, but there is no log before step 3. A crash before that leaves a directory
 * with a state and without a log, and no member starts with it (bootstrap.ts).
 */
import type { Disk } from "../../storage/disk/disk.ts";
import { hex16 } from "../../storage/disk/files.ts";
import type { LogPoint } from "../../storage/wal/wal.ts";
import type { Config } from "../config/config.ts";

const STATE = "state";
const OLD = "state.old";
const NEW = "state.new";
const PART = "snapshot.part";
/** See `nameOf`. */
const RECEIVED = /^state-[0-9a-f]{16}-[0-9a-f]{16}$/;

export interface StateFiles {
  /** The state store in use. */
  readonly state: string;
  /** A received bbolt file, and the state store that is built. */
  readonly part: string;
  readonly building: string;
}

export function stateFiles(memberDir: string): StateFiles {
  return { state: `${memberDir}/${STATE}`, part: `${memberDir}/${PART}`, building: `${memberDir}/${NEW}` };
}

/** Step 2. */
export async function nameState(disk: Disk, memberDir: string, point: LogPoint): Promise<void> {
  await disk.rename(`${memberDir}/${NEW}`, `${memberDir}/${nameOf(point)}`);
  await disk.syncDirectory(memberDir);
}

/** Whether there is a state that is incomplete, or that the log may not refer to. */
export function isUndecided(names: readonly string[]): boolean {
  return names.some((name) => name === NEW || RECEIVED.test(name));
}

/** Removes the remains of snapshots that were not accepted. No snapshot must be in progress. */
export async function removeUnaccepted(disk: Disk, memberDir: string): Promise<void> {
  const names = await disk.list(memberDir);
  if (names.includes(PART)) await disk.remove(`${memberDir}/${PART}`);
  for (const name of names) {
    if (name === NEW || RECEIVED.test(name)) await disk.removeTree(`${memberDir}/${name}`);
  }
}

/**
 * Called at a start, before the state store is opened. Does step 4 if the log restarts after a received state, and
 * removes the remains of a crash. Returns the point of the new state if there is one.
 *
 * `startOfLog` is only called if there is a received state, because it reads the whole log.
 */
export async function settleState(
  disk: Disk,
  memberDir: string,
  startOfLog: () => Promise<LogPoint>,
): Promise<LogPoint | undefined> {
  const names = await disk.list(memberDir);
  const { decided, start } = await decidedAmong(names, startOfLog);
  if (decided !== undefined) {
    if (names.includes(STATE)) {
      await disk.removeTree(`${memberDir}/${OLD}`);
      await disk.rename(`${memberDir}/${STATE}`, `${memberDir}/${OLD}`);
    }
    await disk.rename(`${memberDir}/${decided}`, `${memberDir}/${STATE}`);
    await disk.syncDirectory(memberDir);
  }
  await removeUnaccepted(disk, memberDir);
  // The old state must be kept until another one is in its place.
  if (decided !== undefined || (names.includes(OLD) && names.includes(STATE))) {
    await disk.removeTree(`${memberDir}/${OLD}`);
  }
  return decided === undefined ? undefined : start;
}

/** Finds the received state after which the log restarts. */
async function decidedAmong(
  names: readonly string[],
  startOfLog: () => Promise<LogPoint>,
): Promise<{ readonly decided: string | undefined; readonly start: LogPoint | undefined }> {
  const received = names.filter((name) => RECEIVED.test(name));
  const start = received.length === 0 ? undefined : await startOfLog();
  const decided = start && received.find((name) => name === nameOf(start));
  return { decided, start };
}

/** Returns the path of the state that `settleState` would put in place. Changes nothing. */
export async function stateToOpen(disk: Disk, memberDir: string, startOfLog: () => Promise<LogPoint>): Promise<string> {
  const { decided } = await decidedAmong(await disk.list(memberDir), startOfLog);
  return `${memberDir}/${decided ?? STATE}`;
}

/** Puts the state in `state.new` in place, and renames the former one to `aside`. A crash between the two leaves no state. */
export async function replaceState(disk: Disk, memberDir: string, aside: string): Promise<void> {
  await putAside(disk, memberDir, aside);
  await disk.rename(`${memberDir}/${NEW}`, `${memberDir}/${STATE}`);
  await disk.syncDirectory(memberDir);
}

async function putAside(disk: Disk, memberDir: string, aside: string): Promise<void> {
  if (!(await disk.list(memberDir)).includes(STATE)) return;
  await disk.rename(`${memberDir}/${STATE}`, `${memberDir}/${aside}`);
  await disk.syncDirectory(memberDir);
}

export function nameOf({ term, index }: LogPoint): string {
  return `${STATE}-${hex16(term)}-${hex16(index)}`;
}

/** The directory with all data of the member, except for a log in a separate --wal-dir. */
export function memberDirOf(config: Pick<Config, "dataDir">): string {
  return `${config.dataDir}/member`;
}

const REBUILT_MARK = "rebuilt";

/** Notes that the state is from another member. This member's log may lead to a different one. */
export async function markRebuilt(disk: Disk, memberDir: string): Promise<void> {
  if (await isRebuilt(disk, memberDir)) return;
  await (await disk.create(`${memberDir}/${REBUILT_MARK}`)).close();
  await disk.syncDirectory(memberDir);
}

export async function isRebuilt(disk: Disk, memberDir: string): Promise<boolean> {
  return (await disk.list(memberDir)).includes(REBUILT_MARK);
}

export interface DataDirs {
  readonly dataDir: string;
  readonly walDir: string;
}
