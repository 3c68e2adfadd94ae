/**
 * Whether a member stops serving, because another cluster runs at the addresses of its own. which-sibling-continues.ts decides between
 * members that were recovered from one source, and follow-or-retire.ts after a failover. These functions return the reason.
 */
import { isSameTimeline, isStrayBeside } from "../../recovery/plan.ts";
import { type Source, sourceText } from "../../recovery/source.ts";
import { type Answered, overlap } from "../../recovery/standing.ts";

export interface Own extends Source {
  readonly urls: readonly string[];
  /** False before the member is ready for its clients. */
  readonly hasServed: boolean;
  /** A recovery has begun its timeline, and no client has written since. */
  readonly isUnusedRecovery: boolean;
}

/**
 * Returns the addresses of the settings at which a rival may run, although the member list lacks them. A cluster that has grown without a
 * recovery has removed those members on purpose, so a backup that is tried on such a machine must not stop it.
 */
export function unlistedRivals(
  configured: readonly string[],
  members: readonly { readonly peerURLs: readonly string[] }[],
  isRecovered: boolean,
): string[] {
  if (members.length > 1 && !isRecovered) return [];
  return configured.filter((url) => !members.some(({ peerURLs }) => peerURLs.includes(url)));
}

/**
 * An operator has recovered `other` in place of this cluster, which has then come back. The recovery must have named this member,
 * so the disk of another cluster stops nothing. A drill does not answer, and a copy at another address is never asked.
 */
export function replacementBy(own: Own, other: Answered): string | undefined {
  const { name, timeline, revision, hasLeader, hasWrites } = other;
  if (!hasLeader || timeline.id === own.timeline?.id || !isNamedBy(own, other)) return undefined;
  if (own.extent === undefined || revision <= own.extent.revision || (own.hasServed && !hasWrites)) return undefined;
  return `${name} was recovered without this member, and serves timeline ${timeline.id} at the higher revision ${revision}`;
}

/** A forced member has replaced all members of its former timeline, also those that have changed their addresses since. */
function isNamedBy(own: Own, { timeline: { origin, recovery } }: Answered): boolean {
  const wasForcedOut = origin === "forced" && own.timeline !== undefined && recovery.sources[0] === own.timeline.id;
  return wasForcedOut || overlap(recovery.peers, own.urls);
}

/** This member is alone in its cluster, and its settings name `other`. So only this one member stops. */
export function strayingBeside(own: Own, other: Source): string | undefined {
  if (own.members?.length !== 1 || isSameTimeline(own, other)) return undefined;
  const isListed = other.members?.some(({ urls }) => overlap(urls, own.urls)) === true;
  if (own.isUnusedRecovery && !own.hasServed && isListed && other.hasLeader)
    return `it was recovered, but ${other.name} still serves in a cluster with a member at this peer URL. To use the recovered data, stop that cluster, and restart this member`;
  if (own.timeline?.origin !== "founded") return undefined;
  const { since, id, supersedes } = other.timeline ?? {};
  const isOlder = since !== undefined && `${since} ${id}` < `${own.timeline.since} ${own.timeline.id}`;
  // A foreign cluster has never listed this address, and a failover has taken it out of its member list.
  if (!(isOlder && (isListed || other.missesMembers)) && supersedes === undefined) return undefined;
  // A new member may have been started with a forgotten disk, which must not stop a member that serves.
  if (!other.hasLeader && (own.hasServed || !isStrayBeside(own, other))) return undefined;
  return `its data is a cluster of its own, but its settings name another cluster, where ${sourceText(other)}`;
}
