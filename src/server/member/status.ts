import { type ErrorKind, FULL_DISK_TEXT, type ReportedProblem } from "../../api/condition.ts";
import { errors } from "../../api/errors.ts";
import type { Replicator } from "../replication/replicator.ts";
import type { Resignation } from "./cluster/resignation.ts";
import type { Upkeep } from "./upkeep/upkeep.ts";

/** What the RPC Status tells about this member, under the same names. src/server/services/maintenance.ts adds versions and alarms. */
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

export function statusOf(replicator: Replicator, upkeep: Upkeep, resignation: Resignation): MemberStatus {
  const { leader, term, commit } = replicator.status();
  const { config, machine, memberId, backend } = replicator;
  const size = backend.size();
  return {
    leader,
    isLearner: (machine.cluster.member(memberId)?.role ?? "voter") !== "voter",
    raftTerm: term,
    raftIndex: commit,
    raftAppliedIndex: machine.appliedIndex,
    dbSize: size.total,
    dbSizeInUse: size.inUse,
    dbSizeQuota: upkeep.disk.isLimitedByDisk ? upkeep.disk.bytes : config.reportedQuotaBytes,
    errors: [
      ...(replicator.withdrawn.aborted ? [replicator.withdrawn.reason.message] : []),
      ...(leader === 0n ? [errors.noLeader.message] : []),
      ...problemsOf(upkeep, resignation).map(({ text }) => `etcdserver: ${text}`),
    ],
  };
}

export function problemsOf(
  { quota: { memoryShortage }, disk }: Upkeep,
  { reason }: Resignation,
): ReportedProblem<ErrorKind>[] {
  const problems: ReportedProblem<ErrorKind>[] = [];
  if (memoryShortage !== undefined) problems.push({ kind: "out-of-memory", text: memoryShortage });
  if (disk.isFull) problems.push({ kind: "full-disk", text: FULL_DISK_TEXT });
  if (reason !== undefined) problems.push({ kind: "resigned", text: reason });
  return problems;
}
