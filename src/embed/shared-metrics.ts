import { createProcessMetrics, type ReadMetrics } from "../server/client-port/metrics/process-metrics.ts";

let shared: ReadMetrics | undefined;

/** Returns the metrics of the process, for all members in it. They are measured from the first call on. */
export function readProcessMetrics(): Promise<string> {
  shared ??= createProcessMetrics();
  return shared();
}
