/** How members state their timeline to each other. docs/design.md explains timelines. */
import type { NodeId } from "../../../raft/types.ts";
import type { HttpHeaders, PeerIdentity } from "./transport.ts";

/** In every request and response between members. */
export const TIMELINE_HEADER = "x-quorate-history";

/** The claim of an initial member or a joining member that does not know its timeline yet. */
export const NEW = "new";
/** The claim of a member whose data is older than timeline ids, or comes from a member that has none. */
export const UNNAMED = "unnamed";

export function isTimelineId(text: unknown): text is string {
  return typeof text === "string" && /^[0-9a-f]{16}$/.test(text);
}

export function isClaim(text: unknown): text is string {
  return text === NEW || text === UNNAMED || isTimelineId(text);
}

/**
 * Whether two members may exchange entries, votes and data. A claim is a timeline id, NEW or UNNAMED. It is undefined for etcd,
 * and for a member that has lost all its data.
 */
export function mayExchange(own: string | undefined, other: string | undefined): boolean {
  return own === undefined || other === undefined || own === other;
}

export const TIMELINE_PATH = "/quorate/history";
/** Its messages name the timeline themselves (src/server/lifecycle/joining/messages.ts). */
export const JOIN_PATH = "/quorate/join";
/** Every process tells here what data it has (src/server/recovery/source.ts). */
export const SOURCE_PATH = "/quorate/source";
/** The process answers at these paths, whether or not its member runs. */
export const isProcessPath = (path: string | undefined): boolean => path === JOIN_PATH || path === SOURCE_PATH;
export const TIMELINE_MISMATCH = "history mismatch";

/** These requests change nothing, and return no data of clients. */
const OPEN_PATHS = [TIMELINE_PATH, "/members", "/version", "/raft/probing"];

export function claimHeaders({ timeline }: PeerIdentity): Record<string, string> {
  return timeline === undefined ? {} : { [TIMELINE_HEADER]: timeline.claim };
}

/** Whether the headers come from a member of another timeline. Reports the claim to this member if `peer` is given. */
export function isForeign({ timeline }: PeerIdentity, headers: HttpHeaders, peer?: NodeId): boolean {
  const claim = headers[TIMELINE_HEADER]?.toString();
  if (peer !== undefined) timeline?.onClaim?.(peer, claim);
  return !mayExchange(timeline?.claim, claim);
}

export function refusesRequest(identity: PeerIdentity, path: string, headers: HttpHeaders, from?: NodeId): boolean {
  return !OPEN_PATHS.includes(path) && isForeign(identity, headers, from);
}

/** A new member must learn from any timeline that it has run before (src/server/replication/lost-disk-check.ts). */
export function refusesResponse(identity: PeerIdentity, path: string, headers: HttpHeaders): boolean {
  const isOpen = path === TIMELINE_PATH || (path === "/members" && identity.timeline?.claim === NEW);
  return !isOpen && isForeign(identity, headers);
}
