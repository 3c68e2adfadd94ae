import { hexId } from "../../../api/ids.ts";
import { TIMELINE_ADVICE, timelineText } from "../../datadir/timeline/timeline-text.ts";
import { isTimelineId } from "../../peer/timeline-claim.ts";
import type { Replicator } from "../../replication/replicator.ts";
import type { TimelineReport } from "./report.ts";

/** A member of the same timeline learns the id within this many election timeouts. */
const LEARNING_ELECTIONS = 3;
const ASK_AGAIN_MS = 2_000;
const FORGET_MS = 10_000;
const LOG_AGAIN_MS = 10_000;
/** Senders choose their ids. */
const MAX_PEERS = 64;

export type Summary = Pick<TimelineReport, "claim" | "history" | "revision" | "keys">;

interface Peer {
  readonly since: number;
  seenAt: number;
  askAt: number;
  logAt: number;
  /** Set when the difference has lasted. */
  summary?: Summary;
}

/** Keeps track of the peers that claim another timeline, and tells the operator about them. */
export class OtherTimelines {
  readonly #replicator: Replicator;
  readonly #peers = new Map<bigint, Peer>();

  constructor(replicator: Replicator) {
    this.#replicator = replicator;
  }

  list(): (Summary & { readonly id: bigint })[] {
    this.#forgetSilent();
    return [...this.#peers].flatMap(([id, { summary }]) => (summary === undefined ? [] : { ...summary, id }));
  }

  /** Notes that a peer has claimed another timeline. Returns whether it is time to ask for its report. */
  seen(id: bigint): boolean {
    const { env, config } = this.#replicator;
    const now = env.now();
    this.#forgetSilent();
    if (!this.#peers.has(id) && this.#peers.size >= MAX_PEERS) return false;
    const peer = this.#peers.get(id) ?? { since: now, seenAt: now, askAt: now, logAt: now };
    this.#peers.set(id, peer);
    peer.seenAt = now;
    if (now < peer.askAt) return false;
    peer.askAt = now + (peer.summary === undefined ? config.heartbeatMs : ASK_AGAIN_MS);
    return true;
  }

  forget(id: bigint): void {
    this.#peers.delete(id);
  }

  reported(id: bigint, other: Summary, own: Summary): void {
    const { env, log, config } = this.#replicator;
    const peer = this.#peers.get(id);
    const now = env.now();
    if (peer === undefined) return;
    const isCertain = isTimelineId(own.claim) && isTimelineId(other.claim);
    if (!isCertain && now < peer.since + LEARNING_ELECTIONS * config.electionMs) return;
    peer.summary = other;
    if (now < peer.logAt) return;
    peer.logAt = now + LOG_AGAIN_MS;
    log.error(
      { "history-id": own.claim, "remote-peer-id": hexId(id), "remote-history-id": other.claim },
      `member ${hexId(id)} has another history, so no data is exchanged with it. This member has ${timelineText(own)}. ` +
        `That one has ${timelineText(other)}. ${TIMELINE_ADVICE}`,
    );
  }

  #forgetSilent(): void {
    const now = this.#replicator.env.now();
    for (const [id, { seenAt }] of this.#peers) if (now > seenAt + FORGET_MS) this.#peers.delete(id);
  }
}
