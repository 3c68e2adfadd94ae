import type { Labelled } from "../../platform/labelled.ts";
import type { Observer, TransferCounts } from "../../platform/observer.ts";
import type { MetricPage } from "./metric-page.ts";

/** Snapshots of the state that members send to each other and to clients. The series of a member begin with its first snapshot. */
export function addSnapshotMetrics(page: MetricPage, observer: Observer): void {
  addTransfers(page, "send", "To", observer.sentSnapshots);
  addTransfers(page, "receive", "From", observer.receivedSnapshots);
  page.histogram("etcd_snap_db_save_total_duration_seconds", "Durations of saving a received snapshot.", () => {
    return observer.snapshotSaves;
  });
  page.histogram("etcd_snap_db_fsync_duration_seconds", "Durations of the sync at the end of this.", () => {
    return observer.snapshotSyncs;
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
  const each =
    <T>(read: (counts: TransferCounts) => T) =>
    (): { labels: Record<string, string>; value: T }[] =>
      Array.from(transfers, ([id, counts]) => ({ labels: { [label]: id }, value: read(counts) }));
  const name = `etcd_network_snapshot_${action}`;
  page.counter(
    `${name}_success`,
    `Snapshots: ${action} successes.`,
    each(({ succeeded }) => succeeded),
  );
  page.counter(
    `${name}_failures`,
    `Snapshots: ${action} failures.`,
    each(({ failed }) => failed),
  );
  page.gauge(
    `${name}_inflights_total`,
    `Snapshots: ${action} operations in progress.`,
    each(({ running }) => running),
  );
  page.histogram(
    `${name}_total_duration_seconds`,
    `Snapshots: durations of successful ${action} operations.`,
    each(({ seconds }) => seconds),
  );
}
