/**
 * `quorate adopt --back` turns the directory of a stopped member into one on which etcd continues as the same member.
 *
 * The log stays, because both programs write the same records. etcd also needs `member/snap`: its database, and a raft
 * snapshot that its log refers to. Each step leaves a directory on which one of the two programs starts, and the command
 * can be repeated after a crash at any point.
 *
 * 1. The state store applies the committed entries of the log, as at every start.
 * 2. The files of `member/snap` are written to `state.new`. The next start of Quorate would remove it.
 * 3. The log gets a segment from which etcd can start (wal-start-segment.ts). Quorate can still start.
 * 4. `state.new` is renamed to `snap`. From now on the directory belongs to etcd, and Quorate refuses it.
 * 5. `state` is renamed to `quorate-before-return`, so that it does not look current.
 *
 * After a crash between 4 and 5, etcd may have run on the directory. Then its database is ahead of `state`, and only step 5
 * remains.
 */

import { ConfChangeType } from "../../../../proto/generated/raftpb.ts";
import { confChangesIn } from "../../../../raft/entry-list.ts";
import type { SnapshotMetadata } from "../../../../raft/types.ts";
import type { Disk } from "../../../../storage/disk/disk.ts";
import { closing, writeNewFile } from "../../../../storage/disk/files.ts";
import { addStartSegment } from "../../../../storage/wal/wal-start-segment.ts";
import { hexId } from "../../../api/ids.ts";
import { mib } from "../../../platform/process/heap-limit.ts";
import type { Config } from "../../config/config.ts";
import { decodeConfChange } from "../../state/entry.ts";
import { storedPoint } from "../../state/open-machine.ts";
import { UnknownCommandError } from "../../state/unknown-command.ts";
import { isUndecided, stage } from "../files/install.ts";
import { MARKS, removeMark } from "../files/markers.ts";
import { hasLog, memberDirOf, move, stateFiles, withDataLocks } from "../files/state-files.ts";
import { OutgoingStore } from "../files/store-file.ts";
import { applyWhole } from "../start/apply-whole.ts";
import { type BootDeps, bootstrap } from "../start/bootstrap.ts";
import { type MemberData, release } from "../start/member-data.ts";
import { errorOf, findObstacle } from "../start/obstacles.ts";
import { tornEntry } from "../start/torn-force.ts";
import { pendingRaise, raiseRevision } from "../timeline/forced-raise.ts";
import { findEtcdData, hasEtcdDatabase } from "./etcd-data.ts";
import { refuseEtcdData } from "./etcd-refusal.ts";
import { snapFileBytes, snapFileName } from "./etcd-snap-files.ts";

/** The old state store. Nothing reads it any more. */
const ASIDE = "quorate-before-return";
/** The versions of etcd that can open the files, without the patch version. */
const ETCD_VERSIONS = ["3.5", "3.6", "3.7"];
/** For the small files beside the database. */
const SPARE_BYTES = 1 << 20;

/** The directory cannot be returned. Nothing was changed, except for what every start of the member does. */
export class ReturnError extends Error {
  override readonly name = "ReturnError";
}

export interface ReturnDeps extends Pick<BootDeps, "env" | "disk" | "openBackend" | "log"> {
  /** Returns the free space of the file system that contains the path. */
  readonly freeBytes: (path: string) => Promise<number>;
  readonly onProgress: (done: number, total: number) => void;
  /** Cancels the return as long as the directory belongs to Quorate. Rejects with the signal's reason. */
  readonly signal: AbortSignal;
}

export interface Returned {
  /** Undefined if an earlier attempt had finished everything but the last step. */
  readonly member: Awaited<ReturnType<typeof convert>> | undefined;
  /** The new name of the state store. */
  readonly aside: string;
}

/** Rejects with ReturnError, and with the errors of a start on the same directory. */
export async function returnToEtcd(config: Config, deps: ReturnDeps): Promise<Returned> {
  const { disk } = deps;
  const memberDir = memberDirOf(config);
  const aside = `${memberDir}/${ASIDE}`;
  const names = await disk.list(memberDir);
  const hasDatabase = await hasEtcdDatabase(disk, memberDir);
  if (!names.includes("state") && (hasDatabase || !isUndecided(names))) {
    if (!hasDatabase) throw new ReturnError(`there is no data of Quorate in ${config.dataDir}`);
    if (!names.includes(ASIDE)) throw new ReturnError(`${config.dataDir} is a data directory of etcd already`);
    // The process that renamed it may have been killed before it synced the name.
    await disk.syncDirectory(memberDir);
    return { member: undefined, aside };
  }
  if (!(await hasLog(disk, config))) {
    throw new ReturnError(`there is no log of a member in ${config.walDir}: set the --wal-dir of this member`);
  }
  if (hasDatabase && (await isReturned(config, deps))) {
    await withDataLocks(disk, config, () => putStateAside(disk, memberDir));
    return { member: undefined, aside };
  }
  return { member: await convert(config, deps), aside };
}

