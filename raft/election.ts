/**
 * Elections: timeouts, votes, and the transfer of leadership.
 *
 * Voters that have not heard from their leader for n ticks ask the others, one after the other, whether they would vote for
 * them. Without a leader, and between two attempts, each waits for a random [n, 2n) ticks.
 * This pre-vote changes no term, so a member that was partitioned does not disturb the others. If a majority agrees, the
 * voter enters a new term and asks for votes. Voters that hear from a leader ignore both questions (the lease), unless
 * this leader transfers its leadership. A leader that does not hear from a majority within an election timeout steps
 * down (check-quorum). This makes the lease safe to rely on.
 */

import { must } from "./assert.ts";
import {
  commitInForce,
  commitTo,
  digestAt,
  isInstalling,
  isUpToDate,
  lastConfChangeBetween,
  lastIndex,
  lastTerm,
  termAt,
} from "./log.ts";
import { appendProposals } from "./proposals.ts";
import { isMajority, tally } from "./quorum.ts";
import { broadcastHeartbeat, onOwnProgress, tickLogReads } from "./replication.ts";
import type { Leadership, Raft } from "./state.ts";
import {
  assumeLeadership,
  becomeCandidate,
  becomeFollower,
  becomePrecandidate,
  isVoter,
  progressOf,
  restartElectionTimer,
} from "./state.ts";
import type { Message, NodeId } from "./types.ts";
import { ENTRY_NORMAL, NONE } from "./types.ts";

const NO_DATA = new Uint8Array(0);

export function tick(raft: Raft): void {
  const { commit } = raft.prevHardState;
  raft.commitDue = commit === raft.commitAtTick;
  raft.commitAtTick = commit;
  if (raft.leadership === undefined) tickFollower(raft);
  else tickLeader(raft, raft.leadership);
}

/**
 * A member that waits for its disk does not campaign until the writes are done. Its vote requests would have to wait
 * behind these writes. Meanwhile its new term would reach the others in rejected pre-votes, and would delay the members
 * that can be elected, repeatedly for as long as the disk hangs.
 */
function tickFollower(raft: Raft): void {
  raft.electionElapsed++;
  if (!isVoter(raft, raft.id)) return;
  if (raft.role === "precandidate" && raft.repeatsPrevote && raft.electionElapsed < STAGGER_TICKS) sendPrevotes(raft);
  // A leader that is silent for an election timeout counts as gone. A fixed order is faster than random timeouts.
  if (raft.electionElapsed >= raft.config.electionTicks) leaderGone(raft, raft.leader);
  // Without pre-vote, each campaign of a fit member that cannot win would restart this wait before it is over.
  const waits = !raft.isFit && raft.config.preVote;
  if (raft.electionElapsed < raft.electionTimeoutTicks + (waits ? raft.config.electionTicks : 0)) return;
  if (raft.log.writes.length > 0) return;
  raft.yields = false;
  raft.repeatsPrevote = waitsForTurn(raft);
  restartElectionTimer(raft);
  // It will not campaign, and must not hold up others for a leader that is gone (isLeaseHeld).
  if (hasLostEntries(raft) || raft.isBehind) raft.leader = NONE;
  campaign(raft, false);
}

/** Ticks between the campaigns of two voters that lost the same leader at the same time. */
const STAGGER_TICKS = 3;

/**
 * The leader's process has ended or it has stepped down, so its voters do not wait for the rest of the election timeout. They forget the
 * leader, so that they answer pre-votes. They campaign one after the other in the order of their ids, because all of
 * them notice at the same time and would split the vote.
 *
 * This does not affect safety. Term, vote and log do not change, and a candidate still needs a majority that has lost
 * this leader. If the leader is alive, the member follows it again at its next message. Without pre-vote, a false alarm
 * would raise the term and depose the leader, so the election timeout applies as usual.
 */
