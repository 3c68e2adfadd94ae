/**
 * Replicates the leader's log to the other members.
 *
 * The leader does not send when something changes. `flushAppends` runs once per Ready and sends to each follower what
 * it may get at that time. So all proposals of one turn are sent in one MsgApp, and a new commit index is sent together
 * with entries if there are any.
 */

import type { Log } from "./log.ts";
import {
  commitInForce,
  commitTo,
  digestAt,
  entriesBetween,
  lastIndex,
  lastWithTermUpTo,
  merge,
  termAt,
} from "./log.ts";
import type { Progress } from "./progress.ts";
import { becomeReplicate, isPaused, onAcknowledged, onAlive, onAppendSent, onRejected } from "./progress.ts";
import { majorityIndex } from "./quorum.ts";
import { sendSnapshot } from "./snapshot.ts";
import type { Leadership, Raft } from "./state.ts";
import { acknowledge, progressOf } from "./state.ts";
import type { Digest, Entry, Input, Message, NodeId } from "./types.ts";
import { entryBytes } from "./types.ts";

const NO_CONTEXT: Uint8Array = new Uint8Array(0);
/** A probe is repeated after each heartbeat, also while earlier copies still cross a slow link. It may also be rejected. */
const PROBE_BYTES = 2 << 10;

// Leader: commit index.

/** The leader's own disk has more of the log. */
export function onOwnProgress(raft: Raft, leadership: Leadership): void {
  const own = progressOf(leadership, raft.id);
  if (own === undefined) return;
  onAcknowledged(own, raft.log.stable);
  advanceCommit(raft, leadership);
}

/**
 * Commits entries that a majority of voters has. Only counts entries of the leader's own term. An entry of an older
 * term can still be replaced although a majority has it (figure 8 of the Raft paper). It is committed together with the
 * first entry of the own term.
 */
export function advanceCommit(raft: Raft, leadership: Leadership): void {
  const { log } = raft;
  const matches: number[] = [];
  for (const pr of leadership.progress) if (!pr.learner) matches.push(pr.match);
  const index = majorityIndex(matches);
  if (index <= log.commit || termAt(log, index) !== raft.term) return;
  commitTo(log, index);
}

// Leader: sending.

export function broadcastHeartbeat(raft: Raft, leadership: Leadership): void {
  const context = leadership.readRounds.at(-1)?.context ?? NO_CONTEXT;
  for (const pr of leadership.progress) {
    if (pr.id === raft.id) continue;
    pr.matchAtBeat = pr.match;
    sendHeartbeat(raft, pr, context);
  }
}

/**
 * The commit index in a heartbeat never exceeds the match of the follower, which may have different entries above it.
 */
export function sendHeartbeat(raft: Raft, pr: Progress, context = NO_CONTEXT): void {
  const commit = Math.min(pr.match, commitInForce(raft.log));
  raft.outbox.push({
    type: "MsgHeartbeat",
    from: raft.id,
    to: pr.id,
    term: raft.term,
    commit,
    digest: digestAt(raft.log, commit),
    context,
    binds: true,
    nextSerial: pr.nextSerial,
  });
}

export function flushAppends(raft: Raft, leadership: Leadership): void {
  for (const pr of leadership.progress) {
    if (pr.id === raft.id) continue;
    while (sendAppend(raft, leadership, pr)) {
      // Send one MsgApp per iteration, until the window is full or the whole log is sent.
    }
  }
  leadership.tellsCommit = false;
}

/** Whether a follower could now be sent a higher commit index than it was sent before. */
export function isCommitUntold(raft: Raft): boolean {
  return (
    raft.leadership?.progress.some((pr) => pr.id !== raft.id && hasNewCommit(raft, pr) && !isFull(raft, pr)) ?? false
  );
}

function isFull({ config }: Raft, pr: Progress): boolean {
  return pr.inflight.length >= config.maxInflight || pr.inflightBytes >= config.maxInflightBytes;
}

