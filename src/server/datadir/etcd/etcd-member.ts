/**
 * Reads the data directory of a stopped etcd to find out from where its member can continue, and what prevents that.
 * Changes nothing.
 *
 * The database has the state after some entry of the log. After a kill it can be far behind the end of the log. It can
 * also be ahead of the stored commit index, because etcd applies an entry before it stores that index.
 */

import { posix, resolve } from "node:path";
import { assert } from "../../../../raft/assert.ts";
import { ENTRY_NORMAL, type Entry } from "../../../../raft/types.ts";
import { checkBolt } from "../../../../storage/bbolt/check.ts";
import { BoltError } from "../../../../storage/bbolt/format.ts";
import { openBolt } from "../../../../storage/bbolt/reader.ts";
import type { Disk, DiskFile } from "../../../../storage/disk/disk.ts";
import type { DiskUsage } from "../../../../storage/disk/disk-usage.ts";
import { hex16 } from "../../../../storage/disk/files.ts";
import {
  AUTH_ENABLED,
  CLUSTER_VERSION,
  CONSISTENT_INDEX,
  DOWNGRADE,
  decodeUint64,
  parseMemberKey,
  TERM,
} from "../../../../storage/schema.ts";
import { parseMemberJson } from "../../../../storage/stored-json.ts";
import type { LogPoint, WalMetadata } from "../../../../storage/wal/wal.ts";
import { lookAtWal, mismatchOf } from "../../../../storage/wal/wal-look.ts";
import { hexId } from "../../../api/ids.ts";
import { compareVersions, NEWEST_ETCD_VERSION } from "../../../api/versions.ts";
import { isUnhashed } from "../../state/auth/password-hash.ts";
import { decodeCommand, isKeyValueEntry, requestOf } from "../../state/entry.ts";
import type { Cluster, ClusterMember } from "../../state/machine.ts";
import { UnknownCommandError } from "../../state/unknown-command.ts";
import { type DataDirs, logFilesIn } from "../files/state-files.ts";
import { type InspectedLog, logOf } from "../inspection.ts";
import { membersAfter } from "../start/members-ahead.ts";
import { clusterAfter, clusterOfSnapshot, type KnownCluster, NO_CLUSTER } from "./adopted-cluster.ts";
import { findEtcdData } from "./etcd-data.ts";
import { type EtcdSnapshot, newestSnapshot } from "./etcd-snap-files.ts";
import { v2KeysAfter, v2KeysText } from "./v2-keys.ts";

export interface EtcdReaderDeps {
  readonly disk: Disk;
  readonly usage: DiskUsage;
  /** As in Config. Only entries of old clusters need it. */
  readonly maxLearners?: number;
  /** Called while files are read, with the work done so far and in total. */
  readonly onProgress?: (what: string, done: number, total: number) => void;
}

/** The member can continue from here. */
export interface EtcdMember extends WalMetadata {
  /** The database to read. */
  readonly database: string;
  /** The size of all pages that are in use. Its content can take much less, because pages are not full. */
  readonly usedBytes: number;
  readonly rows: number;
  /** The last entry that the database contains. */
  readonly applied: LogPoint;
  readonly log: InspectedLog;
  /** The cluster after the entry `applied`. */
  readonly cluster: Cluster;
  /** The cluster after all committed entries. Its downgrade is that of the database. */
  readonly committed: Cluster;
  /** The other members, including those whose addition or removal may not be committed. */
  readonly peers: readonly ClusterMember[];
  /** Whether etcd 3.4 or older has written the database. Those versions store an index without its term. */
  readonly isOldDatabase: boolean;
  /** The entries after `applied`, without those that change only keys and leases. */
  readonly later: readonly Entry[];
  readonly listed: KnownCluster;
  readonly isAuthEnabled: boolean;
  /** Also true if only the log has enabled authentication so far. */
  readonly mayNeedLogins: boolean;
  /** Why Quorate cannot continue as this member. Empty if it can. */
  readonly obstacles: readonly string[];
}

/** The member cannot be adopted, and its data cannot be examined further. The message says what to do. */
export class ObstacleError extends Error {
  override readonly name = "ObstacleError";
}

