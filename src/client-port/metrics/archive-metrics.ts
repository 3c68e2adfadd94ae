import type { Server } from "../../member/server.ts";
import type { Observer } from "../../platform/metrics/observer.ts";
import type { MetricPage } from "./metric-page.ts";

/** The gauges have a value only with --archive. */
export function addArchiveMetrics(page: MetricPage, server: Server, observer: Observer): void {
  const seconds = (field: "lagMs" | "intervalMs") => () => {
    const { archive } = server.measure();
    return archive === undefined ? [] : [{ value: archive[field] / 1_000 }];
  };
  page.gauge("quorate_archive_lag_seconds", "The age of the oldest write that the archive lacks.", seconds("lagMs"));
  page.gauge("quorate_archive_interval_seconds", "The value of --archive-interval.", seconds("intervalMs"));
  page.fields("counter", observer, {
    archiveFailures: ["quorate_archive_failures_total", "Failed attempts to use the archive."],
    archiveGaps: ["quorate_archive_gaps_total", "Ranges of writes that this member could not archive one by one."],
  });
}
