/** `quorate adopt --check`: what `--adopt-etcd` would continue with, what prevents it, and what it changes. */
import { nodeDiskUsage } from "../../../../storage/disk/disk-usage.ts";
import { lockHolder } from "../../../../storage/disk/node-lock.ts";
import { hexId } from "../../../api/ids.ts";
import { createProgress } from "../../../platform/logging/progress.ts";
import { type AdoptableMember, checkAdoption } from "../../../server/datadir/etcd/adoption-check.ts";
import { CLIENTS_WITHOUT_LOGIN } from "../../../server/datadir/etcd/member-list-login.ts";
import { oldEtcdIn } from "../../../server/datadir/etcd/peer-check.ts";
import type { DataDirs } from "../../../server/datadir/files/state-files.ts";
import type { JoinDeps } from "../../../server/datadir/start/join.ts";
import { readStored } from "../data/stored-data.ts";
import type { SubcommandDeps } from "../deps.ts";
import { hashOfKeys } from "../repair/row-summary.ts";
import { type ClusterAccess, differingMembers, hashesOfCluster, type KeyHash } from "./cluster-hashes.ts";

/** Resolves with true if nothing prevents the adoption. With `access`, also compares the data of the members. */
export async function reportAdoption(
  place: DataDirs,
  access: ClusterAccess | undefined,
  askPeer: JoinDeps["askPeer"],
  deps: SubcommandDeps,
): Promise<boolean> {
  const progress = createProgress(deps.err, deps.now);
  const { found, obstacles } = await checkAdoption(place, {
    disk: deps.readOnlyDisk,
    usage: nodeDiskUsage,
    lockHolder,
    askPeer,
    onProgress: (what, done, total) => progress.at(what, done, total),
  });
  const compared = access === undefined ? undefined : await compare(place, access, found, deps);
  const all = [...(compared?.obstacles ?? []), ...obstacles];
  const lines = [...(compared?.lines ?? []), ...(found === undefined ? [] : describe(place, found))];
  const list = (title: string, items: readonly string[]) => lines.push(title, ...items.map((item) => `- ${item}`));
  if (found !== undefined) {
    list("Not checked:", unchecked(found, compared));
    // An obstacle may lead to an import, after which the same things stop working.
    list("This will stop working:", losses(place, found));
  }
  if (found === undefined || all.length > 0) list("This prevents the adoption:", all);
  else lines.push("Nothing prevents the adoption: start Quorate with the flags of this etcd and --adopt-etcd.");
  deps.out(`${lines.join("\n")}\n`);
  return all.length === 0;
}

function describe({ dataDir }: DataDirs, found: AdoptableMember): string[] {
  const { nodeID, clusterID, applied, log, committed: cluster, revision, keys } = found;
  const mib = (bytes: number): string => `${Math.ceil(bytes / 2 ** 20)} MiB`;
  const members = cluster.members().map(({ id, name }) => name || hexId(id));
  return [
    `${dataDir}: member ${hexId(nodeID)} of cluster ${hexId(clusterID)}`,
    `  cluster    version ${cluster.version ?? "not decided"}, members ${members.join(", ")}`,
    ...found.asked.answers.map(({ name, server }) => `  peer       ${name} reports version ${server}`),
    `  database   entry ${applied.index} of term ${applied.term}, revision ${revision}, ${keys} keys`,
    `  log        up to entry ${log.lastIndex} of term ${log.lastTerm}`,
    `  users      authentication is ${found.isAuthEnabled ? "enabled" : "disabled"}`,
    `  disk       ${mib(found.neededBytes)} are needed, ${mib(found.freeBytes)} are free`,
  ];
}

function unchecked({ peers, asked }: AdoptableMember, comparison: Comparison | undefined): string[] {
  const items = asked.failures.map((failure) => `the version of ${failure}`);
  if (items.some((item) => item.includes("https://"))) {
    items.push("peers with TLS answer only if --cacert, --cert and --key name this member's files for peers");
  }
  if (peers.length > 0 && (comparison?.compared ?? 0) <= peers.length) {
    const why = comparison
      ? `${comparison.compared} of ${peers.length + 1} hashes could be compared`
      : "add --endpoints";
    items.push(`whether all members have the same keys: ${why}`);
  }
  return [...items, "the flags, the memory and the addresses: the start checks them before it changes anything"];
}

function losses({ dataDir }: DataDirs, found: AdoptableMember): string[] {
  const items = [
    `backups that copy ${dataDir}/member/snap/db, which will contain no data: use etcdctl snapshot save`,
    "etcd's own etcdutl on this directory: use quorate defrag and quorate hashkv",
    "dashboards and alerts on metrics that only etcd has: see docs/compatibility.md",
  ];
  if (found.mayNeedLogins) items.push(CLIENTS_WITHOUT_LOGIN);
  if (!found.committed.isAtLeast(3, 6)) items.push("clients of the v2 API, if this etcd serves it (--enable-v2)");
  if (oldEtcdIn(found) !== undefined)
    items.push("etcd 3.4 on this data, even after quorate adopt --back: keep a backup");
  return items;
}

interface Comparison {
  readonly lines: readonly string[];
  readonly obstacles: readonly string[];
  /** The number of members whose hash was compared with that of another. */
  readonly compared: number;
}

/** Includes the stopped member if its directory can be read. */
async function compare(
  place: DataDirs,
  access: ClusterAccess,
  found: AdoptableMember | undefined,
  deps: SubcommandDeps,
): Promise<Comparison> {
  const latest = Number.MAX_SAFE_INTEGER;
  let cluster = await hashesOfCluster(access, found?.revision ?? latest);
  if (found !== undefined && found.clusterID !== cluster.clusterId) {
    throw new Error(
      `the endpoints belong to cluster ${hexId(cluster.clusterId)}, and ${place.dataDir} to ${hexId(found.clusterID)}`,
    );
  }
  // The members may have compacted the history up to the last revision of the directory.
  const isComparable = found !== undefined && cluster.hashes.length > 0;
  if (!isComparable) cluster = await hashesOfCluster(access, latest);
  const { revision, hashes, failures } = cluster;
  const all = isComparable ? [...hashes, await hashOfDirectory(place, revision, deps)] : hashes;
  const different = differingMembers(all);
  const lines = [`Hashes of all keys and their history at revision ${revision}:`];
  for (const { member, hash, compactRevision } of all) {
    const note = different.includes(member) ? "  DIFFERS" : "";
    lines.push(`  ${String(hash).padStart(10)}  ${member}, compacted up to ${Math.max(compactRevision, 0)}${note}`);
  }
  lines.push(...failures.map((failure) => `  no hash     ${failure}`));
  const obstacles = different.map(
    (member) =>
      `the data of ${member} differs from that of the other members: make a backup of each side, and replace the members with the wrong data first`,
  );
  const isAlone = ({ member, compactRevision }: KeyHash): boolean =>
    !all.some((other) => other.member !== member && other.compactRevision === compactRevision);
  const compared = all.filter((hash) => !isAlone(hash)).length;
  return { lines, obstacles, compared };
}

async function hashOfDirectory(place: DataDirs, revision: number, deps: SubcommandDeps): Promise<KeyHash> {
  const { dataDir, walDir } = place;
  const progress = createProgress(deps.err, deps.now);
  const { signal } = new AbortController();
  const stored = { disk: deps.readOnlyDisk, progress, signal };
  const { hash, compactRevision } = await readStored(dataDir, walDir, stored, ({ rows }) =>
    hashOfKeys(rows, revision, stored),
  );
  return { member: dataDir, hash, compactRevision };
}