function hasNewCommit({ log }: Raft, pr: Progress): boolean {
  return pr.state === "replicate" && pr.sentCommit < Math.min(commitInForce(log), pr.next - 1);
}

/**
 * Whether a follower in state replicate gets a MsgApp without entries. Such a message would be an extra cost
 * for every batch of a busy leader. So a new commit index normally waits for the next entries.
 */
function needsEmptyAppend(raft: Raft, { tellsCommit, pendingConfIndex }: Leadership, pr: Progress): boolean {
  if (pr.nudge) return true;
  if (!hasNewCommit(raft, pr)) return false;
  // The commit index may cover a membership change, after which the follower may no longer be a peer.
  if (pendingConfIndex > pr.sentCommit) return true;
  // The driver has requested it, or a caller at that follower waits for it.
  return !isFull(raft, pr) && (tellsCommit || pr.awaited > pr.sentCommit);
}

/** Returns whether there may be more to send. */
function sendAppend(raft: Raft, leadership: Leadership, pr: Progress): boolean {
  const { log } = raft;
  if (pr.reading !== undefined || isPaused(pr)) return false;
  const full = pr.state === "replicate" && isFull(raft, pr);
  const isEmpty = full || pr.next > lastIndex(log);
  if (pr.state === "replicate" && isEmpty && !needsEmptyAppend(raft, leadership, pr)) return false;
  const prevTerm = termAt(log, pr.next - 1);
  if (prevTerm === undefined) {
    // The previous entry is no longer in memory.
    fetchOlder(raft, pr);
    return false;
  }
  const entries = full ? [] : entriesBetween(log, pr.next, lastIndex(log), roomFor(raft, pr));
  sendEntries(raft, pr, prevTerm, digestAt(log, pr.next - 1), entries);
  return pr.state === "replicate" && entries.length > 0;
}

/** The bytes of entries to fetch for the next MsgApp. A fetch always returns the first entry. */
function roomFor(raft: Raft, pr: Progress): number {
  const { maxMessageBytes } = raft.config;
  return pr.state === "probe" || isFull(raft, pr) ? Math.min(PROBE_BYTES, maxMessageBytes) : maxMessageBytes;
}

/** Sends an empty MsgApp instead if the window is full, or if the entries are too large for a probe. */
function sendEntries(raft: Raft, pr: Progress, prevTerm: number, digest: Digest, fetched: readonly Entry[]): void {
  let bytes = 0;
  for (const entry of fetched) bytes += entryBytes(entry);
  const isBareProbe = pr.state === "probe" && bytes > PROBE_BYTES;
  const entries = isBareProbe || isFull(raft, pr) ? [] : fetched;
  // A follower would not respond to the mere news of a commit.
  const commit = isBareProbe ? 0 : commitInForce(raft.log);
  const index = pr.next - 1;
  raft.outbox.push({
    type: "MsgApp",
    from: raft.id,
    to: pr.id,
    term: raft.term,
    index,
    logTerm: prevTerm,
    digest,
    entries,
    commit,
  });
  onAppendSent(pr, index + entries.length, entries.length === 0 ? 0 : bytes, commit);
}

// Leader: entries that are no longer in memory.

/** Entries below the window are applied here, so they cannot change while they are read from disk. */
function fetchOlder(raft: Raft, pr: Progress): void {
  const { log } = raft;
  if (pr.next < log.storedFrom) {
    sendSnapshot(raft, pr);
    return;
  }
  pr.reading = { from: pr.next, ticks: 0 };
  raft.logReads.push({ to: pr.id, from: pr.next, through: log.before.index, maxBytes: roomFor(raft, pr) });
}

/**
 * Accepts the result if it starts where the follower needs entries. It may belong to an earlier request, because the
 * leader may have asked again or may have been re-elected meanwhile. This is safe, because committed entries do not
 * change.
 */
