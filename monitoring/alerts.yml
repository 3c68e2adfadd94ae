# Alert rules for Prometheus. They expect that the members are scraped as the job "quorate": see docs/operations.md.
groups:
  - name: quorate
    rules:
      - alert: QuorateMemberDown
        expr: up{job="quorate"} == 0
        for: 1m
        labels:
          severity: warning
        annotations:
          summary: The member {{ $labels.instance }} does not answer.
          description: The cluster works without it as long as a majority of the members is left.

      - alert: QuorateMemberUnreachable
        expr: max by (job, Remote) (etcd_network_active_peers{job="quorate"}) == 0
        for: 1m
        labels:
          severity: warning
        annotations:
          summary: No other member reaches the member with the id {{ $labels.Remote }}.
          description: Its process has ended, or the network between the members is broken.

      - alert: QuorateNoMajority
        expr: sum by (job) (up{job="quorate"}) <= count by (job) (up{job="quorate"}) / 2
        for: 30s
        labels:
          severity: critical
        annotations:
          summary: Only {{ $value }} members answer, which is no majority.
          description: The cluster accepts no writes until more members are started.

      - alert: QuorateNoLeader
        expr: etcd_server_has_leader{job="quorate"} == 0
        for: 30s
        labels:
          severity: critical
        annotations:
          summary: The member {{ $labels.instance }} knows no leader.
          description: It serves neither writes nor linearizable reads. It is cut off, or the cluster has no majority.

      - alert: QuorateManyLeaderChanges
        expr: increase(etcd_server_leader_changes_seen_total{job="quorate"}[15m]) >= 4
        for: 1m
        labels:
          severity: warning
        annotations:
          summary: The leader has changed {{ $value | humanize }} times in 15 minutes.
          description: The usual reasons are a slow disk, a slow network, or a lack of CPU.

      - alert: QuorateMemberTooSlow
        expr: quorate_fit_to_lead{job="quorate"} == 0
        for: 1m
        labels:
          severity: warning
        annotations:
          summary: The member {{ $labels.instance }} is too slow to lead.
          description: Its disk needs longer than an election timeout for a write, or it gets too little processor time.

      - alert: QuorateAlarm
        expr: max by (job, server_id, alarm_type) (etcd_debugging_server_alarms{job="quorate"}) == 1
        labels:
          severity: critical
        annotations:
          summary: The member with the id {{ $labels.server_id }} has raised the alarm {{ $labels.alarm_type }}.
          description: With NOSPACE, the cluster accepts no writes that need space. With CORRUPT, the member is damaged.

      - alert: QuorateStoreAlmostFull
        expr: |
          etcd_mvcc_db_total_size_in_use_in_bytes{job="quorate"}
            / (etcd_server_quota_backend_bytes{job="quorate"} > 0) > 0.8
        for: 5m
        labels:
          severity: warning
        annotations:
          summary: The state store of {{ $labels.instance }} takes {{ $value | humanizePercentage }} of its quota.
          description: Compact the history, delete keys, or raise --quota-backend-bytes on all members.

      - alert: QuorateMemoryAlmostFull
        expr: quorate_state_heap_bytes{job="quorate"} / quorate_state_heap_quota_bytes{job="quorate"} > 0.8
        for: 5m
        labels:
          severity: warning
        annotations:
          summary: The keys of {{ $labels.instance }} take {{ $value | humanizePercentage }} of the memory for them.
          description: At 100 %, the cluster accepts no writes. Delete keys, or raise --max-old-space-size.

      - alert: QuorateSlowDisk
        expr: |
          histogram_quantile(0.99, rate(etcd_disk_wal_fsync_duration_seconds_bucket{job="quorate"}[5m])) > 0.5
        for: 10m
        labels:
          severity: warning
        annotations:
          summary: One write in a hundred to the log of {{ $labels.instance }} takes {{ $value | humanizeDuration }}.
          description: Every write of a client waits for the log of a majority.

      - alert: QuorateSlowNetwork
        expr: |
          histogram_quantile(0.99, rate(etcd_network_peer_round_trip_time_seconds_bucket{job="quorate"}[5m])) > 0.15
        for: 10m
        labels:
          severity: warning
        annotations:
          summary: The member {{ $labels.To }} answers {{ $labels.instance }} only after {{ $value | humanizeDuration }}.

      - alert: QuorateBehind
        expr: |
          etcd_server_proposals_committed_total{job="quorate"} - etcd_server_proposals_applied_total{job="quorate"} > 1000
        for: 5m
        labels:
          severity: warning
        annotations:
          summary: The member {{ $labels.instance }} has not applied {{ $value }} committed entries.
          description: It cannot keep up with the writes.

      - alert: QuorateBusy
        expr: rate(quorate_event_loop_busy_seconds_total{job="quorate"}[5m]) > 0.95
        for: 10m
        labels:
          severity: warning
        annotations:
          summary: The member {{ $labels.instance }} uses all of its CPU core.
          description: A member handles all requests on one core. Further requests wait.

      - alert: QuorateFailedCalls
        expr: |
          sum by (job, instance, grpc_method) (rate(grpc_server_handled_total{job="quorate",
            grpc_code=~"Unknown|ResourceExhausted|Internal|Unavailable|DataLoss|DeadlineExceeded"}[5m]))
            / sum by (job, instance, grpc_method) (rate(grpc_server_handled_total{job="quorate"}[5m])) > 0.05
        for: 5m
        labels:
          severity: warning
        annotations:
          summary: "{{ $value | humanizePercentage }} of the {{ $labels.grpc_method }} calls to {{ $labels.instance }} fail."

      - alert: QuorateFewOpenFilesLeft
        expr: process_open_fds{job="quorate"} / process_max_fds{job="quorate"} > 0.8
        for: 5m
        labels:
          severity: warning
        annotations:
          summary: The process of {{ $labels.instance }} has {{ $value | humanizePercentage }} of its files open.
          description: Raise its limit (ulimit -n), or look for clients that open many connections.
