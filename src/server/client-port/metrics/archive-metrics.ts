import type { Observer } from "../../../platform/metrics/observer.ts";
import { type ArchiveStatus, PROBLEM_KINDS } from "../../archive/status.ts";
import type { MetricPage } from "./metric-page.ts";

/** The gauges have a value only on a member that writes to an archive, and only if it knows the value. */
export function addArchiveMetrics(page: MetricPage, status: () => ArchiveStatus | undefined, observer: Observer): void {
  const gauge = (name: string, help: string, read: (status: ArchiveStatus) => number | boolean | undefined): void =>
    page.gauge(name, help, () => {
      const archive = status();
      const value = archive && read(archive);
      return value === undefined ? [] : Number(value);
    });
  gauge(
    "quorate_archive_lag_seconds",
    "The age of the oldest write that the archive lacks.",
    ({ lagMs }) => lagMs / 1_000,
  );
  gauge("quorate_archive_interval_seconds", "The value of --archive-interval.", ({ intervalMs }) => intervalMs / 1_000);
  gauge("quorate_archive_encrypted", "1 if the archive is encrypted.", ({ content }) => content?.isEncrypted);
  gauge(
    "quorate_archive_restores_from_timestamp_seconds",
    "The time since which every point in time can be restored.",
    ({ content }) => content && content.restoresFrom / 1_000,
  );
  gauge(
    "quorate_archive_verification_age_seconds",
    "The time since the last verification that has passed.",
    ({ verified }) => verified && verified.agoMs / 1_000,
  );
  gauge(
    "quorate_archive_verification_replayed",
    "1 if the last verification has replayed the archive, and 0 if it has only compared checksums.",
    ({ verified }) => verified?.isReplayed,
  );
  page.gauge("quorate_archive_problem", "1 if the archive has a problem of this kind, and 0 if not.", () => {
    const problems = status()?.problems;
    return problems ? PROBLEM_KINDS.map((kind) => ({ labels: { kind }, value: Number(problems.has(kind)) })) : [];
  });
  page.fields("counter", observer, {
    archiveFailures: ["quorate_archive_failures_total", "Failed attempts to use the archive."],
    archiveGaps: ["quorate_archive_gaps_total", "Ranges of writes that this member could not archive one by one."],
  });
}
