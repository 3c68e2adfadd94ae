/** Chooses the source from which a cluster continues. Pure. The commands, the doctor and the advice in the log all use it. */

import { majority } from "../../../raft/quorum.ts";
import type { Loss } from "../../platform/loss.ts";
import { quoted } from "../datadir/etcd/etcd-refusal.ts";
import { hasWord, isUnborn, serves } from "./rules.ts";
import {
  type Extent,
  highestRevisionIn,
  isSameTimeline,
  type ListedMember,
  labelOfListed,
  type Source,
  sourceText,
} from "./source.ts";

export type Holder = Source & { readonly extent: Extent };

interface Surveyed {
  /** The members of the cluster that have not told what they have. */
  readonly silent: readonly ListedMember[];
}

/** The cluster has lost its quorum, unless its silent members return. */
export interface Continuation extends Surveyed {
  readonly kind: "continue";
  readonly source: Holder;
  /** The member that continues alone. If the source is the archive, it is the best member, or any. */
  readonly member: Source | undefined;
  /** `force-new-cluster` needs a running member with --join. */
  readonly command: "force-new-cluster" | "restore";
  /** The sources that may have later writes, but cannot give a whole state. */
  readonly later: readonly Holder[];
  /** The sources of other timelines. */
  readonly rivals: readonly Holder[];
  /**
   * A timeline in the archive with a higher revision, after which the timeline of `source` was not in use. It is either the
   * successor of this cluster at other addresses, or a copy for staging. Only the operator knows which.
   */
  readonly newer: Holder | undefined;
}

export interface Serving extends Surveyed {
  readonly kind: "serving";
  readonly cluster: Source;
  /** These do not return to that cluster by themselves. */
  readonly leftOut: readonly Source[];
  /** The best of `leftOut`, if it has another branch of the same timeline, with a higher revision. */
  readonly ahead: Holder | undefined;
}

/** A majority of the voters run with their data, but have no leader. */
export interface Quorum extends Surveyed {
  readonly kind: "quorum";
  readonly source: Holder;
  readonly voters: readonly Source[];
}

/** No cluster serves, and recovered data waits for a majority of the voters that it replaces. */
export interface Awaiting extends Surveyed {
  readonly kind: "birth";
  readonly source: Holder;
}

export type RecoveryPlan = Serving | Quorum | Awaiting | (Surveyed & { readonly kind: "no data" }) | Continuation;

