/**
 * Detects a log that has lost its end, by the revisions in the segments that the table does not list (storage/store/uncommitted.ts).
 *
 * A member applies an entry only when it is committed and synced to its own log. So the log must be able to write each of these
 * revisions again. There are two checks:
 *
 * 1. Before the log is changed. An entry takes one revision at most, so the log must have enough entries that can take one.
 * 2. Before the member serves clients. Some of those entries may have had no effect, which only their replay shows.
 */
import { ENTRY_NORMAL } from "../../../../raft/types.ts";
import type { Disk } from "../../../../storage/disk/disk.ts";
import type { LogPoint, WalOptions } from "../../../../storage/wal/wal.ts";
import { lookAtWal, mismatchOf } from "../../../../storage/wal/wal-look.ts";
import type { EntryFilter } from "../../../../storage/wal/wal-replay.ts";
import { decodeCommand } from "../../state/entry.ts";
import { HEAL_ADVICE, LostDataError } from "../files/damaged-data.ts";
import type { DataDirs } from "../files/state-files.ts";
import type { MemberData } from "./member-data.ts";

/** The last entry and the revision that the table of a store lists, and the highest revision in its segments. */
export interface StoreEnd {
  readonly applied: LogPoint;
  readonly revision: number;
  readonly uncommittedRevision: number;
}

/** The first check. Only reads. Returns undefined if the log is damaged or does not fit the table, which has its own error. */
export async function lossBeforeReplay(
  disk: Disk,
  dirs: DataDirs,
  { applied, revision, uncommittedRevision }: StoreEnd,
  options: Pick<WalOptions, "onProgress"> = {},
): Promise<LostDataError | undefined> {
  let reach = revision;
  // Entries that were replaced count too, which can only hide a loss.
  const count: EntryFilter = ({ type, data }) => {
    if (reach < uncommittedRevision && type === ENTRY_NORMAL && mayTakeRevision(data)) reach++;
    return false;
  };
  const look = await lookAtWal(disk, dirs.walDir, applied.index, { ...options, isKept: count });
  // The caller would take a store without entries and without a log for a new one.
  if (look === undefined) return applied.index === 0 ? lossError(dirs, uncommittedRevision, reach) : undefined;
  if (look.content === undefined || look.damage !== undefined) return undefined;
  const fits = mismatchOf(look.content.index, applied, look.tornBytes) === undefined;
  return fits && reach < uncommittedRevision ? lossError(dirs, uncommittedRevision, reach) : undefined;
}

/** The second check. */
export function lossAfterReplay(dirs: DataDirs, { uncommitted, machine }: MemberData): LostDataError | undefined {
  if (uncommitted === undefined || machine.appliedIndex < uncommitted.lastIndex) return undefined;
  const { currentRevision } = machine.mvcc;
  return currentRevision < uncommitted.revision ? lossError(dirs, uncommitted.revision, currentRevision) : undefined;
}

function mayTakeRevision(data: Uint8Array): boolean {
  const decoded = decodeCommand(data);
  if (decoded.kind !== "command") return decoded.kind === "unknown";
  const { put, deleteRange, txn, leaseRevoke } = decoded.request;
  return (put ?? deleteRange ?? txn ?? leaseRevoke) !== undefined;
}

function lossError({ walDir }: DataDirs, revision: number, reach: number): LostDataError {
  return new LostDataError(
    `the log in ${walDir} has lost entries that this member had acknowledged: the files of the state store have revision ${revision}, ` +
      `and the log leads to revision ${reach} at most. Those files were kept. Check the disk, and ${HEAL_ADVICE}. Without other ` +
      "members, save the later revisions with quorate restore DATA-DIR",
  );
}
