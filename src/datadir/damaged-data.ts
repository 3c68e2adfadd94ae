/**
 * Recognizes data with which a member cannot start, and replaces it by the state of another member.
 *
 * 1. The state is received and built in `DATA-DIR/incoming`, and a log that starts after it in `WAL-DIR/incoming`. The member's
 *    own data is unchanged, and the later steps need no more room.
 * 2. The file `member/healing` is created. From now on, no member starts with this directory.
 * 3. Log and state move to `DATA-DIR/damaged-N`. A log in a separate --wal-dir or on another disk moves to `WAL-DIR/damaged-N`.
 * 4. The new state and the new log are put in place.
 * 5. The file `member/healing` is removed.
 *
 * After a crash before step 5, the healing starts again, and step 3 uses the next N.
 */
import type { HardState } from "../../raft/types.ts";
import type { Disk } from "../../storage/disk/disk.ts";
import { isStoreDamage } from "../../storage/store/errors.ts";
import { type LogPoint, type WalBatch, WalDamagedError, type WalMetadata } from "../../storage/wal/wal.ts";
import { createWal } from "../../storage/wal/wal-log.ts";
import type { Config } from "../config/config.ts";
import { ConfigError } from "../config/flag-values.ts";
import { ensurePlaceholder, hasPlaceholder } from "./etcd/placeholder.ts";
import { HISTORY_FILE, type History, readHistoryFile, writeHistoryFile } from "./history-file.ts";
import { NOSPACE_NOTE } from "./nospace-note.ts";
import { forgetHistory, writeOwnHistory } from "./own-history.ts";
import { StartResources } from "./start-resources.ts";
import { memberDirOf, nameOf, stateFiles } from "./state-files.ts";

/** Files in `member/`, for what the next start might not find by itself. */
export const MARKS = { healing: "healing", lostEntries: "damaged", damagedLog: "damaged-log" } as const;
type Mark = (typeof MARKS)[keyof typeof MARKS];

export type RepairPlaces = Pick<Config, "dataDir" | "walDir" | "walSegmentBytes">;

const INCOMING = "incoming";
const PROBE = "probe";
const ASIDE = /^(damaged|removed)-(\d+)$/;
type AsideKind = "damaged" | "removed";

export const HEAL_ADVICE = "get its data from the other members (quorate heal, with the flags of this member)";

/** Data of this member is missing. */
export class LostDataError extends ConfigError {}

/** Whether the error is about the content of this member's data, as opposed to a disk that is full or cannot be accessed. */
export function isDamage(error: unknown): error is Error {
  return error instanceof WalDamagedError || error instanceof LostDataError || isStoreDamage(error);
}

export async function refuseHalfHealed(disk: Disk, config: Config): Promise<void> {
  if (!(await hasMark(disk, config, MARKS.healing))) return;
  throw new LostDataError(`the healing of ${config.dataDir} was interrupted: ${HEAL_ADVICE}; nothing was changed`);
}

export function setMark(disk: Disk, places: RepairPlaces, name: Mark): Promise<void> {
  return mark(disk, memberDirOf(places), name);
}

export async function hasMark(disk: Disk, places: RepairPlaces, name: Mark): Promise<boolean> {
  return (await disk.list(memberDirOf(places))).includes(name);
}

export async function removeMark(disk: Disk, places: RepairPlaces, name: Mark): Promise<void> {
  if (!(await hasMark(disk, places, name))) return;
  await disk.remove(`${memberDirOf(places)}/${name}`);
  await disk.syncDirectory(memberDirOf(places));
}

async function mark(disk: Disk, memberDir: string, name: string): Promise<void> {
  if (!(await disk.list(memberDir)).includes(name)) await (await disk.create(`${memberDir}/${name}`)).close();
  await disk.syncDirectory(memberDir);
}

export function incomingDirOf({ dataDir }: RepairPlaces): string {
  return `${dataDir}/${INCOMING}`;
}

/** The numbers N of the directories `KIND-N`. */
export async function asideNumbers(
  disk: Disk,
  { dataDir, walDir }: RepairPlaces,
  kind: AsideKind = "damaged",
): Promise<readonly number[]> {
  const names = new Set([...(await disk.list(dataDir)), ...(await disk.list(walDir))]);
  return [...names]
    .filter((name) => name.startsWith(kind))
    .flatMap((name) => ASIDE.exec(name)?.[2] ?? [])
    .map(Number);
}

export async function nextAside(disk: Disk, places: RepairPlaces, kind: AsideKind = "damaged"): Promise<string> {
  return `${kind}-${Math.max(0, ...(await asideNumbers(disk, places, kind))) + 1}`;
}

/** Creates a directory for damaged files of the log, on its disk. */
export async function makeLogAside(disk: Disk, places: RepairPlaces): Promise<string> {
  const directory = logAsideOf(places, await nextAside(disk, places), await hasLogApart(disk, places));
  await disk.makeDirectory(directory);
  return directory;
}

function logAsideOf({ dataDir, walDir }: RepairPlaces, name: string, isLogApart: boolean): string {
  return isLogApart ? `${walDir}/${name}` : `${dataDir}/${name}/member/wal`;
}

async function hasLogApart(disk: Disk, places: RepairPlaces): Promise<boolean> {
  return places.walDir !== `${memberDirOf(places)}/wal` || !(await isOnSameDisk(disk, places.dataDir, places.walDir));
}

