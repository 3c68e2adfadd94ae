import { must } from "../../../../raft/assert.ts";
import { confChangesIn } from "../../../../raft/entry-list.ts";
import type { Restored } from "../../../../raft/types.ts";
import type { Backend } from "../../../../storage/backend.ts";
import type { Disk } from "../../../../storage/disk/disk.ts";
import type { MvccRestore } from "../../../../storage/mvcc/restore.ts";
import type { LogPoint, Wal, WalOptions } from "../../../../storage/wal/wal.ts";
import { createWal, openWal } from "../../../../storage/wal/wal-log.ts";
import { checkHeap } from "../../../platform/process/heap-limit.ts";
import type { Config } from "../../config/config.ts";
import type { StateMachine } from "../../state/machine.ts";
import { lowerVersionRefusal, newerClusterRefusal } from "../etcd/etcd-version.ts";
import { ensurePlaceholder } from "../etcd/placeholder.ts";
import type { FullDisk } from "../files/full-disk.ts";
import { isUndecided, mayBeUnfinishedRestore, settleState } from "../files/install.ts";
import { hasMark, MARKS, openNospaceNote, supersededMark } from "../files/markers.ts";
import { reportEvery } from "../files/report-every.ts";
import {
  createAndLock,
  hasLog,
  hasStore,
  type Locks,
  memberDirOf,
  releaseAll,
  stateFiles,
} from "../files/state-files.ts";
import { readRaiseMark } from "../timeline/forced-raise.ts";
import {
  forgetTimeline,
  idToMark,
  openTimeline,
  readOwnTimeline,
  type TimelineDeps,
} from "../timeline/own-timeline.ts";
import { formerDataRefusal } from "./former-data.ts";
import type { FirstStart } from "./initial-members.ts";
import { lossBeforeReplay } from "./lost-entries.ts";
import type { MemberData } from "./member-data.ts";
import { membersAfter } from "./members-ahead.ts";
import type { Obstacle } from "./obstacles.ts";
import { restoreMachine } from "./restored-machine.ts";

/** Progress is logged after this many bytes, which take about two seconds to read. */
const PROGRESS_LOG_BYTES = 256 << 20;

export interface BootDeps extends TimelineDeps {
  readonly openBackend: (path: string) => Promise<Backend>;
  readonly fullDisk?: FullDisk | undefined;
  readonly onWalSync?: WalOptions["onSync"];
  readonly onWalWrite?: WalOptions["onWrite"];
  /** The heap limit of this process. Not limited by default. */
  readonly heapBytes?: number;
}

/** Where new data comes from. */
export interface Source {
  /** Creates the log of a member that has none. */
  readonly start?: FirstStart | undefined;
  /** The index of the keys that an adoption has just copied, so that they need not be read again. */
  readonly adopted?: MvccRestore | undefined;
}

export type Opening =
  | { readonly kind: "open"; readonly data: MemberData }
  /** `formerData` says why the member must not bootstrap a cluster (former-data.ts). */
  | { readonly kind: "empty"; readonly formerData?: string | undefined }
  | { readonly kind: "blocked"; readonly obstacle: Obstacle };

/** What must be closed if the opening does not succeed. */
interface Held {
  readonly locks: Locks;
  backend?: Backend;
  wal?: Wal;
  isStoreNew?: boolean;
}

const blocked = (obstacle: Obstacle): Opening => ({ kind: "blocked", obstacle });

async function empty(disk: Disk, config: Config): Promise<Opening> {
  return { kind: "empty", formerData: await formerDataRefusal(disk, config) };
}

/**
 * Locks and opens the store and the log, and finishes the writes that a crash has interrupted. `findObstacle` must have found nothing.
 * It never deletes or rebuilds existing data. Unless the result is `open`, everything is closed again, and a new store is removed.
 */
