import type { StatusResponse } from "../../../proto/generated/etcdserverpb.ts";
import { type Condition, ERROR_KINDS, type ErrorKind, type ReportedProblem, type Stall } from "../../api/condition.ts";
import { hexId } from "../../api/ids.ts";
import type { StateName } from "../../platform/member-state.ts";
import type { ArchiveStatus } from "../../server/archive/status.ts";
import type { Metrics } from "../cli/connection/metrics.ts";
import type { CertificateEnd } from "./handshake.ts";
import { type Alarm, alarmsInHealth, errorKindInText, readStatusErrors } from "./released-texts.ts";
import { stateNameIn } from "./states.ts";

/** What the rules use of a member's status and metrics. Either of them can be missing. Times are in ms since 1970. */
export interface Vitals {
  readonly hasLeader: boolean;
  readonly isLeader: boolean;
  readonly leaderId: string | undefined;
  readonly term: number;
  readonly committed: number;
  readonly applied: number;
  readonly revision: number;
  readonly size: number;
  readonly sizeInUse: number;
  readonly quota: number | undefined;
  /** That of etcd, which Quorate also reports. */
  readonly version: string;
  readonly alarms: readonly Alarm[];
  /** Those of the status, apart from alarms, the state and a missing leader. */
  readonly errors: readonly ReportedProblem<ErrorKind | "other">[];
  /** The data directory is gone, and the member has withdrawn from the cluster. */
  readonly hasLostData?: boolean;
  /** etcd tells none. */
  readonly state?: StateName | undefined;
  /** The member's own verdict. etcd tells neither this nor `stalledPeers`. */
  readonly hindrance?: Stall | undefined;
  readonly stalledPeers?: readonly string[] | undefined;
  /** A write of the member waits for room. The member may still serve reads. */
  readonly isDiskFull?: boolean | undefined;
  readonly movedTo?: Condition["movedTo"];
  /** The member knows a leader, but has not completed a linearizable read. */
  readonly failsReads?: boolean | undefined;
  readonly measured: Measured | undefined;
}

/** The values that only the metrics have. */
export type Measured = ReturnType<typeof measuredOf>;

export interface Peer {
  readonly isActive: boolean;
  readonly receivedBytes: number;
  readonly sentBytes?: number | undefined;
  readonly lostAt: number | undefined;
}

export interface ToldArchive extends Omit<ArchiveStatus, "problems"> {
  /** A later release may have more kinds. */
  readonly problems: ReadonlyMap<string, string>;
}

export function vitalsOf(
  status: StatusResponse | undefined,
  metrics: Metrics | undefined,
  health = "",
  condition?: Condition,
): Vitals {
  const value = (name: string): number => metrics?.get(name) ?? 0;
  const quota = status?.dbSizeQuota || value("etcd_server_quota_backend_bytes");
  const told = readStatusErrors(status?.errors ?? []);
  const hasLostData = told.hasLostData || value("quorate_data_directory_lost") === 1;
  const starting = told.isStarting ? "starting" : undefined;
  const state = hasLostData || told.isWithdrawn ? "withdrawn" : (stateNameIn(metrics) ?? starting);
  const common = {
    state,
    hasLostData,
    hindrance: condition?.hindrance,
    isDiskFull: condition?.errors?.some(({ kind }) => kind === "full-disk"),
    stalledPeers: condition?.stalledPeers,
    movedTo: condition?.movedTo,
    quota: quota > 0 ? quota : undefined,
    measured: metrics && measuredOf(metrics, condition),
  };
  if (status !== undefined) {
    return {
      ...common,
      hasLeader: status.leader !== 0n,
      isLeader: status.leader === status.header?.memberId,
      leaderId: status.leader === 0n ? undefined : hexId(status.leader),
      term: status.raftTerm,
      committed: status.raftIndex,
      applied: status.raftAppliedIndex,
      revision: status.header?.revision ?? 0,
      size: status.dbSize,
      sizeInUse: status.dbSizeInUse,
      version: status.version,
      alarms: told.alarms,
      errors: told.others.map((text) => ({ kind: kindOfError(text, condition) ?? "other", text })),
    };
  }
  const raised = (metrics?.series("etcd_debugging_server_alarms") ?? [])
    .filter(({ value }) => value > 0)
    .map(({ labels }) => ({ type: labels["alarm_type"] ?? "", memberId: labels["server_id"] }));
  return {
    ...common,
    hasLeader: value("etcd_server_has_leader") === 1,
    isLeader: value("etcd_server_is_leader") === 1,
    leaderId: undefined,
    term: 0,
    committed: value("etcd_server_proposals_committed_total"),
    applied: value("etcd_server_proposals_applied_total"),
    revision: value("etcd_debugging_mvcc_current_revision"),
    size: value("etcd_mvcc_db_total_size_in_bytes"),
    sizeInUse: value("etcd_mvcc_db_total_size_in_use_in_bytes"),
    version: metrics?.series("etcd_server_version")[0]?.labels["server_version"] ?? "",
    alarms: [...raised, ...alarmsInHealth(health)],
    errors: [],
  };
}

