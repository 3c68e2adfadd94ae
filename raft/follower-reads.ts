/**
 * The follower's side of a linearizable read, which takes one round trip.
 *
 * The request carries the follower's term. If the follower and the leader are a majority, that confirms the leader (read-index.ts).
 * Among more voters, the follower *polls* the others while it asks the leader. The leader answers at once, and the follower uses
 * that answer when a majority has confirmed the leader.
 *
 * etcd does not answer polls, and a follower may reach only its leader. A follower therefore relies on a poll
 * only if a recent one has succeeded, and no answer of the leader waits for a majority. Otherwise, the leader confirms itself with a round.
 */

import { bindsProposals } from "./proposals.ts";
import { isMajority } from "./quorum.ts";
import type { Poll, Raft } from "./state.ts";
import { ascending, isMajorityWith, isVoter } from "./state.ts";
import type { Message, NodeId } from "./types.ts";

/** Twice the rounds that the driver has in flight, because it also repeats requests. */
const MAX_POLLS = 32;

export function forwardRead(raft: Raft, id: Uint8Array): void {
  const { id: from, leader, term } = raft;
  // A leader that binds no proposals is etcd, and always starts a round.
  const needsPoll = isVoter(raft, from) && !isMajorityWith(raft, leader) && bindsProposals(raft);
  const polls = needsPoll && doPollsSucceed(raft);
  raft.outbox.push({ type: "MsgReadIndex", from, to: leader, term, id, polls: polls || undefined });
  if (!needsPoll) return;
  if (raft.polls.length === MAX_POLLS) raft.polls.shift();
  raft.polls.push({ id, confirmedBy: [from], answer: undefined });
  for (const to of raft.voters) {
    if (to !== from && to !== leader) raft.outbox.push({ type: "MsgPoll", from, to, term, id, leader });
  }
}

function doPollsSucceed(raft: Raft): boolean {
  const lastAnswered = raft.polls.findLast(({ confirmedBy }) => confirmedBy.includes(raft.leader));
  return lastAnswered !== undefined && hasSucceeded(raft, lastAnswered);
}

function hasSucceeded({ leader, voters }: Raft, poll: Poll): boolean {
  return poll.confirmedBy.includes(leader) && poll.answer === undefined && isConfirmed(poll, voters);
}

/** The poll has this member's term. It can still name another leader if a disk was rolled back (branches.ts). */
export function handlePoll(raft: Raft, { from, id, leader }: Message & { readonly type: "MsgPoll" }): void {
  if (leader === raft.leader) raft.outbox.push({ type: "MsgPollResp", from: raft.id, to: from, term: raft.term, id });
}

export function handlePollResponse(raft: Raft, { from, id }: Message & { readonly type: "MsgPollResp" }): void {
  const poll = pollFor(raft, id);
  if (poll !== undefined && isVoter(raft, from)) confirm(raft, poll, from);
}

export function handleReadResponse(raft: Raft, message: Message & { readonly type: "MsgReadIndexResp" }): void {
  const { from, id, index, voters } = message;
  if (from !== raft.leader) return;
  if (voters === undefined) raft.readPoints.push({ id, index });
  const poll = pollFor(raft, id);
  if (poll === undefined) return;
  poll.answer = voters && { index, voters };
  confirm(raft, poll, from);
}

/** A response to an earlier poll may be from before the read. */
function pollFor({ polls }: Raft, id: Uint8Array): Poll | undefined {
  return polls.find((poll) => poll.id.length === id.length && poll.id.every((byte, at) => byte === id[at]));
}

/** Counts by the leader's voters, because this member may be several membership changes behind. */
function confirm(raft: Raft, poll: Poll, from: NodeId): void {
  poll.confirmedBy = ascending([...poll.confirmedBy, from]);
  const { id, answer } = poll;
  if (answer !== undefined && isConfirmed(poll, answer.voters)) {
    raft.readPoints.push({ id, index: answer.index });
    poll.answer = undefined;
  }
  // Its index is recent enough for the earlier reads, too.
  if (hasSucceeded(raft, poll)) raft.polls.splice(0, raft.polls.indexOf(poll));
}

function isConfirmed({ confirmedBy }: Poll, voters: readonly NodeId[]): boolean {
  return isMajority(voters.filter((voter) => confirmedBy.includes(voter)).length, voters.length);
}
