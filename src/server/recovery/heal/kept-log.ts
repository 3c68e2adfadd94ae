/**
 * A member can take the state of another one, and keep its log.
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
import type { LogPoint } from "../../../../storage/wal/wal.ts";
import type { LogContent } from "../../../../storage/wal/wal-replay.ts";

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
    "members do not have the same timeline. Do not start this member, and keep its data, which may have the only copy of some " +
    "writes. To continue with the data of the others, remove this member from the cluster, and run quorate heal with its flags"
  );
}

/** The term of the last entry that was cut may be unknown. Then there is nothing to compare. */
export function contains({ index }: LogContent, point: LogPoint): boolean {
  return point.index <= index.last && (index.termAt(point.index) ?? point.term) === point.term;
}
