/** The free space that a rewrite of segments needs. */
import type { Segment } from "./segment.ts";

/** A copy leaves its own size for flushes, but no more than this. So a segment without needed rows takes no room at all. */
const SPARE_BYTES = 16 << 20;
/** What frees nothing must leave all the room that the log may need: key files, and a rewrite whose originals a snapshot keeps. */
export const LOG_ROOM_BYTES = 512 << 20;

function keptBytesOf({ file, droppedShare }: Segment): number {
  return (file.bytes + file.keyFile.bytes) * (1 - droppedShare);
}

export function roomToRewrite(group: readonly Segment[], hasSnapshots: boolean): number {
  const keptBytes = group.reduce((sum, segment) => sum + keptBytesOf(segment), 0);
  const isRetained = keptBytes > 0 && hasSnapshots && group.some(({ users }) => users > 1);
  return keptBytes + (isRetained ? LOG_ROOM_BYTES : Math.min(keptBytes, SPARE_BYTES));
}

/** The order for a nearly full disk: each segment alone, and the smallest copy first, so that each makes room for the next. */
export function oneByOne(groups: readonly (readonly Segment[])[]): Segment[][] {
  const due = groups.flat().filter(({ isDamaged, droppedShare }) => isDamaged || droppedShare > 0);
  return due.sort((a, b) => keptBytesOf(a) - keptBytesOf(b)).map((segment) => [segment]);
}