/** The write with which a log restarts after the state of another member. It keeps the term and the vote that are known. */
export function restartAfter(point: LogPoint, known: HardState | undefined): WalBatch {
  const { term, vote } = known !== undefined && known.term >= point.term ? known : { term: point.term, vote: 0n };
  return { snapshot: point, hardState: { term, vote, commit: point.index }, entries: [], mustSync: true };
}

/** Continues step 1 with the log. The caller holds the locks. Returns the directories that have the former data. */
export async function replaceData(
  disk: Disk,
  config: RepairPlaces,
  known: {
    readonly ids: WalMetadata;
    readonly hardState: HardState | undefined;
    readonly history?: History | undefined;
  },
  point: LogPoint,
): Promise<readonly string[]> {
  const memberDir = memberDirOf(config);
  const incoming = incomingDirOf(config);
  if (!(await isOnSameDisk(disk, incoming, memberDir))) {
    await disk.removeTree(incoming);
    throw new ConfigError(
      `this member cannot heal, because ${memberDir} is on another file system than ${config.dataDir}: mount that file ` +
        "system at --data-dir itself; nothing was changed",
    );
  }
  const isLogApart = await hasLogApart(disk, config);
  const newLog = `${config.walDir}/${INCOMING}`;
  let aside: readonly string[];
  await disk.removeTree(newLog);
  try {
    const first = restartAfter(point, known.hardState);
    await (await createWal(disk, newLog, known.ids, first, { segmentBytes: config.walSegmentBytes })).close();
    await setMark(disk, config, MARKS.healing);
    aside = await moveAside(disk, config, isLogApart);
    await (known.history ? writeOwnHistory(disk, config, { history: known.history }) : forgetHistory(disk, config));
    await disk.rename(`${incoming}/${nameOf(point)}`, stateFiles(memberDir).state);
    await disk.syncDirectory(incoming);
    await disk.syncDirectory(memberDir);
    await move(disk, newLog, config.walDir, (file) => file.endsWith(".wal"));
  } finally {
    await disk.removeTree(newLog);
  }
  await ensurePlaceholder(disk, memberDir);
  await disk.removeTree(incoming);
  for (const name of [MARKS.lostEntries, MARKS.damagedLog, MARKS.healing]) await removeMark(disk, config, name);
  return aside;
}

/** Steps 2 and 3 for the data of a removed member, which moves to `removed-N`. The member then heals with a new id. */
export async function setRemovedAside(disk: Disk, places: RepairPlaces): Promise<readonly string[]> {
  const locks = new StartResources(disk);
  try {
    for (const directory of [memberDirOf(places), places.walDir]) await locks.lock(`${directory}/lock`);
    await setMark(disk, places, MARKS.healing);
    return await moveAside(disk, places, await hasLogApart(disk, places), "removed");
  } finally {
    await locks.unlock();
  }
}

/** Whether files can move between the directories. Operators put parts of a data directory on other disks, by links or mounts. */
async function isOnSameDisk(disk: Disk, one: string, other: string): Promise<boolean> {
  await mark(disk, one, PROBE);
  try {
    await disk.rename(`${one}/${PROBE}`, `${other}/${PROBE}`);
  } catch (error) {
    if ((error as NodeJS.ErrnoException).code !== "EXDEV") throw error;
    await disk.remove(`${one}/${PROBE}`);
    return false;
  }
  await disk.remove(`${other}/${PROBE}`);
  return true;
}

/** Moves files instead of the two directories, which hold the locks and may be mount points. */
async function moveAside(
  disk: Disk,
  config: RepairPlaces,
  isLogApart: boolean,
  kind?: AsideKind,
): Promise<readonly string[]> {
  const { dataDir, walDir } = config;
  const memberDir = memberDirOf(config);
  const name = await nextAside(disk, config, kind);
  const aside = `${dataDir}/${name}`;
  const logAside = logAsideOf(config, name, isLogApart);
  const { history } = await readHistoryFile(disk, memberDir);
  const keepsSnap = await hasPlaceholder(disk, memberDir);
  const stays = (file: string): boolean =>
    (keepsSnap && file === "snap") ||
    (history !== undefined && file === HISTORY_FILE) ||
    [...Object.values(MARKS), NOSPACE_NOTE].includes(file) ||
    file.startsWith("lock") ||
    ASIDE.test(file) ||
    `${walDir}/`.startsWith(`${memberDir}/${file}/`);
  const hasLog = await move(disk, walDir, logAside, (file) => /\.wal(\.new)?$|^repairing$/.test(file));
  const hasState = await move(disk, memberDir, `${aside}/member`, (file) => !stays(file));
  if (hasState && history !== undefined) await writeHistoryFile(disk, `${aside}/member`, { history });
  return [...(hasState || (hasLog && !isLogApart) ? [aside] : []), ...(hasLog && isLogApart ? [logAside] : [])];
}

/** Returns whether there was anything to move. */
async function move(disk: Disk, from: string, to: string, moves: (name: string) => boolean): Promise<boolean> {
  const names = (await disk.list(from)).filter(moves);
  if (names.length === 0) return false;
  await disk.makeDirectory(to);
  for (const name of names) await disk.rename(`${from}/${name}`, `${to}/${name}`);
  await disk.syncDirectory(to);
  await disk.syncDirectory(from);
  return true;
}
