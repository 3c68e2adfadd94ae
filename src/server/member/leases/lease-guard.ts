import { status, unapplied } from "../../../../raft/raft.ts";
import type { Proposal } from "../../../../raft/types.ts";
import { errors } from "../../../api/errors.ts";
import type { Guard } from "../../replication/proposals.ts";
import type { Replicator } from "../../replication/replicator.ts";
import { requestUnlessOnKeys } from "../../state/entry.ts";
import type { Lease } from "../../state/machine.ts";

/** For each lease that seemed to be replaced: an index at which that is decided, unless another leader replaces the entries. */
const decidedAt = new WeakMap<Lease, { readonly term: number; readonly index: number }>();

/**
 * Guards a command that the leader of `term` has decided by its clock of leases. Only that leader may append it (lease-clock.ts).
 *
 * The command names the leases by their `ids`, and clients may choose an id again. Behind a revoke and a grant of that id, it would
 * end or shorten the new lease. So it fails with leaseNotFound there, and the next scan repeats it if the revoke is refused.
 *
 * A lease that has survived such a pair is not guarded for the rest of the term. Otherwise a user without permission could keep it
 * alive by sending both requests all the time.
 */
export function leaseGuard({ machine, raft }: Replicator, term: number, ids: readonly bigint[]): Guard {
  const leases = new Map(ids.map((id) => [id, machine.leases.get(id)]));

  const isReplaced = (batch: readonly Proposal[]): boolean => {
    const revoked = new Set(ids.filter((id) => machine.leases.get(id) !== leases.get(id)));
    if ([...revoked].some((id) => machine.leases.get(id) !== undefined)) return true;
    for (const entry of [...(unapplied(raft) ?? []), ...batch]) {
      const { leaseRevoke, leaseGrant } = requestUnlessOnKeys(entry) ?? {};
      if (leaseRevoke !== undefined) revoked.add(leaseRevoke.ID);
      const lease = leaseGrant !== undefined && revoked.has(leaseGrant.ID) ? leases.get(leaseGrant.ID) : undefined;
      if (lease === undefined) continue;
      let decided = decidedAt.get(lease);
      if (decided?.term !== term) {
        decided = { term, index: status(raft).lastIndex + batch.length };
        decidedAt.set(lease, decided);
      }
      const hasSurvived = machine.leases.get(lease.id) === lease && machine.appliedIndex >= decided.index;
      if (!hasSurvived) return true;
    }
    return false;
  };

  return (soft, batch) => {
    if (soft.role !== "leader" || soft.term !== term) return errors.notLeader;
    return ids.length > 0 && isReplaced(batch) ? errors.leaseNotFound : undefined;
  };
}