export function leaderGone(raft: Raft, node: NodeId): void {
  if (!raft.config.preVote && isVoter(raft, raft.id)) return;
  if (raft.role !== "follower" || node === NONE || raft.leader !== node || node === raft.id) return;
  raft.leader = NONE;
  raft.electionElapsed = 0;
  // Only a learner gets here without pre-vote. It may be about to apply its promotion, and must not campaign early then.
  if (!raft.config.preVote) return;
  const rank = raft.voters.filter((voter) => voter !== node && voter < raft.id).length;
  raft.electionTimeoutTicks = Math.min(1 + STAGGER_TICKS * rank, raft.config.electionTicks);
}

/** Whether this member still names a leader from which it has not heard for an election timeout. A learner does so without end. */
export function hasSilentLeader({ role, leader, electionElapsed, config }: Raft): boolean {
  return role === "follower" && leader !== NONE && electionElapsed >= config.electionTicks;
}

/** Only leaderGone sets such a short timeout. */
function waitsForTurn(raft: Raft): boolean {
  return raft.leader === NONE && raft.electionTimeoutTicks < raft.config.electionTicks;
}

function tickLeader(raft: Raft, leadership: Leadership): void {
  raft.electionElapsed++;
  raft.heartbeatElapsed++;
  tickLogReads(raft, leadership);
  for (const round of leadership.readRounds) round.ticks++;
  if (raft.electionElapsed >= raft.config.electionTicks) {
    raft.electionElapsed = 0;
    if (raft.config.checkQuorum && !wasMajorityActive(raft, leadership)) {
      becomeFollower(raft, raft.term, NONE);
      return;
    }
    // A transfer restarts this timer, so the transfer has had a full election timeout.
    leadership.transferee = NONE;
  }
  if (raft.heartbeatElapsed >= raft.config.heartbeatTicks) {
    raft.heartbeatElapsed = 0;
    broadcastHeartbeat(raft, leadership);
  }
}

/** Whether a majority of voters was heard since the last check. Starts the next period. */
function wasMajorityActive(raft: Raft, leadership: Leadership): boolean {
  let active = 0;
  for (const pr of leadership.progress) {
    if (!pr.learner && (pr.recentActive || pr.id === raft.id)) active++;
    pr.recentActive = false;
  }
  return isMajority(active, raft.voters.length);
}

// Campaigning.

/** A transfer skips the pre-vote, because the leader gives up the leadership. */
export function campaign(raft: Raft, transfer: boolean): void {
  if (!mayCampaign(raft)) return;
  if (raft.config.preVote && !transfer) askForPrevotes(raft);
  else standForElection(raft, transfer);
}

/**
 * Whether this member may campaign. It may not in these cases:
 *
 * - It is not a voter, as far as it knows.
 * - It knows of a committed membership change that it has not applied. It would count votes by a membership that may be
 *   two changes old, and majorities two changes apart need not overlap.
 * - A received snapshot is not on disk yet. The membership is already that of the snapshot, but the state is not.
 * - It has lost entries, or knows that it lacks committed ones.
 */
function mayCampaign(raft: Raft): boolean {
  const { log } = raft;
  return (
    raft.role !== "leader" &&
    isVoter(raft, raft.id) &&
    !isInstalling(log) &&
    !hasLostEntries(raft) &&
    !raft.isBehind &&
    lastConfChangeBetween(log, log.applied + 1, log.commit) === 0
  );
}

/**
 * Whether this member has acknowledged entries that it no longer has. They may be committed because of that, and a majority
 * that counts this member need not know them. So it does not campaign, and votes only for members that have them. Entries of a
 * later term come from a leader that had all committed ones.
 */
export function hasLostEntries({ log, lostThrough, lostInTerm }: Raft): boolean {
  return lostThrough > lastIndex(log) && lastTerm(log) <= lostInTerm;
}

/** Whether the log of a candidate has all entries that this member has lost. */
function candidateHasEntries({ lostThrough, lostInTerm }: Raft, { index, logTerm }: VoteRequest): boolean {
  return logTerm > lostInTerm || (logTerm === lostInTerm && index >= lostThrough);
}

