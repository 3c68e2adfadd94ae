/**
 * Raft without side effects. `step` takes one input, and `takeReady` returns what the driver has to do after all inputs
 * so far. This code does not wait, read a clock, or create random numbers of its own. README.md describes the protocol.
 *
 * The driver must do the following:
 * - Send Ready.messages at any time, but Persist.thenSend only when that write and all writes before it are on disk.
 *   Messages may be lost, repeated and reordered. Only a MsgProp must not be repeated, unless `dropsCopies` allows it.
 * - Do the writes in order, and within a write: snapshot, entries, hard state. Report each with `persisted`. A report
 *   also covers all earlier writes.
 * - Apply Ready.committed in order. For a membership change, step `confChange` before `applied`.
 * - After any number of steps, call `takeReady` until it returns undefined.
 */

import { assert, unreachable } from "./assert.ts";
import { campaign, flushTransfer, hasLostEntries, leaderGone, tick, transferLeader } from "./election.ts";
import { appliedTo, entriesAfter, isInstalling, lastIndex, lastTerm, markedAfter, nextCommitted, trim } from "./log.ts";
import { applyConfChange } from "./membership.ts";
import { stepMessage } from "./messages.ts";
import { nextPersist, onPersisted } from "./persist.ts";
import type { Progress } from "./progress.ts";
import { onUnreachable } from "./progress.ts";
import { flushChange, propose } from "./proposals.ts";
import { flushReads, requestRead } from "./read-index.ts";
import { flushAppends, onLogRead } from "./replication.ts";
import { onSnapshotAvailable, onSnapshotReport } from "./snapshot.ts";
import type { Raft } from "./state.ts";
import { becomeFollower, progressOf } from "./state.ts";
import type { ConfState, Entry, EntryList, HardState, Input, NodeId, Ready, SoftState } from "./types.ts";
import { NONE } from "./types.ts";

export { confirmsLog, disputedIndex } from "./branches.ts";
export { bindsProposals, canPropose, dropsCopies } from "./proposals.ts";
export { isConfirmedBy } from "./read-index.ts";
export { isCommitUntold } from "./replication.ts";
export { createRaft, type Raft } from "./state.ts";

export function step(raft: Raft, input: Input): void {
  switch (input.kind) {
    case "tick":
      tick(raft);
      return;
    case "message":
      stepMessage(raft, input.message);
      return;
    case "propose":
      propose(raft, input.proposals, input.serial);
      return;
    case "readIndex":
      requestRead(raft, input.id);
      return;
    case "persisted":
      onPersisted(raft, input.seq);
      return;
    case "applied":
      onApplied(raft, input.index);
      return;
    case "confChange":
      applyConfChange(raft, input.change);
      return;
    case "logRead":
      onLogRead(raft, input);
      return;
    case "trim":
      trim(raft.log, input.index);
      return;
    case "snapshotAvailable":
      onSnapshotAvailable(raft, input.metadata, input.storedFrom);
      return;
    case "snapshotReport":
      onSnapshotReport(raft, input.to, input.ok, input.index);
      return;
    case "unreachable": {
      const pr = raft.leadership && progressOf(raft.leadership, input.node);
      if (pr !== undefined) onUnreachable(pr);
      return;
    }
    case "gone":
      leaderGone(raft, input.node);
      return;
    case "stepDown":
      if (raft.role === "leader") becomeFollower(raft, raft.term, NONE);
      return;
    case "fitness":
      raft.isFit = input.isFit;
      return;
    case "transferLeader":
      transferLeader(raft, input.to);
      return;
    case "tellCommit":
      if (raft.leadership !== undefined) raft.leadership.tellsCommit = true;
      return;
    case "campaign":
      campaign(raft, false);
      return;
    default:
      unreachable(input);
  }
}

/** Returns the next work for the driver, or undefined if there is none. */
export function takeReady(raft: Raft): Ready | undefined {
  const { leadership } = raft;
  if (leadership !== undefined) {
    flushChange(raft, leadership);
    flushTransfer(raft, leadership);
    flushReads(raft, leadership);
    flushAppends(raft, leadership);
  }
  const persist = nextPersist(raft);
  const committed = nextCommitted(raft.log, raft.config.maxCommittedBytes);
  const softState = nextSoftState(raft);
  const { outbox: messages, readPoints: reads, logReads } = raft;
  const nothing =
    persist === undefined &&
    messages.length === 0 &&
    committed.length === 0 &&
    reads.length === 0 &&
    logReads.length === 0 &&
    softState === undefined;
  if (nothing) return undefined;
  raft.outbox = [];
  raft.readPoints = [];
  raft.logReads = [];
  return { messages, persist, committed, reads, logReads, softState };
}

