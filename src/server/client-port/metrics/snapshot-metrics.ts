import type { Labelled } from "../../../platform/metrics/labelled.ts";
import type { Observer, TransferCounts } from "../../../platform/metrics/observer.ts";
import type { MetricPage } from "./metric-page.ts";

/** Snapshots of the state that members send to each other and to clients. The series of a member begin with its first snapshot. */
export function addSnapshotMetrics(page: MetricPage, observer: Observer): void {
  addTransfers(page, "send", "To", observer.sentSnapshots);
  addTransfers(page, "receive", "From", observer.receivedSnapshots);
  page.fields("histogram", observer, {
    snapshotSaves: ["etcd_snap_db_save_total_duration_seconds", "Durations of saving a received snapshot."],
    snapshotSyncs: ["etcd_snap_db_fsync_duration_seconds", "Durations of the sync at the end of this."],
  });
  page.gauge("etcd_server_snapshot_apply_in_progress_total", "1 while a received snapshot becomes the state.", () =>
    observer.isBuildingStore ? 1 : 0,
  );
  page.gauge(
    "quorate_snapshot_saved_timestamp_seconds",
    "When this member last sent a whole backup to a client; 0 if it has not since its start.",
    () => observer.backedUpAt / 1_000,
  );
}

function addTransfers(
  page: MetricPage,
  action: "send" | "receive",
  label: "To" | "From",
  transfers: Labelled<TransferCounts>,
): void {
  const byMember = () => Array.from(transfers, ([id, value]) => ({ labels: { [label]: id }, value }));
  const name = `etcd_network_snapshot_${action}`;
  page.fields("counter", byMember, {
    succeeded: [`${name}_success`, `Snapshots: ${action} successes.`],
    failed: [`${name}_failures`, `Snapshots: ${action} failures.`],
  });
  page.fields("gauge", byMember, {
    running: [`${name}_inflights_total`, `Snapshots: ${action} operations in progress.`],
  });
  page.fields("histogram", byMember, {
    seconds: [`${name}_total_duration_seconds`, `Snapshots: durations of successful ${action} operations.`],
  });
}
