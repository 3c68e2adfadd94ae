/** Whether a member runs with its intact data. It does unless a rule objects, so it can start while all its peers are down. */

import { type MemberRecord, roleVersion } from "../../../../storage/stored-json.ts";
import { hexId } from "../../../api/ids.ts";
import { rollBackAdvice } from "../../archive/archived-end.ts";
import { HEAL_ADVICE } from "../../datadir/files/damaged-data.ts";
import type { Identity, Intact } from "../inspect.ts";
import { isAt, isSameCluster, presencesIn, twinRefusal } from "../joining/presences.ts";
import { conflictWith, type MemberList, type Survey } from "../survey.ts";
import { type Action, refuse, type Situation, waitFor } from "./actions.ts";
import { objectionOfRules, verdictIn } from "./recovery-actions.ts";

export function withData(situation: Situation, data: Intact): Action {
  const verdict = verdictIn(situation);
  const objection =
    refuseClone(situation, data) ??
    refuseSettingsOfOtherMember(situation, data) ??
    stopOutdatedOnlyVoter(situation, data) ??
    objectionOfRules(situation, verdict) ??
    holdReplacedTimeline(situation, data) ??
    holdRolledBackOnlyVoter(situation, data) ??
    listenBeforeLeadingAlone(situation, data);
  if (objection !== undefined) return objection;
  const { survey, archivedEnd, formerCluster } = situation;
  if (formerCluster !== undefined) return waitFor(formerCluster);
  // The cluster has grown without this member. Such members may be a majority of their old list, and must elect no leader.
  if (grownLists(survey, data).length > 0) return { kind: "run", isBehind: true };
  const run = { kind: "run", isBehind: archivedEnd !== undefined, archivedEnd } as const;
  return verdict.kind === "begin" ? { ...run, begins: verdict } : run;
}

/** Two processes with one member id could vote twice. A member also must not take the name of another one that runs. */
function refuseClone({ config, join }: Situation, data: Intact): Action | undefined {
  const hasNewName = config.name !== ownRecord(data)?.name;
  const original = presencesIn(join?.answers).find(({ view, name }) => {
    if (view === undefined || !isSameCluster(view, clusterOf(data))) return false;
    return view.memberId === hexId(data.ids.nodeID) || (hasNewName && name === config.name);
  });
  return original && refuse(twinRefusal(original));
}

/**
 * A member announces its name, and with --join its peer URL. If the name is new, and the name or the URL belongs to another member,
 * then the process has the configuration file or the disk of another machine. A member that keeps its name may take any address.
 */
export function refuseSettingsOfOtherMember({ config, survey }: Situation, data: Identity): Action | undefined {
  // The peers may know of a removal or a new name that this member has missed.
  const lists = survey.lists.filter((list) => conflictWith(data, list) === undefined);
  // A member that has crashed soon after its first start has not stored its own name yet.
  const own = [data, ...lists]
    .map(({ members }) => ownRecord({ ...data, members: members ?? [] }))
    .find((each) => each?.name);
  if (own === undefined || own.name === config.name) return undefined;
  const other = (lists.length > 0 ? lists : [data])
    .flatMap(({ members = [] }) => members.filter(({ id }) => id !== own.id))
    .find(({ name, peerURLs }) => name === config.name || isAt({ urls: peerURLs }, config.advertisePeerUrls));
  if (other === undefined) return undefined;
  return refuse(
    `the data in ${config.dataDir} belongs to ${own.name}, but the settings seem to be those of ${other.name || hexId(other.id)} at ` +
      `${other.peerURLs.join()}: start it with the settings of ${own.name}, or with its own disk. If the data is a copy, run \`quorate heal\` with ` +
      "these settings. To rename the member, choose a name and a peer URL that no other member has; nothing was changed",
  );
}

