/**
 * Writes to disk, and the steps that follow when a write is done.
 *
 * The driver does the writes in order, so a finished write confirms all writes before it. Several writes may be in
 * progress. log.ts explains which entries a finished write makes stable (`Write.through`).
 */

import { assert } from "./assert.ts";
import { onOwnVotePersisted } from "./election.ts";
import { appliedTo, commitPersisted, entriesBetween, lastConfChangeBetween, lastIndex } from "./log.ts";
import { onOwnProgress } from "./replication.ts";
import type { Raft } from "./state.ts";
import type { HardState, Message, Persist } from "./types.ts";

const NO_MESSAGES: readonly Message[] = [];

/** Returns the next write. If everything is on disk already, moves the waiting messages to the outbox instead. */
export function nextPersist(raft: Raft): Persist | undefined {
  const { log, term, vote, receivedSnapshot: snapshot } = raft;
  const mustSync = needsSync(raft);
  // The commit index can be restored from a majority, so it is written only with something else or after a tick.
  const hardState = mustSync || raft.commitDue ? nextHardState(raft) : undefined;
  raft.commitDue = false;
  if (!mustSync && hardState === undefined) {
    if (raft.afterPersist.length === 0) return undefined;
    if (log.writes.length === 0) {
      raft.outbox.push(...takeMessages(raft));
      return undefined;
    }
    // There is nothing to write, but messages must wait for the writes in progress.
  }
  const entries = entriesBetween(log, log.writing + 1, lastIndex(log), Number.POSITIVE_INFINITY);
  const seq = ++raft.lastSeq;
  const snapshotIndex = snapshot?.metadata.index ?? 0;
  raft.receivedSnapshot = undefined;
  log.writing = lastIndex(log);
  log.writes.push({ seq, through: log.writing, term, vote, snapshotIndex, commit: log.commit });
  return { seq, hardState, entries, snapshot, mustSync, thenSend: takeMessages(raft) };
}

/** Whether there is a new term, vote, entry or snapshot, or a newly committed membership change (see commitInForce). */
function needsSync({ log, term, vote, receivedSnapshot, prevHardState: prev }: Raft): boolean {
  if (term !== prev.term || vote !== prev.vote) return true;
  if (log.writing < lastIndex(log) || receivedSnapshot !== undefined) return true;
  return lastConfChangeBetween(log, prev.commit + 1, log.commit) > 0;
}

/** Returns the hard state if it has changed since the last call. */
function nextHardState(raft: Raft): HardState | undefined {
  const { log, term, vote, prevHardState: prev } = raft;
  if (term === prev.term && vote === prev.vote && log.commit === prev.commit) return undefined;
  raft.prevHardState = { term, vote, commit: log.commit };
  return raft.prevHardState;
}

function takeMessages(raft: Raft): readonly Message[] {
  const messages = raft.afterPersist;
  if (messages.length === 0) return NO_MESSAGES;
  raft.afterPersist = [];
  return messages;
}

/** Only now the leader counts its own log, and the candidate counts its own vote. */
export function onPersisted(raft: Raft, seq: number): void {
  const { log } = raft;
  assert(seq <= raft.lastSeq, `write ${seq} is said to be done, but the last was ${raft.lastSeq}`);
  let done = log.writes[0];
  while (done !== undefined && done.seq <= seq) {
    log.writes.shift();
    log.stable = Math.max(log.stable, done.through);
    commitPersisted(log, done.commit);
    appliedTo(log, done.snapshotIndex);
    onOwnVotePersisted(raft, done.term, done.vote);
    done = log.writes[0];
  }
  if (raft.leadership !== undefined) onOwnProgress(raft, raft.leadership);
}
