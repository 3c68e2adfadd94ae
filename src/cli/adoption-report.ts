/** `quorate adopt --check`: what `--adopt-etcd` would continue with, and what prevents it. */
import { nodeDiskUsage } from "../../storage/disk/disk-usage.ts";
import { lockHolder } from "../../storage/disk/node-lock.ts";
import { hexId } from "../api/ids.ts";
import { type AdoptableMember, checkAdoption } from "../datadir/etcd/adoption-check.ts";
import type { DataDirs } from "../datadir/state-files.ts";
import { createProgress } from "../platform/logging/progress.ts";
import { type ClusterAccess, differingMembers, hashesOfCluster, type KeyHash } from "./cluster-hashes.ts";
import { hashOfKeys } from "./row-summary.ts";
import { readStored } from "./stored-data.ts";
import type { SubcommandDeps } from "./subcommand.ts";

/** Resolves with true if nothing prevents the adoption. With `access`, also compares the data of the members. */
export async function reportAdoption(
  place: DataDirs,
  access: ClusterAccess | undefined,
  deps: SubcommandDeps,
): Promise<boolean> {
  const progress = createProgress(deps.err, deps.now);
  const { found, obstacles } = await checkAdoption(place, {
    disk: deps.readOnlyDisk,
    usage: nodeDiskUsage,
    lockHolder,
    onProgress: (what, done, total) => progress.at(what, done, total),
  });
  const compared = access === undefined ? undefined : await compare(place, access, found, deps);
  const all = [...(compared?.obstacles ?? []), ...obstacles];
  const lines = [...(compared?.lines ?? []), ...(found === undefined ? [] : describe(place, found))];
  if (all.length === 0)
    lines.push(
      "Nothing prevents the adoption: start Quorate with the flags of this etcd and --adopt-etcd.",
      "The start also checks the memory, its addresses and, with users, the versions of the other members.",
    );
  else lines.push("This prevents the adoption:", ...all.map((obstacle) => `- ${obstacle}`));
  deps.out(`${lines.join("\n")}\n`);
  return all.length === 0;
}

function describe({ dataDir }: DataDirs, found: AdoptableMember): string[] {
  const { nodeID, clusterID, applied, log, cluster, revision, keys } = found;
  const mib = (bytes: number): string => `${Math.ceil(bytes / 2 ** 20)} MiB`;
  const members = cluster.members().map(({ id, name }) => name || hexId(id));
  return [
    `${dataDir}: member ${hexId(nodeID)} of cluster ${hexId(clusterID)}`,
    `  cluster    version ${cluster.version ?? "not decided"}, members ${members.join(", ")}`,
    `  database   entry ${applied.index} of term ${applied.term}, revision ${revision}, ${keys} keys`,
    `  log        up to entry ${log.lastIndex} of term ${log.lastTerm}`,
    `  users      authentication is ${found.isAuthEnabled ? "enabled" : "disabled"}`,
    `  disk       ${mib(found.neededBytes)} are needed, ${mib(found.freeBytes)} are free`,
  ];
}

/** Includes the stopped member if its directory can be read. */
async function compare(
  place: DataDirs,
  access: ClusterAccess,
  found: AdoptableMember | undefined,
  deps: SubcommandDeps,
): Promise<{ readonly lines: readonly string[]; readonly obstacles: readonly string[] }> {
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
  return { lines, obstacles };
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
