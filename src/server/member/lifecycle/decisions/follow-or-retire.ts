/** What a member does when it meets the cluster to which its replicas were promoted. ../sites/README.md has the reasons. */
import { hexId } from "../../../../api/ids.ts";
import { TERM_LEAP } from "../../../datadir/recovery/force-new-cluster.ts";
import { asTimeline, type Timeline } from "../../../datadir/timeline/timeline-file.ts";
import type { Identity } from "../inspect.ts";
import type { Presence, View } from "../joining/messages.ts";
import { isAt, runningMembers } from "../joining/presences.ts";
import type { Action, Follow, Retire, Situation } from "./actions.ts";
import { fromPeers } from "./which-peer-heals.ts";

interface Own extends Pick<Identity, "historyId" | "promotion"> {
  /** Undefined unless its own data names it as a replica. */
  readonly replicaId: string | undefined;
  readonly urls: readonly string[];
}

/**
 * `member` must have answered at an address from the own member list. A copy of the cluster at other addresses is no successor.
 * `known` are the views of this member and of its peers.
 */
export function afterMeeting(own: Own, member: Presence, known: readonly View[] = []): Follow | Retire | undefined {
  const { name, view } = member;
  const successor = asTimeline(view?.promotion);
  // Without a leader, the successor can neither serve the clients nor give its state.
  if (view?.leaderId === undefined || successor === undefined || !isSupersededBy(own, successor)) return undefined;
  const cluster = known.filter(({ historyId }) => historyId === own.historyId);
  if (cluster.some((each) => hasOutlived(each, successor))) return undefined;
  if (!view.records.some((record) => record.id === own.replicaId && isAt(record, own.urls))) {
    return {
      kind: "retire",
      split: successor.supersedes?.[0] === own.historyId ? successor.split : undefined,
      reason: `its replicas were promoted, and ${name} has the new timeline ${successor.id}`,
    };
  }
  const isHealthy = cluster.some(({ leaderId }) => leaderId !== undefined);
  return isHealthy && successor.lostInTerms !== undefined ? undefined : { kind: "follow", successor, member };
}

/** A promoted member gives way to the cluster that the operator has wrongly declared lost. */
export function afterMistake(failover: Timeline | undefined, { name, view }: Presence): Retire | undefined {
  if (failover === undefined || view?.leaderId === undefined || !hasOutlived(view, failover)) return undefined;
  const { supersedes, split } = failover;
  // After an election, the former cluster may have replaced the last entries that the promoted replica had.
  const isShared = split !== undefined && supersedes?.[0] === view.historyId && view.lastTerm === split.term;
  return {
    kind: "retire",
    split: isShared ? { ...split, isGivenUp: true } : undefined,
    reason: `it was promoted, but the former cluster has never stopped, as ${name} shows`,
  };
}

/** Whether the cluster of this voter has run without a break since the failover took it for lost. Terms need no clock. */
function hasOutlived(view: View, failover: Timeline): boolean {
  const { historyId = "", ledSinceTerm } = view;
  const { supersedes = [], lostInTerms } = failover;
  const earlier = asTimeline(view.promotion);
  if (ledSinceTerm === undefined || lostInTerms === undefined) return false;
  if (supersedes.includes(historyId)) {
    const place = supersedes.indexOf(historyId);
    const term = lostInTerms[place] ?? 0;
    // A site that was rolled back to older disks has early terms too, but its log ends before that of the promoted replica.
    const index = (place === 0 ? failover.split?.index : undefined) ?? 0;
    return ledSinceTerm <= term && (view.lastTerm > term || (view.lastTerm === term && view.lastIndex >= index));
  }
  // The failover knows no term of an earlier rival. So the rival must have run since its own first election.
  const termBefore = earlier?.lostInTerms?.[0] ?? earlier?.split?.term;
  if (termBefore === undefined || !isSupersededBy({ historyId, promotion: earlier }, failover)) return false;
  return ledSinceTerm <= termBefore + TERM_LEAP + 1;
}

/** Of two failovers from one timeline, the later one counts. Both sides compare the same texts, so they agree even if a clock was wrong. */
export function isSupersededBy({ historyId, promotion }: Identity, { id, since, supersedes = [] }: Timeline): boolean {
  if (historyId !== undefined && supersedes.includes(historyId)) return true;
  if (promotion?.supersedes === undefined || promotion.supersedes.includes(id)) return false;
  const isRival = promotion.supersedes.some((former) => supersedes.includes(former));
  return isRival && `${since} ${id}` > `${promotion.since} ${promotion.id}`;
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
    const views = running.map(({ view }) => view);
    const [givingWay] = running.flatMap((member) => afterMistake(promotion, member) ?? []);
    return givingWay ?? listed.flatMap((member) => afterMeeting({ ...own, replicaId }, member, views) ?? [])[0];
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
