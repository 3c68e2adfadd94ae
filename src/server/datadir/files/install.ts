/**
 * The one procedure by which a member gets a state store that it has not written itself.
 *
 * 1. Stage. The store is built in `state.new`, and renamed to `state-TERM-INDEX` if the log may have to refer to it.
 * 2. Record the intent, with a marker (markers.ts) or with a log that starts after TERM-INDEX. Former data that must be kept
 *    moves aside after the marker is set, and before the log changes.
 * 3. Swap. A store that is still in place becomes `state.old`, and the staged store becomes `state`.
 * 4. Remove `state.old` and the remains of step 1.
 *
 * After a crash in step 1 or 4, the data is whole, and the next start or attempt removes the remains. After a crash in between:
 *
 * | Source                        | Intent              | The next start                                                      |
 * |-------------------------------|---------------------|---------------------------------------------------------------------|
 * | a snapshot of the leader      | the log restarts    | does steps 3 and 4, as it does without a crash (`settleState`)      |
 * | a restore (new-member.ts)     | the log is created  | does the same. It refuses a staged store without a log              |
 * | a store beyond the kept log   | the log restarts    | does the same. Before the intent, it may find no store: it then     |
 * | (repair.ts)                   |                     | applies its log if that is complete, and otherwise needs a repair   |
 * | a store within the kept log   | `rebuilt`           | finds the former store, the new one, or none, which needs a repair  |
 * | a store with a new log        | `healing`           | needs a new healing, which moves what it finds to the next          |
 * | (damaged-data.ts)             |                     | `damaged-N`                                                         |
 * | an etcd (etcd/adoption.ts)    | `adopted-from-etcd` | needs a new adoption while `snap` is in place, where etcd can start |
 *
 * A recovery takes the same steps, so a second crash leaves one of the same cases. Released versions leave these cases too.
 */

import type { HardState } from "../../../../raft/types.ts";
import type { Disk } from "../../../../storage/disk/disk.ts";
import { hex16 } from "../../../../storage/disk/files.ts";
import type { LogPoint, WalBatch, WalOptions } from "../../../../storage/wal/wal.ts";
import { lookAtWal, readWalStart } from "../../../../storage/wal/wal-look.ts";
import type { Logger } from "../../../platform/logging/log.ts";
import { type Mark, setMark } from "./markers.ts";
import { type DataDirs, type Move, memberDirOf, move, stateFiles } from "./state-files.ts";

const OLD = "state.old";
const NAMED_STATE = /^state-[0-9a-f]{16}-[0-9a-f]{16}$/;

export function nameOf({ term, index }: LogPoint): string {
  return `state-${hex16(term)}-${hex16(index)}`;
}

/** Whether there is a state that is incomplete, or that the log may not refer to. */
export function isUndecided(names: readonly string[]): boolean {
  return names.some((name) => name === "state.new" || NAMED_STATE.test(name));
}

/** A restore stages its store in an empty directory. Beside a former store, of Quorate or of etcd, a staged one has another source. */
export function mayBeUnfinishedRestore(names: readonly string[]): boolean {
  return isUndecided(names) && !["state", OLD, "snap"].some((name) => names.includes(name));
}

/** Step 1. Removes what `build` leaves if it fails. With `log`, a failure of that removal is only a warning. */
export async function stage<T>(disk: Disk, directory: string, build: () => Promise<T>, log?: Logger): Promise<T> {
  await removeStaged(disk, directory);
  try {
    return await build();
  } catch (error) {
    await removeStaged(disk, directory).catch((cause: unknown) => {
      if (log === undefined) throw cause;
      log.warn({ error: String(cause) }, "could not remove the unfinished state store");
    });
    throw error;
  }
}

/** Ends step 1, and returns the new path. The store must be complete and on disk. */
export async function nameState(disk: Disk, directory: string, point: LogPoint): Promise<string> {
  const path = `${directory}/${nameOf(point)}`;
  await move(disk, [stateFiles(directory).building, path]);
  return path;
}

