/** What this process answers when a survey asks for its data (src/server/recovery/survey.ts). */

import { AlarmType } from "../../../../proto/generated/etcdserverpb.ts";
import { hasSilentLeader } from "../../../../raft/election.ts";
import { lastTermOf } from "../../../../raft/raft.ts";
import { NONE } from "../../../../raft/types.ts";
import type { Disk } from "../../../../storage/disk/disk.ts";
import { DATA_LOST, SUPERSEDED } from "../../../api/data-lost.ts";
import { hexId } from "../../../api/ids.ts";
import type { Logger } from "../../../platform/logging/log.ts";
import type { Config } from "../../config/config.ts";
import type { Timeline } from "../../datadir/timeline/timeline-file.ts";
import { CORRUPT_LACK, type Source } from "../../recovery/source.ts";
import { listedMembers, sourceOnDisk, sourceTimeline } from "../../recovery/survey.ts";
import type { Replicator } from "../../replication/replicator.ts";
import { isNamedCorrupt } from "./inspect.ts";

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
    hasLostFiles: withdrawn.reason?.message === DATA_LOST.message,
  };
}

interface Deps {
  readonly config: Config;
  readonly disk: Disk;
  readonly log: Logger;
  readonly stopSignal: AbortSignal;
}

/** The data of a member that waits. Only the first question makes it read the disk, so questions cannot keep the disk busy. */
export class WaitingData {
  readonly #deps: Deps;
  #source: Source | undefined;
  #isReading = false;

  constructor(deps: Deps) {
    this.#deps = deps;
  }

  /** Undefined until the disk has been read. */
  get source(): Source | undefined {
    if (!this.#isReading) void this.#read();
    return this.#source;
  }

  async #read(): Promise<void> {
    const { config, disk, log, stopSignal } = this.#deps;
    this.#isReading = true;
    try {
      this.#source = await sourceOnDisk(config, disk, stopSignal);
    } catch (error) {
      if (!stopSignal.aborted) log.warn({ error: String(error) }, "could not find out what the data directory has");
      this.#source = { kind: "unknown", name: config.name };
    }
  }
}
