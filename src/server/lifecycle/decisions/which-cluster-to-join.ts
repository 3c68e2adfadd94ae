/** What a member with --join does without usable data. It gets a record in the running cluster and then its state, or it bootstraps the cluster. */

import { hasRun } from "../../../../storage/stored-json.ts";
import { hexId, memberIdOf } from "../../../api/ids.ts";
import { TOO_OLD } from "../../../platform/version.ts";
import { type Finding, objectionOfFormerData } from "../inspect.ts";
import type { JoinSurvey, Presence } from "../joining/messages.ts";
import {
  isAt,
  isIntended,
  isSameCluster,
  isTooOld,
  isTwin,
  leaderlessText,
  objectionsToBootstrap,
  runningMembers,
  twinRefusal,
} from "../joining/presences.ts";
import { type Action, refuse, type Situation, waitFor } from "./actions.ts";
import { withEmptyInitialMembers } from "./bootstrap-or-restore.ts";
import { fromPeers } from "./which-peer-heals.ts";

export function withJoin(situation: Situation, join: JoinSurvey): Action {
  return (
    useGrantedRecord(situation, join) ?? joinRunningCluster(situation, join) ?? bootstrapIfAllAreEmpty(situation, join)
  );
}

/** The cluster has given this process a record. Data of a former member id moves aside, and then the member fetches the state. */
function useGrantedRecord(situation: Situation, { granted }: JoinSurvey): Action | undefined {
  if (granted === undefined) return undefined;
  const { ids } = situation.finding;
  if (ids !== undefined && ids.nodeID !== granted.ids.nodeID) return { kind: "setAside" };
  const action = fromPeers(situation);
  return action.kind === "fetch" && action.witnesses.length > 0 ? action : undefined;
}

/** Returns undefined if no member with data answers. */
function joinRunningCluster(situation: Situation, { own, answers }: JoinSurvey): Action | undefined {
  const { finding } = situation;
  const running = runningMembers(answers);
  const [first] = running;
  if (first === undefined) return undefined;

  const { ids, historyId } = finding;
  const intended = running.filter(
    ({ view }) => (historyId && view.historyId === historyId) || isIntended(own, view, running),
  );
  const led = intended.filter(({ view }) => view.leaderId !== undefined);
  const chosen = led.find((each) => each.view.leaderId === each.view.memberId) ?? led[0] ?? intended[0] ?? first;
  const { url, view } = chosen;
  if (intended.length === 0) {
    return wait(
      finding,
      `${url} belongs to a cluster with another --join, ${first.founders.join()}. To join that cluster, use its --join. For a new ` +
        "cluster, use another join token or CA, or addresses that the other cluster does not have, and start this member again",
    );
  }
  const rival = led.find((each) => !isSameCluster(each.view, view));
  if (rival)
    return wait(
      finding,
      `${url} and ${rival.url} belong to different clusters: stop the unwanted one, or correct --join`,
    );
  if (!isSameCluster({ historyId, clusterId: ids ? hexId(ids.clusterID) : view.clusterId }, view)) {
    return wait(
      finding,
      `its data has another history than the cluster at ${url}: to join that one, stop this member and run \`quorate heal\` with its settings`,
    );
  }
  const twin = intended.find((other) => isTwin(own, other, view));
  if (twin !== undefined) return refuse(twinRefusal(twin));
  if (led.length === 0)
    return enterAsSecondVoter(situation, own, url) ?? wait(finding, leaderlessText(url, view, answers));
  // A member that is too old could add a replica as an ordinary learner, which then becomes a voter.
  const asked = [chosen, ...led].find((each) => !isTooOld(each));
  return asked ? { kind: "apply", url: asked.url } : wait(finding, `${chosen.name} ${TOO_OLD}`);
}

/** After `member add` has made this member the second voter, the cluster has no leader until it starts. So it cannot ask a leader. */
function enterAsSecondVoter({ config, finding, survey }: Situation, own: Presence, url: string): Action | undefined {
  const { own: added, clusterId = 0n, members = [] } = survey.lists.find((list) => list.url === url) ?? {};
  const isInitialMember = own.urls.some((each) => memberIdOf([each], config.initialClusterToken) === added?.id);
  const isOneOfTwo = members.filter(({ role }) => role !== "replica").length === 2;
  const isSecondVoter =
    added?.name === "" && added.role === "voter" && !hasRun(added) && !isInitialMember && isOneOfTwo;
  if (!isSecondVoter || finding.kind !== "empty" || config.join?.asReplica) return undefined;
  return { kind: "enter", start: { memberId: added.id, clusterId, entries: [], joined: members } };
}

function bootstrapIfAllAreEmpty({ config, finding }: Situation, join: JoinSurvey): Action {
  const { own, answers } = join;
  const objections = objectionsToBootstrap(own, answers);
  const rule = "no member with data answers, and a new cluster needs all founders to be empty";
  const formerData = objectionOfFormerData(config, finding, own.archive);
  if (objections.length > 0)
    return wait(finding, `${rule}: ${objections.join("; ")}${formerData ? `. Also, ${formerData}` : ""}`);
  // Any other action would forget that the archive is empty.
  if (formerData !== undefined)
    return config.archive ? { kind: "readArchive", state: "waiting", reason: formerData } : waitFor(formerData);
  if (!isAt(own, own.founders) || config.join?.asReplica)
    return wait(finding, "the initial members have not bootstrapped the cluster yet");
  return own.phase === "empty" ? withEmptyInitialMembers(config, join) : wait(finding, rule);
}

function wait(finding: Finding, reason: string): Action {
  const problem = finding.kind === "empty" ? "" : "it cannot run with the data on its disk; ";
  const cause = finding.kind === "damaged" ? `. The reason to heal: ${finding.cause}` : "";
  return waitFor(problem + reason + cause, finding.kind === "removed" ? "removed" : "waiting");
}