export function onLogRead(raft: Raft, input: Input & { readonly kind: "logRead" }): void {
  const pr = raft.leadership && progressOf(raft.leadership, input.to);
  const reading = pr?.reading;
  if (pr === undefined || reading === undefined) return;
  const { result } = input;
  if (result.kind === "compacted") {
    pr.reading = undefined;
    if (pr.state !== "snapshot" && reading.from === pr.next) sendSnapshot(raft, pr);
    return;
  }
  if (result.entries[0]?.index !== reading.from) return;
  pr.reading = undefined;
  if (isPaused(pr) || reading.from !== pr.next) return;
  sendEntries(raft, pr, result.prevTerm, result.prevDigest, result.entries);
}

/** Allows a new request if there was no result for an election timeout. */
export function tickLogReads(raft: Raft, leadership: Leadership): void {
  for (const pr of leadership.progress) {
    if (pr.reading === undefined) continue;
    pr.reading.ticks++;
    if (pr.reading.ticks >= raft.config.electionTicks) pr.reading = undefined;
  }
}

// Leader: receiving.

export function handleAppendResponse(
  raft: Raft,
  leadership: Leadership,
  message: Message & { readonly type: "MsgAppResp" },
): void {
  const { log } = raft;
  const pr = progressOf(leadership, message.from);
  if (pr === undefined || pr.id === raft.id) return;
  pr.recentActive = true;
  if (message.index > lastIndex(log)) return;
  if (message.reject) {
    onRejected(pr, message.index, probePoint(log, message));
    return;
  }
  const advanced = onAcknowledged(pr, message.index);
  // A lower index acknowledges a MsgApp from before the probe, and more of those may be in flight.
  if (pr.state === "probe" && message.index === pr.next - 1) becomeReplicate(pr);
  // The follower may acknowledge a different index than the announced one, or have caught up without the snapshot.
  // Replication continues if the stored log has the next entry.
  if (pr.state === "snapshot" && advanced && pr.match + 1 >= log.storedFrom) becomeReplicate(pr);
  if (advanced) advanceCommit(raft, leadership);
}

/**
 * Returns the next index to probe. The follower has no entry of a term above `hintTerm` up to `hint`, so the logs can
 * only agree where the leader's term is not above it either. This skips whole terms in one round trip.
 *
 * The terms of entries below the window are unknown, so there the hint of the follower is used. If it is the rejected
 * index itself, the logs conflict there, perhaps for thousands of entries. The next probe then is at the start of the
 * stored log: a follower answers a probe below its commit index with that index.
 */
function probePoint(log: Log, rejection: Message & { readonly type: "MsgAppResp" }): number {
  const { index, rejectHint: hint, logTerm: hintTerm } = rejection;
  const floor = log.before.index;
  const from = Math.min(hint, lastIndex(log));
  // Not before entry 1, which a driver may refuse to read.
  if (index < floor && hint >= index) return Math.min(index, Math.max(log.storedFrom - 1, 1));
  if (hintTerm === 0 || from < floor) return from;
  const at = lastWithTermUpTo(log, from, hintTerm, floor);
  return at === floor && floor > 0 && log.before.term > hintTerm ? floor - 1 : at;
}

/** The follower is reachable, so delayed messages can be sent and lost ones detected. */
export function handleHeartbeatResponse(raft: Raft, leadership: Leadership, from: NodeId): void {
  const pr = progressOf(leadership, from);
  if (pr === undefined) return;
  pr.recentActive = true;
  onAlive(pr, lastIndex(raft.log));
}

// Follower.

/**
 * Appends the entries of a leader. Entries up to the commit index are skipped, because they are final. A message that
 * contradicts them is wrong and is ignored, because no response would help its sender.
 */
