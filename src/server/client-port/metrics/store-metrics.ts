import type { Observer } from "../../../platform/metrics/observer.ts";
import type { Server } from "../../member/server.ts";
import type { MetricPage } from "./metric-page.ts";

/** The log, the state store, and the heap that the state takes. */
export function addDiskMetrics(page: MetricPage, server: Server, observer: Observer): void {
  page.gauge("etcd_disk_wal_write_bytes_total", "Bytes written to the log.", () => observer.logBytes);
  page.fields("histogram", observer, {
    logSyncs: ["etcd_disk_wal_fsync_duration_seconds", "Durations of writing and syncing the log."],
    flushes: ["etcd_disk_backend_commit_duration_seconds", "Durations of flushing the state store."],
    defragmentations: [
      "etcd_disk_backend_defrag_duration_seconds",
      "Durations of giving back the space of deleted rows.",
    ],
    storeSnapshots: ["etcd_disk_backend_snapshot_duration_seconds", "Durations of backups and snapshots for members."],
    storeHashes: ["etcd_mvcc_hash_duration_seconds", "Durations of hashing the whole store."],
    revisionHashes: ["etcd_mvcc_hash_rev_duration_seconds", "Durations of hashing the keys at a revision."],
    compactions: [
      "etcd_debugging_mvcc_db_compaction_total_duration_milliseconds",
      "Durations of removing compacted revisions, with the pauses between slices.",
    ],
    compactionSlices: [
      "etcd_debugging_mvcc_db_compaction_pause_duration_milliseconds",
      "Durations of the slices of this work, in which the member does nothing else.",
    ],
  });
  page.fields("gauge", observer, {
    scrubProgress: [
      "quorate_scrub_progress_ratio",
      "The part of the data that the scrub has checked; 1 between two passes.",
    ],
    damagedBlocks: ["quorate_damaged_blocks", "Damaged blocks of the store or the log that are not repaired yet."],
  });
  page.fields("counter", observer, {
    scrubPasses: ["quorate_scrub_passes_total", "Finished checks of all data on the disk."],
  });
  page.gauge("etcd_disk_defrag_inflight", "1 while the space of deleted rows is given back, otherwise 0.", () => {
    return Math.min(1, observer.runningDefragmentations);
  });
  page.fields("gauge", () => server.status(), {
    dbSize: ["etcd_mvcc_db_total_size_in_bytes", "Size of all files of the state store."],
    dbSizeInUse: ["etcd_mvcc_db_total_size_in_use_in_bytes", "The same without files that are about to be deleted."],
  });
  page.gauge("etcd_mvcc_db_open_read_transactions", "1 if a snapshot of the state store is open, otherwise 0.", () =>
    server.measure().hasOpenSnapshots ? 1 : 0,
  );
  page.gauge("etcd_debugging_mvcc_db_compaction_last", "Unix time at which this work last ended; 0 if never.", () => {
    return Math.floor(observer.compactedAt / 1_000);
  });
  page.fields("gauge", () => server.measure(), {
    stagedBytes: ["quorate_store_staged_bytes", "Applied changes that are not in the state store yet."],
    stateHeapBytes: ["quorate_state_heap_bytes", "Estimated heap that keys and leases take."],
    stateHeapQuotaBytes: ["quorate_state_heap_quota_bytes", "Estimated heap above which writes are refused."],
  });
  page.gauge(
    "quorate_history_ratio",
    "The part of the used disk or memory that is history. Measured near a quota.",
    () => Object.entries(server.measure().historyShares ?? {}).map(([quota, value]) => ({ labels: { quota }, value })),
  );
  page.fields("gauge", () => server.measure().log, {
    firstIndex: ["quorate_log_first_index", "First entry in the log on disk."],
    lastIndex: ["quorate_log_last_index", "Last entry in the log on disk."],
    files: ["quorate_log_files", "Files of the log."],
  });
}

/** The keys, and what was done with them. */
export function addKeyMetrics(page: MetricPage, { state: { mvcc } }: Server): void {
  const { operations } = mvcc;
  page.fields("counter", operations, {
    puts: ["etcd_mvcc_put_total", "Puts on this member."],
    deletes: ["etcd_mvcc_delete_total", "Deletions of a key or range on this member."],
    ranges: ["etcd_mvcc_range_total", "Ranges that this member has read."],
    txns: ["etcd_mvcc_txn_total", "Transactions with more than one operation."],
    compactedRows: ["etcd_debugging_mvcc_db_compaction_keys_total", "Rows that compactions have removed."],
  });
  page.counter("etcd_debugging_mvcc_range_total", "The same as etcd_mvcc_range_total.", () => operations.ranges);
  page.gauge("etcd_debugging_mvcc_total_put_size_in_bytes", "Size of the keys and values of all puts.", () => {
    return operations.putBytes;
  });
  page.fields("gauge", mvcc, {
    keyCount: ["etcd_debugging_mvcc_keys_total", "Number of keys."],
    currentRevision: ["etcd_debugging_mvcc_current_revision", "Revision of the last change."],
    compactRevision: ["etcd_debugging_mvcc_compact_revision", "Revision of the last compaction, or -1."],
  });
}

export function addWatchAndLeaseMetrics(page: MetricPage, server: Server, observer: Observer): void {
  const watch = () => server.measure().watch;
  page.fields("gauge", watch, {
    streams: ["etcd_debugging_mvcc_watch_stream_total", "Open watch streams."],
    watchers: ["etcd_debugging_mvcc_watcher_total", "Watches."],
    unsynced: ["etcd_debugging_mvcc_slow_watcher_total", "Watches that read the history."],
    queuedEvents: ["etcd_debugging_mvcc_pending_events_total", "Events that wait to be sent."],
  });
  page.gauge("quorate_leases", "Leases that exist.", () => server.state.leases.size);
  page.counter("etcd_debugging_mvcc_events_total", "Events that were sent to watches.", () => watch().sentEvents);
  page.fields("counter", observer, {
    leasesGranted: ["etcd_debugging_lease_granted_total", "Leases that were granted."],
    leasesRevoked: ["etcd_debugging_lease_revoked_total", "Leases that were revoked, also by expiry."],
    leasesRenewed: ["etcd_debugging_lease_renewed_total", "Renewals of leases by this member as the leader."],
    leasesExpired: ["etcd_debugging_server_lease_expired_total", "Leases that expired while this member led."],
  });
  page.histogram("etcd_debugging_lease_ttl_total", "Times-to-live of granted leases in seconds.", () => {
    return observer.leaseSeconds;
  });
}
