import { entriesFrom } from "../../../raft/entry-list.ts";
import type { Entry } from "../../../raft/types.ts";
import type { MemberData } from "../datadir/start/member-data.ts";
import { requestOf } from "../state/entry.ts";

/**
 * Returns a function that says whether the state is as recent as before the start, so that it may decide who gets the status.
 * A crash can lose the last commit index. So an entry after it counts, too, if it takes access away. A member that joins must
 * have applied its own addition.
 */
export function replayCheck({ restored, machine, memberId }: MemberData): () => boolean {
  const { commit } = restored.hardState;
  let needed = commit;
  for (const entry of entriesFrom(restored.entries, commit - restored.before.index)) {
    if (isRestriction(entry)) needed = entry.index;
  }
  return () => machine.appliedIndex >= needed && machine.cluster.member(memberId) !== undefined;
}

function isRestriction(entry: Entry): boolean {
  const { authEnable, authUserDelete, authUserChangePassword, authUserRevokeRole, authRoleDelete } = requestOf(entry);
  return (authEnable ?? authUserDelete ?? authUserChangePassword ?? authUserRevokeRole ?? authRoleDelete) !== undefined;
}
