/** What follows from the answers of other processes with --join. Pure. */
import { majority } from "../../../../raft/quorum.ts";
import {
  type Answers,
  isPresence,
  isSilent,
  type MemberRecord,
  NoReply,
  type Presence,
  type View,
} from "./messages.ts";

export function presencesIn(answers: Answers = new Map()): Presence[] {
  return [...answers.values()].filter(isPresence);
}

export function isSameCluster(one: Pick<View, "clusterId" | "historyId">, other: typeof one): boolean {
  const isOpen = one.historyId === undefined || other.historyId === undefined;
  return one.clusterId === other.clusterId && (isOpen || one.historyId === other.historyId);
}

export function isAt({ urls }: Pick<MemberRecord, "urls">, others: readonly string[]): boolean {
  return urls.some((url) => others.includes(url));
}

export function hasUrls({ urls }: Pick<MemberRecord, "urls">, others: readonly string[]): boolean {
  return urls.toSorted().join() === others.toSorted().join();
}

export const labelOf = ({ name, urls }: Pick<MemberRecord, "name" | "urls">): string => name || urls.join();

/**
 * Whether the process runs a release from which no rolling upgrade is supported. Its answers still count, because it may have
 * data. But it gets no record and no order, and its cluster gets no replica.
 * A process with `hasReplicaFlag` is recognized only once it runs Raft, so an empty one can still get a record.
 */
export const isTooOld = ({ hasReplicaFlag, view }: Presence): boolean =>
  hasReplicaFlag === undefined || (view !== undefined && view.appliedIndex === undefined);

export type Running = Presence & { readonly url: string; readonly view: View };

/** The members that take part in Raft with more than the bootstrap entries. The one with the latest log is first. */
export function runningMembers(answers: Answers = new Map()): Running[] {
  return [...answers]
    .flatMap(([url, each]) =>
      isPresence(each) && each.view && each.phase !== "empty" ? { ...each, view: each.view, url } : [],
    )
    .sort(
      (a, b) =>
        byLatestLog(a.view, b.view) ||
        Number(isReplica(a)) - Number(isReplica(b)) ||
        (a.view.memberId < b.view.memberId ? -1 : 1),
    );
}

/** Whether the member list of this process names it as a replica. */
export const isReplica = ({ view }: Presence): boolean =>
  view?.records.some((record) => record.id === view.memberId && record.role === "replica") === true;

/** The bootstrap entries alone do not count. */
export const hasMemberData = ({ phase, application }: Presence): boolean =>
  phase !== "empty" && application?.memberId !== undefined;

/**
 * Whether the --join of this process means the cluster of `view`. Clusters may share a token and reuse addresses, so neither a
 * call from a cluster nor one common address shows that. The lists may differ, because operators add and replace initial members.
 */
export function isIntended({ name, urls, founders }: Presence, view: View, running: readonly Running[]): boolean {
  const members = running.filter((each) => isSameCluster(each.view, view));
  const exact = running.filter((each) => hasUrls({ urls: each.founders }, founders));
  if (exact.length > 0) return exact.some((each) => each.view.clusterId === view.clusterId);
  const addresses = [...view.records.flatMap((record) => record.urls), ...members.flatMap((each) => each.founders)];
  const others = founders.filter((url) => !urls.includes(url));
  const shared = others.filter((url) => addresses.includes(url));
  const isListed = view.records.some((record) => record.name === name || (record.name === "" && isAt(record, urls)));
  if (!members.some(({ url }) => founders.includes(url))) return isListed && shared.length === others.length;
  const hasGrown = members.some((each) => each.founders.every((url) => founders.includes(url)));
  return isListed || hasGrown || shared.length >= majority(others.length);
}

const byLatestLog = (a: View, b: View): number => b.lastTerm - a.lastTerm || b.lastIndex - a.lastIndex;

export function isTwin(own: Presence, other: Presence, { records }: View): boolean {
  const isLiving = other.phase === "running" && records.some(({ id }) => id === other.view?.memberId);
  // A cluster from etcd may have one name twice.
  const hasOwnRecord =
    records.some((record) => record.name === own.name && isAt(record, own.urls)) && !isAt(other, own.urls);
  return isLiving && other.name === own.name && !hasOwnRecord;
}

/** Whether the process runs as the member of `own`, and the member list has its address instead of `ownUrls`. */
export function hasReplaced({ phase, view, urls }: Presence, own: View, ownUrls: readonly string[]): boolean {
  if (phase !== "running" || view?.memberId !== own.memberId || !isSameCluster(view, own)) return false;
  return view.records.some(
    (record) => record.id === own.memberId && hasUrls(record, urls) && !hasUrls(record, ownUrls),
  );
}