export function handleAppend(raft: Raft, message: Message & { readonly type: "MsgApp" }): void {
  const { log } = raft;
  if (!isWellFormed(message)) return;
  let { index, logTerm, entries } = message;
  if (index <= log.commit) {
    if (contradicts(log, index, logTerm)) return;
    const settled = Math.min(log.commit - index, entries.length);
    for (const entry of entries.slice(0, settled)) if (contradicts(log, entry.index, entry.term)) return;
    if (index + settled < log.commit) {
      acknowledge(raft, message.from, log.commit);
      return;
    }
    logTerm = entries[settled - 1]?.term ?? logTerm;
    index = log.commit;
    entries = entries.slice(settled);
  }
  if (termAt(log, index) !== logTerm) {
    reject(raft, message.from, index, logTerm);
    return;
  }
  if (entries.length > 0 && isBehindWithApplying(raft)) return;
  if (entries.length > 0) raft.isBehind = false;
  merge(log, entries);
  const last = index + entries.length;
  const isNews = Math.min(message.commit, last) > log.commit;
  commitTo(log, Math.min(message.commit, last));
  // The leader needs no response to the mere news of a commit. If the message was also a probe, it comes again, and is then no news.
  if (isNews && message.entries.length === 0) return;
  // After a response to a bare probe, the leader would send a whole window of entries, which this member would drop.
  if (message.entries.length === 0 && message.commit === 0 && isBehindWithApplying(raft)) return;
  acknowledge(raft, message.from, last);
}

/**
 * Whether too many bytes wait for this member's disk or state machine. The member then drops entries without a
 * response. The leader then sends one probe per heartbeat. Heartbeats continue, so there is no
 * election.
 *
 * This applies only while committed entries wait, because their number decreases without further messages. Entries that
 * are not known to be committed may need the next entry to be committed (figure 8 of the Raft paper), so refusing
 * entries could block them forever. Their size is limited by the leader. The limit here is twice the leader's, so that
 * a follower slightly behind a busy leader is not slowed down.
 */
function isBehindWithApplying({ log, config }: Raft): boolean {
  return log.commit > log.applied && log.unappliedBytes >= 2 * config.maxUncommittedBytes;
}

/** Whether the entries are contiguous, and their terms neither decrease nor exceed the sender's term. */
function isWellFormed(message: Message & { readonly type: "MsgApp" }): boolean {
  let { index, logTerm: term } = message;
  if (index < 0 || term > message.term) return false;
  for (const entry of message.entries) {
    if (entry.index !== index + 1 || entry.term < term || entry.term > message.term) return false;
    ({ index, term } = entry);
  }
  return true;
}

function contradicts(log: Log, index: number, term: number): boolean {
  const known = termAt(log, index);
  return known !== undefined && known !== term;
}

/**
 * The hint skips entries that cannot match, because their term is above the leader's at that point. The logs always
 * agree up to the commit index.
 */
function reject(raft: Raft, to: NodeId, index: number, logTerm: number): void {
  const { log } = raft;
  const hint = lastWithTermUpTo(log, Math.min(index, lastIndex(log)), logTerm, log.commit);
  raft.afterPersist.push({
    type: "MsgAppResp",
    from: raft.id,
    to,
    term: raft.term,
    index,
    reject: true,
    rejectHint: hint,
    logTerm: termAt(log, hint) ?? 0,
  });
}

/**
 * The leader only announces entries that this member has acknowledged in its term. If the log ends before them, they are lost,
 * and this leader will not send them again. Or the leader is lying, so this member does not stop.
 */
export function handleHeartbeat(raft: Raft, message: Message & { readonly type: "MsgHeartbeat" }): void {
  if (message.commit > lastIndex(raft.log)) {
    raft.lostThrough = message.commit;
    raft.lostInTerm = message.term;
  } else commitTo(raft.log, message.commit);
  raft.nextSerial = Math.max(raft.nextSerial, message.nextSerial ?? 0);
  raft.outbox.push({
    type: "MsgHeartbeatResp",
    from: raft.id,
    to: message.from,
    term: raft.term,
    context: message.context,
  });
}