/** Among equal sources, the plan takes one of the `preferred` names. */
export function planRecovery(sources: readonly Source[], preferred: readonly string[] = []): RecoveryPlan {
  const processes = sources.filter(({ kind }) => kind !== "archive");
  const holders = sources.filter(isHolder);
  // A stale member does not speak for its timeline.
  const isBehind = ({ timeline, extent }: Holder): boolean =>
    holders.some(
      (other) => isMember(other) && other.timeline?.id === timeline?.id && other.extent.revision > extent.revision,
    );
  const strays = holders.filter(
    (holder) => !isBehind(holder) && holders.some((other) => isBootstrapBeside(holder, other)),
  );
  const isStray = ({ timeline }: Source): boolean => strays.some((stray) => stray.timeline?.id === timeline?.id);
  const led = processes.filter((source) => serves(source) && !isStray(source));
  const [cluster] = led.filter((source) => !led.some((other) => hasWord(other, source))).sort(byVoters(led));
  if (cluster !== undefined) {
    const leftOut = processes.filter((source) => isLeftOut(source, cluster));
    const [ahead] = leftOut
      .filter(isHolder)
      .filter((holder) => isLaterBranch(holder, cluster))
      .sort(byRevision);
    return { kind: "serving", cluster, leftOut, ahead, silent: silentIn(cluster.members, processes) };
  }

  // No birth will come if the recovered data waits for an earlier recovery, which has lost its quorum.
  const unborn = holders.some(({ lacksMachines }) => lacksMachines === 0) ? [] : holders.filter(awaitsBirth);
  const [recovered] = unborn.sort(
    (a, b) => Number(b.lacksMachines !== undefined) - Number(a.lacksMachines !== undefined),
  );
  const usable = holders.filter((holder) => !holder.hasLostFiles && !isStray(holder) && !unborn.includes(holder));
  const family = sourcesOfNewestTimeline(usable);
  const source = bestOf(family, preferred);
  const bestMember = bestOf(family.filter(isMember), preferred);
  const members = bestMember?.members ?? [...family, ...processes].find((each) => each.members)?.members;
  const silent = silentIn(members, processes);
  const birth = recovered && {
    kind: "birth" as const,
    source: recovered,
    silent: silentIn(replacedBy(recovered), processes),
  };
  if (source === undefined) return birth ?? { kind: "no data", silent };

  const voterIds = members?.filter(({ isVoter }) => isVoter).map(({ id }) => id) ?? [];
  const isRunningVoter = ({ kind, memberId = "" }: Source) => kind === "running" && voterIds.includes(memberId);
  const voters = family.filter(isRunningVoter);
  const hasMajority = new Set(voters.map(({ memberId }) => memberId)).size >= majority(voterIds.length);
  // No voter has the last archived entries, so none of them starts an election.
  const isRolledBack = hasMajority && voters.every(({ isBehindArchive }) => isBehindArchive);
  if (hasMajority && !isRolledBack) return { kind: "quorum", source: bestMember ?? source, voters, silent };
  if (birth !== undefined) return birth;

  const related = (holder: Holder): boolean => holder === source || isSameTimeline(holder, source);
  const isBranch = (holder: Holder): boolean => holder !== source && !isMember(holder) && !isMember(source);
  const canForce = bestMember?.kind === "running" && bestMember.joins && related(bestMember) && !isRolledBack;
  return {
    kind: "continue",
    source,
    member: bestMember ?? processes[0],
    command: canForce ? "force-new-cluster" : "restore",
    later: holders.filter((holder) => related(holder) && byExtent(holder, source) < 0),
    rivals: holders.filter((holder) => !related(holder) || isBranch(holder)),
    newer: newerInArchive(source, holders),
    silent,
  };
}

/** What the cluster gives up with this plan, beside what its source lacks. */
export function lossesOf({ source, later, rivals, silent }: Continuation): Loss[] {
  const voters = silent.filter(({ isVoter }) => isVoter).map(labelOfListed);
  const replicas = silent.filter(({ isVoter }) => !isVoter).map(labelOfListed);
  const texts = [
    voters.length > 0 &&
      `${voters.join(", ")} may still have data, or run behind a broken network. Start them, or make sure that they never ` +
        "start with their data again",
    replicas.length > 0 && `these replicas do not answer, and may have later writes: ${replicas.join(", ")}`,
  ];
  const ofLater = later.map((holder) => `${sourceText(holder)}. The new cluster will not have those later writes`);
  const ofRivals = rivals
    .filter((rival) => isMember(rival) && !hasReplaced(source, rival))
    .map((rival) => `${sourceText(rival)} on another timeline. The new cluster will not have its writes`);
  return [...texts, ...ofLater, ...ofRivals].flatMap((text) => (text ? { text, flag: "--confirm-lost" } : []));
}

/** `source` is the best of the members. A cluster that has run after the restore of a copy has an open timeline in the archive. */
export function newerInArchive(source: Source, sources: readonly Source[]): Holder | undefined {
  const archived = sources.filter(isHolder).filter((holder) => !isMember(holder));
  if (archived.some((holder) => isSameTimeline(holder, source))) return undefined;
  const isNewer = (holder: Holder) =>
    holder.extent.revision > highestRevisionIn([source]) && !hasReplaced(source, holder);
  return archived.filter(isNewer).sort(byRevision)[0];
}

/** The text of a refusal. The command that keeps the writes comes first. */
export function newerAdvice(newer: Holder): string {
  return [
    `${sourceText(newer)}, which is higher than that of any member; nothing was changed.`,
    "To keep its writes, stop the members, and run this for one of them, with its flags or its --config-file:",
    `  quorate restore ${quoted(newer.name)} --timeline ${newer.timeline?.id}`,
    "If that timeline is only a copy, such as for staging, run your command again with --skip-archived-writes",
  ].join("\n");
}

