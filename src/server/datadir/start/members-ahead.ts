import { confChangesIn } from "../../../../raft/entry-list.ts";
import type { EntryList } from "../../../../raft/types.ts";
import { memberKey, REMOVED_MEMBER } from "../../../../storage/schema.ts";
import { scratchStore } from "../../../../storage/store/memory-store.ts";
import { memberJson } from "../../../../storage/stored-json.ts";
import { ClusterState } from "../../state/cluster.ts";
import { decodeConfChange } from "../../state/entry.ts";
import type { Cluster, ClusterMember } from "../../state/machine.ts";

/**
 * Returns the membership after `entries`, which follow the applied ones. Uses the same rules as the state machine, but
 * does not apply the entries.
 */
export function membersAfter(cluster: Cluster, entries: EntryList, maxLearners: number): Cluster {
  const ahead = scratchCluster(cluster.members(), cluster.removed(), maxLearners);
  for (const { data } of confChangesIn(entries)) applyConfChange(ahead, data);
  return ahead;
}

/** Returns a cluster whose changes are not stored. */
export function scratchCluster(
  members: readonly ClusterMember[],
  removed: readonly bigint[],
  maxLearners: number,
  backend = scratchStore(),
): ClusterState {
  return new ClusterState(
    backend,
    maxLearners,
    members.map((member) => [memberKey(member.id), Buffer.from(memberJson(member))] as const),
    removed.map((id) => [memberKey(id), REMOVED_MEMBER] as const),
  );
}

/** Ignores an invalid change, like the state machine. */
export function applyConfChange(cluster: ClusterState, data: Uint8Array): void {
  const change = decodeConfChange(data);
  const plan = change && cluster.plan(change);
  if (plan?.kind === "valid") cluster.perform(plan.change);
}

/** The membership from an entry of the log on. */
export interface MembershipFrom {
  readonly index: number;
  readonly cluster: Cluster;
}

/**
 * Returns all memberships that may be in force according to a log: the one before `entries`, and one after each change
 * in them. The member may not know yet which of the changes are committed.
 */
export function membershipsOf(cluster: Cluster, entries: EntryList, maxLearners: number): MembershipFrom[] {
  const changes = confChangesIn(entries);
  const starts = [0, ...changes.map(({ index }) => index)];
  return starts.map((index, count) => ({
    index,
    cluster: membersAfter(cluster, changes.slice(0, count), maxLearners),
  }));
}

/** Returns the memberships that may still be in force if the log is committed up to `commit`: at least one. */
export function notOutdated<M extends { readonly index: number }>(memberships: readonly M[], commit: number): M[] {
  return memberships.filter((_, place) => (memberships[place + 1]?.index ?? Number.POSITIVE_INFINITY) > commit);
}
