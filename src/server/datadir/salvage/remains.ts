/** Checks all files of a data directory, and chooses the base of a restore (salvage.ts). Only reads. */
import type { Backend } from "../../../../storage/backend.ts";
import type { Disk } from "../../../../storage/disk/disk.ts";
import {
  CONSISTENT_INDEX,
  decodeRevision,
  decodeUint64,
  SCHEDULED_COMPACT_REVISION,
  TERM,
} from "../../../../storage/schema.ts";
import { isStoreDamage } from "../../../../storage/store/errors.ts";
import { inspectLevelBackend, isFormat4 } from "../../../../storage/store/level-backend.ts";
import { StoreRemains } from "../../../../storage/store/remains/store-remains.ts";
import type { LogPoint } from "../../../../storage/wal/wal.ts";
import { LogRemains } from "../../../../storage/wal/wal-remains.ts";
import type { Progress } from "../../../platform/logging/progress.ts";
import { heapLimitBytes, mib, stateQuotaBytes } from "../../../platform/process/heap-limit.ts";
import { storedPoint } from "../../state/open-machine.ts";
import { stateToSalvage } from "../files/install.ts";
import { hasMark, MARKS } from "../files/markers.ts";
import { type DataDirs, memberDirOf } from "../files/state-files.ts";
import { RestoreError } from "../recovery/new-member.ts";
import { LEAST_RAISE } from "../recovery/raised-revision.ts";
import { readOwnTimeline } from "../timeline/own-timeline.ts";

export interface SalvageDeps {
  readonly sourceDisk: Disk;
  readonly progress: Progress;
  readonly signal: AbortSignal;
}

export interface Remains {
  readonly log: LogRemains;
  /** Undefined for a store of format 4, which can only be read as a whole. `olderStore` is that store, if it is intact. */
  readonly store: StoreRemains | undefined;
  readonly olderStore: Backend | undefined;
  /** Whether no file shows that the member ever had an entry or a row. */
  readonly isEmpty: boolean;
  /** False if neither the store nor the log gives anything. */
  readonly hasState: boolean;
  /** `users` is an empty state with the users and roles of an outdated table. */
  readonly base: "store" | "empty" | "users";
  readonly continuesWithLog: boolean;
  readonly isTableDamaged: boolean;
  /** The highest index that any file shows. */
  readonly lastKnownIndex: number;
  /** The highest revision that the segments or the table show. */
  readonly lastKnownRevision: number;
  /** The member had noted that it lacks entries, or the log is missing or does not belong to the store. */
  readonly lacksLog: boolean;
  /** Describes each damaged file. */
  readonly damage: readonly string[];
  close(): Promise<void>;
}

/** Whether any file of the store shows a revision above this one. */
export const hasLaterRows = ({ store }: Remains, revision: number): boolean => (store?.lastRevision ?? 0) > revision;

/** Whether the raise of a forced cluster lies between two revisions. It is no log entry, so the log cannot lead across it. */
export const isRaisedBetween = (earlier: number, later: number): boolean => later - earlier >= LEAST_RAISE;

/** Returns a function that throws RestoreError before an index of this size makes V8 abort the process. */
export function indexLimit(): (indexBytes: number) => void {
  const heapBytes = heapLimitBytes();
  return (indexBytes) => {
    // Twice the size at which a member refuses writes.
    if (indexBytes <= 2 * stateQuotaBytes(heapBytes)) return;
    throw new RestoreError(
      `the readable revisions, which may include compacted ones, do not fit into the heap limit of ${mib(heapBytes)} MiB. Nothing ` +
        `was restored. Run the command again with NODE_OPTIONS=--max-old-space-size=${4 * mib(heapBytes)} or more, on a machine ` +
        "with that much memory. The first start of the new member may need the same setting",
    );
  };
}

/** Rejects with RestoreError if no state can be read. */
export async function surveyRemains(source: DataDirs, { sourceDisk, progress, signal }: SalvageDeps): Promise<Remains> {
  const remains = await readRemains(source, sourceDisk, (what, bytes) => {
    signal.throwIfAborted();
    progress.at(what, bytes);
  });
  if (remains.hasState) return remains;
  await remains.close();
  throw new RestoreError(
    `no state can be read in ${source.dataDir}: ${remains.damage.join("; ") || "it has no state store"}; and ${source.walDir} has no log ` +
      "that can replace the store. Use another member's data or a backup. If the log is elsewhere, set --source-wal-dir",
  );
}

/** Receives the number of bytes that a step has read so far. It may throw. */
type OnProgress = (what: string, bytes: number) => void;

