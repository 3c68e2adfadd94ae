import { errors } from "../api/errors.ts";
import type { Replica } from "../replica/replica.ts";
import type { Resignation } from "./cluster/resignation.ts";
import type { Upkeep } from "./upkeep/upkeep.ts";

/** What the RPC Status tells about this member, under the same names. src/services/maintenance.ts adds versions and alarms. */
export interface MemberStatus {
  readonly leader: bigint;
  readonly isLearner: boolean;
  readonly raftTerm: number;
  readonly raftIndex: number;
  readonly raftAppliedIndex: number;
  readonly dbSize: number;
  readonly dbSizeInUse: number;
  readonly dbSizeQuota: number;
  readonly errors: readonly string[];
}

export function statusOf(replica: Replica, { quota }: Upkeep, { reason }: Resignation): MemberStatus {
  const { leader, term, commit } = replica.status();
  const { config, machine, memberId, backend } = replica;
  const size = backend.size();
  return {
    leader,
    isLearner: machine.cluster.member(memberId)?.isLearner ?? false,
    raftTerm: term,
    raftIndex: commit,
    raftAppliedIndex: machine.appliedIndex,
    dbSize: size.total,
    dbSizeInUse: size.inUse,
    dbSizeQuota: config.reportedQuotaBytes,
    errors: [
      ...(replica.withdrawn.aborted ? [replica.withdrawn.reason.message] : []),
      ...(leader === 0n ? [errors.noLeader.message] : []),
      ...[quota.memoryShortage, reason].flatMap((text) => (text === undefined ? [] : [`etcdserver: ${text}`])),
    ],
  };
}
