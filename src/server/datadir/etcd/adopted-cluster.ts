/**
 * The members of a cluster of etcd according to the data of one member.
 *
 * etcd 3.5 takes the members from its newest snapshot file and from the entries after it. It also stores them in the
 * database, where a member that was promoted can still be a learner, and a member that was removed can still be present.
 * etcd 3.7 takes them from the database.
 */

import { type ConfState, ENTRY_NORMAL, type Entry } from "../../../../raft/types.ts";
import type { Backend } from "../../../../storage/backend.ts";
import { CLUSTER_VERSION, CONF_STATE, DOWNGRADE, memberKey, REMOVED_MEMBER } from "../../../../storage/schema.ts";
import { scratchStore } from "../../../../storage/store/memory-store.ts";
import { confStateJson, memberJson, parseMemberJson } from "../../../../storage/stored-json.ts";
import type { ClusterState } from "../../state/cluster.ts";
import { decodeCommand } from "../../state/entry.ts";
import type { Cluster, ClusterMember } from "../../state/machine.ts";
import { applyConfChange, scratchCluster } from "../start/members-ahead.ts";
import { rowsBesideKeys } from "../start/restored-machine.ts";
import type { EtcdSnapshot } from "./etcd-snap-files.ts";
import { parseV2Store } from "./v2-store.ts";

/** The members at one entry of the log. */
export interface KnownCluster {
  readonly members: readonly ClusterMember[];
  readonly removed: readonly bigint[];
  readonly version: string | undefined;
  /** The downgrade in progress as JSON. */
  readonly downgrade?: string | undefined;
}

type SnapshotMembers = Pick<EtcdSnapshot, "data" | "confState">;

export const NO_CLUSTER: KnownCluster = { members: [], removed: [], version: undefined };

/** The voters and learners of Raft count, because the list of members in the file can differ from them. */
export function clusterOfSnapshot({ data, confState }: SnapshotMembers): KnownCluster {
  const { members, removed, version } = parseV2Store(data);
  const present = members.filter(({ id }) => confState.voters.includes(id) || confState.learners.includes(id));
  const gone = members.filter((member) => !present.includes(member)).map(({ id }) => id);
  return {
    members: present.map((member) => ({
      ...member,
      role: confState.learners.includes(member.id) ? "learner" : "voter",
    })),
    removed: [...new Set([...removed, ...gone])],
    version,
  };
}

/**
 * Returns the cluster after `entries`, which follow the known one. Throws UnknownCommandError if this version does not
 * support the version of the cluster.
 */
export function clusterAfter(known: KnownCluster, entries: readonly Entry[], maxLearners: number): Cluster {
  const backend = scratchStore();
  if (known.version !== undefined) backend.put("cluster", CLUSTER_VERSION, Buffer.from(known.version));
  if (known.downgrade !== undefined) backend.put("cluster", DOWNGRADE, Buffer.from(known.downgrade));
  const cluster = scratchCluster(known.members, known.removed, maxLearners, backend);
  for (const { type, data } of entries) (type === ENTRY_NORMAL ? applyCommand : applyConfChange)(cluster, data);
  return cluster;
}

function applyCommand(cluster: ClusterState, data: Uint8Array): void {
  const command = decodeCommand(data);
  if (command.kind !== "command") return;
  const { clusterMemberAttrSet, clusterVersionSet } = command.request;
  if (clusterVersionSet !== undefined) cluster.setVersion(clusterVersionSet.ver);
  if (clusterMemberAttrSet?.memberAttributes !== undefined) {
    const { name, clientUrls } = clusterMemberAttrSet.memberAttributes;
    cluster.setAttributes(clusterMemberAttrSet.memberID, name, clientUrls);
  }
}

export function storeCluster(backend: Backend, cluster: Cluster, stored: readonly ClusterMember[]): void {
  for (const { id } of stored) backend.delete("members", memberKey(id));
  const members = cluster.members();
  for (const member of members) backend.put("members", memberKey(member.id), Buffer.from(memberJson(member)));
  for (const id of cluster.removed()) backend.put("members_removed", memberKey(id), REMOVED_MEMBER);
  if (cluster.version !== undefined) backend.put("cluster", CLUSTER_VERSION, Buffer.from(cluster.version));
  backend.put("meta", CONF_STATE, Buffer.from(confStateJson(confStateOf(members))));
}

/**
 * Corrects the members in a store that was copied from the database of a leader, if they are not those of the leader's
 * snapshot. This happens with an etcd 3.5.
 */
export async function correctMembers(backend: Backend, { data, confState }: SnapshotMembers): Promise<void> {
  const { members = [] } = await rowsBesideKeys(backend);
  const listed = members.map(([, value]) => parseMemberJson(Buffer.from(value).toString("utf8")));
  const { voters, learners } = confStateOf(listed);
  const sorted = (ids: readonly bigint[]): string => ids.toSorted().join();
  const isRight = sorted(voters) === sorted(confState.voters) && sorted(learners) === sorted(confState.learners);
  if (isRight || data === "") return;
  const known = clusterOfSnapshot({ data, confState });
  storeCluster(backend, clusterAfter(known, [], Number.MAX_SAFE_INTEGER), listed);
  await backend.flush();
}

export function confStateOf(members: readonly ClusterMember[]): ConfState {
  return {
    voters: members.filter(({ role }) => role === "voter").map(({ id }) => id),
    learners: members.filter(({ role }) => role !== "voter").map(({ id }) => id),
  };
}
