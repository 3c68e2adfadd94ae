/**
 * Turns the data directory of a stopped etcd into one of Quorate, which continues as the same member.
 *
 * The log stays as it is, because both programs write the same records. Only the state store is new:
 *
 * 1. It is built in `state.new` from etcd's database. After a crash, the next adoption builds it again.
 * 2. `state.new` is renamed to `state`. After a crash, `snap` is still there, so etcd can start. Quorate only starts with
 *    another adoption, because etcd may have continued meanwhile.
 * 3. `snap` is renamed to `etcd-before-adoption`. From now on the directory is one of Quorate.
 * 4. An empty file named `snap` is created. An etcd that is started by mistake exits because of it. Otherwise it would
 *    continue as this member without its keys, and a later adoption would mistake its database for the current data.
 *    The start of the member replaces it by the placeholder, which has the same effect (placeholder.ts).
 *
 * The store contains what the database contained. The member then applies the later entries of its log when they are
 * committed, as after every start.
 */
import { posix } from "node:path";
import type { Backend, OnSlice } from "../../../storage/backend.ts";
import { openBolt } from "../../../storage/bbolt/reader.ts";
import type { Disk } from "../../../storage/disk/disk.ts";
import type { DiskUsage } from "../../../storage/disk/disk-usage.ts";
import { closing, withLocks } from "../../../storage/disk/files.ts";
import type { MvccRestore } from "../../../storage/mvcc/restore.ts";
import { startRestore } from "../../../storage/mvcc-walk.ts";
import { encodeUint64, TERM } from "../../../storage/schema.ts";
import { hexId } from "../../api/ids.ts";
import type { Config } from "../../config/config.ts";
import { ConfigError } from "../../config/flag-values.ts";
import type { Logger } from "../../platform/logging/log.ts";
import { checkHeap } from "../../platform/process/heap-limit.ts";
import { timeLeft } from "../report-every.ts";
import { checkRowsBesideKeys, rowsBesideKeys } from "../restored-machine.ts";
import { memberDirOf, removeUnaccepted, replaceState, stateFiles } from "../state-files.ts";
import { storeCluster } from "./adopted-cluster.ts";
import { shortageOf, spaceFor } from "./adoption-check.ts";
import { type AskPeer, oldMembers } from "./authorization-bugs.ts";
import { ADOPTED_MARK, findEtcdData } from "./etcd-data.ts";
import { type EtcdMember, ObstacleError, readEtcdMember, refuseChanged } from "./etcd-member.ts";
import { refuseLowerVersion } from "./etcd-version.ts";

export interface AdoptionDeps {
  readonly disk: Disk;
  readonly log: Logger;
  readonly openBackend: (path: string) => Promise<Backend>;
  readonly askPeer: AskPeer;
  readonly heapBytes?: number;
  readonly adoption: {
    readonly usage: DiskUsage;
    readonly now: () => number;
    /** Rejects if the member could not listen on its addresses. etcd must still be able to start then. */
    readonly checkAddresses: () => Promise<void>;
  };
}

const SNAP = "snap";
const PUT_ASIDE = "etcd-before-adoption";
const FORMER_STATE = "state.old";

/**
 * Adopts the data of an etcd, if there is any. Resolves with the index of its keys, so that the member does not have to
 * read them again. Rejects with ConfigError if that is not possible. After any error, etcd can still start on the
 * directory.
 */
export async function adoptEtcd(config: Config, deps: AdoptionDeps): Promise<MvccRestore | undefined> {
  const { disk, log } = deps;
  const found = await findEtcdData(disk, config);
  const memberDir = memberDirOf(config);
  if (found?.database === undefined) {
    await keepOutEtcd(disk, memberDir);
    return undefined;
  }
  const locks = [`${memberDir}/lock`];
  if ((await disk.list(config.walDir)).length > 0) locks.push(`${config.walDir}/lock`);
  return await withLocks(disk, locks, async () => {
    const member = await examine(config, deps);
    await deps.adoption.checkAddresses();
    const { applied, nodeID, clusterID, usedBytes } = member;
    const about = { "member-id": hexId(nodeID), "cluster-id": hexId(clusterID), "applied-index": applied.index };
    log.info({ ...about, "database-bytes": usedBytes }, "adopting the data of an etcd");
    await removeUnaccepted(disk, memberDir);
    let keys: MvccRestore;
    try {
      keys = await build(member, stateFiles(memberDir).building, deps);
      await deps.adoption.checkAddresses();
      // The copy can take minutes, in which a supervisor may have started etcd again. Checked last, just before the change.
      await orConfigError(() => refuseChanged(member, config, { disk, usage: deps.adoption.usage }));
    } catch (error) {
      await disk
        .removeTree(stateFiles(memberDir).building)
        .catch((cause: unknown) => log.warn({ error: String(cause) }, "could not remove the unfinished state store"));
      throw error;
    }
    const kept = await putInPlace(disk, memberDir);
    await dropPreparedSegments(disk, config.walDir);
    log.info({ ...about, "etcd-files": kept }, "adopted the data of an etcd; its former files can be deleted");
    return keys;
  });
}

