/**
 * What a leader knows about the log of one member. The states are:
 *
 * - probe: the leader does not know where the logs agree. It sends one small MsgApp at a time, and the next one after a
 *   response to it or to a heartbeat.
 * - replicate: the member has everything up to match. The leader sends MsgApps without waiting for acknowledgements, up
 *   to the in-flight window, so next is ahead of match.
 * - snapshot: a snapshot is being sent. The leader sends no MsgApps until the member acknowledges the snapshot or the
 *   driver reports the result.
 *
 * During one term of a leader match never decreases, and next > match.
 */

import type { NodeId } from "./types.ts";

export type ProgressState = "probe" | "replicate" | "snapshot";

export interface Progress {
  readonly id: NodeId;
  learner: boolean;
  state: ProgressState;
  match: number;
  next: number;
  /** In state probe: whether a MsgApp was sent and not answered. */
  probeSent: boolean;
  /**
   * In state replicate: whether to send a MsgApp even if it is empty. The member rejects it if earlier MsgApps were
   * lost.
   */
  nudge: boolean;
  /**
   * match at the last regular heartbeat, or undefined after the first response to it. Rounds of reads may be much more
   * frequent than heartbeats, and their responses must not each cause a MsgApp.
   */
  matchAtBeat: number | undefined;
  /** In state snapshot: the index of the snapshot. */
  pendingSnapshot: number;
  /** Whether the member was heard since the last check of check-quorum. */
  recentActive: boolean;
  /** The commit index that the member knows from the MsgApps sent so far. */
  sentCommit: number;
  /** The member waits until this index is committed, because it forwarded a proposal or a read. */
  awaited: number;
  /** The serial numbers of the member's accepted proposals. See `acceptSerial` in proposals.ts. */
  readonly serials: Map<number, number>;
  /** Above all of these numbers. */
  nextSerial: number;
  /** The last round of reads that the member has confirmed, or 0. */
  confirmedReadRound: number;
  /** The request in Ready.logReads that is not answered yet. */
  reading: { readonly from: number; ticks: number } | undefined;
  /** MsgApps with entries that are not acknowledged yet, oldest first. */
  readonly inflight: { readonly last: number; readonly bytes: number }[];
  inflightBytes: number;
}

export function newProgress(id: NodeId, learner: boolean, next: number): Progress {
  return {
    id,
    learner,
    state: "probe",
    match: 0,
    next,
    probeSent: false,
    nudge: false,
    matchAtBeat: undefined,
    pendingSnapshot: 0,
    recentActive: false,
    sentCommit: 0,
    awaited: 0,
    serials: new Map(),
    nextSerial: 1,
    confirmedReadRound: 0,
    reading: undefined,
    inflight: [],
    inflightBytes: 0,
  };
}

function enter(pr: Progress, state: ProgressState, next: number): void {
  pr.state = state;
  pr.next = next;
  pr.probeSent = false;
  pr.nudge = false;
  pr.pendingSnapshot = 0;
  pr.sentCommit = 0;
  pr.inflight.length = 0;
  pr.inflightBytes = 0;
}

export function becomeProbe(pr: Progress): void {
  enter(pr, "probe", pr.match + 1);
}

export function becomeReplicate(pr: Progress): void {
  const { sentCommit } = pr;
  enter(pr, "replicate", pr.match + 1);
  pr.sentCommit = sentCommit;
}

export function becomeSnapshot(pr: Progress, index: number): void {
  enter(pr, "snapshot", index + 1);
  pr.pendingSnapshot = index;
}

/**
 * The snapshot arrived or was lost. In both cases the next MsgApp waits for a response of the member. `sent` is the
 * index of the state that was sent, if it was newer than the announced one. The leader then continues from there,
 * because its log may no longer contain the entries in between.
 */
export function leaveSnapshot(pr: Progress, arrived: boolean, sent: number): void {
  const next = arrived ? Math.max(pr.match, pr.pendingSnapshot, sent) + 1 : pr.match + 1;
  enter(pr, "probe", next);
  pr.probeSent = true;
}

/**
 * The member responded after a heartbeat. A probe may now be repeated. If the member lacks entries and has acknowledged
 * none since the heartbeat, a MsgApp may have been lost, so `nudge` is set. It does no harm if nothing was lost.
 */
export function onAlive(pr: Progress, lastIndex: number): void {
  const { matchAtBeat } = pr;
  if (matchAtBeat === undefined) return;
  pr.matchAtBeat = undefined;
  if (pr.state === "probe") pr.probeSent = false;
  if (pr.state === "replicate" && pr.match < lastIndex && pr.match === matchAtBeat) pr.nudge = true;
}

/**
 * A message was lost. Another one would be lost, too, so the leader waits for a response to a heartbeat. The entries in flight may
 * still arrive, so the probe follows them. The member rejects it if they do not.
 */
export function onUnreachable(pr: Progress): void {
  if (pr.state !== "replicate") return;
  enter(pr, "probe", pr.next);
  pr.probeSent = true;
}

/** The member has everything up to `index`. Returns false if the leader knew this already. */
export function onAcknowledged(pr: Progress, index: number): boolean {
  releaseInflight(pr, index);
  if (index <= pr.match) return false;
  pr.match = index;
  pr.next = Math.max(pr.next, index + 1);
  return true;
}

/**
 * The member rejected a MsgApp that followed `index`. The logs agree up to `hint` at most. Outdated rejections are
 * ignored. So are those that do not change next: a member that lost acknowledged entries would otherwise get the same
 * MsgApp again as fast as it can reject it. It now gets one per heartbeat.
 */
export function onRejected(pr: Progress, index: number, hint: number): void {
  if (pr.state === "replicate") {
    if (index > pr.match) becomeProbe(pr);
    return;
  }
  if (pr.state !== "probe" || index !== pr.next - 1) return;
  const next = Math.max(Math.min(index, hint + 1), pr.match + 1);
  if (next === pr.next) return;
  pr.next = next;
  pr.probeSent = false;
}

/** Whether the leader must wait for a snapshot, or for the response to a probe, before it sends a MsgApp. */
export function isPaused(pr: Progress): boolean {
  return pr.state === "snapshot" || (pr.state === "probe" && pr.probeSent);
}

/** A MsgApp with entries up to `last` was sent. `bytes` is 0 if it had no entries. */
export function onAppendSent(pr: Progress, last: number, bytes: number, commit: number): void {
  pr.sentCommit = Math.min(commit, last);
  pr.nudge = false;
  if (pr.state === "probe") {
    pr.probeSent = true;
    return;
  }
  if (bytes === 0) return;
  pr.next = last + 1;
  pr.inflight.push({ last, bytes });
  pr.inflightBytes += bytes;
}

function releaseInflight(pr: Progress, index: number): void {
  let count = 0;
  for (const message of pr.inflight) {
    if (message.last > index) break;
    pr.inflightBytes -= message.bytes;
    count++;
  }
  if (count > 0) pr.inflight.splice(0, count);
}
