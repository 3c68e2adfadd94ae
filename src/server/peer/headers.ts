/** HTTP headers in which members identify themselves, and the checks for them. */
import type { NodeId } from "../../../raft/types.ts";
import { OLDEST_ETCD_VERSION } from "../../api/versions.ts";
import { originOf, parseAddress } from "../../platform/network/address.ts";
import { claimHeaders, isForeign, TIMELINE_MISMATCH } from "./timeline-claim.ts";
import type { HttpHeaders, PeerIdentity, PeerResponse } from "./transport.ts";

/** Ids are lower-case hexadecimal without padding in URLs, headers and logs. */
export function formatId(id: bigint): string {
  return id.toString(16);
}

export function parseId(text: string): NodeId | undefined {
  return /^[0-9a-fA-F]{1,16}$/.test(text) ? BigInt(`0x${text}`) : undefined;
}

/** An older etcd would crash at the entries of Quorate. With this version in the headers, both sides refuse the connection. */
const MIN_CLUSTER_VERSION = `${OLDEST_ETCD_VERSION}.0`;
/** The assumed version of a member that does not state one. */
const NO_VERSION = "2.0.0";

export function requestHeaders(identity: PeerIdentity): Record<string, string> {
  return {
    "X-Server-From": formatId(identity.memberId),
    "X-Server-Version": identity.serverVersion,
    "X-Min-Cluster-Version": MIN_CLUSTER_VERSION,
    "X-Etcd-Cluster-ID": formatId(identity.clusterId),
    "X-PeerURLs": identity.peerUrls.map(inAscii).join(","),
    ...claimHeaders(identity),
  };
}

/** Headers are ASCII. An origin has the Punycode form of an international host name. */
function inAscii(url: string): string {
  if (/^[\x21-\x7e]*$/.test(url)) return url;
  return originOf(url) ?? encodeURI(url);
}

export function header(headers: HttpHeaders, name: string): string | undefined {
  const value = headers[name];
  return typeof value === "string" ? value : value?.[0];
}

const INCOMPATIBLE_VERSION = "incompatible version";
const CLUSTER_ID_MISMATCH = "cluster ID mismatch";

/** Returns why a request must be refused with status 412, or undefined. */
export function senderMismatch(identity: PeerIdentity, headers: HttpHeaders): string | undefined {
  const version = minor(header(headers, "x-server-version") ?? NO_VERSION);
  const demanded = minor(header(headers, "x-min-cluster-version") ?? NO_VERSION);
  const own = minor(identity.serverVersion) ?? 0;
  if (version === undefined || demanded === undefined) return INCOMPATIBLE_VERSION;
  if (version < (minor(MIN_CLUSTER_VERSION) as number) || demanded > own) return INCOMPATIBLE_VERSION;
  return isOfCluster(identity, headers) ? undefined : CLUSTER_ID_MISMATCH;
}

export function isOfCluster({ clusterId }: PeerIdentity, headers: HttpHeaders): boolean {
  return header(headers, "x-etcd-cluster-id") === formatId(clusterId);
}

/** Returns why the response to a stream dial must not be accepted, or undefined. */
export function answerMismatch(identity: PeerIdentity, headers: HttpHeaders): string | undefined {
  const version = minor(header(headers, "x-server-version") ?? NO_VERSION);
  if (version === undefined || version < (minor(MIN_CLUSTER_VERSION) as number)) return INCOMPATIBLE_VERSION;
  const cluster = header(headers, "x-etcd-cluster-id");
  if (cluster !== undefined && cluster !== formatId(identity.clusterId)) return CLUSTER_ID_MISMATCH;
  return isForeign(identity, headers) ? TIMELINE_MISMATCH : undefined;
}

/**
 * Whether a refusal proves that this member was removed from its cluster. The status alone proves nothing, because a
 * proxy or firewall may also respond with 403 or 410. All members, including those of etcd, add the id of their
 * cluster. A member also responds with 403 to a message for another member, so for 403 the text must mention the
 * removal.
 */
export function provesRemoval(
  identity: PeerIdentity,
  { status, headers }: Omit<PeerResponse, "body">,
  text: string,
): boolean {
  if (!isOfCluster(identity, headers) || isForeign(identity, headers)) return false;
  return status === 410 || (status === 403 && text.includes("removed member"));
}

/** The major and minor version as one number, for comparisons. */
function minor(version: string): number | undefined {
  const match = /^(\d{1,4})\.(\d{1,4})(?:\.|$)/.exec(version);
  return match === null ? undefined : Number(match[1]) * 10_000 + Number(match[2]);
}

const MAX_URLS = 16;
const MAX_URL_LENGTH = 512;

/** Returns the peer URLs that a sender claims, or undefined if there are none or they are invalid. */
export function claimedUrls(headers: HttpHeaders): readonly string[] | undefined {
  const urls = header(headers, "x-peerurls")?.split(",") ?? [];
  const usable = urls.length > 0 && urls.length <= MAX_URLS && urls.every(isPeerUrl);
  return usable ? urls : undefined;
}

/** Unix sockets are refused, because a stranger must not choose a socket of this machine. */
function isPeerUrl(url: string): boolean {
  return url.length <= MAX_URL_LENGTH && parseAddress(url)?.kind === "tcp";
}
