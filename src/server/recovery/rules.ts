/**
 * The three rules of a recovery: birth, start and meeting. Pure. A member follows `verdictOf` at its start and while it runs, and the
 * commands and the doctor use the same functions. docs/design.md states the rules, and test/explore/recovery searches them.
 */
import { majority } from "../../../raft/quorum.ts";
import { overlap, type ReplacedVoter } from "../datadir/timeline/birth.ts";
import { type BirthState, isSameTimeline, labelOfListed, type Source } from "./source.ts";

export type Verdict =
  /** With `lacks`, the timeline is not born yet, and this many more machines must offer themselves. */
  | { readonly kind: "run"; readonly reason?: string; readonly lacks?: number }
  /** The data runs as the first member of its timeline, which is born when `needs` of the other voters have joined. */
  | { readonly kind: "begin"; readonly replaces: readonly ReplacedVoter[]; readonly needs: number }
  /** If `lacks` is 0, no further machine would help. */
  | { readonly kind: "wait"; readonly reason: string; readonly lacks?: number }
  /** The member takes the data of the peer's timeline. With `isListed`, it is a replica there, and keeps its id. */
  | { readonly kind: "join"; readonly peer: Source; readonly isListed: boolean }
  | { readonly kind: "yield"; readonly peer: Source; readonly reason: string };

const RUN = { kind: "run" } as const;

/** `peers` are the processes that have answered. */
export function verdictOf(own: Source, peers: readonly Source[], isStarting: boolean): Verdict {
  if (own.kind === "empty" || own.isHealCommand) return withoutData(own, peers);
  if (own.birth !== undefined && isUnborn(own)) return beforeBirth(own, own.birth, peers, isStarting);
  const rivals = peers.filter((peer) => serves(peer) && areRivals(own, peer));
  const hasOwnLeader = peers.some((peer) => peer.hasLeader && isSameCluster(own, peer));
  const winner = rivals.find((rival) => (isStarting && !hasOwnLeader ? !prevails(own, rival) : stopsFor(own, rival)));
  if (winner === undefined) return RUN;
  return listsAsReplica(winner, own) ? { kind: "join", peer: winner, isListed: true } : yieldTo(winner);
}

/** For a replica whose data is damaged: the peer whose failover has replaced that data, unless the own timeline has a leader. */
export function failoverOf(own: Source, peers: readonly Source[]): Source | undefined {
  if (peers.some((peer) => peer.hasLeader && peer.timeline?.id === own.timeline?.id)) return undefined;
  return peers.find((peer) => serves(peer) && hasWord(peer, own) && listsAsReplica(peer, own));
}

/** Recovered data that may not take writes yet. */
export const isUnborn = ({ birth }: Source): boolean => birth !== undefined && birth.stage !== "born";

export const serves = (source: Source): boolean => source.hasLeader === true && !isUnborn(source);

// Rule 1: birth.

/** An empty machine takes its place in a restored timeline, and bootstraps no cluster beside a rival. */
function withoutData(own: Source, peers: readonly Source[]): Verdict {
  const serving = peers.filter((peer) => serves(peer) && names(peer, own));
  const hosts = (serving.length > 0 ? serving : peers).filter((peer) => replaces(peer, own));
  // After etcd's procedures, the operator adds the members.
  const host = hosts.find((peer) => peer.hasLeader && !peer.birth?.isAlone && hasPlaceFor(peer, own));
  if (host !== undefined) return { kind: "join", peer: host, isListed: false };
  const restored = hosts.find((peer) => isUnborn(peer) && !peer.isHealCommand && contends(peer));
  if (restored !== undefined) return { kind: "wait", reason: `${restored.name} has recovered data, and begins first` };
  const rival = serving.find((peer) => !peer.members?.some(({ urls }) => overlap(urls, own.urls)));
  return rival === undefined ? RUN : yieldTo(rival);
}

