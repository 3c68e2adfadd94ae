import { AlarmType } from "../../../proto/generated/etcdserverpb.ts";
import { hasSilentLeader } from "../../../raft/election.ts";
import { lastTermOf } from "../../../raft/raft.ts";
import { NONE } from "../../../raft/types.ts";
import { DATA_LOST, SUPERSEDED } from "../../api/data-lost.ts";
import { hexId } from "../../api/ids.ts";
import type { Timeline } from "../datadir/timeline/timeline-file.ts";
import { CORRUPT_LACK, type Source } from "../recovery/source.ts";
import { configuredMembers, listedMembers, sourceTimeline } from "../recovery/survey.ts";
import type { Replicator } from "../replication/replicator.ts";
import { isNamedCorrupt } from "./upkeep/corruption-alarm.ts";

/** Describes the data of a running member for a survey (src/server/recovery/survey.ts). */
export function sourceOfRunning(replicator: Replicator, timeline: Timeline | undefined): Source {
  const { config, machine, memberId, clusterId, raft, role, withdrawn } = replicator;
  const own = { name: config.name, joins: config.join !== undefined };
  const { currentRevision: revision } = machine.mvcc;
  const [term, { lastIndex: index }] = [lastTermOf(raft), replicator.status()];
  // No leader is elected in term 1, so such a member has only the bootstrap entries.
  if (term <= 1 && revision <= 1) return { kind: "empty", ...own };
  const lacks = isNamedCorrupt(replicator) ? [CORRUPT_LACK] : [];
  return {
    kind: withdrawn.aborted ? "withdrawn" : "running",
    ...own,
    extent: { revision, term, index, unapplied: Math.max(0, index - machine.appliedIndex), lacks },
    clusterId: hexId(clusterId),
    memberId: hexId(memberId),
    timeline: sourceTimeline(timeline),
    members: listedMembers(machine.cluster.members()),
    hasLeader: !withdrawn.aborted && role.leader !== NONE && !hasSilentLeader(raft),
    hasAlarm: machine.alarms.list(AlarmType.NONE).some(({ memberID }) => memberID === memberId),
    hasAuth: machine.auth.isEnabled,
    isSuperseded: withdrawn.reason?.message === SUPERSEDED.message,
    missesMembers:
      configuredMembers(config).length > machine.cluster.members().length + machine.cluster.removed().length,
    hasLostFiles: withdrawn.reason?.message === DATA_LOST.message,
  };
}
