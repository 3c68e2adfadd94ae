/** Checks all files of a data directory, for a restore (salvage.ts) or an appraisal. Only reads. */
import type { Backend } from "../../../../storage/backend.ts";
import type { Disk } from "../../../../storage/disk/disk.ts";
import { isStoreDamage } from "../../../../storage/store/errors.ts";
import { inspectLevelBackend, isFormat4 } from "../../../../storage/store/level-backend.ts";
import { StoreRemains } from "../../../../storage/store/remains/store-remains.ts";
import type { LogPoint } from "../../../../storage/wal/wal.ts";
import { LogRemains } from "../../../../storage/wal/wal-remains.ts";
import type { Progress } from "../../../platform/logging/progress.ts";
import { heapLimitBytes, mib, stateQuotaBytes } from "../../../platform/process/heap-limit.ts";
import { stateToSalvage } from "../../datadir/files/install.ts";
import { hasMark, MARKS } from "../../datadir/files/markers.ts";
import { type DataDirs, memberDirOf } from "../../datadir/files/state-files.ts";
import { readOwnTimeline } from "../../datadir/timeline/own-timeline.ts";
import { storedPoint } from "../../state/open-machine.ts";
import { type Base, chooseBase, lastKnownRevisionOf, pointOf } from "./base.ts";
import { RestoreError } from "./new-member.ts";

export interface SalvageDeps {
  readonly sourceDisk: Disk;
  readonly progress: Progress;
  readonly signal: AbortSignal;
}

export interface Remains extends Base {
  readonly log: LogRemains;
  /** The store after its latest flush. Undefined for format 4, which can only be read as a whole. */
  readonly latest: StoreRemains | undefined;
  /** A store of format 4, if it is intact. */
  readonly olderStore: Backend | undefined;
  /** Whether no file shows that the member ever had an entry or a row. */
  readonly isEmpty: boolean;
  /** False if neither the store nor the log gives anything. */
  readonly hasState: boolean;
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
export const hasLaterRows = ({ latest }: Remains, revision: number): boolean => (latest?.lastRevision ?? 0) > revision;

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
  const storePath = await stateToSalvage(disk, source);
  const { store: latest, olderStore, point, damage } = await surveyStore(disk, storePath, onProgress);
  const isStoreEmpty = point.index === 0 && (damage.length === 0 || (await disk.list(storePath)).length === 0);
  const isLogEmpty = log.lastKnown === 0 && log.damage.length === 0 && !hasOtherTimeline && !isMarked;
  const isWhole = point.index > 0 && (olderStore !== undefined || latest?.table.whole !== undefined);
  const isForeign = isWhole && log.contradicts(point);
  const sources = {
    latest,
    point: isWhole ? point : undefined,
    log,
    isOwnLog: !isForeign,
    hasLogEnd: log.exists && !isMarked && !log.isEndDamaged,
    isOwnStore: !(await hasMarker(MARKS.rebuilt)),
  };
  const chosen = await chooseBase(sources, counting("checking an earlier state of the store", onProgress));
  const hasState = chosen.base === "store" || chosen.continuesWithLog || Boolean(latest?.lastRevision);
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
    ...chosen,
    log,
    latest,
    olderStore,
    isEmpty: !hasState && isStoreEmpty && isLogEmpty,
    hasState,
    isTableDamaged:
      !isWhole || (chosen.base === "users" && latest?.isTableOutdated) || latest?.table.damage !== undefined,
    lastKnownIndex: Math.max(point.index, log.lastKnown),
    lastKnownRevision: latest === undefined ? 0 : lastKnownRevisionOf(latest),
    lacksLog: isMarked || isForeign || !log.exists,
    damage: [...damage, ...log.damage],
    close: async () => await olderStore?.close(),
  };
}

type Surveyed = Partial<Pick<Remains, "store" | "olderStore">> & { point: LogPoint; damage: string[] };

async function surveyStore(disk: Disk, path: string, onProgress: OnProgress): Promise<Surveyed> {
  if (await isFormat4(disk, path)) return await openOlderStore(path);
  const store = await StoreRemains.survey(disk, path, counting("checking the state store", onProgress));
  return { store, point: pointOf(store), damage: store.damage };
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
