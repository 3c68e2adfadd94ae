/**
 * The mark of a member that has found damage in its log while it ran. It says how far the log went, because a log whose last
 * sectors have become zeros looks intact.
 */
import type { Disk } from "../../storage/disk/disk.ts";
import { readWholeFile, writeNewFile } from "../../storage/disk/files.ts";
import { lookAtWal } from "../../storage/wal/wal-look.ts";
import { MARKS, type RepairPlaces, removeMark, setMark } from "./damaged-data.ts";
import { memberDirOf } from "./state-files.ts";

export interface LogEnd {
  readonly term: number;
  readonly vote: bigint;
  readonly lastIndex: number;
}

export async function markDamagedLog(
  disk: Disk,
  places: RepairPlaces,
  { term, vote, lastIndex }: LogEnd,
): Promise<void> {
  const path = pathOf(places);
  await disk.removeTree(`${path}.new`);
  await writeNewFile(disk, `${path}.new`, [Buffer.from(`${term} ${vote} ${lastIndex}`)]);
  await disk.rename(`${path}.new`, path);
  await disk.syncDirectory(memberDirOf(places));
}

/** Removes the mark from a log that reads as intact, and notes lost entries if it ends too early. Returns whether there was one. */
export async function settleDamagedLog(disk: Disk, places: RepairPlaces): Promise<boolean> {
  const mark = await readWholeFile(disk, pathOf(places));
  if (mark === undefined) return false;
  // The mark is empty if the damage was met in entries that the store has applied.
  const [term = "", vote = "0", lastIndex = ""] = mark.toString().split(" ");
  const log = (await lookAtWal(disk, places.walDir, Number.POSITIVE_INFINITY))?.content;
  const hasVote = log?.hardState.term !== Number(term) || ["0", String(log.hardState.vote)].includes(vote);
  const isWhole =
    log !== undefined && log.hardState.term >= Number(term) && hasVote && log.index.last >= Number(lastIndex);
  if (!isWhole) await setMark(disk, places, MARKS.lostEntries);
  await removeMark(disk, places, MARKS.damagedLog);
  return true;
}

function pathOf(places: RepairPlaces): string {
  return `${memberDirOf(places)}/${MARKS.damagedLog}`;
}
