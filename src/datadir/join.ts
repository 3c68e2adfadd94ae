import { isError } from "../../storage/is-error.ts";
import { type MemberRecord, parseMembersJson, StoredJsonError } from "../../storage/stored-json.ts";
import { hexId } from "../api/ids.ts";
import { compareVersions, NEWEST_ETCD_VERSION } from "../api/versions.ts";
import type { Config } from "../config/config.ts";
import { ConfigError, type PeerSpec } from "../config/flag-values.ts";
import { PeerCallError, type PeerResponse } from "../peer/transport.ts";
import type { Logger } from "../platform/logging/log.ts";
import { formatUrl, parseAddress } from "../platform/network/address.ts";
import { HEAL_ADVICE, LostDataError } from "./damaged-data.ts";

export interface ResolveDeps {
  readonly log: Logger;
  /** Returns the address of a host name. Rejects if there is none. */
  readonly resolveHost: (host: string) => Promise<string>;
}

export interface JoinDeps extends ResolveDeps {
  /** Sends a GET request to a peer URL. Rejects with PeerCallError if there is no response in time. */
  readonly askPeer: (url: string, path: string, timeoutMs: number) => Promise<PeerResponse>;
}

/** What a running cluster reports about itself and about the joining member. */
export interface JoinedCluster {
  readonly clusterId: bigint;
  readonly memberId: bigint;
  /** The current members. The log that this member will receive begins with an older membership. */
  readonly members: readonly MemberRecord[];
}

const ASK_MS = 10_000;
const OLDEST_CLUSTER = "3.0";

/**
 * A member that was added (MemberAdd) and starts without data asks the other members for its id. Their members must be
 * those of --initial-cluster, compared by their URLs.
 */
export async function joinCluster(config: Config, deps: JoinDeps): Promise<JoinedCluster> {
  const specs = await resolved(config.initialCluster, deps);
  let failure = "cannot fetch cluster info from peer urls: could not retrieve cluster information from the given URLs";
  // A member may not have applied the addition of this member yet. Then the next one is asked.
  for (const url of otherPeerUrls(config)) {
    const found = await askMembers(url, ASK_MS, deps);
    if (isError(found)) deps.log.warn({ url, error: found.message }, "failed to get cluster response");
    if (isError(found) || found.members.length === 0) continue;
    const ids = await assignIds(specs, found.members, deps);
    if (typeof ids === "string") {
      failure = `error validating peerURLs ${show(found)}: ${ids}`;
      continue;
    }
    const memberId = ids.get(config.name) as bigint;
    refuseLostDisk(config, found.members, memberId);
    const others = found.members.filter(({ id }) => id !== memberId);
    await refuseOtherVersions(others, config, deps);
    return { ...found, memberId };
  }
  throw new ConfigError(
    `${failure}; --initial-cluster must contain all members of the running cluster and this one, which must have been added ` +
      "before (etcdctl member add prints the value), and one of them must respond",
  );
}

/** The response of a member to GET /members. */
export interface Found {
  readonly clusterId: bigint;
  readonly members: readonly MemberRecord[];
}

/** Returns an error if the URL is not reachable, or does not belong to a member. */
export async function askMembers(url: string, timeoutMs: number, { askPeer }: JoinDeps): Promise<Found | Error> {
  try {
    return parseMembersResponse(await askPeer(url, "/members", timeoutMs));
  } catch (error) {
    if (error instanceof PeerCallError || error instanceof StoredJsonError) return error;
    throw error;
  }
}

export function otherPeerUrls({ initialCluster, name }: Config): string[] {
  return initialCluster.filter((peer) => peer.name !== name).flatMap((peer) => peer.urls);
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
  return { clusterId: BigInt(`0x${clusterId}`), members: parseMembersJson(body.toString("utf8")) };
}

/**
 * Returns the id for each name in --initial-cluster, or why the members do not match. The URLs identify the members,
 * because a new member has no name yet.
 */
async function assignIds(
  specs: readonly PeerSpec[],
  members: readonly MemberRecord[],
  deps: JoinDeps,
): Promise<Map<string, bigint> | string> {
  if (members.length !== specs.length) return "member count is unequal";
  const byName = new Map<string, bigint>();
  for (const { id, peerURLs } of members) {
    const urls = (await resolvedUrls(peerURLs, deps)).join();
    const spec = specs.find((candidate) => candidate.urls.join() === urls);
    if (spec === undefined)
      return `PeerURLs: no match found for existing member (${hexId(id)}, [${peerURLs.join(" ")}])`;
    byName.set(spec.name, id);
  }
  return byName;
}

