/**
 * Processes messages: first compares their term with the member's, then calls the handler of the message. Invalid or
 * outdated messages are ignored, and no message can stop this member.
 */

import { unreachable } from "./assert.ts";
import {
  answerPrevote,
  campaign,
  handleVoteRequest,
  handleVoteResponse,
  isLeaseHeld,
  leaderGone,
  transferLeader,
} from "./election.ts";
import { handlePoll, handlePollResponse, handleReadResponse } from "./follower-reads.ts";
import { lastIndex } from "./log.ts";
import { acceptSerial, canPropose, propose } from "./proposals.ts";
import { confirmReads, enqueueRead } from "./read-index.ts";
import { handleAppend, handleAppendResponse, handleHeartbeat, handleHeartbeatResponse } from "./replication.ts";
import { handleSnapshot } from "./snapshot.ts";
import type { Raft } from "./state.ts";
import { becomeFollower, isVoter, progressOf, restartElectionTimer } from "./state.ts";
import type { Message, NodeId } from "./types.ts";
import { NONE } from "./types.ts";

/**
 * No correct member is this many terms ahead of another, so a message with a higher term is ignored. Accepting it could
 * bring the cluster to the highest term that can be encoded, after which no election would be possible.
 */
const MAX_TERM_JUMP = 2 ** 40;

export function stepMessage(raft: Raft, message: Message): void {
  if (message.to !== raft.id || message.from === raft.id || message.from === NONE) return;
  switch (message.type) {
    case "MsgProp":
    case "MsgReadIndex":
    case "MsgTransferLeader":
      stepForwarded(raft, message);
      return;
    default:
      if (message.term > raft.term + MAX_TERM_JUMP) return;
      if (settleTerm(raft, message)) stepInTerm(raft, message);
  }
}

type Forwarded = Message & { readonly type: "MsgProp" | "MsgReadIndex" | "MsgTransferLeader" };

/**
 * Only a leader accepts forwarded messages. A follower drops them instead of forwarding them to its leader. Two members
 * that each regard the other as the leader would forward a message in circles, and a proposal could be appended long
 * after its proposer gave up. Messages of non-members are dropped, too: this leader has applied the addition of every
 * member.
 */
function stepForwarded(raft: Raft, message: Forwarded): void {
  const { leadership } = raft;
  const pr = leadership && progressOf(leadership, message.from);
  if (leadership === undefined || pr === undefined) return;
  switch (message.type) {
    case "MsgProp":
      // Its proposer may have proposed it again.
      if (message.term !== 0 && message.term !== raft.term) return;
      if (!canPropose(raft) || !acceptSerial(pr, message.serial)) return;
      propose(raft, message.entries);
      pr.awaited = lastIndex(raft.log);
      return;
    case "MsgReadIndex":
      enqueueRead(leadership, message);
      return;
    case "MsgTransferLeader":
      transferLeader(raft, message.from);
      return;
    default:
      unreachable(message);
  }
}

type InTerm = Exclude<Message, Forwarded>;

/** Adopts the term of the message if it is newer. Returns false if the message must be ignored. */
function settleTerm(raft: Raft, message: InTerm): boolean {
  if (message.term > raft.term) return followTerm(raft, message);
  if (message.term < raft.term) {
    answerOlderTerm(raft, message);
    return false;
  }
  return true;
}

function followTerm(raft: Raft, message: InTerm): boolean {
  const { type, term, from } = message;
  switch (type) {
    case "MsgPreVote":
      // A leader that asks has stepped down. After a partition, its old heartbeats arrive just before the question.
      leaderGone(raft, from);
      return !isLeaseHeld(raft, message);
    case "MsgVote":
      if (isLeaseHeld(raft, message)) return false;
      break;
    case "MsgPreVoteResp":
      // This pre-vote was granted for the next term, which this member has not entered yet.
      if (!message.reject) return true;
      break;
    case "MsgApp":
    case "MsgHeartbeat":
    case "MsgSnap":
      becomeFollower(raft, term, from);
      return true;
  }
  becomeFollower(raft, term, NONE);
  return true;
}

/**
 * Tells the leader of an older term that there is a newer one. Its followers may all be content with it. Then only this
 * member can tell the leader, if it entered the newer term without pre-vote or before it was partitioned. Without this
 * message it could neither win an election, because the voters hold the lease, nor follow the leader. The same holds
 * for a pre-candidate.
 */
function answerOlderTerm(raft: Raft, message: InTerm): void {
  switch (message.type) {
    case "MsgApp":
    case "MsgHeartbeat":
      if (!raft.config.checkQuorum && !raft.config.preVote) return;
      raft.afterPersist.push({
        type: "MsgAppResp",
        from: raft.id,
        to: message.from,
        term: raft.term,
        index: 0,
        reject: false,
        rejectHint: 0,
        logTerm: 0,
      });
      return;
    case "MsgPreVote":
      answerPrevote(raft, message, false);
      return;
  }
}

function stepInTerm(raft: Raft, message: InTerm): void {
  const { leadership } = raft;
  if ((message.type === "MsgHeartbeat" || (message.type === "MsgVote" && raft.leader === NONE)) && message.binds) {
    raft.binder = message.from;
    raft.binderTerm = message.term;
  }
  switch (message.type) {
    case "MsgPreVote":
    case "MsgVote":
      handleVoteRequest(raft, message);
      return;
    case "MsgPreVoteResp":
    case "MsgVoteResp":
      handleVoteResponse(raft, message);
      return;
    case "MsgApp":
      if (follow(raft, message.from)) handleAppend(raft, message);
      return;
    case "MsgHeartbeat":
      if (follow(raft, message.from)) handleHeartbeat(raft, message);
      return;
    case "MsgSnap":
      if (follow(raft, message.from)) handleSnapshot(raft, message);
      return;
    case "MsgAppResp":
      if (leadership !== undefined) handleAppendResponse(raft, leadership, message);
      return;
    case "MsgHeartbeatResp":
      if (leadership === undefined) return;
      handleHeartbeatResponse(raft, leadership, message.from);
      if (isVoter(raft, message.from)) confirmReads(raft, leadership, message.from, message.context);
      return;
    case "MsgReadIndexResp":
      handleReadResponse(raft, message);
      return;
    case "MsgPoll":
      handlePoll(raft, message);
      return;
    case "MsgPollResp":
      handlePollResponse(raft, message);
      return;
    case "MsgTimeoutNow":
      // This may be the first message that the follower gets in the new term.
      if (raft.role === "follower" && (raft.leader === message.from || raft.leader === NONE)) campaign(raft, true);
      return;
    default:
      unreachable(message);
  }
}

/**
 * Follows the sender as leader of this term. Returns false if this member itself leads the term. The sender is then
 * wrong and is ignored.
 */
function follow(raft: Raft, leader: NodeId): boolean {
  if (raft.role === "leader") return false;
  if (raft.role !== "follower" || raft.yields) becomeFollower(raft, raft.term, leader);
  // The member had considered this leader gone, and was waiting for its turn.
  if (raft.electionTimeoutTicks < raft.config.electionTicks) restartElectionTimer(raft);
  raft.electionElapsed = 0;
  raft.leader = leader;
  return true;
}
