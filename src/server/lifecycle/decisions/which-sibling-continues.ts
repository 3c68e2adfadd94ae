/**
 * Which cluster continues if an operator has recovered several members of one cluster. Each member compares its own standing with
 * an answer of the other one. docs/design.md explains the order, and why both sides agree.
 */
import type { Recovery } from "../../datadir/timeline/recovery.ts";
import { lists, type Meeting, overlap, type Standing } from "../../recovery/standing.ts";
import { type Action, type GiveWay, type Retire, type Situation, waitFor } from "./actions.ts";
import { fromPeers } from "./which-peer-heals.ts";

const hasReplaced = (one: Standing, other: Standing): boolean =>
  one.timeline.recovery.sources.includes(other.timeline.id);

/** Each must have the address of the other. So a copy at another address has no sibling, whatever its settings name. */
export function areSiblings(one: Standing, other: Standing): boolean {
  if (one.timeline.id === other.timeline.id) return false;
  if (!overlap(one.known, other.urls) || !overlap(other.known, one.urls)) return false;
  const hasSameSource = overlap(one.timeline.recovery.sources, other.timeline.recovery.sources);
  return hasSameSource || hasReplaced(one, other) || hasReplaced(other, one);
}

/** Whether the cluster of `one` has a member on each machine of the other cluster, which is then only a drill or a mistake. */
const contains = (one: Standing, other: Standing): boolean =>
  [other.urls, ...other.listed].every((urls) => lists(one, urls));

/** No value of a member ever falls, so an outdated answer can only make its sender look weaker. */
function rankOf({ hasWrites, hasRun, revision, timeline }: Standing): number[] {
  return [Number(hasWrites), Number(hasRun), hasRun ? revision : timeline.recovery.formerRevision];
}

export function yieldsTo(own: Standing, other: Standing): boolean {
  if (!areSiblings(own, other) || other.follows !== undefined) return false;
  if (hasReplaced(own, other) || contains(own, other)) return false;
  if (hasReplaced(other, own) || contains(other, own)) return true;
  const ownRank = rankOf(own);
  const lead = rankOf(other).reduce((order, value, at) => order || value - (ownRank[at] ?? 0), 0);
  return lead === 0 ? String(other.urls) < String(own.urls) : lead > 0;
}

/** Whether the order of siblings decides between the two, so that `own` must not also withdraw for `other` as for a rival. */
export function isLeftToSiblings(own: Standing, other: Standing): boolean {
  if (!lists(own, other.urls)) return overlap(own.timeline.recovery.sources, other.timeline.recovery.sources);
  // A member asks only for siblings that it does not list.
  return !lists(other, own.urls) && yieldsTo(other, own);
}

/** `wasSeen`: a client may have seen the revision of this member. Returns undefined if this member continues. */
export function afterMeetingSiblings({ own, others }: Meeting, wasSeen: boolean): GiveWay | Retire | undefined {
  const winners = others.filter((other) => other.hasLeader && yieldsTo(own, other));
  const winner = winners.find((each) => !winners.some((other) => yieldsTo(each, other))) ?? winners[0];
  if (winner === undefined) return undefined;
  const { name, timeline: successor, revision, url } = winner;
  if (!own.hasWrites && !(wasSeen && own.revision > revision)) return { kind: "giveWay", successor, url };
  const why = own.hasWrites ? "has taken writes" : `has shown its clients a higher revision, ${own.revision}`;
  return {
    kind: "retire",
    reason: `${name} was recovered too, and continues with timeline ${successor.id} at revision ${revision}. This member ${why}`,
  };
}

/** For the first start after a recovery, and for a member that has given way. Returns undefined if the usual rules apply. */
export function withSiblings(situation: Situation): Action | undefined {
  const { meeting } = situation;
  if (meeting === undefined) return undefined;
  const { own, others } = meeting;
  if (own.follows !== undefined) return enterSuccessor(situation, meeting);
  const action = afterMeetingSiblings(meeting, false);
  if (action !== undefined) return action;
  const starting = others.find((other) => yieldsTo(own, other));
  if (starting !== undefined) return waitFor(`${starting.name} was recovered too, and starts first`);
  const answering = new Set(others.filter((other) => areSiblings(own, other)).map(({ urls }) => String(urls)));
  return awaitQuorum(own.timeline.recovery, 1 + answering.size);
}

function awaitQuorum({ quorum = 1 }: Recovery, answering: number): Action | undefined {
  if (answering >= quorum) return undefined;
  return waitFor(
    `its restore has named several members in --initial-cluster, and only ${answering} of the ${quorum} that must be restored from the ` +
      "same source answer: restore and start the others. To continue alone, restore this member again without that flag",
  );
}

/** The data stays until the state of the successor has arrived. So the member can run with it again if the successor is lost. */
function enterSuccessor(situation: Situation, { own, others }: Meeting): Action {
  const action = fromPeers(situation);
  if (action.kind === "fetch" && action.witnesses.length > 0) return action;
  const member = others.find(({ timeline, hasLeader }) => hasLeader && timeline.id === own.follows);
  if (member === undefined) return { kind: "reopen", reason: "the cluster to which it has given way does not answer" };
  if (situation.config.join !== undefined) return { kind: "apply", url: member.url };
  return waitFor(`it has given way to ${member.name}, whose cluster adds one learner at a time`, "joining");
}