function beforeBirth(own: Source, birth: BirthState, peers: readonly Source[], isStarting: boolean): Verdict {
  const hasBegun = birth.stage === "gathering";
  const others = peers.filter((peer) => !hasBegun || peer.timeline?.id !== own.timeline?.id);
  const successors = others.filter((peer) => isBornInPlaceOf(peer, birth));
  const winner = successors.find(serves) ?? others.find((peer) => serves(peer) && areRivals(own, peer));
  if (winner !== undefined) {
    const mayJoin = successors.includes(winner) && mayJoinLater(own, winner);
    return mayJoin ? { kind: "join", peer: winner, isListed: false } : yieldTo(winner);
  }

  const seeds = others.filter(
    (peer) => isUnborn(peer) && !peer.isHealCommand && replaces(own, peer) && replaces(peer, own),
  );
  const [best] = [own, ...seeds].filter(contends).sort(byBestData);
  // A member without a vote or a leader may not know that its timeline has been born, unless a voter has left it.
  const isAbandoned = others.some((peer) => peer.timeline !== undefined && isAt(peer, voterUrlsOf(own)));
  const mayLeave = !hasBegun || isAbandoned || (isVoter(own) && (isStarting || own.hasLeader));
  if (best !== own && best?.hasLeader && mayLeave) return { kind: "join", peer: best, isListed: false };

  const offers = (peer: Source): boolean =>
    peer.follows === undefined && (seeds.includes(peer) ? peer.birth?.stage === "waiting" : offersMachine(peer, own));
  if (hasBegun && !own.isSuperseded) return gather(own, birth, peers, offers);
  const earlier = successors.find((peer) => ["running", "busy"].includes(peer.kind) && mayJoinLater(own, peer));
  if (earlier !== undefined)
    return { kind: "wait", reason: `${earlier.name} was recovered first, but has no leader`, lacks: 0 };
  if (best && best !== own) return { kind: "wait", reason: `${best.name} was recovered too, and begins first` };
  if (own.isSuperseded) return { kind: "wait", reason: `it has yielded to another cluster. ${ASK_DOCTOR}` };
  const reading = others.find((peer) => peer.kind === "busy" && !peer.extent && !peer.follows && replaces(own, peer));
  if (reading !== undefined) return { kind: "wait", reason: `${reading.name} has not told yet what data it has` };
  return beginOrWait(own, birth, peers, offers);
}

const ASK_DOCTOR = "`quorate doctor` has the next step";

function beginOrWait(own: Source, birth: BirthState, peers: readonly Source[], offers: (peer: Source) => boolean) {
  const others = birth.replaces
    .filter((voter) => !overlap(voter.urls, own.urls))
    .map(({ name, urls, isLost }) => ({
      name,
      urls,
      isLost: isLost && !peers.some((peer) => overlap(peer.urls, urls)),
    }));
  const given = birth.replaces.length - others.filter(({ isLost }) => !isLost).length;
  const needs = birth.isAlone || others.length === 0 ? 0 : Math.max(0, majority(birth.replaces.length) - given);
  const missing = others.filter(
    ({ urls, isLost }) => !isLost && !peers.some((peer) => isAt(peer, urls) && offers(peer)),
  );
  const lacks = needs - others.filter((voter) => !voter.isLost && !missing.includes(voter)).length;
  if (lacks > 0) return { kind: "wait", reason: waitingText(lacks, missing), lacks } as const;
  const first = { name: own.name, urls: own.urls ?? [], isFirst: true };
  return { kind: "begin", replaces: [first, ...others], needs } as const;
}

function gather(own: Source, birth: BirthState, peers: readonly Source[], offers: (peer: Source) => boolean): Verdict {
  const id = own.timeline?.id;
  const isComing = (peer: Source): boolean =>
    offers(peer) || (id !== undefined && (peer.follows === id || (peer.timeline?.id === id && !peer.isSuperseded)));
  const awaited = birth.replaces.filter(({ urls }) => !overlap(urls, own.urls) && !overlap(urls, voterUrlsOf(own)));
  const missing = awaited.filter(({ urls }) => !peers.some((peer) => isAt(peer, urls) && isComing(peer)));
  const lacks = (birth.missingVoters ?? 0) - (awaited.length - missing.length);
  return lacks > 0 ? { kind: "run", reason: waitingText(lacks, missing), lacks } : RUN;
}

function waitingText(lacks: number, missing: readonly ReplacedVoter[]): string {
  return (
    `its recovered data takes no write without a majority of the former voters, and waits for ${lacks} of ` +
    `${missing.map(labelOfListed).join(", ")}. Run the same restore or \`quorate heal\` there. If they are lost for good, stop this ` +
    "member, and run `quorate restore --confirm-lost` with its settings"
  );
}

/** With --join, an empty member also finds the members that its settings do not name. */
const offersMachine = (peer: Source, own: Source): boolean =>
  peer.isHealCommand === true || (peer.kind === "empty" && (peer.joins === true || names(peer, own)));

/** Whether the data may begin, or can be joined when it has a leader. */
const contends = (source: Source): boolean =>
  !source.isSuperseded &&
  source.follows === undefined &&
  (source.birth?.stage === "waiting" || source.hasLeader === true || (isLone(source) && isVoter(source)));

/** Data that has begun goes on, so that no member leaves a timeline at the moment of its birth. */
function byBestData(a: Source, b: Source): number {
  const hasBegun = ({ birth }: Source): number => Number(birth?.stage === "gathering");
  const labelOf = (source: Source): string =>
    String(source.birth?.replaces.find(({ isFirst }) => isFirst)?.urls ?? source.urls);
  return (
    hasBegun(b) - hasBegun(a) ||
    revisionOf(b) - revisionOf(a) ||
    (labelOf(a) < labelOf(b) ? -1 : Number(labelOf(a) > labelOf(b)))
  );
}

const isBornInPlaceOf = (peer: Source, birth: BirthState): boolean =>
  peer.birth?.stage === "born" && birth.replaces.some(({ urls }) => overlap(urls, voterUrlsOf(peer)));