function askForPrevotes(raft: Raft): void {
  becomePrecandidate(raft);
  raft.votes.set(raft.id, true);
  sendPrevotes(raft);
  settle(raft);
}

/** Asks the voters that have not answered. */
function sendPrevotes(raft: Raft): void {
  for (const to of raft.voters) if (!raft.votes.has(to)) raft.outbox.push(voteRequest(raft, "MsgPreVote", to, false));
}

/**
 * The vote requests and the member's own vote wait until the term and the vote are on disk. Otherwise the member could
 * crash, campaign again in the same term with a different log, and win twice.
 */
function standForElection(raft: Raft, transfer: boolean): void {
  becomeCandidate(raft);
  for (const to of raft.voters) if (to !== raft.id) raft.afterPersist.push(voteRequest(raft, "MsgVote", to, transfer));
}

function voteRequest(raft: Raft, type: "MsgPreVote" | "MsgVote", to: NodeId, transfer: boolean): Message {
  const term = type === "MsgPreVote" ? raft.term + 1 : raft.term;
  const { log } = raft;
  const index = lastIndex(log);
  const digest = digestAt(log, index);
  return { type, from: raft.id, to, term, index, logTerm: lastTerm(log), digest, transfer, binds: true };
}

/**
 * The term and the vote are on disk, so the vote requests are sent now. The election timeout starts again, to give the
 * others time to answer.
 */
export function onOwnVotePersisted(raft: Raft, term: number, vote: NodeId): void {
  if (raft.role !== "candidate" || term !== raft.term || vote !== raft.id) return;
  if (raft.votes.has(raft.id)) return;
  raft.electionElapsed = 0;
  raft.votes.set(raft.id, true);
  settle(raft);
}

type VoteResponse = Message & { readonly type: "MsgPreVoteResp" | "MsgVoteResp" };

/**
 * A granted pre-vote carries the requested term, which is the next one. All other responses carry the term of the
 * voter.
 */
export function handleVoteResponse(raft: Raft, message: VoteResponse): void {
  const { type, reject, from, term } = message;
  learnCommit(raft, message);
  const role = type === "MsgPreVoteResp" ? "precandidate" : "candidate";
  const expected = type === "MsgPreVoteResp" && !reject ? raft.term + 1 : raft.term;
  if (raft.role !== role || term !== expected || !isVoter(raft, from)) return;
  // Only the first response of a voter counts, because a vote does not change.
  if (raft.votes.has(from)) return;
  raft.votes.set(from, !reject);
  settle(raft);
}

/**
 * Responses to vote requests carry the commit index of the voter. It helps in two cases that an election cannot
 * resolve:
 *
 * - Of two voters, one removes itself. The other may not know yet that it is now the only voter. The removed member may
 *   have more entries, and then it must reject every vote request.
 * - One of four voters is removed, and another is lost. Of the remaining two, which are a majority of three, one knows
 *   of the removal but has the shorter log, so it cannot win. The other still counts four voters and gets only one vote
 *   besides its own.
 *
 * If the member learns of a committed membership change, it gives up the current election, because it counted votes by
 * an old membership.
 */
function learnCommit(raft: Raft, { commit, logTerm }: VoteResponse): void {
  const { log } = raft;
  if (raft.role === "leader" || termAt(log, commit) !== logTerm) return;
  commitTo(log, commit);
  if (raft.role !== "follower" && lastConfChangeBetween(log, log.applied + 1, log.commit) !== 0) {
    becomeFollower(raft, raft.term, NONE);
  }
}

function settle(raft: Raft): void {
  switch (tally(raft.voters, raft.votes)) {
    case "open":
      return;
    case "lost":
      concede(raft);
      return;
    case "won":
      if (raft.role === "precandidate") standForElection(raft, false);
      else becomeLeader(raft);
  }
}

