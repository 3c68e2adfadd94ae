/**
 * Membership changes. One member is added, removed, promoted or demoted at a time. A change takes effect on each member when
 * that member applies the entry.
 *
 * The Raft paper lets a change take effect when it is appended. Applying is also safe, for these reasons:
 *
 * - A leader appends a change only after it has applied the previous one, which is therefore committed.
 * - Every MsgApp carries the commit index. So a member that has the second change in its log knows that the first is
 *   committed, and does not campaign before it has applied the first (election.ts).
 * - So the memberships of two members that count votes at the same time differ by at most one change, and the
 *   majorities of such memberships overlap.
 */

import { isInstalling, lastIndex } from "./log.ts";
import type { Progress } from "./progress.ts";
import { newProgress } from "./progress.ts";
import { finishRounds } from "./read-index.ts";
import { advanceCommit } from "./replication.ts";
import type { Leadership, Raft } from "./state.ts";
import { ascending, becomeFollower, isVoter, progressOf } from "./state.ts";
import type { ConfChange, NodeId } from "./types.ts";
import { NONE } from "./types.ts";

/**
 * The driver must call this before it reports the entry as applied. Ignores changes from before a received snapshot:
 * the membership of the snapshot already contains them, and may contain later changes that undo them.
 */
export function applyConfChange(raft: Raft, change: ConfChange): void {
  if (change.kind === "none" || change.node === NONE || isInstalling(raft.log)) return;
  const { node } = change;
  const voters = raft.voters.filter((id) => id !== node);
  const learners = raft.learners.filter((id) => id !== node);
  if (change.kind === "addVoter") voters.push(node);
  if (change.kind === "addLearner") learners.push(node);
  raft.voters = ascending(voters);
  raft.learners = ascending(learners);

  if (raft.role !== "follower" && !isVoter(raft, raft.id)) becomeFollower(raft, raft.term, NONE);
  if (raft.leadership !== undefined) adjustLeadership(raft, raft.leadership);
}

/** With a smaller majority, entries may already be committed and reads confirmed. */
function adjustLeadership(raft: Raft, leadership: Leadership): void {
  const learners = new Set(raft.learners);
  leadership.progress = ascending([...raft.voters, ...learners]).map((id) => {
    const pr = progressOf(leadership, id) ?? newcomer(raft, id);
    pr.learner = learners.has(id);
    return pr;
  });
  const { transferee } = leadership;
  if (transferee !== NONE && !isVoter(raft, transferee)) leadership.transferee = NONE;
  advanceCommit(raft, leadership);
  finishRounds(raft, leadership);
}

/**
 * The new member counts as active at first. Otherwise check-quorum could depose the leader before the member had time
 * to answer.
 */
function newcomer(raft: Raft, id: NodeId): Progress {
  const pr = newProgress(id, false, lastIndex(raft.log) + 1);
  pr.recentActive = true;
  return pr;
}