/** Resolves host names, so that URLs match even if they name the same host differently. */
function resolved(specs: readonly PeerSpec[], deps: JoinDeps): Promise<readonly PeerSpec[]> {
  return Promise.all(specs.map(async ({ name, urls }) => ({ name, urls: await resolvedUrls(urls, deps) })));
}

async function resolvedUrls(urls: readonly string[], deps: ResolveDeps): Promise<readonly string[]> {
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
  if (!members.some((member) => member.id === id && member.clientURLs.length > 0)) return;
  throw new LostDataError(
    `member ${hexId(id)} has already been bootstrapped: the cluster knows it, but ${config.dataDir} holds no ` +
      `data of it. Give it its data directory back, or replace it by a new member, or ${HEAL_ADVICE}`,
  );
}

/**
 * Throws if a running cluster has removed this member, or waits for a new member at its address. With --initial-cluster-state
 * new, this member would found a cluster that no other member joins. Members publish their client URLs only after the founding entries
 * are applied, so one with client URLs shows that the list is complete.
 */
export function refuseFoundedCluster(
  { advertisePeerUrls }: Config,
  { clusterId, members }: Found,
  own: { readonly clusterId: bigint; readonly memberId: bigint },
): void {
  const isRunning = members.some(({ clientURLs }) => clientURLs.length > 0);
  if (!isRunning || members.some(({ id }) => id === own.memberId)) return;
  const isAwaited = members.some(
    ({ clientURLs, peerURLs }) => clientURLs.length === 0 && peerURLs.some((url) => advertisePeerUrls.includes(url)),
  );
  if (!isAwaited && clusterId !== own.clusterId) return;
  throw new ConfigError(
    `the cluster ${hexId(clusterId)} already runs ${isAwaited ? "and waits for this member" : "and has removed this member"}: ` +
      `to join it as a new member, ${isAwaited ? "" : "announce it (etcdctl member add) and "}start it with ` +
      "--initial-cluster-state existing (in a configuration file: initial-cluster-state: existing); nothing was changed",
  );
}

/**
 * Throws if this member does not support the cluster's version, or if --etcd-version is below it. During a downgrade, the
 * cluster may have the version after it. Members that do not know the version are ignored: they have just joined, too, and may
 * need the vote of this member to continue.
 */
async function refuseOtherVersions(
  members: readonly MemberRecord[],
  { etcdVersion }: Config,
  deps: JoinDeps,
): Promise<void> {
  const clusters = await Promise.all(members.map((member) => clusterVersionOf(member, deps)));
  const known = clusters.flatMap((version) =>
    version !== undefined && /^\d+\.\d+\.\d+/.test(version) ? [version] : [],
  );
  // `/downgrade/enabled` needs a majority. A cluster of one that has added this member has none, and takes no writes while it waits.
  const isAbove = etcdVersion !== undefined && known.some((version) => compareVersions(version, etcdVersion) > 0);
  const downgrading = isAbove ? await Promise.all(members.map((member) => isDowngrading(member, deps))) : [];
  const newest = etcdVersion === undefined || downgrading.includes(true) ? NEWEST_ETCD_VERSION : etcdVersion;
  const fits = (version: string): boolean =>
    compareVersions(version, OLDEST_CLUSTER) >= 0 && compareVersions(version, newest) <= 0;
  if (known.length > 0 && known.every(fits)) return;
  const speaks = `this member speaks ${OLDEST_CLUSTER} to ${newest}`;
  throw new ConfigError(
    `incompatible with current running cluster: its version is ${known.join(", ") || "not known"}, ` +
      `${newest === etcdVersion ? `${speaks} because of --etcd-version` : speaks}`,
  );
}

async function clusterVersionOf(member: MemberRecord, deps: JoinDeps): Promise<string | undefined> {
  const answer = await askAny(member, "/version", deps);
  if (answer === undefined) return undefined;
  try {
    const { etcdcluster } = JSON.parse(answer) as { readonly etcdcluster?: unknown };
    return typeof etcdcluster === "string" ? etcdcluster : undefined;
  } catch {
    // The response is not from a member.
    return undefined;
  }
}

async function isDowngrading(member: MemberRecord, deps: JoinDeps): Promise<boolean> {
  return (await askAny(member, "/downgrade/enabled", deps))?.trim() === "true";
}

async function askAny(
  { id, peerURLs }: MemberRecord,
  path: string,
  { askPeer, log }: JoinDeps,
): Promise<string | undefined> {
  for (const url of peerURLs) {
    try {
      const { status, body } = await askPeer(url, path, ASK_MS);
      if (status === 200) return body.toString("utf8");
    } catch (error) {
      if (!(error instanceof PeerCallError)) throw error;
      log.warn({ "remote-peer-id": hexId(id), url, path, error: error.message }, "failed to ask a member");
    }
  }
  return undefined;
}
