/**
 * By default, a leader marks each checkpoint with its term. An unmarked checkpoint would end a lease early beside an etcd without the
 * feature LeaseCheckpoint: as the leader, such an etcd never removes it, and each renewal gives the lease only the checkpoint's time.
 *
 * A marked checkpoint is a negative number, which etcd and Quorate 0.7 store, and otherwise ignore. Their leaders renew a lease without
 * removing it. So only the direct successor of its author may count from it, and that leader then stores it again with its own term.
 */

/** The last six digits are those of the term. With the longest time-to-live in front of them, the number is still exact. */
const TERMS = 1_000_000;

export function markedCheckpoint(seconds: number, term: number): number {
  return -(seconds * TERMS + (term % TERMS));
}

/** The seconds from which the successor of the leader of `term` counts. Undefined if it must count the full time-to-live. */
export function secondsAfter(term: number | undefined, checkpoint: number): number | undefined {
  if (checkpoint > 0) return checkpoint;
  const isValid = checkpoint < 0 && term !== undefined && -checkpoint % TERMS === term % TERMS;
  return isValid ? Math.floor(-checkpoint / TERMS) : undefined;
}