/** etcd 3.4 does not store its index after each kind of entry, but always after a put. */
const RUN_ETCD_AGAIN = "start this etcd again, wait until it has caught up, put a key, and stop it with SIGTERM";
const REPLACE = "replace this member (etcdctl member remove ID, then etcdctl member add NAME)";

/** From this version of the cluster on, etcd reads the members from the database. */
const MEMBERS_IN_DATABASE = "3.7.0";
/** From this one on, the database lists the right members, unless the cluster is old. */
const MEMBERS_ALSO_IN_DATABASE = "3.6.0";

/** Rejects with ObstacleError. */
export async function readEtcdMember(place: DataDirs, deps: EtcdReaderDeps): Promise<EtcdMember> {
  const found = await findEtcdData(deps.disk, place);
  const snapDir = `${place.dataDir}/member/snap`;
  if (found?.database === undefined) throw new ObstacleError(await whyNoEtcd(place, found?.log === "etcd", deps.disk));
  await refuseInUse(place, deps);
  const main = await readHead(deps.disk, found.database.path);
  const snapshot = await newestSnapshot(deps.disk, place.walDir, snapDir);
  const database = snapshot && snapshot.index > main.index ? await readReceived(deps.disk, main, snapshot) : main;
  const isListed = isAtLeast(database.version, MEMBERS_IN_DATABASE);
  const from = isListed ? undefined : snapshot;
  const after = isListed ? database.index : (from?.index ?? 0);
  const { content, log, applied } = await readLog(place, deps, database, after);
  const known = isListed ? database.listed : clusterBefore(from, content.index.first, database);
  if (known === undefined) {
    throw new ObstacleError(
      `no snapshot file in ${snapDir} fits the log, which begins at entry ${content.index.first}, so the members of the ` +
        `cluster are not known. etcd cannot start on this directory either: ${REPLACE}`,
    );
  }
  const before = known === database.listed ? applied.index : (from?.index ?? 0);
  const obstacles: string[] = [];
  const clusterAt = (last: number): Cluster => {
    const entries = content.entries.filter(({ index }) => index > before && index <= last);
    return supportedCluster({ ...known, downgrade: database.downgrade }, entries, deps.maxLearners);
  };
  const cluster = clusterAt(applied.index);
  // The version may rise in committed entries that the database does not have yet.
  const commit = Math.max(applied.index, content.hardState.commit);
  const committed = clusterAt(commit);
  const later = content.entries.filter(({ index }) => index > applied.index);
  const added = membersAfter(cluster, later, Number.MAX_SAFE_INTEGER)
    .members()
    .filter(({ id }) => committed.member(id) === undefined);
  const { nodeID, clusterID } = content.metadata;
  if (cluster.isRemoved(nodeID)) {
    obstacles.push(`member ${hexId(nodeID)} was removed from its cluster: add a new member instead`);
  }
  const v2Keys = v2KeysAfter(from?.data, content.entries, commit);
  if (v2Keys.length > 0) {
    obstacles.push(
      `${place.dataDir} has keys of the v2 API, which Quorate does not serve: delete them first, while this etcd runs. They are ` +
        `${v2KeysText(v2Keys)}. If they no longer exist, let this etcd write a snapshot: start it once with --snapshot-count=1`,
    );
  }
  const unknown = later.find(stopsMember);
  if (unknown !== undefined) {
    obstacles.push(
      `the database does not have entry ${unknown.index} of the log yet, which this version of Quorate cannot apply: ` +
        RUN_ETCD_AGAIN,
    );
  }
  return {
    nodeID,
    clusterID,
    database: database.path,
    ...(await measure(database.path, deps)),
    applied,
    log,
    cluster,
    committed,
    peers: [...committed.members(), ...added].filter(({ id }) => id !== nodeID),
    isOldDatabase: database.index > 0 && database.term === 0,
    later,
    listed: database.listed,
    isAuthEnabled: database.isAuthEnabled,
    mayNeedLogins: database.isAuthEnabled || later.some(enablesAuth),
    obstacles,
  };
}

