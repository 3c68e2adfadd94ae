/** How proposals are appended to the log. */

import { append, lastIndex } from "./log.ts";
import type { Progress } from "./progress.ts";
import type { Leadership, Raft } from "./state.ts";
import { isMember } from "./state.ts";
import type { Proposal } from "./types.ts";
import { ENTRY_NORMAL, NONE } from "./types.ts";

/** Whether a proposal would be appended to a log, as far as this member knows. */
export function canPropose(raft: Raft): boolean {
  const { leadership } = raft;
  if (leadership === undefined) return raft.leader !== NONE;
  return (
    isMember(raft, raft.id) &&
    leadership.transferee === NONE &&
    raft.log.unappliedBytes < raft.config.maxUncommittedBytes
  );
}

/** Whether a proposal that is made now can become an entry only in the current term. */
export function bindsProposals({ leadership, leader, term, binder, binderTerm }: Raft): boolean {
  return leadership !== undefined || (leader === binder && term === binderTerm);
}

/** Whether this member follows a leader that appends at most one copy of a bound proposal with a serial number. */
export function dropsCopies(raft: Raft): boolean {
  return raft.nextSerial > 0 && bindsProposals(raft);
}

/** A lost MsgProp can be sent again until the leader has accepted this many later ones from the same member. */
export const SERIAL_SLOTS = 4_096;

/**
 * Returns true at most once for each number. A slot holds the highest accepted number with its remainder, so it never forgets a
 * number, and messages can still arrive in any order.
 */
export function acceptSerial(pr: Progress, serial: number | undefined): boolean {
  if (serial === undefined) return true;
  const slot = serial % SERIAL_SLOTS;
  if (serial <= (pr.serials.get(slot) ?? 0)) return false;
  pr.serials.set(slot, serial);
  pr.nextSerial = Math.max(pr.nextSerial, serial + 1);
  return true;
}

/**
 * Drops the proposals if none may be made. The driver has to call `canPropose` first, and forwarded proposals may be
 * lost anyway.
 */
export function propose(raft: Raft, proposals: readonly Proposal[], serial?: number): void {
  if (!canPropose(raft)) return;
  if (raft.leadership !== undefined) appendProposals(raft, raft.leadership, proposals);
  else {
    const term = bindsProposals(raft) ? raft.term : 0;
    raft.outbox.push({ type: "MsgProp", from: raft.id, to: raft.leader, term, entries: proposals, serial });
  }
}

/**
 * The maximum number of membership changes that wait for the previous one. Further changes are dropped, like other
 * forwarded proposals.
 */
const MAX_WAITING_CHANGES = 16;

export function appendProposals(raft: Raft, leadership: Leadership, proposals: readonly Proposal[]): void {
  for (const proposal of proposals) {
    if (proposal.type === ENTRY_NORMAL) {
      appendOne(raft, proposal);
    } else if (leadership.waitingChanges.length < MAX_WAITING_CHANGES) {
      leadership.waitingChanges.push(proposal);
      flushChange(raft, leadership);
    }
  }
}

/**
 * Appends the next membership change if the previous one is applied here. With two unapplied changes, there could be
 * majorities that do not overlap. (etcd replaces the second change by an empty entry, and its proposer gets no
 * response.) Waiting changes are dropped when the leader loses the leadership.
 */
export function flushChange(raft: Raft, leadership: Leadership): void {
  const [next] = leadership.waitingChanges;
  if (next === undefined || leadership.pendingConfIndex > raft.log.applied || !canPropose(raft)) return;
  leadership.waitingChanges.shift();
  appendOne(raft, next);
  leadership.pendingConfIndex = lastIndex(raft.log);
}

function appendOne({ log, term }: Raft, { type, data }: Proposal): void {
  append(log, { type, term, index: lastIndex(log) + 1, data });
}
