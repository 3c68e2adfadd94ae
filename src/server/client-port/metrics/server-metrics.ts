import { AlarmType } from "../../../../proto/generated/etcdserverpb.ts";
import { DATA_LOST, SUPERSEDED } from "../../../api/data-lost.ts";
import { hexId } from "../../../api/ids.ts";
import type { Observer } from "../../../platform/metrics/observer.ts";
import { QUORATE_COMMIT, QUORATE_VERSION } from "../../../platform/version.ts";
import type { Server } from "../../member/server.ts";
import type { MetricPage } from "./metric-page.ts";

const ALARMS = [
  ["NOSPACE", AlarmType.NOSPACE],
  ["CORRUPT", AlarmType.CORRUPT],
] as const;

/** The member as a part of its cluster: leader, proposals, versions, health. */
export function addServerMetrics(page: MetricPage, server: Server, observer: Observer): void {
  const { state, memberId } = server;
  page.gauge("etcd_server_has_leader", "1 if this member knows a leader, otherwise 0.", () =>
    server.status().leader === 0n ? 0 : 1,
  );
  page.gauge("etcd_server_is_leader", "1 if this member leads, otherwise 0.", () =>
    server.measure().isLeader ? 1 : 0,
  );
  page.gauge(
    "quorate_fit_to_lead",
    "0 if this member has recently waited an election timeout for its disk, or has given up the leadership, otherwise 1.",
    () => (server.measure().isFitToLead ? 1 : 0),
  );
  page.fields("counter", observer, {
    resignations: [
      "quorate_resignations_total",
      "Times that this member gave up the leadership because it was too slow.",
    ],
    leaderChanges: ["etcd_server_leader_changes_seen_total", "New leaders that this member has seen."],
    failedProposals: ["etcd_server_proposals_failed_total", "Proposals of this member that failed or timed out."],
    failedReads: ["etcd_server_read_indexes_failed_total", "Linearizable reads that timed out."],
    slowReadRounds: ["etcd_server_slow_read_indexes_total", "Confirmations of linearizable reads that were late."],
    lateHeartbeats: ["etcd_server_heartbeat_send_failures_total", "Heartbeats that this member sent late as leader."],
    promotions: ["etcd_server_learner_promote_successes", "Learners that were promoted while this member led."],
    healthyAnswers: ["etcd_server_health_success", "Requests to /health that found this member healthy."],
    unhealthyAnswers: ["etcd_server_health_failures", "Requests to /health that found this member unhealthy."],
  });
  page.gauge("etcd_server_is_learner", "1 if this member is a learner, otherwise 0.", () =>
    server.status().isLearner ? 1 : 0,
  );
  page.fields("gauge", () => server.status(), {
    raftIndex: ["etcd_server_proposals_committed_total", "Index of the last committed entry of the log."],
    dbSizeQuota: [
      "etcd_server_quota_backend_bytes",
      "Quota of the state store in bytes, at most what fits on the disk; negative if there is none.",
    ],
  });
  page.gauge("etcd_server_proposals_applied_total", "Index of the last applied entry of the log.", () => {
    return state.appliedIndex;
  });
  page.gauge("etcd_server_proposals_pending", "Proposals of this member that are not applied yet.", () => {
    return server.measure().pendingProposals;
  });
  page.counter("etcd_server_learner_promote_failures", "Promotions that failed while this member led.", () =>
    Array.from(observer.failedPromotions, ([Reason, { count }]) => ({ labels: { Reason }, value: count })),
  );
  page.gauge("quorate_data_directory_lost", "1 if the files of this member were deleted, moved or replaced.", () =>
    server.withdrawn.reason === DATA_LOST ? 1 : 0,
  );
  page.gauge("quorate_restart_obstacle_info", "Why this member would not work after a restart, as labels.", () =>
    server
      .restartObstacles()
      .map(({ reason, peer }) => ({ labels: { reason, peer: peer === undefined ? "" : hexId(peer) }, value: 1 })),
  );
  page.gauge(
    "quorate_missing_protection_info",
    "Settings that ask for protection which is not in effect, as labels.",
    () => server.measure().missingProtections.map((reason) => ({ labels: { reason }, value: 1 })),
  );
  addAlarms(page, server);
  page.gauge("etcd_debugging_auth_revision", "Revision of the users, roles and permissions.", () => {
    return state.auth.revision;
  });
  addVersions(page, server);
  addHealth(page, observer);
  const id = { server_id: hexId(memberId) };
  page.gauge("etcd_server_id", "The id of this member as a label.", () => [{ labels: id, value: 1 }]);
  addRoles(page, server);
}

