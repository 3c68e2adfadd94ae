/** What a member without data checks in the member lists of its peers, as etcd does. */

import { hasRun, type MemberRecord, parseMembersJson, StoredJsonError } from "../../../../storage/stored-json.ts";
import { hexId } from "../../../api/ids.ts";
import { compareVersions, NEWEST_ETCD_VERSION, OLDEST_ETCD_VERSION } from "../../../api/versions.ts";
import type { Logger } from "../../../platform/logging/log.ts";
import { type StateName, stateInText } from "../../../platform/member-state.ts";
import { formatUrl, parseAddress } from "../../../platform/network/address.ts";
import type { Config } from "../../config/config.ts";
import { ConfigError } from "../../config/flag-values.ts";
import { TIMELINE_HEADER } from "../../peer/timeline-claim.ts";
import { PeerCallError, type PeerResponse } from "../../peer/transport.ts";
import { oldEtcdAmong, oldEtcdRefusal, type PeerVersions, parseVersions } from "../etcd/old-etcd.ts";
import { HEAL_ADVICE, LostDataError } from "../files/damaged-data.ts";
import type { FirstStart } from "./initial-members.ts";

export interface ResolveDeps {
  readonly log: Logger;
  /** Returns the address of a host name. Rejects if there is none. */
  readonly resolveHost: (host: string) => Promise<string>;
}

export interface JoinDeps extends ResolveDeps {
  /** Sends a GET request to a peer URL. Rejects with PeerCallError if there is no response in time. */
  readonly askPeer: (url: string, path: string, timeoutMs: number, body?: Buffer) => Promise<PeerResponse>;
}

const ASK_MS = 10_000;
const INCOMPATIBLE = "incompatible with current running cluster";

/** The response of a member to GET /members. */
export interface Found {
  readonly clusterId: bigint;
  readonly members: readonly MemberRecord[];
  /** See src/server/peer/timeline-claim.ts. */
  readonly claim: string | undefined;
  /** For a member that was added: its id if the list has the members of --initial-cluster, or else the difference. */
  readonly assigned?: bigint | string | undefined;
}

export interface NoList {
  readonly error: string;
  /** A process is there, and may answer later. */
  readonly isBusy: boolean;
  readonly state?: StateName | undefined;
}

/** A peer that takes no part in Raft answers with the status 503, and names its state only in the text. */
export function stateInResponse({ status, body }: PeerResponse): StateName | undefined {
  return status === 503 ? stateInText(body.toString("utf8", 0, 200).trim())?.name : undefined;
}

export async function askMembers(
  url: string,
  timeoutMs: number,
  { askPeer }: Pick<JoinDeps, "askPeer">,
): Promise<Found | NoList> {
  try {
    const response = await askPeer(url, "/members", timeoutMs);
    if (response.status !== 503) return parseMembersResponse(response);
    return { error: response.body.toString("utf8", 0, 200).trim(), isBusy: true, state: stateInResponse(response) };
  } catch (error) {
    if (!(error instanceof PeerCallError || error instanceof StoredJsonError)) throw error;
    return { error: `no list of members (${error.message})`, isBusy: "connected" in error && error.connected };
  }
}

/** Finds a member that was added. Some peers may not have applied its addition yet. Throws ConfigError if none has. */
export function addedMember(lists: readonly Found[]): FirstStart {
  let failure = "cannot fetch cluster info from peer urls: could not retrieve cluster information from the given URLs";
  for (const list of lists) {
    const { assigned, clusterId, members } = list;
    if (typeof assigned === "bigint") return { memberId: assigned, clusterId, entries: [], joined: members };
    if (members.length > 0) failure = `error validating peerURLs ${show(list)}: ${assigned}`;
  }
  throw new ConfigError(
    `${failure}; --initial-cluster must contain all members of the running cluster and this one, which must have been added ` +
      "before (etcdctl member add prints the value), and one of them must respond",
  );
}

