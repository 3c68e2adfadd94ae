import type { LogPoint } from "../../storage/wal/wal.ts";
import type { LogContent } from "../../storage/wal/wal-replay.ts";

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
export function contains({ index }: LogContent, point: LogPoint): boolean {
  return point.index <= index.last && (index.termAt(point.index) ?? point.term) === point.term;
}