function addRoles(page: MetricPage, server: Server): void {
  const { state, memberId } = server;
  page.gauge("quorate_member_info", "The id, the name and the role of each member of the cluster as labels.", () =>
    state.cluster.members().map((member) => ({
      labels: { server_id: hexId(member.id), name: member.name, role: member.role },
      value: 1,
    })),
  );
  page.gauge("quorate_is_replica", "1 if this member is a replica, otherwise 0.", () =>
    state.cluster.member(memberId)?.role === "replica" ? 1 : 0,
  );
  page.gauge("quorate_leader_priority", "The --leader-priority of this member.", () => server.measure().leaderPriority);
  page.gauge("quorate_replica_lag_seconds", "The age of this replica's state, at most; missing while unknown.", () => {
    const lagMs = server.replicaLagMs();
    return lagMs === undefined ? [] : lagMs / 1_000;
  });
  page.gauge("quorate_superseded", "1 if the cluster has continued without this member, otherwise 0.", () =>
    server.withdrawn.reason === SUPERSEDED ? 1 : 0,
  );
}

function addAlarms(page: MetricPage, { state: { alarms, cluster } }: Server): void {
  page.gauge("etcd_debugging_server_alarms", "1 if the member has raised the alarm, otherwise 0.", function* () {
    for (const [alarm_type, type] of ALARMS) {
      const raisedBy = new Set(alarms.list(type).map(({ memberID }) => memberID));
      // An alarm can also name a removed member, or all members with the id 0.
      for (const id of new Set([...cluster.members().map(({ id }) => id), ...raisedBy])) {
        yield { labels: { server_id: hexId(id), alarm_type }, value: raisedBy.has(id) ? 1 : 0 };
      }
    }
  });
}

function addVersions(page: MetricPage, server: Server): void {
  page.gauge("etcd_server_version", "The version of etcd's API that this member serves, as a label.", () => [
    { labels: { server_version: server.versions().server }, value: 1 },
  ]);
  const build = { version: QUORATE_VERSION, commit: QUORATE_COMMIT };
  page.gauge("quorate_build_info", "The version and the commit of Quorate as labels.", () => [
    { labels: build, value: 1 },
  ]);
  const runtime = { server_go_version: `none (Node ${process.versions.node})` };
  page.gauge("etcd_server_go_version", "The version of the runtime as a label.", () => [{ labels: runtime, value: 1 }]);
  page.gauge("etcd_cluster_version", "The version of the cluster as a label.", () => {
    const { version } = server.state.cluster;
    return version === undefined ? [] : [{ labels: { cluster_version: version.split(".", 2).join(".") }, value: 1 }];
  });
}

function addHealth(page: MetricPage, observer: Observer): void {
  page.gauge("etcd_server_healthcheck", "1 if the check of /livez or /readyz passed when it was last made.", () =>
    observer.healthChecks.map(({ type, name, isPassing }) => ({ labels: { type, name }, value: isPassing ? 1 : 0 })),
  );
  page.counter("etcd_server_healthchecks_total", "Results of the checks of /livez and /readyz.", () =>
    observer.healthChecks.flatMap(({ type, name, succeeded, failed }) => [
      { labels: { type, name, status: "success" }, value: succeeded },
      { labels: { type, name, status: "error" }, value: failed },
    ]),
  );
}