/** Undoes step 1. No store must be in progress, and the log must not refer to a staged one. */
export async function removeStaged(disk: Disk, directory: string): Promise<void> {
  for (const name of await disk.list(directory)) {
    const path = `${directory}/${name}`;
    if (isUndecided([name]) || path === stateFiles(directory).part) await disk.removeTree(path);
  }
}

/** The fields are in the order in which they take effect. */
export interface Installation {
  readonly marker?: Mark;
  readonly aside?: readonly Move[];
  /** Writes what must be durable before the store is in place: the log, or the timeline. */
  readonly record?: () => Promise<unknown>;
  /** The path of the staged store. */
  readonly staged: string;
  /** Ends step 3, if more than the store changes its place. */
  readonly finish?: () => Promise<void>;
}

/** Steps 2 to 4. The caller holds the locks, and has closed both stores. */
export async function install(disk: Disk, dirs: DataDirs, plan: Installation): Promise<void> {
  const memberDir = memberDirOf(dirs);
  const { state } = stateFiles(memberDir);
  if (plan.marker !== undefined) await setMark(disk, dirs, plan.marker);
  await move(disk, ...(plan.aside ?? []));
  await plan.record?.();
  if ((await disk.list(memberDir)).includes("state")) {
    await disk.removeTree(`${memberDir}/${OLD}`);
    await move(disk, [state, `${memberDir}/${OLD}`]);
  }
  await move(disk, [plan.staged, state]);
  await plan.finish?.();
  await removeRemains(disk, memberDir);
}

async function removeRemains(disk: Disk, memberDir: string): Promise<void> {
  await removeStaged(disk, memberDir);
  const names = await disk.list(memberDir);
  // The old state must be kept until another one is in its place.
  if (names.includes(OLD) && names.includes("state")) await disk.removeTree(`${memberDir}/${OLD}`);
}

/** The write with which a log restarts after a staged store. It keeps the term and the vote that are known. */
export function restartAfter(point: LogPoint, known: HardState | undefined): WalBatch {
  const { term, vote } = known !== undefined && known.term >= point.term ? known : { term: point.term, vote: 0n };
  return { snapshot: point, hardState: { term, vote, commit: point.index }, entries: [], mustSync: true };
}

/** Must precede the opening of the store. Installs a staged store after which the log starts, and returns its point. */
export async function settleState(disk: Disk, dirs: DataDirs, options: WalOptions): Promise<LogPoint | undefined> {
  const decided = await findDecided(disk, dirs, () => readWalStart(disk, dirs.walDir, options));
  await (decided ? install(disk, dirs, decided) : removeRemains(disk, memberDirOf(dirs)));
  return decided?.start;
}

/** Returns the path of the store that `settleState` would leave in place. Only reads, and accepts a damaged log. */
export async function stateToOpen(disk: Disk, dirs: DataDirs): Promise<string> {
  const startOfLog = async () => (await lookAtWal(disk, dirs.walDir, Number.POSITIVE_INFINITY))?.content?.start;
  return (await findDecided(disk, dirs, startOfLog))?.staged ?? stateFiles(memberDirOf(dirs)).state;
}

/** A crash during the installation of a snapshot leaves the store under another name, and a damaged log may not say which. */
export async function stateToSalvage(disk: Disk, dirs: DataDirs): Promise<string> {
  const usual = await stateToOpen(disk, dirs);
  if ((await disk.list(usual)).length > 0) return usual;
  const names = await disk.list(memberDirOf(dirs));
  const other = names.findLast((name) => /^state-[0-9a-f-]+$/.test(name)) ?? names.find((name) => name === "state.old");
  return other === undefined ? usual : `${memberDirOf(dirs)}/${other}`;
}

/** `startOfLog` is only called if there is a staged store, because it reads the whole log. */
async function findDecided(disk: Disk, dirs: DataDirs, startOfLog: () => Promise<LogPoint | undefined>) {
  const received = (await disk.list(memberDirOf(dirs))).filter((name) => NAMED_STATE.test(name));
  const start = received.length === 0 ? undefined : await startOfLog();
  const decided = start && received.find((name) => name === nameOf(start));
  return decided === undefined ? undefined : { staged: `${memberDirOf(dirs)}/${decided}`, start };
}
