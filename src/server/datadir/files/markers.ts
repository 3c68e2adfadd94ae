/**
 * The marker files in `member/` tell the next start what it cannot see in the data. Released versions use the same names and
 * contents. The log has one marker of its own, `repairing` (storage/wal/wal-repair.ts).
 */

import type { Disk } from "../../../../storage/disk/disk.ts";
import { readWholeFile } from "../../../../storage/disk/files.ts";
import { lookAtWal } from "../../../../storage/wal/wal-look.ts";
import { hexId } from "../../../api/ids.ts";
import { parseAs } from "../../../platform/schemas.ts";
import { DRILL_MARK } from "../../config/drill.ts";
import { type Split, splitSchema } from "../timeline/split.ts";
import { type DataDirs, memberDirOf, replaceFile } from "./state-files.ts";

export const MARKS = {
  /** Store and log are being replaced. No member starts until a healing has finished. */
  healing: "healing",
  /** The log lacks entries that the member has acknowledged. A repair must replace it. */
  lostEntries: "damaged",
  /** The member found damage in its log while it ran. The file is empty, or contains `TERM VOTE LAST-INDEX`. */
  damagedLog: "damaged-log",
  /** The store is from another member. If it is lost, the log must not replace it, because it may lead to another state. */
  rebuilt: "rebuilt",
  /** The log begins with segments of etcd. Without this file, a member that lost its store would be mistaken for an etcd. */
  adopted: "adopted-from-etcd",
  /** The member has raised its alarm NOSPACE itself. etcd's format of alarms does not tell a member from an operator. */
  nospace: "nospace-raised",
  /** Contains the index of the entry that is being applied (entry-deaths.ts). */
  applying: "applying",
  /** A forced cluster must raise its revision before it runs (forced-raise.ts). Releases that cannot do so ignore it. */
  raising: "raising",
  /** The member has started or was healed with --force-new-cluster, so that flag no longer counts. A start without it removes the file. */
  usedForceFlag: "forced-flag",
  /** `quorate heal` has added this member as a learner. It promotes itself, and then removes the file. */
  joinsAsVoter: "joins-as-voter",
  /** The data is a copy for a drill, and must never meet other members or an archive. */
  drill: DRILL_MARK,
} as const;
/** The id of a member follows. Its alarm NOSPACE came with the restored data, so no operator of this cluster has raised it. */
const RESTORED_NOSPACE = "nospace-restored-";
/** The id of a timeline follows. The member has yielded to a rival, so its data must not serve clients again. */
const SUPERSEDED = "superseded-";
export type Mark = (typeof MARKS)[keyof typeof MARKS] | `${typeof RESTORED_NOSPACE | typeof SUPERSEDED}${string}`;

export const supersededMark = (timelineId: string): Mark => `${SUPERSEDED}${timelineId}`;

/** A healing that has replaced store and log removes these markers, in this order. */
export const UNTIL_HEALED = [MARKS.lostEntries, MARKS.damagedLog, MARKS.healing];
/** These markers stay when the data is set aside. The others describe that data, and move with it. */
export const STAYING: readonly string[] = [
  ...UNTIL_HEALED,
  MARKS.nospace,
  MARKS.drill,
  MARKS.usedForceFlag,
  MARKS.joinsAsVoter,
];

export async function hasMark(disk: Disk, dirs: DataDirs, name: Mark): Promise<boolean> {
  return (await disk.list(memberDirOf(dirs))).includes(name);
}

/** Also syncs a marker that exists, because the process that created it may have been killed before its sync. */
export async function setMark(disk: Disk, dirs: DataDirs, name: Mark): Promise<void> {
  if (!(await hasMark(disk, dirs, name))) await (await disk.create(`${memberDirOf(dirs)}/${name}`)).close();
  await disk.syncDirectory(memberDirOf(dirs));
}

export async function removeMark(disk: Disk, dirs: DataDirs, name: Mark): Promise<void> {
  if (!(await hasMark(disk, dirs, name))) return;
  await disk.remove(`${memberDirOf(dirs)}/${name}`);
  await disk.syncDirectory(memberDirOf(dirs));
}

