/**
 * Recognizes data with which a member cannot start, and replaces both its store and its log (install.ts).
 *
 * The store is staged in `DATA-DIR/incoming` and the log in `WAL-DIR/incoming`, so a disk that is too full for them changes nothing.
 * The former data moves to `DATA-DIR/damaged-N`. A log in a separate --wal-dir or on another disk moves to `WAL-DIR/damaged-N`.
 */
import type { HardState } from "../../../../raft/types.ts";
import type { Disk } from "../../../../storage/disk/disk.ts";
import { ignoring } from "../../../../storage/is-error.ts";
import { isStoreDamage } from "../../../../storage/store/errors.ts";
import { type LogPoint, WalDamagedError, type WalMetadata } from "../../../../storage/wal/wal.ts";
import { createWal } from "../../../../storage/wal/wal-log.ts";
import type { Config } from "../../config/config.ts";
import { ConfigError } from "../../config/flag-values.ts";
import { ensurePlaceholder, hasPlaceholder } from "../etcd/placeholder.ts";
import { forgetTimeline, writeOwnTimeline } from "../timeline/own-timeline.ts";
import { readTimelineFile, TIMELINE_FILE, type Timeline, writeTimelineFile } from "../timeline/timeline-file.ts";
import { install, nameOf, restartAfter } from "./install.ts";
import { MARKS, removeMark, STAYING, setMark, UNTIL_HEALED } from "./markers.ts";
import { type DataDirs, logFilesIn, type Move, memberDirOf, move, withDataLocks } from "./state-files.ts";

export type RepairPlaces = Pick<Config, "dataDir" | "walDir" | "walSegmentBytes">;

const INCOMING = "incoming";
const ASIDE = /^(damaged|removed)-\d+$/;
type AsideKind = "damaged" | "removed";

export const HEAL_ADVICE = "get its data from the other members (quorate heal, with the flags of this member)";

/** Data of this member is missing. */
export class LostDataError extends ConfigError {}

/** Whether the error is about the content of this member's data, as opposed to a disk that is full or cannot be accessed. */
export function isDamage(error: unknown): error is Error {
  return error instanceof WalDamagedError || error instanceof LostDataError || isStoreDamage(error);
}

/** The files do not fit together. The settings may be wrong, so the member must not heal by itself. */
export class MismatchError extends ConfigError {}

/** Whether `quorate restore DATA-DIR` is a way out of this error. */
export function isRestorable(error: unknown): error is Error {
  return isDamage(error) || error instanceof MismatchError;
}

export function incomingDirOf({ dataDir }: RepairPlaces): string {
  return `${dataDir}/${INCOMING}`;
}

/** The numbers N of the directories `KIND-N`. */
export async function asideNumbers(disk: Disk, dirs: DataDirs, kind: AsideKind = "damaged"): Promise<number[]> {
  const names = new Set([...(await disk.list(dirs.dataDir)), ...(await disk.list(dirs.walDir))]);
  return [...names].filter((name) => ASIDE.exec(name)?.[1] === kind).map((name) => Number(name.split("-")[1]));
}

async function nextAside(disk: Disk, dirs: DataDirs, kind: AsideKind): Promise<string> {
  return `${kind}-${Math.max(0, ...(await asideNumbers(disk, dirs, kind))) + 1}`;
}

/** The next unused directory for the files of `member/`. Throws ConfigError if they cannot move there. */
export async function memberAside(disk: Disk, dirs: DataDirs, kind: AsideKind = "damaged"): Promise<string> {
  const { dataDir } = dirs;
  if (await isOnSameDisk(disk, dataDir, memberDirOf(dirs)))
    return `${dataDir}/${await nextAside(disk, dirs, kind)}/member`;
  throw new ConfigError(
    `this member cannot heal, because ${memberDirOf(dirs)} is on another file system than ${dataDir}: mount that file ` +
      "system at --data-dir itself; nothing was changed",
  );
}

/** The next unused directory for files of the log, on its disk. */
export async function logAside(disk: Disk, dirs: DataDirs, kind: AsideKind = "damaged"): Promise<string> {
  const { dataDir, walDir } = dirs;
  const name = await nextAside(disk, dirs, kind);
  const isInside = walDir === `${memberDirOf(dirs)}/wal` && (await isOnSameDisk(disk, dataDir, walDir));
  return isInside ? `${dataDir}/${name}/member/wal` : `${walDir}/${name}`;
}

