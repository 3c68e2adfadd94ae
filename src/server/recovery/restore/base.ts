/**
 * Chooses the state with which a restore begins, and how far it follows the segments afterwards.
 *
 * A copy of a running member has files from different times. Its table may list rows that its segments do not have yet, and its log
 * may end before either. Such a copy gives its newest whole state, although some files show later revisions. A corrupt segment is
 * different: the writes after it may be many, so a whole earlier state only replaces them if the log has them all.
 */
import {
  CONSISTENT_INDEX,
  decodeRevision,
  decodeUint64,
  SCHEDULED_COMPACT_REVISION,
  TERM,
} from "../../../../storage/schema.ts";
import type { OnRead } from "../../../../storage/store/remains/segment-remains.ts";
import type { StoreRemains } from "../../../../storage/store/remains/store-remains.ts";
import type { LogPoint } from "../../../../storage/wal/wal.ts";
import type { LogRemains } from "../../../../storage/wal/wal-remains.ts";
import { LEAST_RAISE } from "../../datadir/timeline/raised-revision.ts";

export interface Base {
  /** The store after its latest flush, or after an earlier one. Undefined for a store of format 4. */
  readonly store: StoreRemains | undefined;
  /** `users` is an empty state with the users and roles of a table that does not match the segments. */
  readonly base: "store" | "empty" | "users";
  readonly continuesWithLog: boolean;
  /** If defined, the restore takes the later rows of the segments only up to this revision, and none of them is missing. */
  readonly wholeRevision: number | undefined;
}

export interface Sources {
  readonly latest: StoreRemains | undefined;
  /** The last entry of the latest store. Undefined unless its table is whole. */
  readonly point: LogPoint | undefined;
  readonly log: LogRemains;
  /** False if the log does not belong to the store. */
  readonly isOwnLog: boolean;
  /** False if the log shows, or the member has noted, that it has lost its last entries. */
  readonly hasLogEnd: boolean;
  /** False if the store is from another member, so that it may differ from the result of this member's log. */
  readonly isOwnStore: boolean;
}

/** Whether the raise of a forced cluster lies between two revisions. It is no log entry, so the log cannot lead across it. */
export const isRaisedBetween = (earlier: number, later: number): boolean => later - earlier >= LEAST_RAISE;

export const lastKnownRevisionOf = (store: StoreRemains): number =>
  Math.max(store.lastRevision, compactRevisionOf(store));

export async function chooseBase(sources: Sources, onRead: OnRead): Promise<Base> {
  const { latest, point, log, isOwnLog, isOwnStore } = sources;
  const reachOfLog = isOwnLog && isOwnStore ? log.reachFrom(0) : 0;
  const from = (store: StoreRemains | undefined, base: Base["base"], continuesWithLog: boolean): Base => ({
    store,
    base,
    continuesWithLog,
    wholeRevision: store && wholeRevisionOf(store, base, continuesWithLog, sources),
  });
  if (point === undefined) return from(latest, "empty", reachOfLog > 0);
  if (latest === undefined || !latest.hasLostRows) return from(latest, "store", isOwnLog);

  const earlier = await latest.beforeLoss(onRead);
  if (isBetter(earlier, latest, point, sources)) return from(earlier, "store", isOwnLog);
  const isLogBetter = !latest.isCorrupt && leadsToEndOfLog(0, 1, latest, sources);
  if (reachOfLog > 0 && (reachOfLog >= point.index || isLogBetter)) return from(latest, "empty", true);
  if (latest.isTableOutdated || hasWholeKeys(latest)) return from(latest, "users", false);
  return { store: latest, base: "store", continuesWithLog: isOwnLog, wholeRevision: undefined };
}

/** Whether the store after an earlier flush is whole, and gives up nothing that the latest store has without damage. */
function isBetter(earlier: StoreRemains, latest: StoreRemains, to: LogPoint, sources: Sources): boolean {
  const { log, isOwnLog } = sources;
  const from = pointOf(earlier);
  if (earlier.table.whole === undefined || earlier.hasLostRows || from.index === 0 || log.contradicts(from))
    return false;
  // A raise marks its revision as compacted.
  if (isRaisedBetween(compactRevisionOf(earlier), compactRevisionOf(latest))) return false;
  if (isOwnLog && log.reachFrom(from.index) >= to.index) return true;
  if (latest.isCorrupt) return false;
  return leadsToEndOfLog(from.index, revisionOf(earlier), latest, sources) || earlier.unbroken(true).isAll;
}

/** Whether a state at this index and revision, with the entries after it, has all that the log ever had. */
function leadsToEndOfLog(
  index: number,
  revision: number,
  latest: StoreRemains,
  { log, isOwnLog, hasLogEnd }: Sources,
): boolean {
  const isRaised = isRaisedBetween(revision, lastKnownRevisionOf(latest));
  return isOwnLog && hasLogEnd && !isRaised && log.reachFrom(index) >= log.lastKnown;
}

/** Whether the segments only lack their end, and the table has deleted no row that the keys had before that. */
function hasWholeKeys(latest: StoreRemains): boolean {
  const compacted = compactRevisionOf(latest);
  const { wholeRevision, isAll } = latest.unbroken(true);
  return (
    !latest.isCorrupt &&
    isAll &&
    wholeRevision > 0 &&
    compacted <= wholeRevision &&
    !latest.mayLackEarlyRows(compacted > 0)
  );
}

function wholeRevisionOf(
  store: StoreRemains,
  base: Base["base"],
  continuesWithLog: boolean,
  sources: Sources,
): number | undefined {
  const { latest = store } = sources;
  if (latest.isCorrupt || (base === "users" && store.isTableOutdated)) return undefined;
  if (!latest.hasLostRows && latest.endsInKeptSegment) return undefined;
  const { wholeRevision, lastRevision, isAll, isCut } = store.unbroken(base !== "empty");
  const [index, revision] = base === "store" ? [pointOf(store).index, revisionOf(store)] : [0, 1];
  const showsMore = latest.hasLostRows || latest.lastRevision > lastRevision;
  // If no file shows that the segments went on, their last revision is probably whole too, and a client may have seen it.
  if (isAll && !isCut && !showsMore) return undefined;
  if (continuesWithLog && leadsToEndOfLog(index, revision, latest, sources)) return wholeRevision;
  return isAll && showsMore ? wholeRevision : undefined;
}

export function pointOf({ table }: Pick<StoreRemains, "table">): LogPoint {
  const stored = (key: string): number => {
    const value = table.rows.get(`meta/${key}`);
    return value === undefined ? 0 : decodeUint64(Buffer.from(value, "latin1"));
  };
  return { index: stored(CONSISTENT_INDEX), term: stored(TERM) };
}

/** The revision after the entry that `pointOf` returns, as far as the files show it. */
export const revisionOf = (store: StoreRemains): number =>
  Math.max(1, store.committedRevision, compactRevisionOf(store));

function compactRevisionOf({ table }: StoreRemains): number {
  const value = table.rows.get(`meta/${SCHEDULED_COMPACT_REVISION}`);
  return value === undefined ? 0 : decodeRevision(Buffer.from(value, "latin1"));
}
