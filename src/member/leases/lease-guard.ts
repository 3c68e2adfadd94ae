import { unapplied } from "../../../raft/raft.ts";
import { errors } from "../../api/errors.ts";
import type { Guard } from "../../replica/proposals.ts";
import type { Replica } from "../../replica/replica.ts";
import { revokedLease } from "../../state/entry.ts";

/**
 * Guards a command that the leader of `term` has decided by its clock of leases. Only that leader may append it (lease-clock.ts).
 *
 * The command names the leases by their `ids`, and clients may choose an id again. Behind a revoke and a grant in the log, it would end or
 * shorten the new lease. So it fails with leaseNotFound if a revoke of one of the leases was applied since this call, or comes
 * before it in the log. If that revoke is refused, the next scan repeats the command.
 */
export function leaseGuard({ machine, raft }: Replica, term: number, ids: readonly bigint[]): Guard {
  const leases = new Map(ids.map((id) => [id, machine.leases.get(id)]));
  return (soft, batch) => {
    if (soft.role !== "leader" || soft.term !== term) return errors.notLeader;
    const isRevoked =
      ids.some((id) => machine.leases.get(id) !== leases.get(id)) ||
      [...(unapplied(raft) ?? []), ...batch].some((entry) => leases.has(revokedLease(entry)));
    return isRevoked ? errors.leaseNotFound : undefined;
  };
}
