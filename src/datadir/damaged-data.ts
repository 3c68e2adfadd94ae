/**
 * Recognizes data with which a member cannot start, and replaces it by the state of another member.
 *
 * 1. The state is received and built in `DATA-DIR/incoming`. The member's own data is unchanged.
 * 2. The file `member/healing` is created. From now on, no member starts with this directory.
 * 3. Log and state move to `DATA-DIR/damaged-N`. A log in a separate --wal-dir or on another disk moves to `WAL-DIR/damaged-N`.
 * 4. The received state is put in place, and a log is created that starts after it.
 * 5. The file `member/healing` is removed.
 *
 * After a crash before step 5, the healing starts again, and step 3 uses the next N.
 */
import type { Disk } from "../../storage/disk/disk.ts";
import { isStoreDamage } from "../../storage/store/errors.ts";
import { type LogPoint, WalDamagedError, type WalMetadata } from "../../storage/wal/wal.ts";
import { createWal } from "../../storage/wal/wal-log.ts";
import type { Config } from "../config/config.ts";
import { ConfigError } from "../config/flag-values.ts";
import { ensurePlaceholder, hasPlaceholder } from "./etcd/placeholder.ts";
import { memberDirOf, nameOf, stateFiles } from "./state-files.ts";

const HEALING_MARK = "healing";
const DAMAGED_MARK = "damaged";
const PROBE = "probe";
const ASIDE = /^damaged-(\d+)$/;

export const HEAL_ADVICE = "get its data from the other members (quorate heal, with the flags of this member)";

/** Data of this member is missing. */
export class LostDataError extends ConfigError {}

/** Whether the error is about the content of this member's data, as opposed to a disk that is full or cannot be accessed. */
export function isDamage(error: unknown): error is Error {
  return error instanceof WalDamagedError || error instanceof LostDataError || isStoreDamage(error);
}

export async function refuseHalfHealed(disk: Disk, config: Config): Promise<void> {
  if (!(await disk.list(memberDirOf(config))).includes(HEALING_MARK)) return;
  throw new LostDataError(`the healing of ${config.dataDir} was interrupted: ${HEAL_ADVICE}; nothing was changed`);
}

/** Notes damage that the next start might not find by itself. */
export function markDamaged(disk: Disk, config: Config): Promise<void> {
  return mark(disk, memberDirOf(config), DAMAGED_MARK);
}

export async function unmarkDamaged(disk: Disk, memberDir: string): Promise<void> {
  if ((await disk.list(memberDir)).includes(DAMAGED_MARK)) await disk.remove(`${memberDir}/${DAMAGED_MARK}`);
}

export async function isMarkedDamaged(disk: Disk, config: Config): Promise<boolean> {
  return (await disk.list(memberDirOf(config))).includes(DAMAGED_MARK);
}

async function mark(disk: Disk, memberDir: string, name: string): Promise<void> {
  if (!(await disk.list(memberDir)).includes(name)) await (await disk.create(`${memberDir}/${name}`)).close();
  await disk.syncDirectory(memberDir);
}

export function incomingDirOf({ dataDir }: Config): string {
  return `${dataDir}/incoming`;
}

/** The numbers N of the directories `damaged-N`. */
export async function asideNumbers(disk: Disk, { dataDir, walDir }: Config): Promise<readonly number[]> {
  const names = new Set([...(await disk.list(dataDir)), ...(await disk.list(walDir))]);
  return [...names].flatMap((name) => ASIDE.exec(name)?.[1] ?? []).map(Number);
}

/** Steps 2 to 5. The caller holds the locks. Returns the directories that have the former data. */
export async function replaceData(
  disk: Disk,
  config: Config,
  metadata: WalMetadata,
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
  const isLogApart = config.walDir !== `${memberDir}/wal` || !(await isOnSameDisk(disk, incoming, config.walDir));
  await mark(disk, memberDir, HEALING_MARK);
  const aside = await moveAside(disk, config, isLogApart);
  await disk.rename(`${incoming}/${nameOf(point)}`, stateFiles(memberDir).state);
  await disk.syncDirectory(incoming);
  await disk.syncDirectory(memberDir);
  // The term of a committed entry has its leader already, so no vote in it matters.
  const hardState = { term: point.term, vote: 0n, commit: point.index };
  const first = { snapshot: point, hardState, entries: [], mustSync: true };
  const wal = await createWal(disk, config.walDir, metadata, first, { segmentBytes: config.walSegmentBytes });
  await wal.close();
  await ensurePlaceholder(disk, memberDir);
  await disk.removeTree(incoming);
  await unmarkDamaged(disk, memberDir);
  await disk.remove(`${memberDir}/${HEALING_MARK}`);
  await disk.syncDirectory(memberDir);
  return aside;
}

/** Whether files can move between the directories. Operators put parts of a data directory on other disks, by links or mounts. */
async function isOnSameDisk(disk: Disk, incoming: string, other: string): Promise<boolean> {
  await mark(disk, incoming, PROBE);
  try {
    await disk.rename(`${incoming}/${PROBE}`, `${other}/${PROBE}`);
  } catch (error) {
    if ((error as NodeJS.ErrnoException).code === "EXDEV") return false;
    throw error;
  }
  await disk.remove(`${other}/${PROBE}`);
  return true;
}

/** Moves files instead of the two directories, which hold the locks and may be mount points. */
async function moveAside(disk: Disk, config: Config, isLogApart: boolean): Promise<readonly string[]> {
  const { dataDir, walDir } = config;
  const memberDir = memberDirOf(config);
  const name = `damaged-${Math.max(0, ...(await asideNumbers(disk, config))) + 1}`;
  const aside = `${dataDir}/${name}`;
  const logAside = isLogApart ? `${walDir}/${name}` : `${aside}/member/wal`;
  const keepsSnap = await hasPlaceholder(disk, memberDir);
  const stays = (file: string): boolean =>
    (keepsSnap && file === "snap") ||
    [HEALING_MARK, DAMAGED_MARK].includes(file) ||
    file.startsWith("lock") ||
    ASIDE.test(file) ||
    `${walDir}/`.startsWith(`${memberDir}/${file}/`);
  const hasLog = await move(disk, walDir, logAside, (file) => file.endsWith(".wal"));
  const hasState = await move(disk, memberDir, `${aside}/member`, (file) => !stays(file));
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