export async function readRemains(source: DataDirs, disk: Disk, onProgress: OnProgress): Promise<Remains> {
  const hasOtherTimeline = (await readOwnTimeline(disk, source)).conflict !== undefined;
  const log = hasOtherTimeline
    ? LogRemains.none(disk)
    : await LogRemains.survey(disk, source.walDir, counting("checking the log", onProgress));
  const hasMarker = (name: (typeof MARKS)[keyof typeof MARKS]) => hasMark(disk, source, name);
  const isMarked = (await hasMarker(MARKS.lostEntries)) || (await hasMarker(MARKS.damagedLog));
  // A store from another member may differ from the result of this member's log.
  const reachOfLog = (await hasMarker(MARKS.rebuilt)) ? 0 : log.reachFrom(0);
  const storePath = await stateToSalvage(disk, source);
  const { store: latest, olderStore, point, damage } = await surveyStore(disk, storePath, onProgress);
  const isStoreEmpty = point.index === 0 && (damage.length === 0 || (await disk.list(storePath)).length === 0);
  const isLogEmpty = log.lastKnown === 0 && log.damage.length === 0 && !hasOtherTimeline && !isMarked;
  const store = latest && ((await rolledBack(latest, log, onProgress)) ?? latest);
  const isWhole = point.index > 0 && (olderStore !== undefined || store?.table.whole !== undefined);
  const isForeign = isWhole && log.contradicts(point);
  const isLogEnough = reachOfLog > 0 && !isForeign && (!isWhole || reachOfLog >= point.index);
  const base = baseOf(isWhole, store, isLogEnough);
  const hasState = base === "store" || isLogEnough || Boolean(store?.lastRevision);
  if (hasOtherTimeline) {
    damage.push(
      `${source.walDir}: the log is from another timeline, and is not used. If the member's own log is elsewhere, set --source-wal-dir`,
    );
  } else if (!log.exists) damage.push(`${source.walDir}: there is no log. If it is elsewhere, set --source-wal-dir`);
  else if (isForeign) damage.push(`${source.walDir}: the log does not belong to the state store, and is not used`);
  else if (log.lastKnown < point.index) {
    damage.push(
      `${source.walDir}: the log ends with entry ${log.lastKnown}, and the state store has entry ${point.index}`,
    );
  }
  if (isMarked) damage.push(`${memberDirOf(source)}: the member has noted that its log is damaged or lacks entries`);
  return {
    log,
    store,
    olderStore,
    isEmpty: !hasState && isStoreEmpty && isLogEmpty,
    hasState,
    base,
    continuesWithLog: base === "store" ? !isForeign : isLogEnough,
    isTableDamaged: !isWhole || base === "users" || latest?.table.damage !== undefined,
    lastKnownIndex: Math.max(point.index, log.lastKnown),
    lastKnownRevision: latest === undefined ? 0 : Math.max(latest.lastRevision, compactRevisionOf(latest)),
    lacksLog: isMarked || isForeign || !log.exists,
    damage: [...damage, ...log.damage],
    close: async () => await olderStore?.close(),
  };
}

function baseOf(isWhole: boolean, store: StoreRemains | undefined, isLogEnough: boolean): Remains["base"] {
  if (!isWhole || (isLogEnough && store?.hasLostRows)) return "empty";
  return store?.isTableOutdated ? "users" : "store";
}

type Surveyed = Partial<Pick<Remains, "store" | "olderStore">> & { point: LogPoint; damage: string[] };

async function surveyStore(disk: Disk, path: string, onProgress: OnProgress): Promise<Surveyed> {
  if (await isFormat4(disk, path)) return await openOlderStore(path);
  const store = await StoreRemains.survey(disk, path, counting("checking the state store", onProgress));
  return { store, point: pointOf(store), damage: store.damage };
}

export function pointOf({ table }: StoreRemains): LogPoint {
  const stored = (key: string): number => {
    const value = table.rows.get(`meta/${key}`);
    return value === undefined ? 0 : decodeUint64(Buffer.from(value, "latin1"));
  };
  return { index: stored(CONSISTENT_INDEX), term: stored(TERM) };
}

export function compactRevisionOf({ table }: StoreRemains): number {
  const value = table.rows.get(`meta/${SCHEDULED_COMPACT_REVISION}`);
  return value === undefined ? 0 : decodeRevision(Buffer.from(value, "latin1"));
}

/** A power cut damages the newest rows. Returns an earlier store without lost rows, if the log has all entries since then. */
async function rolledBack(
  store: StoreRemains,
  log: LogRemains,
  onProgress: OnProgress,
): Promise<StoreRemains | undefined> {
  if (!store.hasLostRows) return undefined;
  const earlier = await store.beforeLoss(counting("checking an earlier state of the store", onProgress));
  const [from, to] = [pointOf(earlier), pointOf(store)];
  if (earlier.table.whole === undefined || earlier.hasLostRows || from.index === 0) return undefined;
  // A raise marks its revision as compacted.
  if (isRaisedBetween(compactRevisionOf(earlier), compactRevisionOf(store))) return undefined;
  return log.reachFrom(from.index) >= to.index && !log.contradicts(from) && !log.contradicts(to) ? earlier : undefined;
}

async function openOlderStore(path: string): Promise<Surveyed> {
  const point = { index: 0, term: 0 };
  try {
    const olderStore = await inspectLevelBackend(path);
    return { olderStore, point: olderStore === undefined ? point : storedPoint(olderStore), damage: [] };
  } catch (error) {
    if (!isStoreDamage(error)) throw error;
    return { point, damage: [`${path}: damaged, and in an earlier format, of which no part can be read alone`] };
  }
}

function counting(what: string, onProgress: OnProgress): (bytes: number) => void {
  let done = 0;
  return (bytes) => {
    done += bytes;
    onProgress(what, done);
  };
}