const isHolder = (source: Source): source is Holder => source.extent !== undefined;
const isMember = ({ kind }: Source): boolean => kind !== "archive";
const byRevision = (a: Source, b: Source): number => (b.extent?.revision ?? 0) - (a.extent?.revision ?? 0);

export const isRecovered = ({ timeline }: Source): boolean =>
  timeline?.origin === "restored" || timeline?.origin === "forced";

/** Data that has begun and has lost its leader needs another recovery, like any other data. */
function awaitsBirth(source: Source): boolean {
  const { birth, hasLeader, isSuperseded, isHealCommand, follows } = source;
  if (!isUnborn(source) || isSuperseded || isHealCommand) return false;
  return birth?.stage === "waiting" || hasLeader === true || follows !== undefined;
}

const replacedBy = ({ birth }: Source): ListedMember[] =>
  birth?.replaces.map(({ name, urls }) => ({ name, urls, id: "", isVoter: true })) ?? [];

/** Sorts the side with more of these members first. Of two equal sides, a successor comes first, and then the higher revision. */
function byVoters(sources: readonly Source[]) {
  const isVoter = ({ members, name }: Source) => !members?.some((member) => member.name === name && !member.isVoter);
  const sizeOf = (source: Source): number =>
    sources.filter((other) => isMember(other) && isVoter(other) && isSameTimeline(source, other)).length;
  return (a: Source, b: Source): number =>
    sizeOf(b) - sizeOf(a) || Number(hasReplaced(b, a)) - Number(hasReplaced(a, b)) || byRevision(a, b);
}

function isLaterBranch(holder: Holder, cluster: Source): boolean {
  const isUsable = holder.extent.lacks.length === 0 && !holder.hasLostFiles && !holder.isSuperseded;
  return isSameTimeline(holder, cluster) && isUsable && byRevision(holder, cluster) < 0;
}

/**
 * Whether empty members have bootstrapped the cluster of `source` beside the older data of `other`. That cluster may have a leader, but
 * the first advice must not give up the older data for it.
 */
export function isBootstrapBeside(source: Source, other: Source): boolean {
  const { timeline, extent, memberId } = source;
  if (timeline?.origin !== "founded" || extent === undefined || other.extent === undefined) return false;
  if (isSameTimeline(source, other) || [other.timeline?.parent, other.birth?.source].includes(timeline.id))
    return false;
  // Until the replaced voters have joined, recovered data stands for them, with the revision from before its raise.
  const standsIn = isUnborn(other) || replacedBy(other).length > (other.members?.length ?? 0);
  // The unapplied entries of a running member are not known to be committed.
  const end = other.extent.revision + (other.kind === "running" ? 0 : other.extent.unapplied);
  const isHigher = (standsIn ? (other.birth?.formerRevision ?? end) : end) > extent.revision;
  if (!isMember(other)) return isHigher && other.hasOwnPeerUrls === true;
  const members = standsIn ? replacedBy(other) : other.members;
  if (members === undefined || source.members === undefined) return isHigher;
  const votersIn = (list: readonly ListedMember[]): number => list.filter(({ isVoter }) => isVoter).length;
  const lead = votersIn(members) - votersIn(source.members);
  // `quorate inspect` names a source by its directory.
  const name = source.members.find(({ id }) => id === memberId)?.name || source.name;
  const isInPlace = source.missesMembers || members.some((member) => [name, ""].includes(member.name));
  // A backup may list members that its cluster has removed since.
  return isInPlace && ((lead > 0 && !standsIn) || (lead >= 0 && isHigher));
}

/** Whether an operator has recovered the timeline of `former` as that of `source`. */
function hasReplaced({ timeline, replaced }: Source, former: Source): boolean {
  const id = former.timeline?.id;
  return id !== undefined && [timeline?.parent, ...(timeline?.supersedes ?? []), ...(replaced ?? [])].includes(id);
}

