import type { MemoryPressure } from "../../../platform/memory/pressure.ts";
import { LARGEST_SHARES, type Shares } from "../../../platform/memory/shares.ts";
import { MetricPage } from "./metric-page.ts";
import type { ReadMetrics } from "./process-metrics.ts";
import { residentBytes } from "./process-use.ts";

/** Adds the memory budget of a member and its use to the metrics of the process. */
export function withMemoryMetrics(ofProcess: ReadMetrics, pressure: MemoryPressure, shares: Shares): ReadMetrics {
  const page = new MetricPage();
  page.fields("gauge", pressure, {
    limitBytes: ["quorate_memory_limit_bytes", "--memory-limit, or the memory of the container or machine."],
    level: [
      "quorate_memory_pressure",
      "1: caches are dropped. 2: large requests are slowed down. 3: they are refused.",
    ],
  });
  page.fields("counter", pressure, {
    collections: ["quorate_memory_collections_total", "Garbage collections that the memory limit has forced."],
    refusals: ["quorate_memory_refusals_total", "Requests that got no memory. A range is then sent in parts."],
  });
  page.gauge("quorate_memory_used_bytes", "The memory that counts against the limit.", () => residentBytes() ?? []);
  const sizes = (Object.keys(LARGEST_SHARES) as (keyof Shares)[])
    .filter((name) => name.endsWith("Bytes"))
    .map((name) => ({ labels: { share: name.replace("Bytes", "") }, value: shares[name] }));
  page.gauge("quorate_memory_share_bytes", "The most that a cache, window or queue may hold.", () => sizes);
  return async () => `${page.text()}${await ofProcess()}`;
}
