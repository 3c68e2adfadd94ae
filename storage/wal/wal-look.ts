/** Reads a log without changing it. */

import { assert } from "../../raft/assert.ts";
import type { Disk, DiskFile } from "../disk/disk.ts";
import { closing } from "../disk/files.ts";
import { type LogPoint, WalDamagedError, type WalOptions, type WalReplay } from "./wal.ts";
import { Backlog } from "./wal-backlog.ts";
import type { WalIndex } from "./wal-index.ts";
import { type EntryFilter, firstBytes, type LogContent, Replay, type SegmentEnd } from "./wal-replay.ts";
import { foreign, type Mismatch, openSegment, reportingDamage, type SegmentName, segmentsIn } from "./wal-segment.ts";

export type ReadOnlyWal = Omit<WalReplay, "wal"> & { close(): Promise<void> };

/**
 * Like `openWal`, but changes nothing, not even a torn write at the end. For a log that another program wrote. Nothing
 * may write to it meanwhile.
 */
export async function readWal(
  disk: Disk,
  directory: string,
  keepAfter: LogPoint,
  options: WalOptions,
): Promise<ReadOnlyWal | undefined> {
  const segments = await segmentsIn(disk, directory);
  if (segments.length === 0) return undefined;
  const replay = new Replay(keepAfter.index, firstBytes(options.loadedBytes));
  const { file, end } = await replaySegments(disk, segments, replay, options);
  await file.close();
  const content = replay.checkedContent();
  const matched = matchWithStore(directory, content, keepAfter, end.tornBytes);
  const backlog = await Backlog.open(disk, segments, content, end);
  return { ...matched, entries: backlog.entries, close: () => backlog.close() };
}

/** Returns how the log continues from `applied`. Throws WalDamagedError if the log does not belong to that state store. */
export function matchWithStore(
  directory: string,
  content: LogContent,
  applied: LogPoint,
  tornBytes: number,
): Omit<WalReplay, "wal" | "entries"> {
  const mismatch = mismatchOf(content.index, applied, tornBytes);
  if (mismatch !== undefined) throw foreign(directory, mismatch);
  const { hardState, start, before } = content;
  // If the log was cut directly after this entry, only the state store knows its term.
  assert(before.term !== undefined || before.index === applied.index, `the term of entry ${before.index} is not known`);
  return { hardState, start, before: { index: before.index, term: before.term ?? applied.term }, tornBytes };
}

/**
 * Returns the newest snapshot of another member from which the log continues. Returns {0,0} if there is none, or no
 * log. Reads the whole log. Throws WalDamagedError.
 */
export async function readWalStart(disk: Disk, directory: string, options: WalOptions): Promise<LogPoint> {
  const segments = await segmentsIn(disk, directory);
  if (segments.length === 0) return { index: 0, term: 0 };
  const replay = new Replay(Number.POSITIVE_INFINITY);
  const { file } = await replaySegments(disk, segments, replay, options);
  // The process that wrote the records may have been killed before its sync. The caller relies on them now.
  await closing(file, () => file.sync());
  return replay.start;
}

/** The state of a log, which may be damaged. */
export interface WalLook {
  /** The readable part of the log. Undefined if not even its start can be read. */
  readonly content: LogContent | undefined;
  /** The size of a torn write at the end. The next start removes it. */
  readonly tornBytes: number;
  /** The first damage. `content` is from the records before it. */
  readonly damage: WalDamagedError | undefined;
}

/**
 * Only reads. Nothing may write to the log meanwhile. The result contains the entries after `keepAfter` for which
 * `isKept` returns true.
 */
export async function lookAtWal(
  disk: Disk,
  directory: string,
  keepAfter: number,
  options: Pick<WalOptions, "onProgress"> & { readonly isKept?: EntryFilter } = {},
): Promise<WalLook | undefined> {
  const replay = new Replay(keepAfter, options.isKept);
  try {
    const segments = await segmentsIn(disk, directory);
    if (segments.length === 0) return undefined;
    const { file, end } = await replaySegments(disk, segments, replay, { ...options, segmentBytes: 0 });
    await file.close();
    return { content: replay.content(), tornBytes: end.tornBytes, damage: undefined };
  } catch (error) {
    if (!(error instanceof WalDamagedError)) throw error;
    return { content: replay.content(), tornBytes: 0, damage: error };
  }
}

/**
 * Returns why the log cannot belong to the state store, or undefined if it can. A member applies an entry only after it
 * is durable in its log. So if the state store has an entry that the log lacks, that entry was acknowledged, even if
 * its remains look like a torn write.
 */
export function mismatchOf(index: WalIndex, applied: LogPoint, tornBytes: number): Mismatch | undefined {
  const torn = tornBytes > 0 ? `, followed by ${tornBytes} bytes of a write that cannot be read` : "";
  if (index.last < applied.index) return { what: `it ends at entry ${index.last}${torn}`, isStoreLost: false };
  if (index.first > applied.index + 1) {
    const store = applied.index === 0 ? "is missing or new" : `ends at entry ${applied.index}`;
    return { what: `it begins at entry ${index.first}, and the state store ${store}`, isStoreLost: true };
  }
  const term = index.termAt(applied.index);
  if (term === undefined || term === applied.term) return undefined;
  const what = `its entry ${applied.index} is of term ${term}, that of the state store of term ${applied.term}`;
  return { what, isStoreLost: false };
}

/** Returns the last segment, which is left open, and how it ends. */
export async function replaySegments(
  disk: Disk,
  segments: readonly SegmentName[],
  replay: Replay,
  options: WalOptions,
): Promise<{ readonly file: DiskFile; readonly size: number; readonly end: SegmentEnd }> {
  const sizes: number[] = [];
  for (const segment of segments) sizes.push(await closing(await openSegment(disk, segment), (file) => file.size()));
  const total = sizes.reduce((sum, size) => sum + size, 0);
  let done = 0;
  for (const [i, segment] of segments.entries()) {
    const size = sizes[i] as number;
    const isLast = i === segments.length - 1;
    const file = await openSegment(disk, segment);
    try {
      const end = await replay.segment(segment, reportingDamage(file, segment.path), size, isLast);
      done += size;
      options.onProgress?.(done, total);
      if (isLast) return { file, size, end };
      await file.close();
    } catch (error) {
      await file.close();
      throw error;
    }
  }
  throw new Error("no segments");
}