/** The directories to which the next replacement of store and log moves the former data. */
export async function nextAsideDirectories(disk: Disk, dirs: DataDirs, kind: AsideKind): Promise<readonly string[]> {
  return (await formerData(disk, dirs, kind)).directories;
}

/** Whether files can move between the directories. Operators put parts of a data directory on other disks, by links or mounts. */
async function isOnSameDisk(disk: Disk, one: string, other: string): Promise<boolean> {
  const [from, to] = [`${one}/probe`, `${other}/probe`];
  await (await ignoring(["EEXIST"], disk.create(from)))?.close();
  const renamed = disk.rename(from, to).then(() => to);
  const path = (await ignoring(["EXDEV"], renamed)) ?? from;
  await disk.remove(path);
  return path === to;
}

/** Installs the store in `incoming` with a new log. The caller holds the locks. Returns the directories with the former data. */
export async function replaceData(
  disk: Disk,
  places: RepairPlaces,
  known: { ids: WalMetadata; hardState: HardState | undefined; history?: Timeline | undefined },
  point: LogPoint,
  kind: AsideKind = "damaged",
): Promise<readonly string[]> {
  const { ids, hardState, history } = known;
  const [incoming, newLog] = [incomingDirOf(places), `${places.walDir}/${INCOMING}`];
  const former = await formerData(disk, places, kind);
  // Not the whole directory: it also has the staged store if --wal-dir is the data directory.
  for (const name of await logFilesIn(disk, newLog)) await disk.remove(`${newLog}/${name}`);
  try {
    const options = { segmentBytes: places.walSegmentBytes };
    await (await createWal(disk, newLog, ids, restartAfter(point, hardState), options)).close();
    await install(disk, places, {
      marker: MARKS.healing,
      aside: former.moves,
      record: async () => {
        await former.copyTimeline();
        await (history ? writeOwnTimeline(disk, places, { history }) : forgetTimeline(disk, places));
      },
      staged: `${incoming}/${nameOf(point)}`,
      finish: async () => move(disk, ...(await movesOf(disk, newLog, places.walDir, isOfLog))),
    });
  } finally {
    for (const directory of [newLog, incoming]) await disk.removeTree(directory);
  }
  await ensurePlaceholder(disk, memberDirOf(places));
  for (const name of UNTIL_HEALED) await removeMark(disk, places, name);
  return former.directories;
}

/** Moves the data of a removed member to `removed-N`. The member then heals with a new id. */
export function setRemovedAside(disk: Disk, dirs: DataDirs): Promise<readonly string[]> {
  return withDataLocks(disk, dirs, async () => {
    const former = await formerData(disk, dirs, "removed");
    await setMark(disk, dirs, MARKS.healing);
    await move(disk, ...former.moves);
    await former.copyTimeline();
    return former.directories;
  });
}

/** Plans to move files instead of the two directories, which hold the locks and may be mount points. */
async function formerData(disk: Disk, dirs: DataDirs, kind: AsideKind) {
  const memberDir = memberDirOf(dirs);
  const [forState, forLog] = [await memberAside(disk, dirs, kind), await logAside(disk, dirs, kind)];
  const { history } = await readTimelineFile(disk, memberDir);
  const keepsSnap = await hasPlaceholder(disk, memberDir);
  const stays = (file: string): boolean =>
    (keepsSnap && file === "snap") ||
    (history !== undefined && file === TIMELINE_FILE) ||
    STAYING.includes(file) ||
    file.startsWith("lock") ||
    ASIDE.test(file) ||
    `${dirs.walDir}/`.startsWith(`${memberDir}/${file}/`);
  const log = await movesOf(disk, dirs.walDir, forLog, isOfLog);
  const state = await movesOf(disk, memberDir, forState, (file) => !stays(file));
  const used = [...(state.length > 0 ? [forState] : []), ...(log.length > 0 ? [forLog] : [])];
  return {
    moves: [...log, ...state],
    copyTimeline: async () => state.length > 0 && history && (await writeTimelineFile(disk, forState, { history })),
    directories: [...new Set(used.map((path) => path.replace(/\/member(\/wal)?$/, "")))],
  };
}

const isOfLog = (file: string): boolean => /\.wal(\.new)?$|^repairing$/.test(file);

async function movesOf(disk: Disk, from: string, to: string, moves: (file: string) => boolean): Promise<Move[]> {
  return (await disk.list(from)).filter(moves).map((file) => [`${from}/${file}`, `${to}/${file}`]);
}
