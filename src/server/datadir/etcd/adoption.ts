/**
 * Turns the data directory of a stopped etcd into one of Quorate, which continues as the same member.
 *
 * The log stays as it is, because both programs write the same records. Only the state store is new (install.ts). It is built from
 * etcd's database. While `snap` is in place, etcd can start and continue, so Quorate only starts with another adoption. The
 * directory becomes one of Quorate when `snap` is renamed to `etcd-before-adoption`.
 */
import { posix } from "node:path";
import type { Backend } from "../../../../storage/backend.ts";
import { openBolt } from "../../../../storage/bbolt/reader.ts";
import type { Disk } from "../../../../storage/disk/disk.ts";
import type { DiskUsage } from "../../../../storage/disk/disk-usage.ts";
import { closing, withLocks } from "../../../../storage/disk/files.ts";
import type { MvccRestore } from "../../../../storage/mvcc/restore.ts";
import { startRestore } from "../../../../storage/mvcc-walk.ts";
import { encodeUint64, TERM } from "../../../../storage/schema.ts";
import { hexId } from "../../../api/ids.ts";
import { checkHeap } from "../../../platform/process/heap-limit.ts";
import type { Config } from "../../config/config.ts";
import { ConfigError } from "../../config/flag-values.ts";
import { install, stage } from "../files/install.ts";
import { MARKS } from "../files/markers.ts";
import { timeLeft } from "../files/report-every.ts";
import { memberDirOf, move, stateFiles } from "../files/state-files.ts";
import type { JoinDeps } from "../start/join.ts";
import { checkRowsBesideKeys, rowsBesideKeys } from "../start/restored-machine.ts";
import { storeCluster } from "./adopted-cluster.ts";
import { examineEtcd } from "./adoption-check.ts";
import { findEtcdData } from "./etcd-data.ts";
import { type EtcdMember, ObstacleError, refuseChanged, withDatabase } from "./etcd-member.ts";
import { refuseLowerVersion } from "./etcd-version.ts";

export interface AdoptionDeps extends JoinDeps {
  readonly disk: Disk;
  readonly openBackend: (path: string) => Promise<Backend>;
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

/**
 * Adopts the data of an etcd, if there is any. Resolves with the index of its keys, so that the member does not have to
 * read them again. Rejects with ConfigError if that is not possible. After any error, etcd can still start on the
 * directory.
 */
export async function adoptEtcd(config: Config, deps: AdoptionDeps): Promise<MvccRestore | undefined> {
  const { disk } = deps;
  const found = await findEtcdData(disk, config);
  const memberDir = memberDirOf(config);
  if (found?.database === undefined) return undefined;
  const locks = [`${memberDir}/lock`];
  if ((await disk.list(config.walDir)).length > 0) locks.push(`${config.walDir}/lock`);
  return await withLocks(disk, locks, () => adopt(config, deps)).catch((error: unknown) => {
    if (!(error instanceof ObstacleError)) throw error;
    throw new ConfigError(`--adopt-etcd: ${error.message}. Nothing was changed`);
  });
}

async function adopt(config: Config, deps: AdoptionDeps): Promise<MvccRestore> {
  const { disk, log, askPeer, adoption } = deps;
  const memberDir = memberDirOf(config);
  const { building } = stateFiles(memberDir);
  const onProgress = timeLeft(adoption.now, log);
  const { maxLearners, forceNewCluster } = config;
  const reader = { disk, usage: adoption.usage, maxLearners, forceNewCluster, onProgress, askPeer };
  const member = await examineEtcd(config, reader);
  if (member.obstacles.length > 0) throw new ObstacleError(member.obstacles.join(". "));
  for (const peer of member.asked.failures) log.warn({ peer }, "could not check the version of a member");
  refuseLowerVersion(config, member.cluster, member.later);
  await adoption.checkAddresses();
  const { applied, nodeID, clusterID, usedBytes } = member;
  const about = { "member-id": hexId(nodeID), "cluster-id": hexId(clusterID), "applied-index": applied.index };
  log.info({ ...about, "database-bytes": usedBytes }, "adopting the data of an etcd");
  const copy = async (): Promise<MvccRestore> => {
    const keys = await build(member, building, deps);
    await adoption.checkAddresses();
    // The copy can take minutes, in which a supervisor may have started etcd again. Checked last, just before the change.
    await refuseChanged(member, config, reader);
    return keys;
  };
  const keys = await stage(disk, memberDir, copy, log);
  const names = await disk.list(memberDir);
  let kept = PUT_ASIDE;
  for (let number = 2; names.includes(kept); number++) kept = `${PUT_ASIDE}-${number}`;
  const finish = async (): Promise<void> => {
    await move(disk, [`${memberDir}/${SNAP}`, `${memberDir}/${kept}`]);
    await keepOutEtcd(disk, memberDir);
  };
  // A store that is already there is from an interrupted adoption, or etcd has continued after it. So it is not kept.
  await install(disk, config, { marker: MARKS.adopted, staged: building, finish });
  // etcd prepares its next segments under the names 0.tmp and 1.tmp. Quorate uses only the first one.
  await disk.removeTree(`${config.walDir}/1.tmp`);
  const fields = { ...about, "etcd-files": posix.join(memberDir, kept) };
  log.info(fields, "adopted the data of an etcd; its former files can be deleted");
  const advice = "if a job copies this file as a backup, let it run quorate snapshot save instead";
  log.warn({ advice }, "member/snap/db no longer contains the data");
  return keys;
}

async function build(member: EtcdMember, path: string, deps: AdoptionDeps): Promise<MvccRestore> {
  const { disk, openBackend, heapBytes = Number.POSITIVE_INFINITY } = deps;
  return await withDatabase(disk, member.database, async (file) =>
    closing(await openBackend(path), async (backend) => {
      const bolt = await openBolt(file);
      const keys = await startRestore(bolt, (indexBytes) => checkHeap(heapBytes, indexBytes));
      const onProgress = timeLeft(deps.adoption.now, deps.log);
      let copied = 0;
      await backend.load(bolt, (rows, bucket) => {
        // Throws if the rows are invalid or do not fit into the memory.
        if (bucket === "key") for (const [key, value] of rows) keys.row(key, value);
        copied += rows.length;
        onProgress("copying the database", copied, member.rows);
      });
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

/**
 * Creates an empty file `snap`, also after a crash that prevented it. An etcd that is started by mistake exits because of it.
 * Otherwise it would continue as this member without its keys, and a later adoption would mistake its database for the current data.
 * The start of the member replaces the file by the placeholder, which has the same effect (placeholder.ts).
 */
export async function keepOutEtcd(disk: Disk, memberDir: string): Promise<void> {
  const names = await disk.list(memberDir);
  if (!names.includes(MARKS.adopted) || names.includes(SNAP)) return;
  await (await disk.create(`${memberDir}/${SNAP}`)).close();
  await disk.syncDirectory(memberDir);
}
