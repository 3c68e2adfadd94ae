/** Builds the parts of a source that do not depend on whether its member runs. */
import type { MemberRecord } from "../../../storage/stored-json.ts";
import { hexId } from "../../api/ids.ts";
import { timelineIdOf } from "../archive/objects.ts";
import type { Config } from "../config/config.ts";
import { flagOf } from "../config/flags.ts";
import { hasJoined, type MemberList, missingVoters, type Recovered } from "../datadir/timeline/birth.ts";
import { parseDescent } from "../datadir/timeline/descent.ts";
import type { Timeline, TimelineRecord } from "../datadir/timeline/timeline-file.ts";
import type { BirthState, Extent, ListedMember, Source, SourceTimeline } from "./source.ts";

export interface Data {
  readonly timeline: TimelineRecord;
  readonly list: MemberList;
  readonly extent: Extent;
  readonly clusterId: bigint | undefined;
  readonly memberId?: bigint;
}

export const hasDefaultPeerUrl = ({ join, advertisePeerUrls }: Config): boolean =>
  join === undefined && advertisePeerUrls.join() === flagOf("initial-advertise-peer-urls").fallback;

/** A drill has no address, so no member takes it for a peer. */
export function describeProcess(config: Config, listedUrls?: readonly string[]) {
  const { name, advertisePeerUrls, join, isDrill } = config;
  // As with etcd, a member needs its peer URL only until its data has it.
  const urls = (hasDefaultPeerUrl(config) && listedUrls) || advertisePeerUrls;
  const others = configuredMembers(config).filter((member) => member.name !== name);
  const configuredUrls = others.flatMap((member) => member.urls);
  return { name, joins: join !== undefined, urls: isDrill ? [] : urls, configuredUrls: isDrill ? [] : configuredUrls };
}

/** `callers` are the URLs of the processes that may want to know whether they have been members. */
export function describeData(config: Config, data: Data, callers: readonly string[] = []): Omit<Source, "kind"> {
  const { timeline, list, extent, clusterId, memberId } = data;
  const members = list.members();
  const process = describeProcess(config, members.find(({ id }) => id === memberId)?.peerURLs);
  const { id = "", birth: record = timeline.birth } = timeline.history ?? timeline.candidate ?? {};
  const birth = record && birthState(config, { id, birth: record }, list, [...process.configuredUrls, ...callers]);
  // No client has seen the raised revision before the birth.
  const revision = record && birth?.stage !== "born" ? record.formerRevision : extent.revision;
  return {
    ...process,
    extent: { ...extent, revision },
    clusterId: clusterId === undefined ? undefined : hexId(clusterId),
    memberId: memberId === undefined ? undefined : hexId(memberId),
    timeline: sourceTimeline(timeline.history),
    members: members.length > 0 ? listedMembers(members) : undefined,
    birth,
  };
}

function birthState(config: Config, recovered: Recovered, list: MemberList, urls: readonly string[]): BirthState {
  const { source, formerRevision, revision, needs, isAlone, replaces, hasWordForAll: isLost } = recovered.birth;
  if (needs === undefined) {
    const voters = replaces.length > 0 ? replaces : configuredVoters(config).map((voter) => ({ ...voter, isLost }));
    return { stage: "waiting", source, revision, replaces: voters, isAlone: isAlone || config.forceNewCluster };
  }
  const missing = missingVoters(recovered, list);
  const isJoined = (each: readonly string[]): boolean => hasJoined(recovered, list, each);
  const machines = [...replaces.map((voter) => voter.urls), ...urls.map((url) => [url])];
  return {
    stage: missing > 0 ? "gathering" : "born",
    source,
    formerRevision,
    revision,
    isAlone,
    // A word ends when its member joins.
    replaces: replaces.map((voter) => ({ ...voter, isLost: voter.isLost && !isJoined(voter.urls) })),
    joined: [...new Set(machines.filter(isJoined).flat())],
    missingVoters: missing,
  };
}

/** Stands for the member list if no source has one. */
export function configuredMembers({ join, initialCluster, name, advertisePeerUrls }: Config): ListedMember[] {
  if (join === undefined) return initialCluster.map(({ name, urls }) => ({ name, id: "", isVoter: true, urls }));
  const listed = (url: string, isVoter: boolean): ListedMember => ({
    name: advertisePeerUrls.includes(url) ? name : "",
    id: "",
    isVoter,
    urls: [url],
  });
  return [...join.founders.map((url) => listed(url, true)), ...join.standby.map((url) => listed(url, false))];
}

export function configuredVoters(config: Config) {
  return configuredMembers(config).flatMap(({ name, urls, isVoter }) => (isVoter ? { name, urls } : []));
}

/** A learner that is no replica has no vote, and seldom any write that the voters lack. */
export function listedMembers(members: readonly MemberRecord[]): ListedMember[] {
  return members
    .filter(({ role }) => role !== "learner")
    .map(({ id, name, peerURLs: urls, role }) => ({ id: hexId(id), name, isVoter: role === "voter", urls }));
}

export function sourceTimeline(timeline: Timeline | undefined): SourceTimeline | undefined {
  if (timeline === undefined) return undefined;
  const { id, origin, since, descent, supersedes } = timeline;
  const parent = parseDescent(descent)?.parent.history;
  return { id, origin, since, supersedes, parent: parent && timelineIdOf(parent) };
}
