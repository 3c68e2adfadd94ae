/**
 * Gives a member the state of another one, and keeps its log.
 *
 * This is safe because all guarantees of a member are in its log: its term, its vote, and the entries that it acknowledged.
 * The state only results from the committed entries. At an entry C, it is the same on every member. There are three cases:
 *
 * - The log contains C. The member continues from C with its own log.
 * - The log ends before C, or has an entry of another term at that index. Then the member never had the entry that was
 *   committed there, and its own entries from there on were never committed. Its log restarts after C, as with a snapshot
 *   from a leader. Term and vote stay.
 * - The log starts after C, because it was cut when the member's own store was newer than C. The entries in between are
 *   missing, so this state cannot be used.
 */
import { must } from "../../raft/assert.ts";
import type { Disk } from "../../storage/disk/disk.ts";
import { closing } from "../../storage/disk/files.ts";
import type { LogPoint } from "../../storage/wal/wal.ts";
import { openWal } from "../../storage/wal/wal-log.ts";
import { readWalStart } from "../../storage/wal/wal-look.ts";
import type { LogContent } from "../../storage/wal/wal-replay.ts";
import { memberAside, type RepairPlaces } from "./damaged-data.ts";
import { install, restartAfter, settleState } from "./install.ts";
import { MARKS } from "./markers.ts";
import { memberDirOf, move, nameOf, stateFiles } from "./state-files.ts";

/** Returns why the log cannot continue a state at this point. */
export function misfitOf(point: LogPoint, log: LogContent): string | undefined {
  const { index, hardState } = log;
  if (point.index + 1 < index.first) {
    return (
      `its state is at entry ${point.index}, and the log of this member was cut before entry ${index.first}: use a ` +
      "member with more recent data"
    );
  }
  if (contains(log, point) || point.index > hardState.commit) return undefined;
  return (
    `entry ${point.index} is committed here with term ${index.termAt(point.index)} and there with term ${point.term}: the two ` +
    "members do not have the same history. Do not start this member; remove it, and add a new one"
  );
}

/** The term of the last entry that was cut may be unknown. Then there is nothing to compare. */
function contains({ index }: LogContent, point: LogPoint): boolean {
  return point.index <= index.last && (index.termAt(point.index) ?? point.term) === point.term;
}

/** Installs the staged store. The former one moves to `storeAside` or to `damaged-N`, and returns if that fails. */
export async function replaceStore(
  disk: Disk,
  places: RepairPlaces,
  log: LogContent,
  point: LogPoint,
  storeAside: string | undefined,
): Promise<{ readonly startsAnew: boolean; readonly aside: readonly string[] }> {
  const { walDir } = places;
  const walOptions = { segmentBytes: places.walSegmentBytes };
  const { state } = stateFiles(memberDirOf(places));
  const hasStore = async (): Promise<boolean> => (await disk.list(state)).length > 0;
  const restartLog = async (): Promise<void> => {
    const end = { index: log.index.last, term: log.index.termAt(log.index.last) ?? 0 };
    const { wal } = must(await openWal(disk, walDir, end, walOptions), `the log in ${walDir} has vanished`);
    await closing(wal, () => wal.append(restartAfter(point, log.hardState)));
  };
  // The store must not be ahead of the log on disk, and the member may have been killed before a sync.
  const syncLog = () => readWalStart(disk, walDir, walOptions);
  const startsAnew = !contains(log, point);
  const aside: string[] = [];
  try {
    if (await hasStore()) aside.push(storeAside ?? `${await memberAside(disk, places)}/state`);
    await install(disk, places, {
      ...(startsAnew ? { record: restartLog } : { marker: MARKS.rebuilt, record: syncLog }),
      aside: aside.map((path) => [state, path]),
      staged: `${memberDirOf(places)}/${nameOf(point)}`,
    });
  } catch (error) {
    // Puts the new state in place if the log starts from it, and removes it otherwise.
    await settleState(disk, places, walOptions);
    if (aside[0] !== undefined && !(await hasStore())) await move(disk, [aside[0], state]);
    throw error;
  }
  return { startsAnew, aside };
}