export async function bootstrap(config: Config, deps: BootDeps, source: Source = {}): Promise<Opening> {
  const { disk, log } = deps;
  // An empty disk must stay empty until the member is allowed to bootstrap or enter a cluster.
  if (source.start === undefined && !(await hasLog(disk, config)) && !(await hasStore(disk, config)))
    return await empty(disk, config);
  const held: Held = { locks: new Map() };
  let opening: Opening | undefined;
  try {
    opening = await openData(config, deps, source, held);
    return opening;
  } finally {
    if (opening?.kind !== "open") {
      await discard(disk, config, held).catch((error: unknown) =>
        log.warn({ error: String(error) }, "could not clean up"),
      );
    }
  }
}

async function discard(disk: Disk, config: Config, { wal, backend, isStoreNew, locks }: Held): Promise<void> {
  try {
    await Promise.all([wal?.close(), backend?.close()]);
    if (isStoreNew) await disk.removeTree(stateFiles(memberDirOf(config)).state);
  } finally {
    await releaseAll(locks);
  }
}

async function openData(config: Config, deps: BootDeps, { start, adopted }: Source, held: Held): Promise<Opening> {
  const { disk, log } = deps;
  const { locks } = held;
  const memberDir = memberDirOf(config);
  await createAndLock(disk, memberDir, locks);
  // Another member may have the same --wal-dir. Two members that append to one log would destroy it.
  const isLogThere = await hasLog(disk, config);
  if (isLogThere) locks.set(config.walDir, await disk.lock(`${config.walDir}/lock`));
  const mismatch = await findMismatch(disk, config, isLogThere);
  if (mismatch !== undefined) return blocked(mismatch);
  const installed = await settleState(disk, config, walOptionsOf(config, deps));
  if (installed !== undefined) log.info({ "snapshot-index": installed.index }, "applied snapshot");

  const isStoreNew = !(await hasStore(disk, config));
  if (isStoreNew && isLogThere && (await hasMark(disk, config, MARKS.rebuilt)))
    return blocked({ kind: "lostCopiedStore" });
  held.backend = await deps.openBackend(stateFiles(memberDir).state);
  held.isStoreNew = isStoreNew;
  const onGrown = (bytes: number) => checkHeap(deps.heapBytes ?? Number.POSITIVE_INFINITY, bytes);
  const machine = await restoreMachine(held.backend, config, log, onGrown, adopted);
  const tooNew = newerClusterRefusal(machine.cluster);
  if (tooNew !== undefined) return blocked({ kind: "otherVersion", reason: tooNew });

  const revision = machine.mvcc.currentRevision;
  const uncommittedRevision = await held.backend.integrity.keepUncommitted(revision);
  if (uncommittedRevision !== undefined) {
    const end = { applied: appliedOf(machine), revision, uncommittedRevision };
    const error = await lossBeforeReplay(disk, config, end, walOptionsOf(config, deps));
    if (error !== undefined) return blocked({ kind: "damage", error });
  }
  if (!isLogThere) {
    if (machine.appliedIndex > 0) return blocked({ kind: "lostLog", appliedIndex: machine.appliedIndex });
    if (start === undefined) return await empty(disk, config);
    await createAndLock(disk, config.walDir, locks);
    await forgetTimeline(disk, config);
  }
  const opened =
    (await openLog(config, deps, machine)) ??
    (await createLog(config, deps, must(start, `the log in ${config.walDir} has vanished`)));
  held.wal = opened.wal;
  const tooLow = lowerVersionRefusal(config, machine.cluster, opened.restored.entries);
  if (tooLow !== undefined) return blocked({ kind: "otherVersion", reason: tooLow });

  const { nodeID: memberId, clusterID: clusterId } = opened.wal.metadata;
  const { hardState, entries } = opened.restored;
  const committed = confChangesIn(entries).filter(({ index }) => index <= hardState.commit);
  const raiseMark = await readRaiseMark(disk, config);
  const timeline = await openTimeline(deps, config, { memberId, machine, restored: opened.restored });
  const data: MemberData = {
    ...opened,
    memberId,
    clusterId,
    backend: held.backend,
    machine,
    isBootstrapping: isBootstrapping(opened.restored),
    ahead: { index: hardState.commit, cluster: membersAfter(machine.cluster, committed, config.maxLearners) },
    forcedBehind: undefined,
    uncommitted:
      uncommittedRevision === undefined
        ? undefined
        : { revision: uncommittedRevision, lastIndex: opened.wal.lastIndex },
    raiseMark,
    timeline,
    isSuperseded: await hasMark(disk, config, supersededMark(idToMark(timeline))),
    nospaceNote: await openNospaceNote(disk, memberDir),
    unlock: () => releaseAll(locks),
  };
  await ensurePlaceholder(disk, memberDir, log);
  return { kind: "open", data };
}