/**
 * Parses the response to GET /members. Throws StoredJsonError if it is invalid. A response without a cluster id is not
 * from a member, so it must not decide whether this member starts.
 */
export function parseMembersResponse({ status, headers, body }: PeerResponse): Found {
  const clusterId = headers["x-etcd-cluster-id"];
  if (status !== 200 || typeof clusterId !== "string" || !/^[0-9a-f]{1,16}$/.test(clusterId)) {
    throw new StoredJsonError(`an answer of status ${status} and cluster ID ${clusterId}`);
  }
  const claim = headers[TIMELINE_HEADER]?.toString();
  return { claim, clusterId: BigInt(`0x${clusterId}`), members: parseMembersJson(body.toString("utf8")) };
}

/** Returns the id of this member, or why the members are not those of --initial-cluster. URLs are compared, because a new member has no name. */
export async function assignedId({ initialCluster, name }: Config, members: readonly MemberRecord[], deps: JoinDeps) {
  if (members.length !== initialCluster.length) return "member count is unequal";
  const specs = await Promise.all(initialCluster.map(async ({ urls }) => (await resolvedUrls(urls, deps)).join()));
  let own: bigint | string = `PeerURLs: no member has those of ${name}`;
  for (const { id, peerURLs } of members) {
    const spec = initialCluster[specs.indexOf((await resolvedUrls(peerURLs, deps)).join())];
    if (spec === undefined)
      return `PeerURLs: no match found for existing member (${hexId(id)}, [${peerURLs.join(" ")}])`;
    if (spec.name === name) own = id;
  }
  return own;
}

/** Resolves host names, so that URLs match even if they name the same host differently. */
export async function resolvedUrls(urls: readonly string[], deps: ResolveDeps): Promise<readonly string[]> {
  return (await Promise.all(urls.map((url) => resolvedUrl(url, deps)))).sort();
}

/** Returns the URL with the address of its host. Without an address, it stays as it is, so that names can match. */
export async function resolvedUrl(text: string, { resolveHost, log }: ResolveDeps): Promise<string> {
  const address = parseAddress(text);
  if (address?.kind !== "tcp") return text;
  try {
    return formatUrl({ ...address, host: await resolveHost(address.host) });
  } catch (error) {
    log.warn({ url: text, error: String(error) }, "failed to resolve a peer URL's host");
    return text;
  }
}

function show({ clusterId, members }: Found): string {
  const list = members.map(
    ({ id, name, peerURLs }) => `${name || "(not started)"} ${hexId(id)} [${peerURLs.join(" ")}]`,
  );
  return `{ClusterID:${hexId(clusterId)} Members:[${list.join(", ")}]}`;
}

/**
 * Throws if the cluster knows a member with this id that has already run. That member published its client URLs. It has
 * lost its disk, so it has forgotten its votes and acknowledgements, which the leader still counts on.
 */
export function refuseLostDisk(config: Config, members: readonly MemberRecord[], id: bigint): void {
  if (!hasRun(members.find((member) => member.id === id))) return;
  throw new LostDataError(
    `member ${hexId(id)} has already been bootstrapped: the cluster knows it, but ${config.dataDir} holds no ` +
      `data of it. Give it its data directory back, or replace it by a new member, or ${HEAL_ADVICE}`,
  );
}

/**
 * Throws if a running cluster has removed this member, or waits for a new member at its address. With --initial-cluster-state
 * new, this member would bootstrap a cluster that no other member joins. Members publish their client URLs only after the bootstrap entries
 * are applied, so one with client URLs shows that the list is complete.
 */
