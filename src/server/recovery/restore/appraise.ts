/** Says what `quorate restore DATA-DIR` would give, without doing it. Only reads, takes no lock, and keeps no revisions in memory. */
import type { Backend } from "../../../../storage/backend.ts";
import type { Disk } from "../../../../storage/disk/disk.ts";
import { closing } from "../../../../storage/disk/files.ts";
import { slices } from "../../../../storage/row-slices.ts";
import { AUTH_ENABLED, mainOf } from "../../../../storage/schema.ts";
import type { StoreRemains } from "../../../../storage/store/remains/store-remains.ts";
import { type MemberRecord, parseMemberJson } from "../../../../storage/stored-json.ts";
import type { DataDirs } from "../../datadir/files/state-files.ts";
import { storedPoint } from "../../state/open-machine.ts";
import { isRaisedBetween, pointOf, revisionOf } from "./base.ts";
import { findLogTail } from "./log-tail.ts";
import { type Remains, readRemains } from "./remains.ts";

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
  /** The log entries that a restore applies on top of `revision`. With a damaged store, this is an upper bound. */
  readonly unapplied: number;
  /**
   * Empty if the state is whole. A lost end of the log alone is no lack. Only the restore finds out whether later writes have replaced
   * all damaged values, so it may lose less.
   */
  readonly lacks: readonly string[];
  /** The members that the store has recorded, without the changes in the `unapplied` entries. */
  readonly members?: readonly MemberRecord[];
  /** The same for the state of authentication. */
  readonly hasAuth?: boolean | undefined;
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
  readonly hasAuth?: boolean;
}

const NOTHING: Stored = { revision: 1, term: 0, index: 0 };

/** Reads all files of the data. Returns undefined if there is no data at all. */
export async function appraise(place: DataDirs, { disk, signal }: AppraisalDeps): Promise<Appraisal | undefined> {
  return await closing(await readRemains(place, disk, () => signal?.throwIfAborted()), async (remains) => {
    const { log, store, olderStore } = remains;
    if (remains.isEmpty) return undefined;
    const stored = olderStore ? await storedInOlder(olderStore) : store ? await storedIn(store) : NOTHING;
    const extent = remains.hasState
      ? extentOf(remains, stored)
      : { revision: 0, term: 0, index: 0, unapplied: 0, lacks: ["all keys"] };
    const tail = extent.lacks.length > 0 ? await findLogTail(remains, () => signal?.throwIfAborted()) : undefined;
    return {
      ...extent,
      unapplied: Math.max(extent.unapplied, tail ? tail.lastIndex - tail.index : 0),
      ...(stored.members && { members: stored.members, hasAuth: stored.hasAuth }),
      ...(log.clusterId !== undefined && { clusterId: log.clusterId }),
    };
  });
}

function extentOf(remains: Remains, stored: Stored): Appraisal {
  const { log, store, base, wholeRevision } = remains;
  const start = base === "store" ? stored : NOTHING;
  const mayReplay = remains.continuesWithLog && !isRaisedBetween(start.revision, remains.lastKnownRevision);
  const reach = mayReplay ? log.unmixedReachFrom(start.index) : start.index;
  // The log leads through the stored state, even if the restore begins with an empty one.
  const passed = reach >= stored.index ? stored : start;
  const revision = Math.max(passed.revision, wholeRevision ?? store?.lastRevision ?? 0);
  const laterRevisions = isRaisedBetween(start.revision, revision) ? 0 : revision - start.revision;
  const storedIndex = start.index + laterRevisions;

  const hasLostRows = base === "store" && store?.hasLostRows === true;
  const isLogShort = !mayReplay || storedIndex > reach || reach < log.lastKnown || log.isEndDamaged;
  const isBeyondLog = revision > passed.revision && isLogShort;
  const areLaterRowsWhole = wholeRevision !== undefined || store?.unbroken(base === "store").lastRevision === revision;
  // The first entry that depends on a lost row ends the replay.
  const sureReach = hasLostRows ? start.index : reach;
  return {
    revision,
    term: Math.max(passed.term, log.termAt(sureReach) ?? 0),
    index: Math.max(storedIndex, sureReach),
    unapplied: mayReplay ? Math.max(0, log.reachFrom(start.index) - storedIndex) : 0,
    lacks: [
      ...(hasLostRows || (isBeyondLog && !areLaterRowsWhole) ? ["the values of some keys"] : []),
      ...(isBeyondLog || base === "users" ? ["the latest changes of leases, users and roles"] : []),
    ],
  };
}

async function storedIn(store: StoreRemains): Promise<Stored> {
  const rows = await store.table.whole?.range("members/", "", undefined, Number.POSITIVE_INFINITY);
  if (rows === undefined || rows.length === 0) return NOTHING;
  const auth = await store.table.whole?.range("auth/", "", undefined, Number.POSITIVE_INFINITY);
  const hasAuth = auth?.some(([key, value]) => key === AUTH_ENABLED && value[0] === 1) === true;
  return { ...pointOf(store), revision: revisionOf(store), members: rows.map(memberIn), hasAuth };
}

async function storedInOlder(backend: Backend): Promise<Stored> {
  return await closing(backend.snapshot(), async (snapshot) => {
    let revision = 1;
    for await (const rows of slices(snapshot, "key", undefined, SLICE_ROWS)) {
      for (const [key] of rows) revision = mainOf(key);
    }
    const members: MemberRecord[] = [];
    for await (const rows of slices(snapshot, "members", undefined, SLICE_ROWS)) members.push(...rows.map(memberIn));
    return { ...storedPoint(backend), revision, members, hasAuth: backend.get("auth", AUTH_ENABLED)?.[0] === 1 };
  });
}

const memberIn = ([, value]: readonly [string, Uint8Array]): MemberRecord =>
  parseMemberJson(Buffer.from(value).toString());