function kindOfError(text: string, condition: Condition | undefined): ErrorKind | undefined {
  const told = condition?.errors?.find((error) => error.text === text);
  return told === undefined ? errorKindInText(text) : ERROR_KINDS.find((kind) => kind === told.kind);
}

/** Returns undefined if the member writes to no archive. */
function archiveIn(metrics: Metrics, condition: Condition | undefined): ToldArchive | undefined {
  const [lagMs, intervalMs = 0, restoresFrom, agoMs] = [
    metrics.get("quorate_archive_lag_seconds"),
    metrics.get("quorate_archive_interval_seconds"),
    metrics.get("quorate_archive_restores_from_timestamp_seconds"),
    metrics.get("quorate_archive_verification_age_seconds"),
  ].map((seconds) => seconds && Math.round(seconds * 1_000));
  if (lagMs === undefined) return undefined;
  const isEncrypted = metrics.get("quorate_archive_encrypted") === 1;
  const isReplayed = metrics.get("quorate_archive_verification_replayed") === 1;
  const kinds = metrics.series("quorate_archive_problem");
  const active = kinds.filter(({ value }) => value > 0).map(({ labels }) => labels["kind"] ?? "");
  const textOf = (kind: string): string =>
    condition?.archiveProblems?.find((problem) => problem.kind === kind)?.text ?? "the log has the cause";
  return {
    lagMs,
    intervalMs,
    content: restoresFrom === undefined ? undefined : { isEncrypted, restoresFrom },
    verified: agoMs === undefined ? undefined : { agoMs, isReplayed },
    problems: new Map(active.map((kind) => [kind, textOf(kind)])),
  };
}

function measuredOf(metrics: Metrics, condition: Condition | undefined) {
  const value = (name: string): number => metrics.get(name) ?? 0;
  const time = (seconds: number | undefined): number | undefined => seconds && seconds * 1_000;
  const labelled = (name: string, label: string, id: string): number | undefined =>
    metrics.series(name).find(({ labels }) => labels[label] === id)?.value;
  const peers = metrics.series("etcd_network_active_peers").map(({ labels: { Remote: id = "" }, value }) => {
    const receivedBytes = labelled("etcd_network_peer_received_bytes_total", "From", id) ?? 0;
    const sentBytes = labelled("etcd_network_peer_sent_bytes_total", "To", id);
    const lostAt = time(labelled("quorate_peer_lost_timestamp_seconds", "Remote", id)) || undefined;
    return [id, { isActive: value > 0, receivedBytes, sentBytes, lostAt }] as const;
  });
  const build = metrics.series("quorate_build_info").at(0);
  return {
    startedAt: time(metrics.get("process_start_time_seconds")),
    leaderChanges: value("etcd_server_leader_changes_seen_total"),
    pending: value("etcd_server_proposals_pending"),
    syncs: value("etcd_disk_wal_fsync_duration_seconds_count"),
    syncSeconds: value("etcd_disk_wal_fsync_duration_seconds_sum"),
    keys: value("etcd_debugging_mvcc_keys_total"),
    compactRevision: Math.max(0, value("etcd_debugging_mvcc_compact_revision")),
    openFiles: value("process_open_fds"),
    maxOpenFiles: value("process_max_fds"),
    /** By id. etcd 3.5 leaves out a member to which it was never connected, and keeps a removed one. */
    peers: new Map<string, Peer>(peers),
    /** Undefined for etcd. */
    quorate: build && {
      version: build.labels["version"] ?? "",
      isFit: metrics.get("quorate_fit_to_lead") !== 0,
      /** The share of the last minute that the member has waited for a core. */
      coreWait: metrics.get("quorate_core_wait_ratio"),
      heap: value("quorate_state_heap_bytes"),
      heapQuota: value("quorate_state_heap_quota_bytes"),
      /** The parts of the store and of the heap that are history. A member measures them only near a quota. */
      history: {
        disk: labelled("quorate_history_ratio", "quota", "disk"),
        memory: labelled("quorate_history_ratio", "quota", "memory"),
      },
      /** 0 if there was no backup since the start. */
      backupAt: time(metrics.get("quorate_snapshot_saved_timestamp_seconds")),
      archive: archiveIn(metrics, condition),
      missingProtections: metrics.series("quorate_missing_protection_info").map(({ labels }) => labels["reason"] ?? ""),
      certificates: metrics
        .series("quorate_certificate_expiry_timestamp_seconds")
        .map(({ labels, value }): CertificateEnd => {
          const flag = labels["flag"]?.replace(/^-+/, "") ?? "";
          return {
            what: `the file ${labels["file"]} (--${flag})`,
            endsAt: value * 1_000,
            isAuthority: flag.endsWith("-ca-file"),
            isForPeers: flag.startsWith("peer-"),
          };
        }),
    },
  };
}
