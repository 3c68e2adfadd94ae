import type { Logger } from "../../../platform/logging/log.ts";
import type { DiskUse } from "../../datadir/files/disk-use.ts";
import { MetricPage } from "./metric-page.ts";
import type { ReadMetrics } from "./process-metrics.ts";

/**
 * Adds the use of the disk to the metrics of the process. A read starts a measurement, and returns the previous one, because the
 * metrics must also answer while the disk hangs.
 */
export function withDiskMetrics(ofProcess: ReadMetrics, measure: () => Promise<DiskUse[]>, log: Logger): ReadMetrics {
  let uses: readonly DiskUse[] = [];
  let isMeasuring = false;
  let hasWarned = false;
  const page = new MetricPage();
  page.gauge("quorate_disk_used_bytes", "The files on the store's disk at the previous scrape.", () =>
    uses.map(({ kind, path, bytes }) => ({ labels: { kind, path }, value: bytes })),
  );
  const refresh = async (): Promise<void> => {
    isMeasuring = true;
    uses = await measure().catch((error: unknown) => {
      if (!hasWarned) log.warn({ error: String(error) }, "could not measure the files on the disk");
      hasWarned = true;
      return [];
    });
    isMeasuring = false;
  };
  return async () => {
    if (!isMeasuring) void refresh();
    return `${page.text()}${await ofProcess()}`;
  };
}
