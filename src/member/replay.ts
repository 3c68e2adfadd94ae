import { ENTRY_NORMAL, type Entry } from "../../raft/types.ts";
import type { MemberData } from "../datadir/member-data.ts";
import { decodeCommand } from "../state/entry.ts";

/**
 * Returns a function that says whether the state is as recent as before the start, so that it may decide who gets the status.
 * A crash can lose the last commit index. So an entry after it counts, too, if it takes access away. A member that joins must
 * have applied its own addition.
 */
export function replayCheck({ restored, machine, memberId }: MemberData): () => boolean {
  const { commit } = restored.hardState;
  const needed = lastRestriction(restored.entries, commit) ?? commit;
  return () => machine.appliedIndex >= needed && machine.cluster.member(memberId) !== undefined;
}

function lastRestriction(entries: readonly Entry[], after: number): number | undefined {
  return entries.findLast(({ index, type, data }) => {
    const command = index > after && type === ENTRY_NORMAL ? decodeCommand(data) : undefined;
    if (command?.kind !== "command") return false;
    const { authEnable, authUserDelete, authUserChangePassword, authUserRevokeRole, authRoleDelete } = command.request;
    return (
      (authEnable ?? authUserDelete ?? authUserChangePassword ?? authUserRevokeRole ?? authRoleDelete) !== undefined
    );
  })?.index;
}
