/** Says what the disk of a member has. It only reads, and decide.ts says what follows from a finding. */

import type { Disk } from "../../../storage/disk/disk.ts";
import type { MemberRecord } from "../../../storage/stored-json.ts";
import type { WalMetadata } from "../../../storage/wal/wal.ts";
import type { Config } from "../config/config.ts";
import { confStateOf } from "../datadir/etcd/adopted-cluster.ts";
import { findEtcdData } from "../datadir/etcd/etcd-data.ts";
import { isDamage } from "../datadir/files/damaged-data.ts";
import { hasMark, MARKS } from "../datadir/files/markers.ts";
import type { MemberData } from "../datadir/start/member-data.ts";
import { membersAfter } from "../datadir/start/members-ahead.ts";
import { findObstacle, type Obstacle } from "../datadir/start/obstacles.ts";
import { tornEntry } from "../datadir/start/torn-force.ts";
import type { MemberList } from "../datadir/timeline/birth.ts";
import { pendingRaise } from "../datadir/timeline/forced-raise.ts";
import type { Timeline } from "../datadir/timeline/timeline-file.ts";
import { isNamedCorrupt } from "../member/upkeep/corruption-alarm.ts";
import { describeData, describeProcess } from "../recovery/describe.ts";
import { isUnborn } from "../recovery/rules.ts";
import type { Source } from "../recovery/source.ts";
import type { ArchiveFinding } from "./joining/messages.ts";

/** What the data says about its member, as far as it can be read. */
export interface Identity {
  readonly ids?: WalMetadata | undefined;
  readonly historyId?: string | undefined;
  /** The timeline, if it supersedes others. */
  readonly promotion?: Timeline | undefined;
  readonly members?: readonly MemberRecord[];
  /** The member has run, but its data is older than timeline ids. */
  readonly isUnnamed?: boolean;
}

export interface Intact extends Identity {
  readonly kind: "intact";
  readonly ids: WalMetadata;
  readonly members: readonly MemberRecord[];
  readonly isOnlyVoter: boolean;
  /** The data is recovered, and its timeline has not taken a write yet. */
  readonly isUnborn: boolean;
  /** The index of the last entry in the log, committed or not. */
  readonly lastIndex: number;
  /** The members and the removed members at the end of the log. */
  readonly latestMembers: readonly MemberRecord[];
  readonly removedIds: readonly bigint[];
  /** The member has yielded to a rival. */
  readonly isSuperseded: boolean;
  /** The alarm CORRUPT names this member. */
  readonly isNamedCorrupt: boolean;
  /** A crash has interrupted the forcing of a cluster: during the write of its entries at this index, or before it raised the revision. */
  readonly tornForceAt: number | undefined;
  readonly isRaisePending: boolean;
}

export interface Damaged extends Identity {
  readonly kind: "damaged";
  readonly cause: string;
  /** The number of directories `damaged-N`. */
  readonly formerCopies: number;
  /** A crash has interrupted the installation of a state, so some peer has sent one. */
  readonly isInterrupted?: boolean;
  /** A repair was tried. Some damage of a log needs no other member. */
  readonly isTried: boolean;
  /** The data may be intact, but waits to be replaced by that of another timeline. `historyId` is that timeline's. */
  readonly isFollowing?: boolean;
}

export type Finding =
  /** Nothing is in the way of opening the data. `isMarked`: the member has noted damage or a loss during an earlier run. */
  | (Identity & { readonly kind: "unopened"; readonly isMarked: boolean })
  | (Identity & { readonly kind: "blocked"; readonly obstacle: Obstacle })
  | Intact
  | Damaged
  /** `formerData` is set if files show that the member has run before. */
  | (Identity & { readonly kind: "empty"; readonly formerData?: string | undefined })
  /** The data of an etcd, which this member may adopt. */
  | (Identity & { readonly kind: "etcd" })
  /** Only an incarnation finds this. `wasRunning` is false if the removal happened before its start. */
  | (Identity & { readonly kind: "removed"; readonly wasRunning: boolean });