/**
 * The next timeout of a candidate counts from its candidacy. A rival that yields to it counts from there too
 * (yieldToRival), and they would meet again if this member added the time that the refusals took. Not without pre-vote: a
 * member that cannot win would then stand again before the request of a distant member that can has reached it.
 */
function concede(raft: Raft): void {
  const elapsed = raft.role === "candidate" && raft.config.preVote ? raft.electionElapsed : 0;
  becomeFollower(raft, raft.term, NONE);
  raft.electionElapsed = elapsed;
}

/**
 * The leader appends an empty entry. When a majority holds this entry, all entries of earlier terms before it are
 * committed.
 */
function becomeLeader(raft: Raft): void {
  const { log } = raft;
  const pendingConfIndex = lastConfChangeBetween(log, log.applied + 1, lastIndex(log));
  const votes = new Map(raft.votes);
  const leadership = assumeLeadership(raft, pendingConfIndex);
  // The votes count for the first check of the quorum. The next response of a distant voter may come after that check.
  for (const pr of leadership.progress) pr.recentActive = votes.has(pr.id);
  appendProposals(raft, leadership, [{ type: ENTRY_NORMAL, data: NO_DATA }]);
  onOwnProgress(raft, leadership);
}

// Voting.

type VoteRequest = Message & { readonly type: "MsgPreVote" | "MsgVote" };

/**
 * Whether this member heard from a leader recently. It then ignores vote requests, because the sender has only lost its
 * connection to the leader.
 */
export function isLeaseHeld(raft: Raft, message: VoteRequest): boolean {
  const { checkQuorum, electionTicks } = raft.config;
  return checkQuorum && !message.transfer && raft.leader !== NONE && raft.electionElapsed < electionTicks;
}

/**
 * Answers any member, because the sender may know of a membership change that this member has not received. Learners
 * also answer, because the sender decides whose votes it counts.
 */
export function handleVoteRequest(raft: Raft, message: VoteRequest): void {
  yieldToRival(raft, message);
  const { from, term } = message;
  const future = message.type === "MsgPreVote" && term > raft.term;
  const free = raft.vote === from || (raft.vote === NONE && raft.leader === NONE) || future;
  const hasAll = !hasLostEntries(raft) || candidateHasEntries(raft, message);
  const granted = free && hasAll && isUpToDate(raft.log, message.index, message.logTerm);
  if (message.type === "MsgPreVote") {
    answerPrevote(raft, message, granted);
    if (granted) standBack(raft, message);
    if (!isUpToDate(raft.log, message.index, message.logTerm)) campaignEarly(raft);
    return;
  }
  if (granted) {
    raft.vote = from;
    raft.electionElapsed = 0;
  }
  raft.afterPersist.push({
    type: "MsgVoteResp",
    from: raft.id,
    to: from,
    term: raft.term,
    ...verdict(raft, granted),
  });
}

/**
 * Of three voters, the leader is gone and the second lacks entries that this one has. Only this one can win, so it does not
 * wait for its turn. If it is a pre-candidate already, it asks again, because the other has probably just started and has missed the
 * request. Among more voters, several could do this at once and split the vote.
 */
function campaignEarly(raft: Raft): void {
  if (!raft.isFit || raft.voters.length > 3) return;
  if (raft.role === "precandidate" && raft.log.writes.length === 0 && mayCampaign(raft)) sendPrevotes(raft);
  if (!waitsForTurn(raft)) return;
  if (raft.log.writes.length === 0) campaign(raft, false);
  // At the first tick after its writes.
  else raft.electionTimeoutTicks = 1;
}

/**
 * Avoids repeated split votes. Two members that lost the leader at the same moment can split the votes, and can draw
 * the same timeout again, because there are only as many timeouts as ticks. So a candidate yields when it gets a vote
 * request from a member with a lower id, for the same term and with a log that can win. It then waits for the longest
 * timeout before it campaigns again. If the other member fails, the candidate has only lost time.
 *
 * Pre-vote requests have no such effect. A member that can send but not receive would send them forever. If two others
 * both yielded to it, they would campaign at the same moment after each timeout.
 */