/** Checks that the store and the log belong together. The caller holds the locks, so no other process is changing them. */
async function findMismatch(disk: Disk, config: Config, isLogThere: boolean): Promise<Obstacle | undefined> {
  if (isLogThere) {
    const { conflict } = await readOwnTimeline(disk, config);
    return conflict === undefined ? undefined : { kind: "foreignLog", reason: conflict };
  }
  const names = await disk.list(memberDirOf(config));
  return isUndecided(names) ? { kind: "stagedWithoutLog", mayBeRestore: mayBeUnfinishedRestore(names) } : undefined;
}

function walOptionsOf(config: Config, deps: BootDeps): WalOptions {
  return {
    segmentBytes: config.walSegmentBytes,
    loadedBytes: config.limits.raftCommittedBytes,
    repeatWrite: deps.fullDisk?.repeatWrite,
    onProgress: reportEvery(PROGRESS_LOG_BYTES, (read, total) =>
      deps.log.info({ "read-bytes": read, "of-bytes": total }, "reading the log"),
    ),
    ...(deps.onWalSync === undefined ? {} : { onSync: deps.onWalSync }),
    ...(deps.onWalWrite === undefined ? {} : { onWrite: deps.onWalWrite }),
  };
}

const appliedOf = ({ appliedIndex: index, appliedTerm: term }: StateMachine): LogPoint => ({ index, term });

type OpenedLog = Pick<MemberData, "wal" | "restored" | "joined">;

/** Returns undefined if there is no log. */
async function openLog(config: Config, deps: BootDeps, machine: StateMachine): Promise<OpenedLog | undefined> {
  const replay = await openWal(deps.disk, config.walDir, appliedOf(machine), walOptionsOf(config, deps));
  if (replay === undefined) return undefined;
  if (replay.tornBytes > 0) {
    deps.log.warn(
      { bytes: replay.tornBytes },
      "cut off a torn write at the end of the log: a crash came before its sync returned",
    );
  }
  // A commit index may be written without a sync. But applied entries were committed.
  const commit = Math.max(replay.hardState.commit, machine.appliedIndex);
  const restored = {
    hardState: { ...replay.hardState, commit },
    confState: machine.confState,
    applied: machine.appliedIndex,
    before: replay.before,
    entries: replay.entries,
    // If the log was cut, it may not have the term of the entry before its first one.
    storedFrom: Math.min(replay.wal.firstIndex, replay.before.index + 1),
  };
  return { wal: replay.wal, restored, joined: [] };
}

async function createLog(config: Config, deps: BootDeps, start: FirstStart): Promise<OpenedLog> {
  const metadata = { nodeID: start.memberId, clusterID: start.clusterId };
  const { entries } = start;
  const isInitialMember = entries.length > 0;
  const hardState = { term: isInitialMember ? 1 : 0, vote: 0n, commit: entries.length };
  const batch = { hardState: isInitialMember ? hardState : undefined, entries, mustSync: true };
  const wal = await createWal(deps.disk, config.walDir, metadata, batch, walOptionsOf(config, deps));
  const before = { index: 0, term: 0 };
  const confState = { voters: [], learners: [] };
  const restored = { hardState, confState, applied: 0, before, entries, storedFrom: 1 };
  return { wal, restored, joined: start.joined };
}

/** Only the bootstrap entries have term 1, because no leader is elected in this term. */
function isBootstrapping({ before, entries }: Restored): boolean {
  const isEmpty = before.index === 0 && entries.length === 0;
  return !isEmpty && before.term <= 1 && (entries.at(-1)?.term ?? 1) === 1;
}
