/** What a member does when it meets the cluster to which its replicas were promoted. ../sites/README.md has the reasons. */
import { hexId } from "../../../api/ids.ts";
import { asHistory } from "../../../datadir/history/history-file.ts";
import type { Presence } from "../joining/messages.ts";
import { isAt, runningMembers } from "../joining/presences.ts";
import type { Follow, Retire, Situation } from "./actions.ts";

interface Own {
  readonly historyId: string | undefined;
  /** Undefined unless its own data names it as a replica. */
  readonly replicaId: string | undefined;
}

/** `member` must have answered at an address from the own member list. A copy of the cluster at other addresses is no successor. */
export function afterMeeting({ historyId, replicaId }: Own, member: Presence): Follow | Retire | undefined {
  const { name, view } = member;
  const successor = asHistory(view?.promotion);
  if (view === undefined || historyId === undefined || !successor?.supersedes?.includes(historyId)) return undefined;
  if (!view.records.some(({ id }) => id === replicaId)) {
    return { kind: "retire", reason: `its replicas were promoted, and ${name} has the new history ${successor.id}` };
  }
  // Without a leader, the successor could give no state for the one that moves aside.
  return view.leaderId === undefined ? undefined : { kind: "follow", successor, member };
}

export function withSuccessor({ config, finding, join }: Situation): Follow | Retire | undefined {
  const { historyId, ids, members = [] } = finding;
  const running = runningMembers(join?.answers);
  if (finding.kind === "intact") {
    const known = [...members, ...finding.latestMembers];
    const isReplica = known.some((each) => each.id === finding.ids.nodeID && each.isReplica);
    const own = { historyId, replicaId: isReplica ? hexId(finding.ids.nodeID) : undefined };
    const listed = running.filter(({ url }) => known.some(({ peerURLs }) => peerURLs.includes(url)));
    return listed.flatMap((member) => afterMeeting(own, member) ?? [])[0];
  }
  // Damaged data may have no member list, as after a crash in the action `follow`. It heals from its own history if it can.
  if (running.some(({ view }) => view.historyId === historyId && view.leaderId !== undefined)) return undefined;
  const actions = running.map((member) => {
    const record = member.view.records.find((each) =>
      ids ? each.id === hexId(ids.nodeID) : each.name === config.name && isAt(each, config.advertisePeerUrls),
    );
    return afterMeeting({ historyId, replicaId: record?.id }, member);
  });
  return actions.find((action) => action?.kind === "follow");
}