/**
 * Whether `snap` has the current state. Throws ConfigError if it has the data of an etcd that Quorate has never adopted.
 * Returns false for the empty database of an etcd that was started on this directory by mistake.
 */
async function isReturned(config: Config, { disk, openBackend }: ReturnDeps): Promise<boolean> {
  const found = await findEtcdData(disk, config);
  if (found === undefined) return false;
  const applied = found.database?.content?.appliedIndex;
  const own = await withDataLocks(disk, config, async () =>
    closing(await openBackend(stateFiles(memberDirOf(config)).state), async (backend) => storedPoint(backend).index),
  );
  if (applied === undefined || applied < own) await refuseEtcdData(disk, config);
  return true;
}

/** Refuses the same data as the start of a member. etcd cannot finish an interrupted `quorate force-new-cluster`, so this does. */
async function openData(config: Config, deps: ReturnDeps): Promise<MemberData> {
  const obstacle = await findObstacle(deps.disk, config);
  if (obstacle !== undefined) throw errorOf(config, obstacle);
  const opening = await bootstrap(config, deps);
  if (opening.kind === "blocked") throw errorOf(config, opening.obstacle);
  if (opening.kind === "empty") throw new ReturnError(`the data in ${config.dataDir} has vanished`);
  const { data } = opening;
  try {
    const torn = tornEntry(config, data);
    if (torn !== undefined) throw errorOf(config, { kind: "tornForce", index: torn.index });
    const raise = pendingRaise(data);
    return raise ? await raiseRevision(config, deps, data, raise) : data;
  } catch (error) {
    await release(data);
    throw error;
  }
}

async function convert(config: Config, deps: ReturnDeps) {
  const { disk, signal } = deps;
  const memberDir = memberDirOf(config);
  const data = await openData(config, deps);
  const work = async () => {
    const isComplete = await applyCommitted(config, data, signal);
    if (!isComplete) refuseUnfinishedJoin(data);
    refuseReplicas(data);
    const etcdVersion = etcdVersionFor(config, data);
    const { appliedIndex: index, appliedTerm: term, confState, mvcc } = data.machine;
    const point = { index, term, confState };
    await writeSnap(config, data, point, deps);
    signal.throwIfAborted();
    await removeMark(disk, config, MARKS.usedForceFlag);
    await data.wal.close();
    await addStartSegment(disk, config.walDir, point, { segmentBytes: config.walSegmentBytes });
    await data.backend.close();
    // Left by an etcd that was started on this directory by mistake.
    await disk.removeTree(`${memberDir}/snap`);
    await move(disk, [stateFiles(memberDir).building, `${memberDir}/snap`]);
    await putStateAside(disk, memberDir);
    const { memberId, clusterId } = data;
    return { memberId, clusterId, appliedIndex: index, revision: mvcc.currentRevision, etcdVersion };
  };
  return await stage(disk, memberDir, work, deps.log).finally(() => release(data));
}

/** Returns the version of etcd that can continue, such as "3.5". Throws ReturnError if there is none. */
function etcdVersionFor({ dataDir }: Config, { memberId, ahead: { cluster }, machine }: MemberData): string {
  if (cluster.isRemoved(memberId)) {
    throw new ReturnError(
      `member ${hexId(memberId)} was removed from its cluster, so no etcd can continue with ${dataDir}: add the etcd as a new ` +
        "member, with another data directory",
    );
  }
  if (cluster.member(memberId) === undefined) {
    throw new ReturnError(
      `member ${hexId(memberId)} has not received its own addition to the cluster yet: start it with Quorate again until it ` +
        "serves clients, or remove it and add a new member",
    );
  }
  const { version } = machine.cluster;
  if (version === undefined) {
    throw new ReturnError(
      "the cluster has not agreed on a version yet: start this member with Quorate again until it serves clients",
    );
  }
  const minor = version.split(".").slice(0, 2).join(".");
  if (ETCD_VERSIONS.includes(minor)) return minor;
  throw new ReturnError(
    `the cluster has version ${version}, and only etcd ${ETCD_VERSIONS.join(", ")} can open the files of Quorate: ` +
      `raise the version of the cluster first`,
  );
}

