# Made by scripts/generate/chart-files.ts from monitoring/alerts.yml. Do not edit.
groups:
  - name: quorate
    rules:
      # One name for each id. The id stands in if the member has never started, or if no member reports names.
      # A member that is partitioned reports old roles. So a member counts as a voter if any member says so.
      - record: quorate:member_name
        expr: |
          topk by (job, server_id) (1, quorate_member_info{job="@JOB@",name!="",role="voter"})
            or on (job, server_id)
          topk by (job, server_id) (1, quorate_member_info{job="@JOB@",name!=""})
            or on (job, server_id)
          label_replace(group by (job, server_id) (etcd_debugging_server_alarms{job="@JOB@"}), "name", "$1", "server_id", "(.*)")

      - alert: QuorateMemberDown
        expr: up{job="@JOB@"} == 0
        for: 1m
        labels:
          severity: warning
        annotations:
          summary: The member {{ $labels.instance }} does not answer.
          description: The cluster works without it as long as a majority of the voters is left.
          runbook_url: DOCS/repair.md#repair-a-cluster

      - alert: QuorateMemberUnreachable
        expr: |
          label_replace(max by (job, Remote) (etcd_network_active_peers{job="@JOB@"}) == 0, "server_id", "$1", "Remote", "(.*)")
            * on (job, server_id) group_left (name) quorate:member_name
        for: 1m
        labels:
          severity: warning
        annotations:
          summary: No other member reaches the member {{ $labels.name }} (id {{ $labels.Remote }}).
          description: Its process has ended, or the network between the members is broken.
          runbook_url: DOCS/repair.md#repair-a-cluster

      # A member that is down has the role that it reported last. Replicas report that they are learners.
      # A leader proves a majority: after a promotion, the lost site is still scraped, but no longer votes.
      - alert: QuorateNoMajority
        expr: |
          sum by (job) (up{job="@JOB@"} unless on (job, instance) last_over_time(etcd_server_is_learner{job="@JOB@"}[7d]) == 1)
            <= count by (job) (up{job="@JOB@"} unless on (job, instance) last_over_time(etcd_server_is_learner{job="@JOB@"}[7d]) == 1) / 2
            unless on (job) etcd_server_is_leader{job="@JOB@"} == 1
        for: 30s
        labels:
          severity: critical
        annotations:
          summary: Only {{ $value }} voters answer, which is no majority.
          description: The cluster accepts no writes until more voters are started. If their site is lost, `quorate doctor` says how to continue.
          runbook_url: DOCS/repair.md#find-out-why-there-is-no-leader

      - alert: QuorateNoLeader
        expr: |
          etcd_server_has_leader{job="@JOB@"} == 0
            unless on (job, instance) quorate_is_replica{job="@JOB@"} == 1
            unless on (job, instance) quorate_superseded{job="@JOB@"} == 1
        for: 30s
        labels:
          severity: critical
        annotations:
          summary: The member {{ $labels.instance }} knows no leader.
          description: It serves neither writes nor linearizable reads. It is partitioned, or the cluster has no majority.
          runbook_url: DOCS/repair.md#find-out-why-there-is-no-leader

      - alert: QuorateManyLeaderChanges
        expr: increase(etcd_server_leader_changes_seen_total{job="@JOB@"}[15m]) >= 4 unless on (job, instance) quorate_is_replica{job="@JOB@"} == 1
        for: 1m
        labels:
          severity: warning
        annotations:
          summary: The leader has changed {{ $value | humanize }} times in 15 minutes.
          description: The usual reasons are a slow disk, a slow network, or a lack of CPU.
          runbook_url: DOCS/repair.md#a-slow-or-partitioned-member

      - alert: QuorateMemberTooSlow
        expr: quorate_fit_to_lead{job="@JOB@"} == 0 unless on (job, instance) quorate_is_replica{job="@JOB@"} == 1
        for: 1m
        labels:
          severity: warning
        annotations:
          summary: The member {{ $labels.instance }} is too slow to lead.
          description: Its disk needs longer than an election timeout for a write.
          runbook_url: DOCS/repair.md#a-slow-or-partitioned-member

      - alert: QuorateAlarm
        expr: |
          (max by (job, server_id, alarm_type) (etcd_debugging_server_alarms{job="@JOB@"}) == 1)
            * on (job, server_id) group_left (name) quorate:member_name
            unless on (job, server_id) quorate:member_name{role="replica"}
        labels:
          severity: critical
        annotations:
          summary: The member {{ $labels.name }} (id {{ $labels.server_id }}) has raised the alarm {{ $labels.alarm_type }}.
          description: With NOSPACE, the cluster accepts no writes that need space. With CORRUPT, the member is damaged.
          runbook_url: DOCS/{{ if eq $labels.alarm_type "NOSPACE" }}capacity.md#disk-quota-and-the-alarm-nospace{{ else }}repair.md#alarm-corrupt{{ end }}

      - alert: QuorateReplicaAlarm
        expr: |
          (max by (job, server_id, alarm_type) (etcd_debugging_server_alarms{job="@JOB@"}) == 1)
            * on (job, server_id) group_left (name) quorate:member_name{role="replica"}
        labels:
          severity: warning
        annotations:
          summary: The replica {{ $labels.name }} has the alarm {{ $labels.alarm_type }}.
          description: It refuses requests, but the other members go on. Run `quorate doctor`.
          runbook_url: DOCS/sites.md#replicas

      - alert: QuorateDataDirectoryLost
        expr: quorate_data_directory_lost{job="@JOB@"} == 1
        labels:
          severity: critical
        annotations:
          summary: The data directory of {{ $labels.instance }} was deleted, moved or replaced.
          description: Do not restart it unless the other members have a leader. Its process may have the last copy of the data.
          runbook_url: DOCS/backup.md#save-the-data-of-a-deleted-directory

      - alert: QuorateDamagedData
        expr: quorate_damaged_blocks{job="@JOB@"} > 0
        for: 5m
        labels:
          severity: warning
        annotations:
          summary: The member {{ $labels.instance }} has damaged data that it could not repair.
          description: Read its log. Stop it, run quorate heal with its flags, and check its disk.
          runbook_url: DOCS/repair.md#how-a-member-heals-damaged-data

      - alert: QuorateCannotRestart
        expr: quorate_restart_obstacle_info{job="@JOB@"} == 1
        for: 10m
        labels:
          severity: warning
        annotations:
          summary: The member {{ $labels.instance }} would not work after a restart.
          description: "{{ $labels.reason }}"
          runbook_url: DOCS/monitor.md#before-a-restart

      - alert: QuorateStoreAlmostFull
        expr: |
          etcd_mvcc_db_total_size_in_use_in_bytes{job="@JOB@"}
            / (etcd_server_quota_backend_bytes{job="@JOB@"} > 0) > 0.8
        for: 5m
        labels:
          severity: warning
        annotations:
          summary: The state store of {{ $labels.instance }} takes {{ $value | humanizePercentage }} of its quota.
          description: Set --auto-compaction-before-quota, delete keys, or raise the quota. `quorate doctor` says which share is history, and whether the disk or --quota-backend-bytes is the limit.
          runbook_url: DOCS/capacity.md#disk-quota-and-the-alarm-nospace

      - alert: QuorateMemoryAlmostFull
        expr: quorate_state_heap_bytes{job="@JOB@"} / quorate_state_heap_quota_bytes{job="@JOB@"} > 0.8
        for: 5m
        labels:
          severity: warning
        annotations:
          summary: The keys of {{ $labels.instance }} take {{ $value | humanizePercentage }} of the memory for them.
          description: At 100 %, the cluster accepts no writes. Set --auto-compaction-before-quota, delete keys, or raise --max-old-space-size.
          runbook_url: DOCS/capacity.md#memory

      - alert: QuoratePrefixAlmostFull
        expr: |
          max by (job, prefix, unit) (quorate_prefix_use{job="@JOB@"} / (quorate_prefix_limit{job="@JOB@"} > 0)) >= 0.8
        for: 5m
        labels:
          severity: warning
        annotations:
          summary: The prefix {{ $labels.prefix }} takes {{ $value | humanizePercentage }} of its limit of {{ $labels.unit }}.
          description: At 100 %, writes that would grow the prefix fail. Delete keys there, or raise --prefix-quota.
          runbook_url: DOCS/teams.md#limit-a-prefix

      - alert: QuorateSlowDisk
        expr: |
          histogram_quantile(0.99, rate(etcd_disk_wal_fsync_duration_seconds_bucket{job="@JOB@"}[5m])) > 0.5
        for: 10m
        labels:
          severity: warning
        annotations:
          summary: One write in a hundred to the log of {{ $labels.instance }} takes {{ $value | humanizeDuration }}.
          description: Every write of a client waits for the log of a majority.
          runbook_url: DOCS/capacity.md#hardware-requirements-and-sizing

      # Replicas may be far away, because no commit waits for them.
      - alert: QuorateSlowNetwork
        expr: |
          label_replace(
            histogram_quantile(0.99, rate(etcd_network_peer_round_trip_time_seconds_bucket{job="@JOB@"}[5m])) > 0.15,
            "server_id", "$1", "To", "(.*)")
            * on (job, server_id) group_left (name) quorate:member_name
            unless on (job, instance) quorate_is_replica{job="@JOB@"} == 1
            unless on (job, server_id) quorate:member_name{role="replica"}
        for: 10m
        labels:
          severity: warning
        annotations:
          summary: The member {{ $labels.name }} answers {{ $labels.instance }} only after {{ $value | humanizeDuration }}.
          runbook_url: DOCS/run.md#run-a-cluster-on-several-machines

      - alert: QuorateBehind
        expr: |
          etcd_server_proposals_committed_total{job="@JOB@"} - etcd_server_proposals_applied_total{job="@JOB@"} > 1000
        for: 5m
        labels:
          severity: warning
        annotations:
          summary: The member {{ $labels.instance }} has not applied {{ $value }} committed entries.
          description: It cannot keep up with the writes.
          runbook_url: DOCS/capacity.md#hardware-requirements-and-sizing

      - alert: QuorateBusy
        expr: rate(quorate_event_loop_busy_seconds_total{job="@JOB@"}[5m]) > 0.95
        for: 10m
        labels:
          severity: warning
        annotations:
          summary: The member {{ $labels.instance }} uses all of its CPU core.
          description: A member handles all requests on one core. Further requests wait.
          runbook_url: DOCS/monitor.md#profiles

      - alert: QuorateFailedCalls
        expr: |
          sum by (job, instance, grpc_method) (rate(grpc_server_handled_total{job="@JOB@",
            grpc_code=~"Unknown|ResourceExhausted|Internal|Unavailable|DataLoss|DeadlineExceeded"}[5m]))
            / sum by (job, instance, grpc_method) (rate(grpc_server_handled_total{job="@JOB@"}[5m])) > 0.05
        for: 5m
        labels:
          severity: warning
        annotations:
          summary: "{{ $value | humanizePercentage }} of the {{ $labels.grpc_method }} calls to {{ $labels.instance }} fail."
          runbook_url: DOCS/monitor.md#logs

      - alert: QuorateFewOpenFilesLeft
        expr: process_open_fds{job="@JOB@"} / process_max_fds{job="@JOB@"} > 0.8
        for: 5m
        labels:
          severity: warning
        annotations:
          summary: The process of {{ $labels.instance }} has {{ $value | humanizePercentage }} of its files open.
          description: Raise its limit (ulimit -n), or look for clients that open many connections.
          runbook_url: DOCS/capacity.md#connections

      - alert: QuorateCertificateExpires
        expr: quorate_certificate_expiry_timestamp_seconds{job="@JOB@"} - time() < 14 * 86400
        for: 1h
        labels:
          severity: warning
        annotations:
          summary: The certificate {{ $labels.file }} of {{ $labels.instance }} expires in {{ $value | humanizeDuration }}.
          description: New connections will then fail. Replace the file of --{{ $labels.flag }}; no restart is needed.
          runbook_url: DOCS/secure.md#renew-certificates

      # A member reports a client until an hour after its last connection.
      - alert: QuorateClientCertificateExpires
        expr: quorate_certificate_client_expiry_timestamp_seconds{job="@JOB@"} - time() < 14 * 86400
        for: 5m
        labels:
          severity: warning
        annotations:
          summary: The certificate of a client of {{ $labels.instance }} expires in {{ $value | humanizeDuration }}.
          description: The log of the member names the client. Renew its certificate, and let it connect again.
          runbook_url: DOCS/secure.md#renew-certificates

      - alert: QuorateAuditLinesDropped
        expr: increase(quorate_audit_dropped_lines_total{job="@JOB@"}[15m]) > 0
        labels:
          severity: warning
        annotations:
          summary: Lines are missing in the audit log of {{ $labels.instance }}.
          description: The disk of --audit-log is full or too slow, or very many calls fail.
          runbook_url: DOCS/secure.md#find-who-changed-a-key-in-the-audit-log

      - alert: QuorateMemberWithdrawn
        expr: |
          quorate_member_state{job="@JOB@",state="withdrawn"} == 1
            unless on (job, instance) quorate_data_directory_lost{job="@JOB@"} == 1
            unless on (job, instance) quorate_superseded{job="@JOB@"} == 1
        labels:
          severity: critical
        annotations:
          summary: The data of {{ $labels.instance }} differs from the data of its peers.
          description: This member may have the only copy of some writes. Run `quorate doctor` before you delete its data.
          runbook_url: DOCS/monitor.md#states-of-a-member

      - alert: QuorateMemberSuperseded
        expr: quorate_superseded{job="@JOB@"} == 1
        labels:
          severity: warning
        annotations:
          summary: The cluster has continued without {{ $labels.instance }}.
          description: This member may have the only copy of some writes. Save a snapshot of it before it joins as a replica.
          runbook_url: DOCS/sites.md#when-the-old-site-returns

      # Also fires for a replica that does not know its lag.
      - alert: QuorateReplicaLag
        expr: quorate_is_replica{job="@JOB@"} == 1 unless on (job, instance) quorate_replica_lag_seconds{job="@JOB@"} <= 15
        for: 1m
        labels:
          severity: warning
        annotations:
          summary: The replica {{ $labels.instance }} is not up to date.
          description: It is partitioned or too slow, or the voters have no leader. As a standby, it may lack the latest writes.
          runbook_url: DOCS/sites.md#replicas

      # A rolling change ends sooner.
      - alert: QuorateSettingsDiffer
        expr: max by (job, setting) (quorate_setting_differs{job="@JOB@"}) > 0
        for: 30m
        labels:
          severity: warning
        annotations:
          summary: The members differ in the setting {{ $labels.setting }}.
          description: Run `quorate doctor`, which names the members and their values.
          runbook_url: DOCS/monitor.md#settings-that-must-agree

      # A follower learns of an upload up to an interval later.
      - alert: QuorateArchiveLag
        expr: max by (job) (quorate_archive_lag_seconds{job="@JOB@"} - 2 * quorate_archive_interval_seconds{job="@JOB@"}) > 300
        labels:
          severity: warning
        annotations:
          summary: The archive is {{ $value | humanizeDuration }} behind.
          description: The log of the leader has the cause. If all disks are lost now, these writes are gone.
          runbook_url: DOCS/backup.md#if-the-archive-lags

      # A short outage of the store ends sooner.
      - alert: QuorateArchiveProblem
        expr: max by (job, kind) (quorate_archive_problem{job="@JOB@"}) > 0
        for: 5m
        labels:
          severity: warning
        annotations:
          summary: The archive has a problem of the kind {{ $labels.kind }}.
          description: Run `quorate doctor`, which names the members and the cause.
          runbook_url: DOCS/monitor.md#the-state-of-the-archive

      # Fires 26 hours after the last verification, or after one hour if there was none.
      # quorate_archive_problem has series on all members that can verify, also if there is no problem.
      - alert: QuorateArchiveNotVerified
        expr: count by (job) (quorate_archive_problem{job="@JOB@"}) unless min by (job) (quorate_archive_verification_age_seconds{job="@JOB@"}) < 25 * 3600
        for: 1h
        labels:
          severity: warning
        annotations:
          summary: The archive has not passed a recent verification.
          description: A restore may fail, and old objects are not pruned. Run `quorate doctor`.
          runbook_url: DOCS/backup.md#if-a-verification-fails

      # Fires only in clusters that were backed up in the last two weeks.
      # As for the doctor, an archive counts as a backup if it has a base and is recent enough.
      - alert: QuorateOldBackup
        expr: time() - max by (job) (max_over_time(quorate_snapshot_saved_timestamp_seconds{job="@JOB@"}[14d]) > 0) > 26 * 3600 unless on (job) (quorate_archive_lag_seconds{job="@JOB@"} <= 26 * 3600 and quorate_archive_restores_from_timestamp_seconds{job="@JOB@"})
        for: 10m
        labels:
          severity: warning
        annotations:
          summary: The last backup is {{ $value | humanizeDuration }} old.
          description: The job that makes backups fails, or does not run.
          runbook_url: DOCS/backup.md#back-up-to-a-snapshot-file
