import type { Restored } from "../../../../raft/types.ts";
import type { Backend } from "../../../../storage/backend.ts";
import type { MemberRecord } from "../../../../storage/stored-json.ts";
import type { LogPoint, Wal } from "../../../../storage/wal/wal.ts";
import type { StateMachine } from "../../state/machine.ts";
import type { NospaceNote } from "../files/markers.ts";
import type { TimelineRecord } from "../timeline/timeline-file.ts";
import type { MembershipFrom } from "./members-ahead.ts";

/** The content of the marker `raising` (../timeline/forced-raise.ts). */
export interface RaiseMark {
  /** The timeline and the first term of the forced cluster. */
  readonly historyId: string;
  readonly term: number;
  /** The index of the last entry of the former cluster. */
  readonly formerEnd: number;
  /** The highest revision that the command has found in a survivor or in the archive. */
  readonly knownRevision: number;
}

/** The data of this member, opened at its start. */
export interface MemberData {
  readonly memberId: bigint;
  readonly clusterId: bigint;
  readonly wal: Wal;
  readonly backend: Backend;
  readonly machine: StateMachine;
  readonly restored: Restored;
  /**
   * The members that a joining member was told of. Its own state has older members until it has applied its own
   * addition.
   */
  readonly joined: readonly MemberRecord[];
  /**
   * Whether the log contains only the entries that bootstrapped the cluster. The cluster is then new, or this member lost
   * its disk.
   */
  readonly isBootstrapping: boolean;
  /** A peer lists a member that this log has never had. This member does not campaign until a leader has sent it entries. */
  readonly isBehind?: boolean;
  /** Set if `isBehind` has another reason: the archive has committed entries up to here, which the log lacks. */
  readonly archivedEnd?: ArchivedEnd | undefined;
  /** The membership according to the log found at the start. The log may be ahead of the applied state. */
  readonly ahead: MembershipFrom;
  /** The end of the old log, if this start made the member a cluster of one. It has its revision if that was raised since. */
  readonly forcedBehind: (LogPoint & { readonly revision?: number }) | undefined;
  /** The segments had this revision beyond the table. The log had to write it again by its last entry (lost-entries.ts). */
  readonly uncommitted?: { readonly revision: number; readonly lastIndex: number } | undefined;
  readonly raiseMark: RaiseMark | undefined;
  readonly timeline: TimelineRecord;
  /** The member has met the promoted replicas of this timeline. */
  readonly isSuperseded: boolean;
  readonly nospaceNote: NospaceNote;
  /** Releases the locks of the data and WAL directories. Must be called last. */
  readonly unlock: () => Promise<void>;
}

/** Only committed entries are archived. So a member whose log ends before this index lags, or was rolled back. */
export interface ArchivedEnd {
  readonly timelineId: string;
  readonly index: number;
  readonly revision: number;
}

/** Closes the log and the store, and then releases their locks. A failure of one step does not skip the next. */
export async function release({ wal, backend, unlock }: MemberData): Promise<void> {
  await wal
    .close()
    .finally(() => backend.close())
    .finally(unlock);
}
