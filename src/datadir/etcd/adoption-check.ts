/** Finds out whether Quorate can continue as the member of a stopped etcd. Changes nothing. */

import type { Rows } from "../../../storage/backend.ts";
import { openBolt } from "../../../storage/bbolt/reader.ts";
import { countKeys } from "../../../storage/mvcc-walk.ts";
import { hexId } from "../../api/ids.ts";
import { PeerCallError } from "../../peer/transport.ts";
import { mib } from "../../platform/process/heap-limit.ts";
import type { JoinDeps } from "../join.ts";
import type { DataDirs } from "../state-files.ts";
import { type EtcdMember, type EtcdReaderDeps, ObstacleError, readEtcdMember, withDatabase } from "./etcd-member.ts";

type AskPeer = JoinDeps["askPeer"];

export interface AdoptionCheckDeps extends EtcdReaderDeps {
  /** Returns the id of the process that holds the lock of a member of Quorate. */
  readonly lockHolder: (path: string) => Promise<number | undefined>;
  /** Without it, the versions of the other members are not checked. */
  readonly askPeer?: AskPeer;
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
  if (deps.askPeer !== undefined) obstacles.push(...(await oldMembers(member, deps.askPeer)));
  return { ...member, obstacles, neededBytes, freeBytes };
}

/** The first patch versions of 3.5 and 3.6 that check nested transactions and all fields of their puts. */
const FIXED: Readonly<Record<string, number>> = { "3.5": 30, "3.6": 11 };
const ASK_MS = 2_000;

/**
 * Older releases of etcd apply some transactions that a user may not do, and Quorate refuses them. The data of an etcd does not
 * contain its patch version, so the running members are asked for theirs. Returns what the user has to do.
 */
async function oldMembers({ nodeID, cluster, isAuthEnabled }: EtcdMember, askPeer: AskPeer): Promise<string[]> {
  if (!isAuthEnabled) return [];
  const others = cluster.members().filter(({ id }) => id !== nodeID);
  const asked = others.map(async ({ id, name, peerURLs }) => {
    const old = (await Promise.all(peerURLs.map((url) => oldVersionAt(url, askPeer)))).find(Boolean);
    return old === undefined ? [] : [`${name || hexId(id)} (${old})`];
  });
  const names = (await Promise.all(asked)).flat();
  if (names.length === 0) return [];
  return [
    `authentication is enabled, and these members run releases of etcd that apply transactions without checking all ` +
      `permissions: ${names.join(", ")}. The data of the members could become different. Upgrade them to 3.5.30, 3.6.11 or ` +
      "newer first",
  ];
}

async function oldVersionAt(url: string, askPeer: AskPeer): Promise<string | undefined> {
  try {
    const { status, body } = await askPeer(url, "/version", ASK_MS);
    const [, version = ""] = /"etcdserver":"([\d.]+)/.exec(body.toString("latin1")) ?? [];
    const [major, minor, patch = 0] = version.split(".").map(Number);
    return status === 200 && patch < (FIXED[`${major}.${minor}`] ?? 0) ? version : undefined;
  } catch (error) {
    // The member does not run, so its version is not known.
    if (!(error instanceof PeerCallError)) throw error;
    return undefined;
  }
}