function nextSoftState(raft: Raft): SoftState | undefined {
  const { role, term, leader, prevSoftState: prev } = raft;
  if (role === prev.role && term === prev.term && leader === prev.leader) return undefined;
  raft.prevSoftState = { role, term, leader };
  return raft.prevSoftState;
}

/** The same as status(raft).commit without creating the object, because this is called for every proposal. */
export function commitIndex(raft: Raft): number {
  return raft.log.commit;
}

/** Returns where the log ends if this member had acknowledged later entries, according to its leader. */
export function lostEntries(raft: Raft): { readonly last: number; readonly acknowledged: number } | undefined {
  return hasLostEntries(raft) ? { last: lastIndex(raft.log), acknowledged: raft.lostThrough } : undefined;
}

/**
 * The index up to which a member has the leader's log. Undefined if this member does not lead, or if `id` is not a
 * member.
 */
export function matchOf(raft: Raft, id: NodeId): number | undefined {
  return raft.leadership && progressOf(raft.leadership, id)?.match;
}

/** The last committed index that all other members are known to have. Only a leader knows one above 0. */
export function replicatedIndex(raft: Raft): number {
  if (raft.leadership === undefined) return 0;
  let index = raft.log.commit;
  for (const pr of raft.leadership.progress) if (pr.id !== raft.id) index = Math.min(index, pr.match);
  return index;
}

/** The last index before the entries in memory. */
export function windowStart(raft: Raft): number {
  return raft.log.before.index;
}

/**
 * The entries that the state machine has not applied yet, committed or not. Undefined while a received snapshot is
 * being written to disk, because the log no longer has the entries between the state machine and the snapshot.
 * The list is valid until the next step. It is known to fit into memory only on a leader for which `canPropose` is true.
 */
export function unapplied(raft: Raft): EntryList | undefined {
  const { log } = raft;
  if (isInstalling(log)) return undefined;
  return entriesAfter(log, log.applied);
}

/** Like `unapplied`, but only the entries for which `RaftConfig.isMarked` is true. It is fast also with a long log on disk. */
export function unappliedMarked({ log, config }: Raft): readonly Entry[] | undefined {
  return isInstalling(log) ? undefined : markedAfter(log, log.applied, config.isMarked);
}

export function lastTermOf({ log }: Raft): number {
  return lastTerm(log);
}

export interface Status extends HardState, SoftState {
  readonly id: NodeId;
  readonly applied: number;
  readonly lastIndex: number;
  readonly confState: ConfState;
  readonly transferee: NodeId;
  /** In ascending order of ids. Empty unless this member leads. */
  readonly progress: readonly ProgressStatus[];
}

export interface ProgressStatus
  extends Readonly<Pick<Progress, "id" | "match" | "next" | "state" | "learner" | "recentActive">> {
  /** The number of MsgApps that are not acknowledged. */
  readonly inflight: number;
}

export function status(raft: Raft): Status {
  const { id, role, term, vote, leader, log, leadership } = raft;
  return {
    id,
    role,
    term,
    vote,
    leader,
    commit: log.commit,
    applied: log.applied,
    lastIndex: lastIndex(log),
    confState: { voters: raft.voters, learners: raft.learners },
    transferee: leadership?.transferee ?? NONE,
    progress: (leadership?.progress ?? []).map((pr) => ({
      id: pr.id,
      match: pr.match,
      next: pr.next,
      state: pr.state,
      learner: pr.learner,
      recentActive: pr.recentActive || pr.id === id,
      inflight: pr.inflight.length,
    })),
  };
}

function onApplied(raft: Raft, index: number): void {
  const { log } = raft;
  assert(
    index <= log.applying,
    `entry ${index} is said to be applied, but Ready.committed has ended at ${log.applying}`,
  );
  appliedTo(log, index);
}