/** Returns the split, which an earlier call may have stored. The empty marker comes first, because it also fits on a full disk. */
export async function markSuperseded(disk: Disk, dirs: DataDirs, timelineId: string, split: Split | undefined) {
  const name = supersededMark(timelineId);
  const path = `${memberDirOf(dirs)}/${name}`;
  await setMark(disk, dirs, name);
  if (split !== undefined) await replaceFile(disk, path, Buffer.from(JSON.stringify(split)));
  const stored = await readWholeFile(disk, path);
  return stored && parseAs(splitSchema, stored);
}

type LogEnd = { readonly term: number; readonly vote: bigint; readonly lastIndex: number };

/** Notes how far the log went, because a log whose last sectors have become zeros looks intact. */
export function markDamagedLog(disk: Disk, dirs: DataDirs, { term, vote, lastIndex }: LogEnd): Promise<void> {
  return replaceFile(disk, `${memberDirOf(dirs)}/${MARKS.damagedLog}`, Buffer.from(`${term} ${vote} ${lastIndex}`));
}

/** Removes the mark from a log that reads as intact, and notes lost entries if it ends too early. Returns whether there was one. */
export async function settleDamagedLog(disk: Disk, dirs: DataDirs): Promise<boolean> {
  const mark = await readWholeFile(disk, `${memberDirOf(dirs)}/${MARKS.damagedLog}`);
  if (mark === undefined) return false;
  // The mark is empty if the damage was met in entries that the store has applied.
  const [term = "", vote = "0", lastIndex = ""] = mark.toString().split(" ");
  const log = (await lookAtWal(disk, dirs.walDir, Number.POSITIVE_INFINITY))?.content;
  const hasVote = log?.hardState.term !== Number(term) || ["0", String(log.hardState.vote)].includes(vote);
  const isWhole =
    log !== undefined && log.hardState.term >= Number(term) && hasVote && log.index.last >= Number(lastIndex);
  if (!isWhole) await setMark(disk, dirs, MARKS.lostEntries);
  await removeMark(disk, dirs, MARKS.damagedLog);
  return true;
}

/**
 * Lets a restored member clear the old cluster's alarms NOSPACE through the log. The restore itself keeps them, because the other
 * members may be restored by a release that does. No member has the id 0, so that alarm is an operator's.
 */
export async function markRestoredNospace(
  disk: Disk,
  dirs: DataDirs,
  ownId: bigint,
  alarmed: readonly bigint[],
): Promise<void> {
  for (const id of alarmed) {
    if (id !== 0n) await setMark(disk, dirs, id === ownId ? MARKS.nospace : `${RESTORED_NOSPACE}${hexId(id)}`);
  }
}

export interface NospaceNote {
  /** Whether the alarm of this other member came with the restored data. */
  isRestored(id: bigint): boolean;
  readonly isSet: boolean;
  /** Resolves when the change is durable. Changes take effect in the order of the calls. */
  set(isSet: boolean): Promise<void>;
}

export async function openNospaceNote(disk: Disk, memberDir: string): Promise<NospaceNote> {
  const path = `${memberDir}/${MARKS.nospace}`;
  let last: Promise<unknown> = Promise.resolve();
  const change = async (isSet: boolean): Promise<void> => {
    if (isSet === note.isSet) return;
    const file = isSet ? await disk.create(path) : await disk.remove(path);
    note.isSet = isSet;
    await file?.close();
    await disk.syncDirectory(memberDir);
  };
  const set = (isSet: boolean): Promise<void> => {
    const changed = last.then(() => change(isSet));
    last = Promise.allSettled([changed]);
    return changed;
  };
  const names = await disk.list(memberDir);
  const isRestored = (id: bigint): boolean => names.includes(`${RESTORED_NOSPACE}${hexId(id)}`);
  const note = { isSet: names.includes(MARKS.nospace), set, isRestored };
  return note;
}