function isLeftOut(source: Source, cluster: Source): boolean {
  if (source.kind === "busy" || source.kind === "unknown" || source.follows !== undefined) return false;
  // Recovered data joins by itself, unless it has yielded.
  if (isUnborn(source) && !source.isHealCommand) return source.isSuperseded === true;
  if (source.kind === "withdrawn" || !isSameTimeline(source, cluster)) return true;
  return !source.joins && source.kind !== "running" && !cluster.members?.some((member) => isAnswerOf(member, source));
}

function isAnswerOf({ id, name }: ListedMember, source: Source): boolean {
  return source.memberId === id || (name !== "" && source.name === name);
}

function silentIn(members: readonly ListedMember[] = [], processes: readonly Source[]): ListedMember[] {
  const told = processes.filter(({ kind }) => kind !== "busy" && kind !== "unknown");
  // An initial member has no name in the list until it has announced itself.
  let unlisted = told.filter((source) => !members.some((member) => isAnswerOf(member, source))).length;
  return members.filter((member) => {
    if (told.some((source) => isAnswerOf(member, source))) return false;
    return member.name !== "" || unlisted-- <= 0;
  });
}

/**
 * Of the timelines that have not yielded, the one with most voters continues. The archive may also have
 * timelines of other clusters, so one of those counts only if the members have no data, or if theirs was replaced.
 */
function sourcesOfNewestTimeline(holders: readonly Holder[]): Holder[] {
  // Restored data has no timeline before its first start. Its cluster id then shows that no other source can speak for it.
  const fitsNamed = (holder: Holder): boolean =>
    holder.timeline === undefined &&
    holders.some((other) => isMember(other) && other.timeline && isSameTimeline(holder, other));
  const newestOf = (candidates: readonly Holder[]): Holder | undefined =>
    candidates.toSorted(
      (a, b) =>
        Number(a.isSuperseded === true) - Number(b.isSuperseded === true) ||
        Number(fitsNamed(a)) - Number(fitsNamed(b)) ||
        byVoters(candidates)(a, b),
    )[0];
  const member = newestOf(holders.filter(isMember));
  const successors = holders.filter(
    (holder) => !isMember(holder) && (member === undefined || holder.replaced?.includes(member.timeline?.id ?? "")),
  );
  // The original of such a copy has run after the copy was made.
  const isCopy = ({ hasOwnPeerUrls, timeline }: Holder): boolean =>
    !hasOwnPeerUrls && successors.some((other) => other.hasOwnPeerUrls && other.timeline?.id === timeline?.parent);
  const successor = newestOf(successors.filter((holder) => !isCopy(holder)));
  if (successor !== undefined) return [successor];
  return holders.filter((holder) => member !== undefined && isSameTimeline(holder, member));
}

/**
 * A whole state is better than a later one with gaps, unless the later one shows that authentication was enabled since. Among equal logs, a member without an alarm is best, because the new
 * cluster inherits the alarm.
 */
function bestOf(holders: readonly Holder[], preferred: readonly string[]): Holder | undefined {
  const by =
    (isBetter: (holder: Holder) => boolean) =>
    (a: Holder, b: Holder): number =>
      Number(isBetter(b)) - Number(isBetter(a));
  const missesAuth = (holder: Holder): boolean =>
    holder.hasAuth === false && holders.some((other) => other.hasAuth && byExtent(other, holder) < 0);
  const criteria = [
    by((holder) => !missesAuth(holder)),
    by(({ extent }) => extent.lacks.length === 0),
    byExtent,
    by(isMember),
    by(({ hasAlarm }) => !hasAlarm),
    by(({ name }) => preferred.includes(name)),
    by(({ kind }) => kind === "running"),
  ];
  return holders.toSorted((a, b) => criteria.reduce((order, criterion) => order || criterion(a, b), 0))[0];
}

/** Negative if `a` has later writes. Damaged data may know its last entry only roughly, so a clear lead in revisions comes first. */
function byExtent({ extent: a }: Holder, { extent: b }: Holder): number {
  if (a.revision > b.revision + b.unapplied) return -1;
  if (b.revision > a.revision + a.unapplied) return 1;
  return (a.term !== undefined && b.term !== undefined && b.term - a.term) || b.index - a.index;
}