/** Whether another process that may be the member with this name has responded in any way. */
export function isNameInUse(own: Presence, answers: Answers): boolean {
  const records = presencesIn(answers).flatMap(
    ({ view }) => view?.records.filter(({ name }) => name === own.name) ?? [],
  );
  const responses = records.flatMap(({ urls }) => urls).flatMap((url) => answers.get(url) ?? []);
  return responses.some((each) =>
    each instanceof NoReply ? !isSilent(each) : each.name === own.name && each.processId !== own.processId,
  );
}

export function twinRefusal({ name, urls }: Presence): string {
  return (
    `the member ${name} already runs at ${urls.join()}: stop that process, or give this one its own --name and peer URL. ` +
    "If its data is a copy, then run `quorate heal` with these settings; nothing was changed"
  );
}

/** A bootstrap needs every initial member, and every member of which this process has heard, to answer that it is empty. */
export function objectionsToBootstrap(own: Presence, answers: Answers): string[] {
  return [...answers].flatMap(([url, answer]) => {
    const objection = answer instanceof NoReply ? answer.text : objectionOf(own, url, answer, answers);
    return objection === undefined ? [] : `${url} ${objection}`;
  });
}

function objectionOf(own: Presence, url: string, other: Presence, answers: Answers): string | undefined {
  // A name may still resolve to an address that another process has by now.
  if (!other.urls.includes(url))
    return `has --initial-advertise-peer-urls ${other.urls.join()}, which must have that URL`;
  const isOwn = other.processId === own.processId;
  if (own.urls.includes(url) && !isOwn) return "leads to another process than this one";
  if (other.phase !== "empty" && !isOwn) return "has just started, has remains of data, or knows of a member with data";
  if (!own.founders.includes(url)) return undefined;
  if (other.application?.asReplica) return "has --replica, and a replica only joins a cluster that runs";
  if (!hasUrls({ urls: other.founders }, own.founders)) return `has another --join, ${other.founders.join()}`;
  const isNamesake = (initialMember: string): boolean => {
    const answer = answers.get(initialMember);
    return initialMember < url && isPresence(answer) && answer.name === other.name;
  };
  const namesake = own.founders.find(isNamesake);
  return namesake && `has the same --name as ${namesake}, ${other.name}`;
}

/** A member whose files were deleted has its data only as long as it runs. */
export function withdrawnAdvice(answers: Answers): string[] {
  return [...answers].flatMap(([url, answer]) =>
    answer instanceof NoReply && answer.kind === "withdrawn"
      ? `${url} has withdrawn: save its data first, as its log says.`
      : [],
  );
}

export function answersText(answers: Answers): string {
  return [...answers]
    .map(([url, each]) => `${url} ${each instanceof NoReply ? each.text : `is ${each.phase}`}`)
    .join("; ");
}

export function leaderlessText(url: string, view: View, answers: Answers): string {
  const { running, lost, silent } = attendanceOf(view, answers);
  const names = (records: readonly MemberRecord[]): string => records.map(labelOf).sort().join(", ") || "none";
  const advice =
    running.length >= majority(running.length + lost.length + silent.length)
      ? "Those with data must reach each other"
      : `${silent.length > 0 ? "Start those that do not answer. " : ""}If most voters have lost their data for good, run ` +
        "`quorate force-new-cluster` with the settings of this member";
  return (
    `the cluster at ${url} has no leader. Voters with data: ${names(running)}; without: ${names(lost)}; ` +
    `no answer: ${names(silent)}. ${[...withdrawnAdvice(answers), advice].join(" ")}`
  );
}

/** Sorts the voters by what has answered for them. One that heals counts as silent, because it may still have its log. */
export function attendanceOf(view: View, answers: Answers): Record<"running" | "lost" | "silent", MemberRecord[]> {
  const presences = presencesIn(answers);
  const attendance: ReturnType<typeof attendanceOf> = { running: [], lost: [], silent: [] };
  for (const record of view.records.filter(({ role }) => role === "voter")) {
    const isRunning = presences.some(
      (each) => each.view?.memberId === record.id && each.phase !== "empty" && isSameCluster(each.view, view),
    );
    const isLost = presences.some((each) => isAt(record, each.urls) && ["empty", "waiting"].includes(each.phase));
    attendance[isRunning ? "running" : isLost ? "lost" : "silent"].push(record);
  }
  return attendance;
}

/** Whether the caller is a replica that still has the timeline from before a restore of the voters. */
export function isLeftBehind(caller: Presence, own: View): boolean {
  const { view } = caller;
  if (view === undefined || !isReplica(caller) || view.leaderId !== undefined) return false;
  // A promoted cluster still lists its replicas, and they follow it.
  return !isSameCluster(view, own) && !own.records.some(({ id }) => id === view.memberId);
}