function enablesAuth(entry: Entry): boolean {
  return requestOf(entry).authEnable !== undefined;
}

function stopsMember({ type, data }: Entry): boolean {
  const command = type === ENTRY_NORMAL ? decodeCommand(data) : undefined;
  if (command?.kind !== "command") return command?.kind === "unknown";
  const change = command.request.authUserAdd ?? command.request.authUserChangePassword;
  return change !== undefined && isUnhashed(change);
}

async function whyNoEtcd({ dataDir, walDir }: DataDirs, isLogOfEtcd: boolean, disk: Disk): Promise<string> {
  if ((await disk.list(`${dataDir}/member`)).includes("state")) {
    return `${dataDir} is a data directory of Quorate already: start the member`;
  }
  if (!isLogOfEtcd) return `${dataDir} is not the data directory of an etcd: there is no member/snap/db with data`;
  return `the log in ${walDir} is from an etcd, but ${dataDir} has no member/snap/db: set the --data-dir of that etcd`;
}

/** etcd locks its files while it runs. */
async function refuseInUse({ dataDir, walDir }: DataDirs, { disk, usage }: EtcdReaderDeps): Promise<void> {
  const segments = await logFilesIn(disk, walDir);
  const files = [`${dataDir}/member/snap/db`, ...segments.map((name) => `${walDir}/${name}`)];
  const locked = await usage.lockedAmong(files);
  if (locked === undefined) return;
  const who = locked.pid === undefined ? "a process" : `process ${locked.pid}`;
  throw new ObstacleError(`an etcd runs on ${dataDir} (${who} holds ${locked.path}): stop it first`);
}

/** Throws ObstacleError if an etcd runs on the directory, or has changed the database since the member was read. */
export async function refuseChanged(member: EtcdMember, place: DataDirs, deps: EtcdReaderDeps): Promise<void> {
  await refuseInUse(place, deps);
  if ((await readHead(deps.disk, member.database)).index === member.applied.index) return;
  throw new ObstacleError(
    `an etcd ran on ${place.dataDir} while its data was read: stop it, and start this member again`,
  );
}

type DatabaseHead = Awaited<ReturnType<typeof readHead>>;

/** `term` is 0 if the database does not contain it. */
async function readHead(disk: Disk, path: string) {
  return await withDatabase(disk, path, async (file) => {
    const bolt = await openBolt(file);
    const number = (value: Buffer | undefined): number => (value === undefined ? 0 : decodeUint64(value));
    const version = (await bolt.get("cluster", CLUSTER_VERSION))?.toString("latin1");
    const members = await bolt.range("members", "", undefined, MOST_MEMBERS);
    const removed = await bolt.range("members_removed", "", undefined, MOST_MEMBERS);
    return {
      path,
      index: number(await bolt.get("meta", CONSISTENT_INDEX)),
      term: number(await bolt.get("meta", TERM)),
      version,
      downgrade: (await bolt.get("cluster", DOWNGRADE))?.toString("utf8"),
      isAuthEnabled: (await bolt.get("auth", AUTH_ENABLED))?.[0] === 1,
      listed: {
        members: members.map(([, value]) => parseMemberJson(value.toString("utf8"))),
        removed: removed.map(([key]) => parseMemberKey(key)),
        version,
      },
    };
  });
}

const MOST_MEMBERS = 100_000;

/** Opens the database for `read`. A damaged one is an obstacle. */
export async function withDatabase<T>(disk: Disk, path: string, read: (file: DiskFile) => Promise<T>): Promise<T> {
  const file = await disk.open(path);
  if (file === undefined) throw new ObstacleError(`there is no ${path}`);
  try {
    return await read(file);
  } catch (error) {
    if (!(error instanceof BoltError)) throw error;
    throw new ObstacleError(`${path} is damaged: ${error.message}. etcd cannot use it either: ${REPLACE}`);
  } finally {
    await file.close();
  }
}