/** Rejects with ConfigError if something prevents the adoption. */
async function examine(config: Config, deps: AdoptionDeps): Promise<EtcdMember> {
  const { disk, log, askPeer, adoption } = deps;
  const onProgress = timeLeft(adoption.now, (fields, what) => log.info(fields, what));
  const reader = { disk, usage: adoption.usage, maxLearners: config.maxLearners, onProgress };
  return await orConfigError(async () => {
    const member = await readEtcdMember(config, reader);
    const shortage = shortageOf(await spaceFor(member, config, reader), config);
    const obstacles = [...member.obstacles, ...shortage, ...(await oldMembers(member, askPeer))];
    if (obstacles.length > 0) throw new ObstacleError(obstacles.join(". "));
    refuseLowerVersion(config, member.cluster, member.later);
    return member;
  });
}

async function orConfigError<T>(work: () => Promise<T>): Promise<T> {
  try {
    return await work();
  } catch (error) {
    if (!(error instanceof ObstacleError)) throw error;
    throw new ConfigError(`--adopt-etcd: ${error.message}. Nothing was changed`);
  }
}

async function build(member: EtcdMember, path: string, deps: AdoptionDeps): Promise<MvccRestore> {
  const { disk, openBackend, heapBytes = Number.POSITIVE_INFINITY } = deps;
  const file = await disk.open(member.database);
  if (file === undefined) throw new Error(`${member.database} has vanished`);
  return await closing(file, async () =>
    closing(await openBackend(path), async (backend) => {
      const bolt = await openBolt(file);
      const keys = await startRestore(bolt, (indexBytes) => checkHeap(heapBytes, indexBytes));
      await backend.load(bolt, copyObserver(keys, member, deps));
      storeCluster(backend, member.cluster, member.listed.members);
      backend.put("meta", TERM, encodeUint64(member.applied.term));
      await backend.flush();
      // The member must not fail to start from this state, because etcd's files are no longer in their place then.
      keys.index();
      checkRowsBesideKeys(await rowsBesideKeys(backend));
      return keys;
    }),
  );
}

/** Reports the progress, and adds the rows to `keys`. Throws if they are invalid or do not fit into the memory. */
function copyObserver(keys: MvccRestore, { rows: total }: EtcdMember, { log, adoption }: AdoptionDeps): OnSlice {
  const onProgress = timeLeft(adoption.now, (fields, what) => log.info(fields, what));
  let copied = 0;
  return (rows, bucket) => {
    if (bucket === "key") for (const [key, value] of rows) keys.row(key, value);
    copied += rows.length;
    onProgress("copying the database", copied, total);
  };
}

/** Steps 2 to 4. Returns the new place of etcd's files. */
async function putInPlace(disk: Disk, memberDir: string): Promise<string> {
  // A state that is already there is from an interrupted adoption, or etcd has continued after it.
  await disk.removeTree(`${memberDir}/${FORMER_STATE}`);
  await replaceState(disk, memberDir, FORMER_STATE);
  const names = await disk.list(memberDir);
  if (!names.includes(ADOPTED_MARK)) await (await disk.create(`${memberDir}/${ADOPTED_MARK}`)).close();
  let kept = PUT_ASIDE;
  for (let number = 2; names.includes(kept); number++) kept = `${PUT_ASIDE}-${number}`;
  await disk.rename(`${memberDir}/${SNAP}`, `${memberDir}/${kept}`);
  await disk.syncDirectory(memberDir);
  await keepOutEtcd(disk, memberDir);
  await disk.removeTree(`${memberDir}/${FORMER_STATE}`);
  return posix.join(memberDir, kept);
}

/** Step 4, also after a crash that prevented it. */
async function keepOutEtcd(disk: Disk, memberDir: string): Promise<void> {
  const names = await disk.list(memberDir);
  if (!names.includes(ADOPTED_MARK) || names.includes(SNAP)) return;
  await (await disk.create(`${memberDir}/${SNAP}`)).close();
  await disk.syncDirectory(memberDir);
}

/** etcd prepares its next segments under the names 0.tmp and 1.tmp. Quorate uses only the first one. */
async function dropPreparedSegments(disk: Disk, walDir: string): Promise<void> {
  if ((await disk.list(walDir)).includes("1.tmp")) await disk.remove(`${walDir}/1.tmp`);
}