/** Stops before a command that only etcd knows. etcd applies the rest of the log. Returns false if it has stopped. */
async function applyCommitted(config: Config, data: MemberData, signal: AbortSignal): Promise<boolean> {
  const { backend, machine, restored } = data;
  for (const entry of restored.entries) {
    if (entry.index > restored.hardState.commit) break;
    signal.throwIfAborted();
    try {
      await applyWhole(data, entry, config.limits);
    } catch (error) {
      if (!(error instanceof UnknownCommandError) || machine.appliedIndex === 0) throw error;
      break;
    }
  }
  await backend.flush();
  return machine.appliedIndex >= restored.hardState.commit;
}

/** A new member can meet such a command in old entries. etcd cannot start from a state without the member. */
function refuseUnfinishedJoin({ memberId, machine: { cluster } }: MemberData): void {
  if (cluster.member(memberId) !== undefined || cluster.isRemoved(memberId)) return;
  throw new ReturnError(
    `this member has stopped at an entry from before its own addition: run etcdctl member remove ${hexId(memberId)}, add an ` +
      "etcd, and adopt it when it has caught up",
  );
}

/** etcd would take replicas for learners, and stop at an entry that makes one. It does not read the applied entries. */
function refuseReplicas({ machine, restored }: MemberData): void {
  const replicas = machine.cluster.members().filter(({ role }) => role === "replica");
  if (replicas.length > 0) {
    throw new ReturnError(
      `etcd does not know replicas: start this member with Quorate again, and remove or promote ${replicas.map(({ name }) => name).join(", ")}`,
    );
  }
  for (const { index, data } of confChangesIn(restored.entries)) {
    const type = index > machine.appliedIndex ? decodeConfChange(data)?.type : undefined;
    if (type !== ConfChangeType.ConfChangeAddReplica && type !== ConfChangeType.ConfChangeDemote) continue;
    throw new ReturnError(
      `etcd does not know replicas, and entry ${index} makes one: start this member with Quorate again, and remove or promote all replicas`,
    );
  }
}

/** Writes the files of `member/snap` to a directory that neither program uses. */
async function writeSnap(config: Config, data: MemberData, point: SnapshotMetadata, deps: ReturnDeps): Promise<void> {
  const { disk, signal, freeBytes, onProgress } = deps;
  const { building } = stateFiles(memberDirOf(config));
  await closing(new OutgoingStore(data.backend), async (store) => {
    const { bytes, chunks } = await store.prepare(signal);
    await refuseWithoutSpace(config, bytes + SPARE_BYTES, freeBytes);
    async function* counted(): AsyncIterable<Buffer> {
      let done = 0;
      for await (const chunk of chunks) {
        signal.throwIfAborted();
        yield chunk;
        done += chunk.length;
        onProgress(done, bytes);
      }
    }
    await disk.makeDirectory(building);
    await writeNewFile(disk, `${building}/db`, counted());
    await writeNewFile(disk, `${building}/${snapFileName(point)}`, [snapFileBytes(data.machine.cluster, point)]);
    await disk.syncDirectory(building);
  });
}

async function refuseWithoutSpace(config: Config, bytes: number, freeBytes: ReturnDeps["freeBytes"]): Promise<void> {
  const { dataDir, walDir, walSegmentBytes } = config;
  const isLogApart = !walDir.startsWith(`${dataDir}/`);
  const needed = [[dataDir, bytes + (isLogApart ? 0 : walSegmentBytes)] as const];
  if (isLogApart) needed.push([walDir, walSegmentBytes]);
  for (const [path, wanted] of needed) {
    const free = await freeBytes(path);
    if (free >= wanted) continue;
    throw new ReturnError(
      `not enough disk space for ${path}: ${mib(wanted)} MiB are needed, and ${mib(free)} MiB are free. The folders ` +
        `${ASIDE} and etcd-before-adoption in ${dataDir}/member are no longer needed and may be removed`,
    );
  }
}

async function putStateAside(disk: Disk, memberDir: string): Promise<void> {
  await disk.removeTree(`${memberDir}/${ASIDE}`);
  await move(disk, [stateFiles(memberDir).state, `${memberDir}/${ASIDE}`]);
}
