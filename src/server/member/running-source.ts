import { AlarmType } from "../../../proto/generated/etcdserverpb.ts";
import { hasSilentLeader } from "../../../raft/election.ts";
import { lastTermOf } from "../../../raft/raft.ts";
import { NONE } from "../../../raft/types.ts";
import { DATA_LOST, SUPERSEDED } from "../../api/data-lost.ts";
import type { TimelineRecord } from "../datadir/timeline/timeline-file.ts";
import { configuredMembers, describeData, describeProcess } from "../recovery/describe.ts";
import { CORRUPT_LACK, type Source } from "../recovery/source.ts";
import type { Replicator } from "../replication/replicator.ts";
import { isNamedCorrupt } from "./upkeep/corruption-alarm.ts";

/** Describes the data of a running member for a survey (src/server/recovery/survey.ts). */
export function sourceOfRunning(replicator: Replicator, timeline: TimelineRecord, callers?: readonly string[]): Source {
  const { config, machine, memberId, clusterId, raft, role, withdrawn } = replicator;
  const { currentRevision: revision } = machine.mvcc;
  const [term, { lastIndex: index }] = [lastTermOf(raft), replicator.status()];
  // No leader is elected in term 1, so such a member has only the bootstrap entries.
  if (term <= 1 && revision <= 1 && !timeline.candidate?.birth) return { kind: "empty", ...describeProcess(config) };
  const lacks = isNamedCorrupt(replicator) ? [CORRUPT_LACK] : [];
  const extent = { revision, term, index, unapplied: Math.max(0, index - machine.appliedIndex), lacks };
  return {
    kind: withdrawn.aborted ? "withdrawn" : "running",
    ...describeData(config, { timeline, list: machine.cluster, extent, clusterId, memberId }, callers),
    hasLeader: !withdrawn.aborted && role.leader !== NONE && !hasSilentLeader(raft),
    hasAlarm: machine.alarms.list(AlarmType.NONE).some(({ memberID }) => memberID === memberId),
    hasAuth: machine.auth.isEnabled,
    isSuperseded: withdrawn.reason?.message === SUPERSEDED.message,
    missesMembers:
      configuredMembers(config).length > machine.cluster.members().length + machine.cluster.removed().length,
    hasLostFiles: withdrawn.reason?.message === DATA_LOST.message,
  };
}
