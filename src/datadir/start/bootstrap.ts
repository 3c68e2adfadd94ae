import { must } from "../../../raft/assert.ts";
import { confChangesIn } from "../../../raft/entry-list.ts";
import type { Restored } from "../../../raft/types.ts";
import type { Backend } from "../../../storage/backend.ts";
import type { Disk } from "../../../storage/disk/disk.ts";
import type { MvccRestore } from "../../../storage/mvcc/restore.ts";
import type { Wal, WalOptions } from "../../../storage/wal/wal.ts";
import { createWal, openWal } from "../../../storage/wal/wal-log.ts";
import type { Config } from "../../config/config.ts";
import { ConfigError } from "../../config/flag-values.ts";
import { checkHeap } from "../../platform/process/heap-limit.ts";
import type { StateMachine } from "../../state/machine.ts";
import { type AdoptionDeps, adoptEtcd } from "../etcd/adoption.ts";
import { refuseEtcdData } from "../etcd/etcd-refusal.ts";
import { refuseLowerVersion, refuseNewerCluster } from "../etcd/etcd-version.ts";
import { ensurePlaceholder, hasPlaceholder } from "../etcd/placeholder.ts";
import { isUndecided, mayBeUnfinishedRestore, settleState } from "../files/install.ts";
import { hasMark, MARKS, openNospaceNote } from "../files/markers.ts";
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
import { forgetHistory, type HistoryDeps, openHistory, refuseForeignLog } from "../history/own-history.ts";
import { forceNewCluster, mustForce } from "../recovery/force-new-cluster.ts";
import { readRaiseMark } from "../recovery/forced-raise.ts";
import { HEAL_ADVICE, LostDataError, refuseHalfHealed } from "../repair/damaged-data.ts";
import type { FirstStart } from "./founding.ts";
import type { JoinDeps } from "./join.ts";
import type { MemberData } from "./member-data.ts";
import { membersAfter } from "./members-ahead.ts";
import { restoreMachine } from "./restored-machine.ts";

/** Progress is logged after this many bytes, which take about two seconds to read. */
const PROGRESS_LOG_BYTES = 256 << 20;

export interface BootDeps extends JoinDeps, HistoryDeps {
  readonly openBackend: (path: string) => Promise<Backend>;
  readonly onWalSync?: WalOptions["onSync"];
  readonly onWalWrite?: WalOptions["onWrite"];
  /** The heap limit of this process. Not limited by default. */
  readonly heapBytes?: number;
  /** Only needed for --adopt-etcd. */
  readonly adoption?: AdoptionDeps["adoption"];
}

/**
 * Opens the data of this member. If there is none, creates it with `start`, and otherwise returns undefined. Never deletes or
 * rebuilds existing data: if it cannot be read, the error says so.
 */
export async function bootstrap(config: Config, deps: BootDeps, start?: FirstStart): Promise<MemberData | undefined> {
  const { disk } = deps;
  await refuseHalfHealed(disk, config);
  const adopted = config.adoptEtcd
    ? await adoptEtcd(config, { ...deps, adoption: must(deps.adoption, "the host can adopt an etcd") })
    : undefined;
  await refuseEtcdData(disk, config);
  const isLogThere = await hasLog(disk, config);
  if (config.forceNewCluster && !isLogThere) {
    throw new ConfigError(
      `--force-new-cluster needs the data of a member, but there is no log of one in ${config.walDir}: start with the ` +
        "--data-dir (and --wal-dir) of a remaining member; quorate inspect DATA-DIR... shows which has the most recent data",
    );
  }
  // If the configuration or the other members do not allow a first start, it must not leave any files behind.
  const isFirst = !isLogThere && !(await hasStore(disk, config));
  if (isFirst) await refuseLonePlaceholder(disk, config);
  return isFirst && start === undefined ? undefined : await openData(config, deps, start, adopted);
}