/** If etcd was killed after it had received a snapshot, the database of that snapshot is not in its place yet. */
async function readReceived(disk: Disk, main: DatabaseHead, snapshot: LogPoint): Promise<DatabaseHead> {
  const [snapDir, name] = [posix.dirname(main.path), `${hex16(snapshot.index)}.snap.db`];
  const path = posix.join(snapDir, name);
  if ((await disk.list(snapDir)).includes(name)) return await readHead(disk, path);
  throw new ObstacleError(
    `${main.path} is at entry ${main.index}, but the newest snapshot is at entry ${snapshot.index}, and its database ` +
      `${path} is missing. etcd cannot start on this directory either: ${REPLACE}`,
  );
}

/** Also returns the last entry in the database, which must be in the log. */
async function readLog({ walDir }: DataDirs, { disk, onProgress }: EtcdReaderDeps, head: DatabaseHead, after: number) {
  const look = await lookAtWal(disk, walDir, after, {
    isKept: (entry) => !isKeyValueEntry(entry),
    onProgress: (done, total) => onProgress?.("reading the log", done, total),
  });
  if (look?.damage !== undefined) throw new ObstacleError(look.damage.message);
  const log = look && logOf(look);
  if (look?.content === undefined || log === undefined) {
    throw new ObstacleError(`there is no log of an etcd in ${walDir}: set the --wal-dir of that etcd`);
  }
  const { content, tornBytes } = look;
  const applied = { index: head.index, term: head.term || (content.index.termAt(head.index) ?? 0) };
  const mismatch = mismatchOf(content.index, applied, tornBytes);
  if (mismatch === undefined) return { content, log, applied };
  const advice = mismatch.isStoreLost
    ? `set the --wal-dir of this etcd, or ${RUN_ETCD_AGAIN}`
    : `set the --wal-dir of this etcd. If this is its log, a crash of the machine has destroyed its end: ${REPLACE}`;
  throw new ObstacleError(
    `${head.path} is at entry ${head.index}, and the log in ${resolve(walDir)} does not belong to it: ${mismatch.what}. ` +
      `What to do: ${advice}`,
  );
}

/** Returns the members at the snapshot, or before the first entry of the log. */
function clusterBefore(snapshot: EtcdSnapshot | undefined, firstIndex: number, database: DatabaseHead) {
  if (snapshot !== undefined && firstIndex <= snapshot.index + 1) return clusterOfSnapshot(snapshot);
  if (firstIndex === 1) return NO_CLUSTER;
  return isAtLeast(database.version, MEMBERS_ALSO_IN_DATABASE) ? database.listed : undefined;
}

/** Returns the cluster after `entries`. Throws ObstacleError if this version does not support the version of the cluster. */
function supportedCluster(known: KnownCluster, entries: Entry[], maxLearners = Number.MAX_SAFE_INTEGER): Cluster {
  try {
    const cluster = clusterAfter(known, entries, maxLearners);
    const { version } = cluster;
    if (version === undefined || compareVersions(version, NEWEST_ETCD_VERSION) <= 0) return cluster;
    throw new ObstacleError(
      `the cluster has version ${version}, and this version of Quorate supports clusters up to ${NEWEST_ETCD_VERSION}: ` +
        "use a newer one",
    );
  } catch (error) {
    if (!(error instanceof UnknownCommandError)) throw error;
    throw new ObstacleError(`this version of Quorate does not support ${error.what}: use a newer one`);
  }
}

function isAtLeast(version: string | undefined, least: string): boolean {
  return version !== undefined && compareVersions(version, least) >= 0;
}

/** Checks all pages of the database. */
async function measure(path: string, { disk, onProgress }: EtcdReaderDeps) {
  return await withDatabase(disk, path, async (file) => {
    const databaseBytes = await file.size();
    let pages = 0;
    const checked = await checkBolt(file, () => {
      pages++;
      if (pages % PAGES_BETWEEN_REPORTS === 0) onProgress?.("checking the database", pages * PAGE_BYTES, databaseBytes);
    });
    const usedBytes = (checked.pages - checked.freePages) * checked.pageBytes;
    assert(usedBytes >= 0, "a database with more free pages than pages");
    return { usedBytes, rows: [...checked.rows.values()].reduce((sum, count) => sum + count, 0) };
  });
}

const PAGE_BYTES = 4096;
const PAGES_BETWEEN_REPORTS = 1_000;
