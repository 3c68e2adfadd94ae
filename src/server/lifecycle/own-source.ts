/** What this process answers when a survey asks for its data (src/server/recovery/survey.ts). */

import { AlarmType } from "../../../proto/generated/etcdserverpb.ts";
import { hasSilentLeader } from "../../../raft/election.ts";
import { lastTermOf } from "../../../raft/raft.ts";
import { NONE } from "../../../raft/types.ts";
import type { Disk } from "../../../storage/disk/disk.ts";
import { DATA_LOST, SUPERSEDED } from "../../api/data-lost.ts";
import { hexId } from "../../api/ids.ts";
import type { Env } from "../../platform/env.ts";
import type { Logger } from "../../platform/logging/log.ts";
import type { StateName } from "../../platform/member-state.ts";
import type { Config } from "../config/config.ts";
import type { ArchivedEnd } from "../datadir/start/member-data.ts";
import type { Timeline } from "../datadir/timeline/timeline-file.ts";
import { CORRUPT_LACK, type Source } from "../recovery/source.ts";
import { configuredMembers, listedMembers, sourceOnDisk, sourceTimeline } from "../recovery/survey.ts";
import type { Replicator } from "../replication/replicator.ts";
import { isNamedCorrupt } from "./inspect.ts";

const WAITING_STATES: readonly StateName[] = ["waiting", "healing", "joining", "removed"];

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

interface Deps {
  readonly config: Config;
  readonly disk: Disk;
  readonly log: Logger;
  readonly env: Env;
  readonly stopSignal: AbortSignal;
  readonly hasTlsFailure?: () => boolean;
}

/** What the loop has at this moment. */
interface Progress {
  readonly deps: Deps;
  /** Undefined unless an incarnation runs. */
  readonly member: { describe(): Source } | undefined;
  readonly awaitsRestore: boolean | undefined;
  readonly successorCheck?:
    | { endBeyond(timelineId: string | undefined, lastIndex: number): ArchivedEnd | undefined }
    | undefined;
  readonly archivedRival?: Source["archivedRival"];
}

/** Answers the surveys of peers and of the doctor, in every state of the process. */
export class OwnSource {
  isHealCommand = false;
  readonly #progress: () => Progress;
  /** Set while the member waits for its peers or for an operator. */
  #waitingData: WaitingData | undefined;
  #repairsUntil = Number.NEGATIVE_INFINITY;

  constructor(progress: () => Progress) {
    this.#progress = progress;
  }

  readonly describe = (): Source => {
    const { deps, member, awaitsRestore, archivedRival, successorCheck } = this.#progress();
    const waiting = deps.env.now() < this.#repairsUntil ? undefined : this.#waitingData?.source;
    const idle: Source = waiting
      ? { ...waiting, awaitsRestore, archivedRival }
      : { kind: "busy", name: deps.config.name };
    const hasTlsFailure = deps.hasTlsFailure?.();
    const source = member?.describe() ?? { ...idle, isHealCommand: this.isHealCommand, hasTlsFailure };
    const end = source.extent && successorCheck?.endBeyond(source.timeline?.id, source.extent.index);
    if (end === undefined || source.hasLeader) return source;
    return { ...source, isBehindArchive: true, archivedRival: { timeline: end.timelineId, revision: end.revision } };
  };

  /** The member may still repair its data without its peers, so it answers that it is busy until this time. */
  expectRepairUntil(time: number): void {
    this.#repairsUntil = time;
  }

  /** Called each time that the loop sets its state. `reason` says why the member waits. */
  onState(former: StateName, name: StateName, reason: string | undefined): void {
    // A member that stays in its state without a reason has begun to receive data.
    if (!WAITING_STATES.includes(name) || (name === former && reason === undefined)) this.#waitingData = undefined;
    else if (reason !== undefined) this.#waitingData ??= new WaitingData(this.#progress().deps);
  }
}

/** The data of a member that waits. Only the first question makes it read the disk, so questions cannot keep the disk busy. */
class WaitingData {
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
