/** Turns the verdicts of the three rules of a recovery (src/server/recovery/rules.ts) into actions. */
import { hexId } from "../../../api/ids.ts";
import { describeProcess } from "../../recovery/describe.ts";
import { failoverOf, isUnborn, type Verdict, verdictOf } from "../../recovery/rules.ts";
import type { Source } from "../../recovery/source.ts";
import type { Damaged } from "../inspect.ts";
import { type Action, type Meeting, type Situation, waitFor } from "./actions.ts";
import { fromPeers } from "./which-peer-heals.ts";

export function verdictIn({ meeting }: Situation): Verdict {
  return meeting === undefined ? { kind: "run" } : verdictOf(meeting.own, meeting.peers, true);
}

/** Returns undefined if the rules let intact data run or begin. */
export function objectionOfRules({ meeting }: Situation, verdict: Verdict): Action | undefined {
  if (meeting === undefined) return undefined;
  const { own } = meeting;
  if (verdict.kind === "join") return own.kind === "empty" && own.joins ? undefined : { ...verdict, own };
  // A member that has only the bootstrap entries offers its machine while it runs.
  if (own.kind === "empty") return undefined;
  if (verdict.kind === "wait") return { ...verdict, state: "waiting" };
  if (verdict.kind !== "yield") return undefined;
  const { reason, peer } = verdict;
  if (!isUnborn(own)) return { kind: "retire", reason, peer };
  return own.isSuperseded ? waitFor(`it has yielded, because ${reason}. ${HEAL}`) : { kind: "giveUpBirth", reason };
}

const HEAL = "To join that cluster, stop this member, and run `quorate heal` with its settings";

/** For an empty member with etcd's flags. `usual` is what those flags ask for. */
export function besideRecovery(situation: Situation, usual: Action): Action {
  const { meeting, config, survey } = situation;
  const verdict = verdictIn(situation);
  // After `member add`, the operator also decides about the promotion.
  const isAdded = config.initialClusterState === "existing" && survey.lists.some(({ own }) => own !== undefined);
  if (verdict.kind === "join" && meeting && !(isAdded && usual.kind === "enter"))
    return { ...verdict, own: meeting.own };
  if (verdict.kind === "wait") return waitFor(verdict.reason);
  if (verdict.kind !== "yield" || usual.kind !== "bootstrap") return usual;
  return waitFor(`it bootstraps no second cluster, because ${verdict.reason}, and names this member. ${HEAL}`);
}

/** A damaged replica follows a failover, as an intact one does. */
export function followFailover({ config, meeting }: Situation, finding: Damaged): Action | undefined {
  const { ids, historyId, promotion } = finding;
  const own: Source = {
    kind: "offline",
    ...describeProcess(config),
    memberId: ids && hexId(ids.nodeID),
    timeline:
      historyId === undefined
        ? undefined
        : { id: historyId, supersedes: promotion?.supersedes, firstRevision: promotion?.birth?.revision },
  };
  const peer = meeting && failoverOf(own, meeting.peers);
  return peer && { kind: "join", peer, isListed: true, own };
}

/** The data stays until the state of the other timeline has arrived. So the member can use it again if that timeline is lost. */
export function enterTimeline(situation: Situation, { own, peers }: Meeting): Action {
  const action = fromPeers(situation);
  if (action.kind === "fetch" && action.witnesses.length > 0) return action;
  const peer = peers.find(({ timeline, hasLeader }) => hasLeader && timeline?.id === own.follows);
  const [url] = peer?.urls ?? [];
  const hasPlace =
    peer !== undefined && situation.finding.ids === undefined && verdictOf(own, [peer], true).kind === "join";
  if (!hasPlace || url === undefined) return { kind: "reopen", reason: "the cluster that it joins does not answer" };
  if (situation.config.join !== undefined) return { kind: "apply", url };
  return waitFor(`it joins the cluster of ${peer.name}, which has not added it yet`, "joining");
}
