/** Chooses the source from which a cluster continues. Pure. The commands, the doctor and the advice in the log all use it. */
import { majority } from "../../../raft/quorum.ts";
import type { Loss } from "../../platform/loss.ts";
import { quoted } from "../datadir/etcd/etcd-refusal.ts";
import { LEAST_RAISE } from "../datadir/timeline/raised-revision.ts";
import { type Extent, highestRevisionIn, type ListedMember, labelOfListed, type Source, sourceText } from "./source.ts";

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
  /** The best of `leftOut`, if clients have seen a higher revision there than the cluster has. */
  readonly ahead: Holder | undefined;
}

/** A majority of the voters run with their data, but have no leader. */
export interface Quorum extends Surveyed {
  readonly kind: "quorum";
  readonly source: Holder;
  readonly voters: readonly Source[];
}

export type Plan = Serving | Quorum | (Surveyed & { readonly kind: "no data" }) | Continuation;

/** Among equal sources, the plan takes one of the `preferred` names. */
export function planRecovery(sources: readonly Source[], preferred: readonly string[] = []): Plan {
  const processes = sources.filter(({ kind }) => kind !== "archive");
  const holders = sources.filter(isHolder);
  // A stale member does not speak for its timeline.
  const isBehind = ({ timeline, extent }: Holder): boolean =>
    holders.some(
      (other) => isMember(other) && other.timeline?.id === timeline?.id && other.extent.revision > extent.revision,
    );
  const strays = holders.filter((holder) => !isBehind(holder) && holders.some((other) => isStrayBeside(holder, other)));
  const isStray = ({ timeline }: Source): boolean => strays.some((stray) => stray.timeline?.id === timeline?.id);
  const led = processes.filter((source) => source.hasLeader && !isStray(source));
  const isInUse = (source: Source): boolean => !led.some((other) => isUnusedFileBeside(source, other));
  const cluster = largest(withoutReplaced(led.filter(isInUse)));
  if (cluster !== undefined) {
    const leftOut = processes.filter((source) => isLeftOut(source, cluster));
    const [ahead] = leftOut
      .filter(isHolder)
      .filter((holder) => isInUse(holder) && isAheadOf(holder, cluster))
      .sort(byRevision);
    return { kind: "serving", cluster, leftOut, ahead, silent: silentIn(cluster.members, processes) };
  }

  const usable = holders.filter((holder) => !holder.hasLostFiles && !isStray(holder));
  const family = sourcesOfNewestTimeline(usable);
  const source = bestOf(family, preferred);
  const bestMember = bestOf(family.filter(isMember), preferred);
  const members = bestMember?.members ?? [...family, ...processes].find((each) => each.members)?.members;
  const silent = silentIn(members, processes);
  if (source === undefined) return { kind: "no data", silent };

  const voterIds = members?.filter(({ isVoter }) => isVoter).map(({ id }) => id) ?? [];
  const isRunningVoter = ({ kind, memberId = "" }: Source) => kind === "running" && voterIds.includes(memberId);
  const voters = family.filter(isRunningVoter);
  const hasMajority = new Set(voters.map(({ memberId }) => memberId)).size >= majority(voterIds.length);
  // No voter has the last archived entries, so none of them starts an election.
  const isRolledBack = hasMajority && voters.every(({ isBehindArchive }) => isBehindArchive);
  if (hasMajority && !isRolledBack) return { kind: "quorum", source: bestMember ?? source, voters, silent };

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

const hasWrites = ({ extent, timeline }: Holder): boolean => extent.revision > (timeline?.firstRevision ?? Infinity);

/** Whether clients have written to `source` since its recovery, so that the plan continues from it instead of the other `cluster`. */
export function isUsedRecoveryAheadOf(source: Source, cluster: Source): boolean {
  if (!isHolder(source) || !isHolder(cluster) || isSameTimeline(source, cluster)) return false;
  return hasWrites(source) && isAheadOf(source, cluster);
}

/** The revisions of a foreign cluster mean nothing here. Only a branch counts, another recovery, or one that has taken writes. */
function isAheadOf(holder: Holder, cluster: Source): boolean {
  const isRelated =
    isSameTimeline(holder, cluster) || (isRecovered(holder) && (isRecovered(cluster) || hasWrites(holder)));
  const isUsable = holder.extent.lacks.length === 0 && !holder.hasLostFiles && !holder.isSuperseded;
  return isRelated && isUsable && byRevision(holder, cluster) < 0 && !hasReplaced(cluster, holder);
}

/** Whether `source` was restored alone from a snapshot file, and has taken no write, while the cluster of `other` still lists it. */
function isUnusedFileBeside(source: Source, other: Source): boolean {
  const { name, timeline, extent, members } = source;
  if (timeline?.origin !== "restored" || timeline.parent !== undefined || members?.length !== 1) return false;
  if (extent === undefined || extent.revision !== timeline.firstRevision || isSameTimeline(source, other)) return false;
  return other.members?.some((member) => member.name === name) === true;
}

/** An unknown id fits any other. */
export function isSameTimeline(one: Source, other: Source): boolean {
  const agree = (a: string | undefined, b: string | undefined): boolean =>
    a === undefined || b === undefined || a === b;
  return agree(one.clusterId, other.clusterId) && agree(one.timeline?.id, other.timeline?.id);
}

/**
 * Whether `source` is of a cluster that has begun beside the data of `other`, and lacks writes that clients have seen there. Empty
 * members have bootstrapped it, or a member with older data was forced without a raise of its revision. It may have a leader, but must
 * not replace that data. A restored cluster is the operator's choice, and so is one whose revision was raised.
 */
export function isStrayBeside(source: Source, other: Source): boolean {
  const { timeline, extent, name } = source;
  if (timeline === undefined || extent === undefined || isSameTimeline(source, other) || other.isSuperseded)
    return false;
  if (timeline.supersedes !== undefined) return false;
  const isUnraised = timeline.origin === "founded" || (timeline.origin === "forced" && extent.revision < LEAST_RAISE);
  if (!isUnraised || other.extent === undefined) return false;
  // The unapplied entries of a running member are not known to be committed.
  const isLower = other.extent.revision + (other.kind === "running" ? 0 : other.extent.unapplied) <= extent.revision;
  // The revisions of a foreign cluster cannot be compared with those of the cluster in its settings.
  const isForeign = source.missesMembers === true && isMember(other) && source.clusterId !== other.clusterId;
  if (isLower && !isForeign) return false;
  if (!isMember(other)) return other.hasOwnPeerUrls === true && other.timeline?.parent !== timeline.id;
  const { since, parent } = other.timeline ?? {};
  // A recovery from that data has continued with one member, and later than the stray cluster began.
  if (parent !== undefined && other.extent.revision >= LEAST_RAISE) return parent !== timeline.id;
  if (timeline.parent !== undefined && timeline.parent === other.timeline?.id) return true;
  const isOlder = since !== undefined && timeline.since !== undefined && since <= timeline.since;
  return isOlder && other.members?.some((member) => member.name === name) !== false;
}

/** Whether an operator has recovered the cluster of `former` as that of `source`. Clients may have seen the later one. */
function hasReplaced(source: Source, former: Source): boolean {
  const [own, other] = [source.timeline, former.timeline];
  if (own === undefined || other === undefined || own.id === other.id) return false;
  if (own.supersedes?.includes(other.id) || source.replaced?.includes(other.id)) return true;
  // Beside a cluster that serves, a copy with a lower revision would take revisions back from its clients.
  if (former.hasLeader && (source.extent?.revision ?? 0) < (former.extent?.revision ?? 0)) return false;
  if (own.parent === other.id) return true;
  // A snapshot file does not name its timeline.
  const isLater = own.since !== undefined && other.since !== undefined && own.since > other.since;
  return own.origin === "restored" && isLater && former.members?.some(({ name }) => name === source.name) === true;
}

function withoutReplaced<T extends Source>(sources: readonly T[]): readonly T[] {
  const left = sources.filter((former) => !sources.some((source) => hasReplaced(source, former)));
  // Wrong clocks can make two timelines replace each other.
  return left.length > 0 ? left : sources;
}

/** Returns a member of the cluster that has most of these members. Between two recovered clusters, the higher revision wins. */
function largest(led: readonly Source[]): Source | undefined {
  const sizeOf = (source: Source): number => led.filter((other) => isSameTimeline(source, other)).length;
  const [first] = led.toSorted((a, b) => sizeOf(b) - sizeOf(a) || byRevision(a, b));
  return first && isRecovered(first) ? led.filter(isRecovered).sort(byRevision)[0] : first;
}

function isLeftOut(source: Source, cluster: Source): boolean {
  if (source.kind === "busy" || source.kind === "unknown") return false;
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
 * A recovery raises the revision, so the members with the highest revision have the newest timeline. The archive may also have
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
        b.extent.revision - a.extent.revision,
    )[0];
  const member = newestOf(withoutReplaced(holders.filter(isMember)));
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