function yieldToRival(raft: Raft, { type, from, term, index, logTerm }: VoteRequest): void {
  if (type !== "MsgVote" || raft.role !== "candidate" || term !== raft.term) return;
  if (from >= raft.id || !isUpToDate(raft.log, index, logTerm)) return;
  raft.yields = true;
  raft.electionTimeoutTicks = 2 * raft.config.electionTicks;
}

/**
 * Two pre-candidates whose requests cross would both win the pre-vote and split the vote. Random timeouts hardly prevent
 * that if a round trip takes almost an election timeout. So the one with the higher id gives up this attempt. It does so
 * once for each term, because the other may be unable to win.
 */
function standBack(raft: Raft, { from, term }: VoteRequest): void {
  if (raft.role !== "precandidate" || from >= raft.id || term !== raft.term + 1 || raft.stoodBackFor === term) return;
  raft.stoodBackFor = term;
  const { electionElapsed, electionTimeoutTicks } = raft;
  becomeFollower(raft, raft.term, NONE);
  raft.electionElapsed = electionElapsed;
  raft.electionTimeoutTicks = electionTimeoutTicks;
}

/**
 * A pre-vote promises nothing, so it needs no write. But a granted pre-vote waits for the writes in progress, because
 * the vote itself would also wait for them. Otherwise a candidate would rely on a member whose disk hangs: it would
 * fail, and its new term would delay others.
 */
export function answerPrevote(raft: Raft, message: VoteRequest, granted: boolean): void {
  const term = granted ? message.term : raft.term;
  const answers = granted ? raft.afterPersist : raft.outbox;
  answers.push({ type: "MsgPreVoteResp", from: raft.id, to: message.from, term, ...verdict(raft, granted) });
}

/**
 * A voter does not report the commit index of a snapshot before the snapshot is on disk. Otherwise this can happen:
 *
 * 1. The leader removes one of four voters. It sends a snapshot from after the removal to the second voter, which is
 *    far behind.
 * 2. The removed voter asks the second for its vote, learns that the removal is committed, applies it and ends.
 * 3. The second voter loses power, and with it the snapshot. The leader loses its disk.
 * 4. The second and the fourth voter are a majority of the three that remain, but both still count four voters.
 */
function verdict({ log }: Raft, granted: boolean): Pick<VoteResponse, "reject" | "commit" | "logTerm" | "digest"> {
  if (isInstalling(log)) return { reject: !granted, commit: 0, logTerm: 0 };
  const commit = commitInForce(log);
  const logTerm = must(termAt(log, commit), "committed entries have terms");
  return { reject: !granted, commit, logTerm, digest: digestAt(log, commit) };
}

// Transfer of leadership.

/** On a follower, asks the leader to transfer its leadership to this follower. */
export function transferLeader(raft: Raft, to: NodeId): void {
  const { leadership } = raft;
  if (leadership === undefined && raft.leader !== NONE && to === raft.id) {
    raft.outbox.push({ type: "MsgTransferLeader", from: raft.id, to: raft.leader, term: 0 });
  }
  const pr = leadership && progressOf(leadership, to);
  if (leadership === undefined || pr === undefined || pr.learner || to === raft.id) return;
  if (leadership.transferee === to) return;
  leadership.transferee = to;
  leadership.timeoutNowSent = false;
  raft.electionElapsed = 0;
}

/**
 * Sends MsgTimeoutNow when the transferee has the whole log. This does not take long, because the leader accepts no
 * proposals during a transfer.
 */
export function flushTransfer(raft: Raft, leadership: Leadership): void {
  const { transferee: to } = leadership;
  if (to === NONE || leadership.timeoutNowSent) return;
  if (progressOf(leadership, to)?.match !== lastIndex(raft.log)) return;
  leadership.timeoutNowSent = true;
  raft.outbox.push({ type: "MsgTimeoutNow", from: raft.id, to, term: raft.term });
}
