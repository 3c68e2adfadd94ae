/** What a member does when it meets the cluster to which its replicas were promoted. ../sites/README.md has the reasons. */
import { hexId } from "../../../api/ids.ts";
import { asTimeline, type Timeline } from "../../datadir/timeline/timeline-file.ts";
import type { Identity } from "../inspect.ts";
import type { Presence } from "../joining/messages.ts";
import { isAt, runningMembers } from "../joining/presences.ts";
import type { Action, Follow, Retire, Situation } from "./actions.ts";
import { fromPeers } from "./which-peer-heals.ts";

interface Own extends Pick<Identity, "historyId" | "promotion"> {
  /** Undefined unless its own data names it as a replica. */
  readonly replicaId: string | undefined;
  readonly urls: readonly string[];
}

/** `member` must have answered at an address from the own member list. A copy of the cluster at other addresses is no successor. */
export function afterMeeting(own: Own, member: Presence): Follow | Retire | undefined {
  const { name, view } = member;
  const successor = asTimeline(view?.promotion);
  // Without a leader, the successor can neither serve the clients nor give its state.
  if (view?.leaderId === undefined || successor === undefined) return undefined;
  if (!isSupersededBy(own, successor)) return undefined;
  if (!view.records.some((record) => record.id === own.replicaId && isAt(record, own.urls))) {
    return {
      kind: "retire",
      split: successor.supersedes?.[0] === own.historyId ? successor.split : undefined,
      reason: `its replicas were promoted, and ${name} has the new timeline ${successor.id}`,
    };
  }
  return { kind: "follow", successor, member };
}

export function isSupersededBy({ historyId, promotion }: Identity, other: Timeline): boolean {
  const { id, supersedes = [] } = other;
  if (historyId !== undefined && supersedes.includes(historyId)) return true;
  if (promotion?.supersedes === undefined || promotion.supersedes.includes(id)) return false;
  const isRival = promotion.supersedes.some((former) => supersedes.includes(former));
  return isRival && outranks(other, promotion);
}

/**
 * Of two failovers from one timeline, the one that began with the higher revision stays, so that the revision of the other's clients
 * does not fall. Otherwise the later one stays. Both sides compare the same recorded values, so they agree even if a clock was wrong.
 */
function outranks(one: Timeline, other: Timeline): boolean {
  const lead = one.split && other.split ? one.split.raisedTo - other.split.raisedTo : 0;
  return lead === 0 ? `${one.since} ${one.id}` > `${other.since} ${other.id}` : lead > 0;
}

export function withSuccessor(situation: Situation): Action | undefined {
  const { config, finding, join } = situation;
  if (finding.kind === "damaged" && finding.isFollowing) return fetchOrReopen(situation);
  const { historyId, promotion, ids, members = [] } = finding;
  const own = { historyId, promotion, urls: config.advertisePeerUrls };
  const known = finding.kind === "intact" ? [...members, ...finding.latestMembers] : members;
  const running = runningMembers(join?.answers);
  const listed = running.filter(({ url }) => known.some(({ peerURLs }) => peerURLs.includes(url)));
  if (finding.kind === "intact") {
    const isReplica = known.some((each) => each.id === finding.ids.nodeID && each.role === "replica");
    const replicaId = isReplica ? hexId(finding.ids.nodeID) : undefined;
    return listed.flatMap((member) => afterMeeting({ ...own, replicaId }, member) ?? [])[0];
  }
  // Damaged data heals from its own timeline if it can. It may have no member list, as after a crash while it was being replaced.
  if (running.some(({ view }) => view.historyId === historyId && view.leaderId !== undefined)) return undefined;
  const actions = (known.length > 0 ? listed : running).map((member) => {
    const record = member.view.records.find(({ id, name }) => (ids ? id === hexId(ids.nodeID) : name === config.name));
    return afterMeeting({ ...own, replicaId: record?.id }, member);
  });
  return actions.find((action) => action?.kind === "follow");
}

/** If the promoted member is lost before its state has arrived, this replica may have the last copy, and must run with it again. */
function fetchOrReopen(situation: Situation): Action {
  const action = fromPeers(situation);
  if (action.kind === "fetch" && action.witnesses.length > 0) return action;
  return { kind: "reopen", reason: "no member of the promoted cluster answers" };
}