/** Whether the member must get data from its peers, or bootstrap a cluster. */
export function needsData({ kind }: Finding): boolean {
  return kind === "empty" || kind === "damaged" || kind === "removed";
}

/** Why an empty member keeps its cluster from being bootstrapped. It lets the initial members read and restore their archive. */
export function objectionOfFormerData(config: Config, finding: Finding, archive?: ArchiveFinding): string | undefined {
  const mayRestore = config.join !== undefined && config.archive?.restores === true && archive !== "empty";
  return finding.kind === "empty" && !mayRestore ? finding.formerData : undefined;
}

/** Intact data stays open, so that it is read only once. */
export interface Inspection {
  readonly finding: Finding;
  readonly data?: MemberData;
  /** What the member tells about intact data. */
  readonly source?: Source;
}

/** Looks at the files without opening the store or the log. */
export async function inspect(disk: Disk, config: Config): Promise<Finding> {
  try {
    if (await isAdoptable(disk, config)) return { kind: "etcd" };
    const obstacle = await findObstacle(disk, config);
    if (obstacle !== undefined) return { kind: "blocked", obstacle };
    const isMarked =
      (await hasMark(disk, config, MARKS.lostEntries)) || (await hasMark(disk, config, MARKS.damagedLog));
    return { kind: "unopened", isMarked };
  } catch (error) {
    return blockedByDamage(error);
  }
}

async function isAdoptable(disk: Disk, config: Config): Promise<boolean> {
  if (!config.adoptEtcd || (await hasMark(disk, config, MARKS.healing))) return false;
  return (await findEtcdData(disk, config))?.database !== undefined;
}

/** Throws the error again if it says nothing about the data, as when the disk is full. */
export function blockedByDamage(error: unknown): Finding & { readonly kind: "blocked" } {
  if (!isDamage(error)) throw error;
  return { kind: "blocked", obstacle: { kind: "damage", error } };
}

export function inspectOpenData(config: Config, data: MemberData): Inspection {
  const members = data.ahead.cluster.members();
  const latest = membersAfter(data.machine.cluster, data.restored.entries, config.maxLearners);
  const source = sourceOfOpenData(config, data, latest);
  const finding: Intact = {
    kind: "intact",
    ids: data.wal.metadata,
    historyId: data.timeline.history?.id,
    promotion: data.timeline.history?.supersedes && data.timeline.history,
    members,
    isOnlyVoter: confStateOf(members).voters.join() === String(data.memberId),
    lastIndex: Math.max(data.wal.lastIndex, data.machine.appliedIndex),
    isUnborn: isUnborn(source),
    latestMembers: latest.members(),
    removedIds: latest.removed(),
    isSuperseded: data.isSuperseded,
    isNamedCorrupt: isNamedCorrupt(data),
    tornForceAt: tornEntry(config, data)?.index,
    isRaisePending: pendingRaise(data) !== undefined,
  };
  return { finding, data, source };
}

/** `list` has the members at the end of the log. The member may have acknowledged a promotion that has completed the birth. */
function sourceOfOpenData(config: Config, data: MemberData, list: MemberList): Source {
  const { machine, restored, timeline, clusterId, memberId, isSuperseded } = data;
  const { index, term } = restored.entries.at(-1) ?? restored.before;
  const revision = machine.mvcc.currentRevision;
  // No leader is elected in term 1, so such a member has only the bootstrap entries.
  if (term <= 1 && revision <= 1 && !timeline.candidate?.birth) return { kind: "empty", ...describeProcess(config) };
  const extent = { revision, term, index, unapplied: Math.max(0, index - machine.appliedIndex), lacks: [] };
  const described = describeData(config, { timeline, list, extent, clusterId, memberId });
  return { kind: "offline", ...described, hasAuth: machine.auth.isEnabled, isSuperseded };
}
