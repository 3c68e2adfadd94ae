/** Says what `quorate restore DATA-DIR` would give, without doing it. Only reads, takes no lock, and keeps no revisions in memory. */
import type { Backend } from "../../../../storage/backend.ts";
import type { Disk } from "../../../../storage/disk/disk.ts";
import { closing } from "../../../../storage/disk/files.ts";
import { slices } from "../../../../storage/row-slices.ts";
import { mainOf } from "../../../../storage/schema.ts";
import type { StoreRemains } from "../../../../storage/store/remains/store-remains.ts";
import { type MemberRecord, parseMemberJson } from "../../../../storage/stored-json.ts";
import { storedPoint } from "../../state/open-machine.ts";
import type { DataDirs } from "../files/state-files.ts";
import { compactRevisionOf, isRaisedBetween, pointOf, type Remains, readRemains } from "./remains.ts";

const SLICE_ROWS = 1_000;

export interface Appraisal {
  /** The revision of the state that a restore gives, without the `unapplied` entries. It is 0 if no state can be read. */
  readonly revision: number;
  /**
   * Lower bounds for the last log entry whose effect a restore gives. They count the entries that the restore applies, and one entry
   * for each stored revision after the last entry that the store has recorded.
   */
  readonly term: number;
  readonly index: number;
  /** The log entries that a restore applies on top of `revision`. With damaged data, they may be fewer. */
  readonly unapplied: number;
  /**
   * Empty if the state is whole. A lost end of the log alone is no lack. Only the restore finds out whether later writes have replaced
   * all damaged values, so it may lose less.
   */
  readonly lacks: readonly string[];
  /** The members that the store has recorded, without the changes in the `unapplied` entries. */
  readonly members?: readonly MemberRecord[];
  readonly clusterId?: bigint;
}

export interface AppraisalDeps {
  readonly disk: Disk;
  readonly signal?: AbortSignal;
}

/** A state in the store, and the last entry that it has. */
interface Stored {
  readonly revision: number;
  readonly term: number;
  readonly index: number;
  readonly members?: readonly MemberRecord[];
}

const NOTHING: Stored = { revision: 1, term: 0, index: 0 };

/** Reads all files of the data. Returns undefined if there is no data at all. */
export async function appraise(place: DataDirs, { disk, signal }: AppraisalDeps): Promise<Appraisal | undefined> {
  return await closing(await readRemains(place, disk, () => signal?.throwIfAborted()), async (remains) => {
    const { log, store, olderStore } = remains;
    if (remains.isEmpty) return undefined;
    const stored = olderStore ? await storedInOlder(olderStore) : store ? await storedIn(store) : NOTHING;
    return {
      ...(remains.hasState
        ? extentOf(remains, stored)
        : { revision: 0, term: 0, index: 0, unapplied: 0, lacks: ["all keys"] }),
      ...(stored.members && { members: stored.members }),
      ...(log.clusterId !== undefined && { clusterId: log.clusterId }),
    };
  });
}

function extentOf(remains: Remains, stored: Stored): Appraisal {
  const { log, store, base } = remains;
  const start = base === "store" ? stored : NOTHING;
  const hasLostRows = base === "store" && store?.hasLostRows === true;
  const mayReplay = remains.continuesWithLog && !isRaisedBetween(start.revision, remains.lastKnownRevision);
  const reach = mayReplay ? log.unmixedReachFrom(start.index) : start.index;
  // The restore passes through the stored state, even if it begins with an empty one.
  const recorded = reach >= stored.index ? stored : start;
  const revision = Math.max(recorded.revision, store?.lastRevision ?? 0);
  const laterRevisions = isRaisedBetween(recorded.revision, revision) ? 0 : revision - recorded.revision;
  const storedIndex = recorded.index + laterRevisions;
  // The first entry that depends on a lost row ends the replay.
  const sureReach = hasLostRows ? start.index : reach;
  const lacks: string[] = [];
  const isBeyondLog = storedIndex > reach || (!mayReplay && revision > recorded.revision);
  if (hasLostRows || (isBeyondLog && base !== "store")) lacks.push("the values of some keys");
  if (isBeyondLog) lacks.push("the latest changes of leases, users and roles");
  return {
    revision,
    term: Math.max(recorded.term, log.termAt(sureReach) ?? 0),
    index: Math.max(storedIndex, sureReach),
    unapplied: Math.max(0, log.reachFrom(start.index) - storedIndex) * Number(mayReplay),
    lacks,
  };
}

async function storedIn(store: StoreRemains): Promise<Stored> {
  const rows = await store.table.whole?.range("members/", "", undefined, Number.POSITIVE_INFINITY);
  if (rows === undefined || rows.length === 0) return NOTHING;
  const revision = Math.max(1, store.committedRevision, compactRevisionOf(store));
  return { ...pointOf(store), revision, members: rows.map(memberIn) };
}

async function storedInOlder(backend: Backend): Promise<Stored> {
  return await closing(backend.snapshot(), async (snapshot) => {
    let revision = 1;
    for await (const rows of slices(snapshot, "key", undefined, SLICE_ROWS)) {
      for (const [key] of rows) revision = mainOf(key);
    }
    const members: MemberRecord[] = [];
    for await (const rows of slices(snapshot, "members", undefined, SLICE_ROWS)) members.push(...rows.map(memberIn));
    return { ...storedPoint(backend), revision, members };
  });
}

const memberIn = ([, value]: readonly [string, Uint8Array]): MemberRecord =>
  parseMemberJson(Buffer.from(value).toString());
