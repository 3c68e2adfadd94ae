import { ENTRY_CONF_CHANGE, type Entry } from "../../raft/types.ts";
import { memberKey, REMOVED_MEMBER } from "../../storage/schema.ts";
import { scratchStore } from "../../storage/store/memory-store.ts";
import { memberJson } from "../../storage/stored-json.ts";
import { ClusterState } from "../state/cluster.ts";
import { decodeConfChange } from "../state/entry.ts";
import type { Cluster } from "../state/machine.ts";

/**
 * Returns the membership after `entries`, which follow the applied ones. Uses the same rules as the state machine, but
 * does not apply the entries.
 */
export function membersAfter(cluster: Cluster, entries: readonly Entry[], maxLearners: number): Cluster {
  const ahead = new ClusterState(
    scratchStore(),
    maxLearners,
    cluster.members().map((member) => [memberKey(member.id), Buffer.from(memberJson(member))] as const),
    cluster.removed().map((id) => [memberKey(id), REMOVED_MEMBER] as const),
  );
  for (const { type, data } of entries) {
    const change = type === ENTRY_CONF_CHANGE ? decodeConfChange(data) : undefined;
    const plan = change && ahead.plan(change);
    if (plan?.kind === "valid") ahead.perform(plan.change);
  }
  return ahead;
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
export function membershipsOf(cluster: Cluster, entries: readonly Entry[], maxLearners: number): MembershipFrom[] {
  const changes = entries.filter(({ type }) => type === ENTRY_CONF_CHANGE);
  const after = (count: number): Cluster => membersAfter(cluster, changes.slice(0, count), maxLearners);
  return [
    { index: 0, cluster: after(0) },
    ...changes.map(({ index }, place) => ({ index, cluster: after(place + 1) })),
  ];
}

/**
 * Returns the memberships that may still be in force if all entries up to `commit` are committed. There is at least
 * one.
 */
export function notOutdated<M extends { readonly index: number }>(memberships: readonly M[], commit: number): M[] {
  return memberships.filter((_, place) => (memberships[place + 1]?.index ?? Number.POSITIVE_INFINITY) > commit);
}