const hasPlaceFor = (peer: Source, own: Source): boolean => isUnborn(peer) || !overlap(peer.birth?.joined, own.urls);

/** A later backup of a cluster, or a machine that has been its member, is a drill or a mistake. */
const mayJoinLater = (own: Source, successor: Source): boolean =>
  hasPlaceFor(successor, own) && rankOf(successor) > revisionOf(own);

// Rule 2: start.

/** Whether a member starts although its cluster has no leader, and the rival has. The rival then stops for it. */
function prevails(own: Source, rival: Source): boolean {
  if (isLone(own) && own.timeline?.supersedes === undefined) return false;
  // A lone voter that was recovered later has served in place of this cluster.
  return hasWord(own, rival) || (stopsFor(rival, own) && rankOf(rival) <= rankOf(own));
}

// Rule 3: meeting.

/** Whether a running member yields to a rival that has a leader. */
function stopsFor(own: Source, rival: Source): boolean {
  if (hasWord(rival, own)) return true;
  if (hasWord(own, rival) || !isLone(own)) return false;
  return !isLone(rival) || rankOf(rival) > rankOf(own);
}

/** Whether `one` began later, and the operator has declared a voter of `other` lost for it. */
export function hasWord(one: Source, other: Source): boolean {
  if (supersedes(one, other) || supersedes(other, one)) return supersedes(one, other);
  const lead = rankOf(one) - rankOf(other);
  // Two failovers from one timeline have each given up the other's replica. They may both have kept their revision.
  if (overlap(one.timeline?.supersedes, other.timeline?.supersedes))
    return lead > 0 || (lead === 0 && String(one.timeline?.id) > String(other.timeline?.id));
  return (
    lead > 0 && one.birth?.replaces.some(({ urls, isLost }) => isLost && overlap(urls, voterUrlsOf(other))) === true
  );
}

// The terms.

function areRivals(own: Source, peer: Source): boolean {
  if (isSameCluster(own, peer) || !names(peer, own)) return false;
  const source = own.birth?.source;
  const isSameData = source !== undefined && [peer.timeline?.id, peer.birth?.source].includes(source);
  return names(own, peer) || (isLone(own) && !isLone(peer) && isSameData);
}

/** Whether `one` has a peer URL of the process `other`: as a member, as a replaced voter, or in its settings. */
function names(one: Source, other: Source): boolean {
  return overlap(namedUrlsOf(one), other.urls) || supersedes(one, other);
}

export function namedUrlsOf({ members = [], birth, configuredUrls = [] }: Source): string[] {
  return [...[...members, ...(birth?.replaces ?? [])].flatMap(({ urls }) => urls), ...configuredUrls];
}

/** Members of etcd have no timeline id, and a forced member keeps the id of its former cluster. */
function isSameCluster(own: Source, peer: Source): boolean {
  const isForcedOut = own.timeline?.origin === "forced" && peer.timeline === undefined && isLone(own) && !isLone(peer);
  return isSameTimeline(own, peer) && !isForcedOut;
}

function listsAsReplica({ members = [], timeline }: Source, own: Source): boolean {
  const isOwn = (id: string, name: string): boolean => (own.memberId ? id === own.memberId : name === own.name);
  const isListed = members.some(({ id, name, urls, isVoter }) => !isVoter && isOwn(id, name) && isAt(own, urls));
  return isListed && timeline?.supersedes !== undefined && !isVoter(own);
}

function yieldTo(peer: Source): Verdict {
  const timeline = peer.timeline === undefined ? "another cluster" : `the timeline ${peer.timeline.id}`;
  return {
    kind: "yield",
    peer,
    reason: `${peer.name} serves ${timeline} at revision ${peer.extent?.revision ?? "unknown"}`,
  };
}

const supersedes = (one: Source, other: Source): boolean =>
  one.timeline?.supersedes?.includes(other.timeline?.id ?? "") === true;
const replaces = (one: Source, other: Source): boolean =>
  one.birth?.replaces.some(({ urls }) => isAt(other, urls)) === true;
const isAt = (source: Source, urls: readonly string[]): boolean => overlap(source.urls, urls);
const votersOf = ({ members = [] }: Source) => members.filter((member) => member.isVoter);
const isLone = (source: Source): boolean => votersOf(source).length === 1;
const isVoter = (source: Source): boolean => votersOf(source).some(({ id }) => id === source.memberId);
/** A restore without the member's settings has listed it at the default address. */
const voterUrlsOf = (source: Source): string[] =>
  votersOf(source).flatMap(({ id, urls }) => (id === source.memberId ? (source.urls ?? urls) : urls));
const revisionOf = ({ extent }: Source): number => extent?.revision ?? 0;
/** The revision at which the timeline began. A recovery raises it by the clock, and a bootstrap begins at the bottom. */
const rankOf = ({ birth, timeline }: Source): number => birth?.revision ?? timeline?.firstRevision ?? 0;
