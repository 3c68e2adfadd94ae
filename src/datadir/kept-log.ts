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
import { posix } from "node:path";
import { must } from "../../raft/assert.ts";
import type { Disk } from "../../storage/disk/disk.ts";
import { closing } from "../../storage/disk/files.ts";
import type { LogPoint } from "../../storage/wal/wal.ts";
import { openWal } from "../../storage/wal/wal-log.ts";
import { readWalStart } from "../../storage/wal/wal-look.ts";
import type { LogContent } from "../../storage/wal/wal-replay.ts";
import { type RepairPlaces, restartAfter } from "./damaged-data.ts";
import { markRebuilt, memberDirOf, nameOf, settleState, stateFiles } from "./state-files.ts";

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

/**
 * Moves the store to the path `aside`, and puts the named state in its place (state-files.ts). A crash at any time leaves the old
 * state, the new state, or no state, with which the member does not start.
 */
export async function replaceStore(
  disk: Disk,
  places: RepairPlaces,
  log: LogContent,
  point: LogPoint,
  aside: string,
): Promise<{ readonly startsAnew: boolean; readonly aside: readonly string[] }> {
  const { walDir } = places;
  const walOptions = { segmentBytes: places.walSegmentBytes };
  const memberDir = memberDirOf(places);
  const { state } = stateFiles(memberDir);
  const hasStore = async (): Promise<boolean> => (await disk.list(state)).length > 0;
  const move = async (from: string, to: string): Promise<void> => {
    await disk.makeDirectory(posix.dirname(to));
    await disk.rename(from, to);
    for (const directory of new Set([to, from].map(posix.dirname))) await disk.syncDirectory(directory);
  };
  const startsAnew = !contains(log, point);
  const hadStore = await hasStore();
  if (!startsAnew) await markRebuilt(disk, memberDir);
  if (hadStore) await move(state, aside);
  try {
    if (startsAnew) {
      const end = { index: log.index.last, term: log.index.termAt(log.index.last) ?? 0 };
      const { wal } = must(await openWal(disk, walDir, end, walOptions), `the log in ${walDir} has vanished`);
      await closing(wal, () => wal.append(restartAfter(point, log.hardState)));
    } else {
      // The store must not be ahead of the log on disk, and the member may have been killed before a sync.
      await readWalStart(disk, walDir, walOptions);
      await move(`${memberDir}/${nameOf(point)}`, state);
    }
  } finally {
    // Puts the new state in place if the log starts from it, and removes it otherwise.
    await settleState(disk, memberDir, () => readWalStart(disk, walDir, walOptions));
    if (hadStore && !(await hasStore())) await move(aside, state);
  }
  return { startsAnew, aside: hadStore ? [aside] : [] };
}