export function refuseBootstrappedCluster(config: Config, { clusterId, members }: Found, own: FirstStart): void {
  if (!members.some(hasRun) || members.some(({ id }) => id === own.memberId)) return;
  const isAwaited = members.some(
    (each) => !hasRun(each) && each.peerURLs.some((url) => config.advertisePeerUrls.includes(url)),
  );
  if (!isAwaited && clusterId !== own.clusterId) return;
  throw new ConfigError(
    `the cluster ${hexId(clusterId)} already runs ${isAwaited ? "and waits for this member" : "and has removed this member"}: ` +
      `to join it as a new member, ${isAwaited ? "" : "announce it (etcdctl member add) and "}start it with ` +
      "--initial-cluster-state existing (in a configuration file: initial-cluster-state: existing). To keep its settings, run " +
      "`quorate heal` with them instead; nothing was changed",
  );
}

/**
 * Throws if this member does not support the cluster's version, or if --etcd-version is below it. During a downgrade, the
 * cluster may have the version after it. Members that do not know the version are ignored: they have just joined, too, and may
 * need the vote of this member to continue.
 */
export async function refuseOtherVersions({ etcdVersion }: Config, start: FirstStart, deps: JoinDeps): Promise<void> {
  const members = start.joined.filter(({ id }) => id !== start.memberId);
  const askAll = (path: string) => Promise.all(members.map((member) => askAny(member, path, deps)));
  const peers = await Promise.all(members.map((member) => versionsOf(member, deps)));
  const old = oldEtcdAmong(peers);
  if (old !== undefined) {
    const undo = `The cluster waits for this member: start etcd in its place, or run etcdctl member remove ${hexId(start.memberId)}`;
    throw new ConfigError(`${INCOMPATIBLE}: ${oldEtcdRefusal(old)}. Nothing was changed. ${undo}`);
  }
  const known = peers.flatMap(({ cluster }) => cluster ?? []);
  // `/downgrade/enabled` needs a majority. A cluster of one that has added this member has none, and takes no writes while it waits.
  const isAbove = etcdVersion !== undefined && known.some((version) => compareVersions(version, etcdVersion) > 0);
  const isDowngrading = isAbove && (await askAll("/downgrade/enabled")).includes("true");
  const newest = etcdVersion === undefined || isDowngrading ? NEWEST_ETCD_VERSION : etcdVersion;
  const fits = (version: string): boolean => compareVersions(version, newest) <= 0;
  if (known.length > 0 && known.every(fits)) return;
  const speaks = `this member speaks ${newest === OLDEST_ETCD_VERSION ? "only" : `${OLDEST_ETCD_VERSION} to`} ${newest}`;
  throw new ConfigError(
    `${INCOMPATIBLE}: its version is ${known.join(", ") || "not known"}, ` +
      `${newest === etcdVersion ? `${speaks} because of --etcd-version` : speaks}`,
  );
}

/** Throws if one of the other initial members that already run is an old etcd. Only members of Quorate claim a timeline. */
export async function refuseOldInitialMembers(lists: readonly (Found & { readonly url: string })[], deps: JoinDeps) {
  const etcds = lists
    .filter(({ claim }) => claim === undefined)
    .flatMap(({ url, members }) => members.filter(({ peerURLs }) => peerURLs.includes(url)));
  const old = oldEtcdAmong(await Promise.all(etcds.map((member) => versionsOf(member, deps))));
  if (old !== undefined) throw new ConfigError(`${INCOMPATIBLE}: ${oldEtcdRefusal(old)}. Nothing was changed`);
}

async function versionsOf(member: MemberRecord, deps: JoinDeps): Promise<PeerVersions> {
  return { name: member.name || hexId(member.id), ...parseVersions((await askAny(member, "/version", deps)) ?? "") };
}

async function askAny({ id, peerURLs }: MemberRecord, path: string, { askPeer, log }: JoinDeps) {
  for (const url of peerURLs) {
    try {
      const { status, body } = await askPeer(url, path, ASK_MS);
      if (status === 200) return body.toString("utf8").trim();
    } catch (error) {
      if (!(error instanceof PeerCallError)) throw error;
      log.warn({ "remote-peer-id": hexId(id), url, path, error: error.message }, "failed to ask a member");
    }
  }
  return undefined;
}