/** Unless it returns the data, it closes all that it has opened, and removes a state store that it has created. */
async function openData(config: Config, deps: BootDeps, start?: FirstStart, adopted?: MvccRestore) {
  const { disk, log } = deps;
  const memberDir = memberDirOf(config);
  const { state } = stateFiles(memberDir);
  const locks: Locks = new Map();
  const unlock = () => releaseAll(locks);
  const held: { backend?: Backend; wal?: Wal; isNew?: boolean } = {};
  const discard = async (): Promise<void> => {
    await Promise.all([held.wal?.close(), held.backend?.close()])
      .then(() => (held.isNew ? disk.removeTree(state) : undefined))
      .finally(unlock)
      .catch((error: unknown) => log.warn({ error: String(error) }, "could not clean up"));
  };
  try {
    await createAndLock(disk, memberDir, locks);
    // Another member may have the same --wal-dir. Two members that append to one log would destroy it.
    const isLogThere = await hasLog(disk, config);
    if (isLogThere) locks.set(config.walDir, await disk.lock(`${config.walDir}/lock`));
    else await refuseUnfinished(disk, config);
    await refuseForeignLog(disk, config);
    const installed = await settleState(disk, config, walOptionsOf(config, deps));
    if (installed !== undefined) log.info({ "snapshot-index": installed.index }, "applied snapshot");

    const isNew = !(await hasStore(disk, config));
    if (isNew && isLogThere && (await hasMark(disk, config, MARKS.rebuilt))) {
      throw new LostDataError(
        `the state store ${state} is missing. It was copied from another member, so the log cannot replace it: copy it again ` +
          `(quorate rebuild --data-dir DATA-DIR --endpoints CLIENT-URL), ${HEAL_ADVICE}, or restore a backup; nothing was changed`,
      );
    }
    held.backend = await deps.openBackend(state);
    held.isNew = isNew;
    const onGrown = (bytes: number) => checkHeap(deps.heapBytes ?? Number.POSITIVE_INFINITY, bytes);
    const machine = await restoreMachine(held.backend, config, log, onGrown, adopted);
    refuseNewerCluster(machine.cluster);
    if (!isLogThere) {
      refuseLostLog(config, machine);
      if (start === undefined) return void (await discard());
      await createAndLock(disk, config.walDir, locks);
      await forgetHistory(disk, config);
    }
    const opened =
      (await openLog(config, deps, machine)) ??
      (await createLog(config, deps, must(start, `the log in ${config.walDir} has vanished`)));
    held.wal = opened.wal;
    const { nodeID: memberId, clusterID: clusterId } = opened.wal.metadata;
    const { hardState, entries } = opened.restored;
    const committed = confChangesIn(entries).filter(({ index }) => index <= hardState.commit);
    const data: MemberData = {
      ...opened,
      memberId,
      clusterId,
      backend: held.backend,
      machine,
      isFounding: isFounding(opened.restored),
      ahead: { index: hardState.commit, cluster: membersAfter(machine.cluster, committed, config.maxLearners) },
      forcedBehind: undefined,
      raiseMark: await readRaiseMark(disk, config),
      history: await openHistory(deps, config, { memberId, machine, restored: opened.restored }),
      nospaceNote: await openNospaceNote(disk, memberDir),
      unlock,
    };
    const isForced = mustForce(config, data);
    await ensurePlaceholder(disk, memberDir, log);
    return isForced ? await forceNewCluster(config, deps, data) : data;
  } catch (error) {
    await discard();
    throw error;
  }
}

function walOptionsOf(config: Config, deps: BootDeps): WalOptions {
  return {
    segmentBytes: config.walSegmentBytes,
    loadedBytes: config.limits.raftCommittedBytes,
    onProgress: reportEvery(PROGRESS_LOG_BYTES, (read, total) =>
      deps.log.info({ "read-bytes": read, "of-bytes": total }, "reading the log"),
    ),
    ...(deps.onWalSync === undefined ? {} : { onSync: deps.onWalSync }),
    ...(deps.onWalWrite === undefined ? {} : { onWrite: deps.onWalWrite }),
  };
}

/** Only the log says whether a staged store counts. A start without the log would remove that store. */
async function refuseUnfinished(disk: Disk, config: Config): Promise<void> {
  const names = await disk.list(memberDirOf(config));
  if (!isUndecided(names)) return;
  const [content, otherwise] = mayBeUnfinishedRestore(names)
    ? ["the remains of an interrupted restore or repair", "move the directory away and restore or heal it again"]
    : ["the data of a member", "move the directory away and heal the member if its log is lost"];
  throw new ConfigError(
    `${config.dataDir} contains ${content}, and there is no log in ${config.walDir}: set the --wal-dir of this member, or ` +
      `${otherwise}; nothing was changed`,
  );
}

async function refuseLonePlaceholder(disk: Disk, config: Config): Promise<void> {
  const memberDir = memberDirOf(config);
  if (!(await hasPlaceholder(disk, memberDir))) return;
  throw new LostDataError(
    `there is no log in ${config.walDir} and no state store, and the placeholder ${memberDir}/snap/db contains no data: ` +
      `restore a backup, ${HEAL_ADVICE}, or remove ${memberDir} to start as a new member; nothing was changed`,
  );
}

function refuseLostLog(config: Config, machine: StateMachine): void {
  if (machine.appliedIndex === 0) return;
  throw new LostDataError(
    `${config.dataDir}/member holds a state store at entry ${machine.appliedIndex}, but there is no log in ` +
      `${config.walDir}: give this member its log back (--wal-dir), or ${HEAL_ADVICE}; nothing was changed`,
  );
}

type OpenedLog = Pick<MemberData, "wal" | "restored" | "joined">;

/** Returns undefined if there is no log. */
async function openLog(config: Config, deps: BootDeps, machine: StateMachine): Promise<OpenedLog | undefined> {
  const applied = { index: machine.appliedIndex, term: machine.appliedTerm };
  const replay = await openWal(deps.disk, config.walDir, applied, walOptionsOf(config, deps));
  if (replay === undefined) return undefined;
  refuseLowerVersion(config, machine.cluster, replay.entries);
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
  const isFounder = entries.length > 0;
  const hardState = { term: isFounder ? 1 : 0, vote: 0n, commit: entries.length };
  const batch = { hardState: isFounder ? hardState : undefined, entries, mustSync: true };
  const wal = await createWal(deps.disk, config.walDir, metadata, batch, walOptionsOf(config, deps));
  const before = { index: 0, term: 0 };
  const confState = { voters: [], learners: [] };
  const restored = { hardState, confState, applied: 0, before, entries, storedFrom: 1 };
  return { wal, restored, joined: start.joined };
}

/** Only the founding entries have term 1, because no leader is elected in this term. */
function isFounding({ before, entries }: Restored): boolean {
  const isEmpty = before.index === 0 && entries.length === 0;
  return !isEmpty && before.term <= 1 && (entries.at(-1)?.term ?? 1) === 1;
}
