/**
 * Early commits. If the leader and one follower are a majority, an entry is committed as soon as both have synced it. So the leader
 * tells a follower whose callers wait how far its own disk is (`synced` in a MsgApp). The follower commits these entries when they
 * are on its disk too, a round trip before the leader could tell it.
 *
 * Clients of that follower then see a write of which the leader does not know that it is committed. Whatever must include all
 * acknowledged writes therefore waits for `visibleIndex`, and not for the leader's commit index.
 */

import { commitTo } from "./log.ts";
import type { Progress } from "./progress.ts";
import type { Leadership, Raft } from "./state.ts";
import { hasCommittedInTerm, isMajorityWith } from "./state.ts";

/**
 * Returns the index up to which the follower may commit the entries that it has synced, or 0.
 *
 * - Entries of earlier terms are not committed by being on a majority (figure 8 of the Raft paper). None is left once the leader
 *   has committed an entry of its own term.
 * - Only the leader commits a membership change. A follower could otherwise apply its own removal and end, while the leader still
 *   needs its acknowledgement.
 */
export function earlyCommitLimit(raft: Raft, leadership: Leadership, pr: Progress): number {
  const { log } = raft;
  const limit = Math.min(log.stable, pr.awaited);
  if (limit <= log.commit || !pr.commitsEarly) return 0;
  if (!hasCommittedInTerm(raft)) return 0;
  if (leadership.pendingConfIndex > log.applied) return 0;
  return isMajorityWith(raft, pr.id) ? limit : 0;
}

/** Called on a follower when its own disk or the leader's has more entries. */
export function commitEarly({ log, leaderSynced }: Raft): void {
  commitTo(log, Math.min(leaderSynced, log.stable));
}

/**
 * On a leader, the last entry that any member may have applied in this term. A later leader may still replace the entries above
 * the commit index. On other members, the commit index.
 */
export function visibleIndex({ log, leadership }: Raft): number {
  return Math.max(log.commit, leadership?.toldSynced ?? 0);
}
