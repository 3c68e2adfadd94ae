/** Finds out whether Quorate can continue as the member of a stopped etcd. Changes nothing. */

import type { Rows } from "../../../../storage/backend.ts";
import { openBolt } from "../../../../storage/bbolt/reader.ts";
import { countKeys } from "../../../../storage/mvcc-walk.ts";
import { mib } from "../../../platform/process/heap-limit.ts";
import type { DataDirs } from "../files/state-files.ts";
import type { JoinDeps } from "../start/join.ts";
import { type EtcdMember, type EtcdReaderDeps, ObstacleError, readEtcdMember, withDatabase } from "./etcd-member.ts";
import { checkPeers } from "./peer-check.ts";

export interface AdoptionCheckDeps extends EtcdReaderDeps {
  /** Returns the id of the process that holds the lock of a member of Quorate. */
  readonly lockHolder: (path: string) => Promise<number | undefined>;
  readonly askPeer: JoinDeps["askPeer"];
  /** As in Config. The other members do not matter then, because the start removes them. */
  readonly forceNewCluster?: boolean;
}

export interface AdoptionCheck {
  /** Everything that prevents the adoption, and what to do about it. Empty if the member can be adopted. */
  readonly obstacles: readonly string[];
  /** What would be adopted. Undefined if an obstacle prevents finding that out. */
  readonly found: AdoptableMember | undefined;
}

export type AdoptableMember = Awaited<ReturnType<typeof examineEtcd>> & { revision: number; keys: number };

/** Reads the whole database and the whole log. Rejects only if the disk fails. */
export async function checkAdoption(place: DataDirs, deps: AdoptionCheckDeps): Promise<AdoptionCheck> {
  try {
    const { lockHolder } = deps;
    const pid = (await lockHolder(`${place.dataDir}/member/lock`)) ?? (await lockHolder(`${place.walDir}/lock`));
    if (pid !== undefined) throw new ObstacleError(`a member of Quorate runs on ${place.dataDir} (process ${pid})`);
    const member = await examineEtcd(place, deps);
    const { revision, keys } = await countAll(member, deps);
    return { obstacles: member.obstacles, found: { ...member, revision, keys } };
  } catch (error) {
    if (!(error instanceof ObstacleError)) throw error;
    return { obstacles: [error.message], found: undefined };
  }
}

function countAll({ database, rows: total, usedBytes }: EtcdMember, { disk, onProgress }: EtcdReaderDeps) {
  let counted = 0;
  const onSlice = (rows: Rows): void => {
    counted += rows.length;
    onProgress?.("counting the keys", (counted / total) * usedBytes, usedBytes);
  };
  return withDatabase(disk, database, async (file) => countKeys(await openBolt(file), onSlice));
}

/** The state store is created beside the database. It takes at most about the same space. */
const SPACE_FACTOR = 1.1;
/** For the next segments of the log. */
const SPARE_BYTES = 128 << 20;

/** Reads the member, and adds the obstacles that are not in its data. Rejects with ObstacleError. */
export async function examineEtcd(place: DataDirs, deps: Omit<AdoptionCheckDeps, "lockHolder">) {
  const member = await readEtcdMember(place, deps);
  const obstacles = [...member.obstacles];
  const neededBytes = Math.ceil(member.usedBytes * SPACE_FACTOR) + SPARE_BYTES;
  const freeBytes = await deps.usage.freeBytes(`${place.dataDir}/member`);
  if (freeBytes < neededBytes) {
    obstacles.push(
      `the disk of ${place.dataDir} has ${mib(freeBytes)} MiB free, and the adoption needs ${mib(neededBytes)} MiB, because the ` +
        "database of etcd is kept: free some space, or run etcdutl defrag on the directory first",
    );
  }
  const asked = await checkPeers(deps.forceNewCluster ? { ...member, peers: [] } : member, deps.askPeer);
  return { ...member, obstacles: [...asked.obstacles, ...obstacles], asked, neededBytes, freeBytes };
}
