/** How members state their history to each other. docs/design.md explains histories. */
import type { NodeId } from "../../../raft/types.ts";
import type { HttpHeaders, PeerIdentity } from "./transport.ts";

/** In every request and response between members. */
export const HISTORY_HEADER = "x-quorate-history";

/** The claim of a founder or a joining member that does not know its history yet. */
export const NEW = "new";
/** The claim of a member whose data is older than history ids, or comes from a member that has none. */
export const UNNAMED = "unnamed";

export function isHistoryId(text: unknown): text is string {
  return typeof text === "string" && /^[0-9a-f]{16}$/.test(text);
}

export function isClaim(text: unknown): text is string {
  return text === NEW || text === UNNAMED || isHistoryId(text);
}

/**
 * Whether two members may exchange entries, votes and data. A claim is a history id, NEW or UNNAMED. It is undefined for etcd,
 * for earlier releases, and for a member that has lost all its data.
 */
export function mayExchange(own: string | undefined, other: string | undefined): boolean {
  return own === undefined || other === undefined || own === other;
}

export const HISTORY_PATH = "/quorate/history";
/** Its messages name the history themselves (src/server/member/lifecycle/joining/messages.ts). */
export const JOIN_PATH = "/quorate/join";
export const HISTORY_MISMATCH = "history mismatch";

/** These requests change nothing, and return no data of clients. */
const OPEN_PATHS = [HISTORY_PATH, "/members", "/version", "/raft/probing"];

export function claimHeaders({ history }: PeerIdentity): Record<string, string> {
  return history === undefined ? {} : { [HISTORY_HEADER]: history.claim };
}

/** Whether the headers come from a member of another history. Reports the claim to this member if `peer` is given. */
export function isForeign({ history }: PeerIdentity, headers: HttpHeaders, peer?: NodeId): boolean {
  const claim = headers[HISTORY_HEADER]?.toString();
  if (peer !== undefined) history?.onClaim?.(peer, claim);
  return !mayExchange(history?.claim, claim);
}

export function refusesRequest(identity: PeerIdentity, path: string, headers: HttpHeaders, from?: NodeId): boolean {
  return !OPEN_PATHS.includes(path) && isForeign(identity, headers, from);
}

/** A new member must learn from any history that it has run before (src/server/replication/lost-disk-check.ts). */
export function refusesResponse(identity: PeerIdentity, path: string, headers: HttpHeaders): boolean {
  const isOpen = path === HISTORY_PATH || (path === "/members" && identity.history?.claim === NEW);
  return !isOpen && isForeign(identity, headers);
}