/** A cluster cannot grow without its only voter. If it has grown, this member's log once had that change, so its disk was rolled back. */
function stopOutdatedOnlyVoter({ config, mayHeal, survey }: Situation, data: Intact): Action | undefined {
  const grown = grownLists(survey, data);
  const peer = grown.find(({ lacksLog }) => lacksLog) ?? grown[0];
  if (!data.isOnlyVoter || peer === undefined) return undefined;
  const reason = `the data in ${config.dataDir} is an older copy: it has only one voter, but the cluster has grown, as ${peer.url} shows`;
  if (peer.lacksLog === undefined) return waitFor(reason);
  // The copy has taken writes since it was rolled back, and no other member has them.
  if (peer.lacksLog) return { kind: "run", isBehind: true, withdrawal: reason };
  if (mayHeal) return { kind: "distrust", reason };
  return refuse(`${reason}. Give this member its newest data back, or ${HEAL_ADVICE}; nothing was changed`);
}

/** The cluster was restored while this disk was away. Its clients have seen later writes and higher revisions than this data has. */
function holdReplacedTimeline({ config, join, succession }: Situation, { historyId }: Intact): Action | undefined {
  if (historyId === undefined || succession === undefined || succession.kind === "none") return undefined;
  // Peers that have also started unchecked are about to stop, so they prove nothing.
  const isLate = succession.kind === "replaced" && succession.isLate;
  const peers = presencesIn(join?.answers).filter(
    ({ phase, view }) => phase === "running" && view?.historyId === historyId,
  );
  // Without a leader, this member could be elected. So it must first compare its log with the archive.
  const isStillServed =
    !isLate && peers.some(({ view }) => succession.kind === "replaced" || view?.leaderId !== undefined);
  if (isStillServed) return undefined;
  if (succession.kind !== "replaced") return { kind: "checkSuccessor", historyId };
  const { successor, archiveUrl } = succession;
  const reason =
    `the data in ${config.dataDir} is outdated: the cluster was restored from the archive since, or another timeline was ` +
    `chosen. It has continued as timeline ${successor}. If that timeline is of a staging copy with the same peer URLs, give that copy ` +
    `--archive-read-only, and run \`quorate archive choose ${archiveUrl} --timeline ${historyId}\`. This gives up the writes of ` +
    `${successor}, and this member then starts by itself. If this member is the copy, give it --archive-read-only. To keep the writes of ` +
    `${successor}, stop this member. If other members run with that timeline, run \`quorate heal\` with the settings of this one. ` +
    "Otherwise give it the data directory of that timeline, or restore the archive with `quorate restore`" +
    (isLate
      ? ". Keep the outdated data: it has run while the archive was away, and the archive lacks the writes of that time"
      : "");
  return { kind: "checkSuccessor", historyId, reason };
}

/**
 * The log of an only voter has every committed entry, unless its disk was rolled back. Any other voter may only lag, so it runs, and
 * starts no election (`MemberData.archivedEnd`).
 */
function holdRolledBackOnlyVoter({ config, archivedEnd }: Situation, { isOnlyVoter }: Intact): Action | undefined {
  if (!isOnlyVoter || archivedEnd === undefined) return undefined;
  const reason = `the data in ${config.dataDir} is an older copy: ${rollBackAdvice(archivedEnd)}`;
  return { kind: "checkSuccessor", historyId: archivedEnd.timelineId, reason };
}

/** An only voter elects itself at once. So it first gives its peers the time to show that the cluster has grown. */
function listenBeforeLeadingAlone({ survey, join }: Situation, { isOnlyVoter }: Intact): Action | undefined {
  if (!isOnlyVoter) return undefined;
  if (survey.isPeerOpening)
    return waitFor("it is the only voter in its data, and a peer that is starting may know more");
  if (join?.hasListened === false) return waitFor("it listens for members that its data may not have", "opening");
  return undefined;
}

/** The member lists of the same timeline that show an addition or a change of a role which this member's log lacks. */
function grownLists({ lists }: Survey, { historyId, latestMembers, removedIds }: Intact): MemberList[] {
  const isNew = (listed: MemberRecord): boolean => {
    const known = latestMembers.find(({ id }) => id === listed.id);
    return known === undefined ? !removedIds.includes(listed.id) : roleVersion(listed) > roleVersion(known);
  };
  return lists.filter(({ claim, members }) => historyId && claim === historyId && members.some(isNew));
}

const ownRecord = ({ members, ids }: Identity) => members?.find(({ id }) => id === ids?.nodeID);
const clusterOf = ({ ids, historyId }: Intact) => ({ clusterId: hexId(ids.clusterID), historyId });
