/**
 * Linearizable reads without log entries.
 *
 * In a round, the leader records its commit index and sends a heartbeat to all voters, to confirm that it still leads.
 * The context of the heartbeat is the number of the round. When a majority has responded, no later leader can have
 * committed anything before the round started. So a state that contains everything up to the recorded index is recent
 * enough for all reads that were requested before the round.
 *
 * - Reads that are requested in one turn share a round. A round does not wait for the previous one, because that may take
 *   long between distant members.
 * - A response to a round also confirms all earlier ones, because it was sent after they started. It never confirms a
 *   later one: a new leader may have committed something between the two.
 * - A round starts only when an entry of the leader's own term is committed. Before that, its commit index may be lower
 *   than what an earlier leader has acknowledged.
 * - If the heartbeats of a round are lost, the regular heartbeats have the number of the last round, and so repeat all. If
 *   the leader loses the leadership, the rounds are dropped, and the members have to ask again.
 * - While the answers are late, a round sends no heartbeats of its own, and waits for the regular ones. The link may be full.
 * - Most reads of followers need no round (follower-reads.ts).
 */

import { forwardRead } from "./follower-reads.ts";
import { digestAt } from "./log.ts";
import { majorityIndex } from "./quorum.ts";
import { sendHeartbeat } from "./replication.ts";
import type { Leadership, Raft, ReadRequest, ReadRound } from "./state.ts";
import { hasCommittedInTerm, isMajorityWith, progressOf } from "./state.ts";
import type { NodeId } from "./types.ts";
import { NONE } from "./types.ts";

/** Further requests are dropped. Callers must expect this anyway. */
const MAX_WAITING_READS = 4_096;
/** Further reads wait and share a round. A distant member has several requests in flight. */
const MAX_ROUNDS = 64;
/** The answer to a round is late after this share of an election timeout. */
const LATE_SHARE = 0.4;
/** Entries in flight delay the next MsgApp noticeably from this share of a full message. */
const BACKLOG_SHARE = 1 / 16;

/** A read that the driver of this member requested. */
export function requestRead(raft: Raft, id: Uint8Array): void {
  if (raft.leadership !== undefined) {
    enqueueRead(raft.leadership, { from: raft.id, id, term: raft.term });
  } else if (raft.leader !== NONE) {
    forwardRead(raft, id);
  }
}

export function enqueueRead(leadership: Leadership, request: ReadRequest): void {
  if (leadership.waitingReads.length < MAX_WAITING_READS) leadership.waitingReads.push(request);
}

/**
 * Whether the commit index of this leader is recent enough, without a round, for a request that `follower` received and
 * then forwarded in `term`. The forwarded request shows as much as a response to a round: the follower had not voted in a later
 * term when the request arrived. That is enough if the two members are a majority.
 */
export function isConfirmedBy(raft: Raft, follower: NodeId, term: number): boolean {
  if (raft.leadership === undefined || term !== raft.term) return false;
  return hasCommittedInTerm(raft) && isMajorityWith(raft, follower);
}

/** Answers the waiting reads that need no round, and starts a round for the others. */
export function flushReads(raft: Raft, leadership: Leadership): void {
  const { waitingReads } = leadership;
  if (waitingReads.length === 0) return;
  if (!hasCommittedInTerm(raft)) return;
  const index = raft.log.commit;
  leadership.waitingReads = [];
  for (const request of waitingReads) {
    if (isConfirmedBy(raft, request.from, request.term)) answer(raft, leadership, request, index);
    else if (request.polls) answer(raft, leadership, request, index, raft.voters);
    else leadership.waitingReads.push(request);
  }
  if (leadership.waitingReads.length > 0 && leadership.readRounds.length < MAX_ROUNDS)
    startRound(raft, leadership, index);
}

function startRound(raft: Raft, leadership: Leadership, index: number): void {
  const number = ++leadership.lastReadRound;
  const context = contextOf(number);
  const isLate = (leadership.readRounds[0]?.ticks ?? 0) >= LATE_SHARE * raft.config.electionTicks;
  leadership.readRounds.push({ number, context, index, requests: leadership.waitingReads, ticks: 0 });
  leadership.waitingReads = [];
  if (isLate) return;
  for (const pr of leadership.progress) if (!pr.learner && pr.id !== raft.id) sendHeartbeat(raft, pr, context);
  finishRounds(raft, leadership);
}

/** A voter responded to a heartbeat of this term. */
export function confirmReads(raft: Raft, leadership: Leadership, from: NodeId, context: Uint8Array): void {
  const pr = progressOf(leadership, from);
  const number = numberOf(context);
  if (pr === undefined || number <= pr.confirmedReadRound || number > leadership.lastReadRound) return;
  pr.confirmedReadRound = number;
  finishRounds(raft, leadership);
}

/** Answers the reads of the rounds that a majority has confirmed. Also called when the membership has changed. */
export function finishRounds(raft: Raft, leadership: Leadership): void {
  const { readRounds, lastReadRound, progress } = leadership;
  if (readRounds.length === 0) return;
  const voters = progress.filter((pr) => !pr.learner);
  const confirmed = majorityIndex(voters.map((pr) => (pr.id === raft.id ? lastReadRound : pr.confirmedReadRound)));
  while (readRounds[0] !== undefined && readRounds[0].number <= confirmed) {
    const { requests, index } = readRounds.shift() as ReadRound;
    for (const request of requests) answer(raft, leadership, request, index);
  }
}

function answer(
  raft: Raft,
  leadership: Leadership,
  request: ReadRequest,
  index: number,
  voters?: readonly NodeId[],
): void {
  const { from: to, id } = request;
  if (to === raft.id) {
    raft.readPoints.push({ id, index });
    return;
  }
  const digest = digestAt(raft.log, index);
  raft.outbox.push({ type: "MsgReadIndexResp", from: raft.id, to, term: raft.term, id, index, digest, voters });
  const pr = progressOf(leadership, to);
  if (pr === undefined) return;
  pr.awaited = Math.max(pr.awaited, index);
  // The follower must learn that the index is committed. A MsgApp waits behind the entries in flight, and a heartbeat does not.
  if (pr.inflightBytes >= raft.config.maxMessageBytes * BACKLOG_SHARE) sendHeartbeat(raft, pr);
}

/** The number of a round must be unique only within a term, because responses of other terms are ignored. */
function contextOf(number: number): Uint8Array {
  const context = new Uint8Array(8);
  new DataView(context.buffer).setBigUint64(0, BigInt(number));
  return context;
}

/** 0 for a heartbeat that was sent while no round was in progress. */
function numberOf(context: Uint8Array): number {
  if (context.byteLength !== 8) return 0;
  return Number(new DataView(context.buffer, context.byteOffset, 8).getBigUint64(0));
}
