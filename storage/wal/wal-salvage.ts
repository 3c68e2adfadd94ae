/** Reads what a log still has. The log may be damaged, and its member may run. */
import { Metadata } from "../../proto/generated/etcdserverpb.ts";
import * as raftpb from "../../proto/generated/raftpb.ts";
import * as walpb from "../../proto/generated/walpb.ts";
import type { Entry, EntryType, HardState } from "../../raft/types.ts";
import type { Disk } from "../disk/disk.ts";
import type { WalMetadata } from "./wal.ts";
import { ENTRY, entryFrameBound, HARD_STATE, METADATA, SNAPSHOT } from "./wal-record.ts";
import { entryFault } from "./wal-rules.ts";
import { contentOf, Scan } from "./wal-scan.ts";
import { namedSegments, REPAIRED_SUFFIX, REPAIRING_NAME, type SegmentName } from "./wal-segment.ts";

/**
 * Returns intact entries with indexes `from` to `to`, ascending and possibly with holes. They need not be committed. If two have
 * consecutive indexes, the second follows the first in every log that has it. Only the first two may exceed `maxBytes`.
 */
export async function intactEntries(
  disk: Disk,
  directory: string,
  from: number,
  to: number,
  maxBytes: number,
): Promise<Entry[]> {
  const segments = await remainingSegments(disk, directory);
  const scan = new Scan(
    disk,
    segments.slice(
      Math.max(
        segments.findLastIndex(({ index }) => index < from),
        0,
      ),
    ),
  );
  scan.mayBeTorn = false;
  const entries: Entry[] = [];
  let room = maxBytes;
  let through = to;
  /** The entries from this index on were read after the last loss. */
  let linkedFrom = Number.POSITIVE_INFINITY;
  let term = 0;
  const dropFrom = (index: number): void => {
    while ((entries.at(-1)?.index ?? -1) >= index) room += entryFrameBound(entries.pop() as Entry);
  };
  for await (const found of scan.read()) {
    const commit = contentOf(found, HARD_STATE, raftpb.HardState)?.commit ?? -1;
    if (commit >= through && term > 1) break;
    const snapshot = contentOf(found, SNAPSHOT, walpb.Snapshot);
    if (found.kind === "gap" || snapshot !== undefined || (found.kind === "spoiled" && found.type === ENTRY)) {
      linkedFrom = Number.POSITIVE_INFINITY;
    }
    // Bootstrap entries that a snapshot follows do not explain the state (wal-replay.ts).
    if (term === 1 && (found.kind === "gap" || snapshot?.term === 1)) dropFrom(0);
    const read = contentOf(found, ENTRY, raftpb.Entry);
    if (read === undefined || entryFault(read) !== undefined) continue;
    const { index } = read;
    term = read.term;
    dropFrom(index);
    linkedFrom = Math.min(linkedFrom, index);
    if (index < from || index > through) continue;
    const entry = { type: read.type as EntryType, term, index, data: Buffer.from(read.data) };
    if (linkedFrom === index && entries.at(-1)?.term !== term) dropFrom(index - 1);
    if (entries.length >= 2 && entryFrameBound(entry) > room) {
      through = index - 1;
    } else {
      room -= entryFrameBound(entry);
      entries.push(entry);
    }
  }
  return entries;
}

export interface KnownOfWal {
  readonly metadata: WalMetadata | undefined;
  /** The last one that can be read. */
  readonly hardState: HardState | undefined;
  /** False if damage may hide a later term or vote. */
  readonly isLatest: boolean;
}

/** Returns what a log says about its member. */
export async function knownOfWal(disk: Disk, directory: string): Promise<KnownOfWal> {
  let metadata: WalMetadata | undefined;
  let hardState: HardState | undefined;
  const segments = await remainingSegments(disk, directory);
  let isLatest = segments.length > 0;
  for await (const found of new Scan(disk, segments).read()) {
    metadata ??= contentOf(found, METADATA, Metadata);
    if (found.kind === "segment" || (found.kind !== "gap" && found.type !== HARD_STATE)) continue;
    const read = contentOf(found, HARD_STATE, raftpb.HardState);
    hardState = read ?? hardState;
    isLatest = read !== undefined;
  }
  return { metadata, hardState, isLatest };
}

/** After an interrupted repair, returns the files that it will put in place. */
export async function remainingSegments(disk: Disk, directory: string): Promise<SegmentName[]> {
  const names = await disk.list(directory);
  const repaired = names.includes(REPAIRING_NAME) ? repairedAmong(directory, names) : [];
  return [
    ...namedSegments(
      directory,
      names.filter((name) => repaired.length === 0 || !names.includes(name + REPAIRED_SUFFIX)),
    ),
    ...repaired.map((segment) => ({ ...segment, path: segment.path + REPAIRED_SUFFIX })),
  ].sort((a, b) => a.sequence - b.sequence);
}

/** Returns the segments of which there is a repaired copy. */
export function repairedAmong(directory: string, names: readonly string[]): SegmentName[] {
  const repaired = names.filter((name) => name.endsWith(REPAIRED_SUFFIX));
  return namedSegments(
    directory,
    repaired.map((name) => name.slice(0, -REPAIRED_SUFFIX.length)),
  );
}
