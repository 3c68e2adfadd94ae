/** Decides whether a member without a timeline id belongs to the timeline of a peer. Pure. */
import { NEW } from "../../peer/timeline-claim.ts";
import type { Fingerprint, TimelineReport } from "./report.ts";

export interface OwnFacts {
  /** The id that this member proposes as the first leader. Undefined unless it is new. */
  readonly candidate: string | undefined;
  /** It has applied its own announcement. */
  readonly hasRun: boolean;
  /** It has a leader, and the peer is not that leader. */
  readonly followsAnother: boolean;
  readonly index: number;
  readonly entries: readonly Fingerprint[];
}

/** False is not final: the peer may be behind, and the member asks again. */
export function isSameTimeline(own: OwnFacts, peer: TimelineReport): boolean {
  const { claim, standing } = peer;
  if (claim === NEW) return false;
  // The others can commit the announcement of a leader before it is on that leader's disk.
  if (claim === own.candidate) return true;
  const isListed = standing === "has run" || standing === "not started";
  // A forced cluster shares its earlier entries with the members that it has left behind.
  if (peer.history?.origin === "forced" && !isListed) return false;
  const byLogs = compareLogs(own, peer);
  if (byLogs !== undefined) return byLogs;
  // A promoted cluster lists the replicas of its former timeline, whose stores lack the raised revision.
  if (peer.history?.supersedes !== undefined && own.candidate === undefined) return false;
  // A new member announces itself only after it has stored its timeline. So a timeline in which it has run is another one.
  if (own.candidate !== undefined) return !own.followsAnother && (standing === "not started" || standing === "removed");
  return own.hasRun ? standing === "has run" : isListed;
}

/** A removed member gets no more entries, so its log may never prove its timeline. It stops without the id, and keeps its data. */
export function isRemovedBy(own: OwnFacts, peer: TimelineReport): boolean {
  const mayBeSame = peer.history?.origin !== "forced" && compareLogs(own, peer) !== false;
  return peer.standing === "removed" && mayBeSame && !own.followsAnother;
}

/**
 * Commands contain unique request ids, so one equal command shows a common origin. Empty entries and the bootstrap entries of
 * term 1 are equal in all timelines. Returns undefined if the logs show nothing.
 */
export function compareLogs(own: Pick<OwnFacts, "index" | "entries">, peer: TimelineReport): boolean | undefined {
  const committed = Math.min(own.index, peer.index);
  let isSame: true | undefined;
  for (const [index, term, checksum] of own.entries) {
    const [, otherTerm, otherChecksum] = peer.entries.find(([other]) => other === index) ?? [];
    if (otherTerm === undefined || term === 1) continue;
    if (term === otherTerm ? checksum !== otherChecksum : index <= committed) return false;
    if (term === otherTerm && checksum !== 0) isSame = true;
  }
  return isSame;
}
