import { performance } from "node:perf_hooks";
import { getHeapStatistics } from "node:v8";
import { collectDefaultMetrics, Registry } from "prom-client";
import { addCoreWait } from "./core-wait.ts";
import { addEventLoopMetrics } from "./event-loop-metrics.ts";
import { MetricPage } from "./metric-page.ts";
import { openFiles, openFilesLimit, residentBytes } from "./process-use.ts";

/** Returns metrics in the text format of Prometheus. */
export type ReadMetrics = () => Promise<string>;

/** Deprecated by prom-client. nodejs_active_resources has the same numbers. */
const DEPRECATED = [
  "nodejs_active_handles",
  "nodejs_active_handles_total",
  "nodejs_active_requests",
  "nodejs_active_requests_total",
];

/** The longest interval of a timer, in milliseconds. */
const NEVER = 2 ** 31 - 1;

/**
 * Creates the metrics of the process and its runtime. Starts to measure the delay of the event loop and the garbage
 * collections, so it should be called only once.
 */
export function createProcessMetrics(): ReadMetrics {
  const defaults = defaultMetrics();
  const page = new MetricPage();
  addEventLoopMetrics(page);
  page.counter("quorate_event_loop_busy_seconds_total", "Time in which the event loop was not idle.", () => {
    return performance.eventLoopUtilization().active / 1_000;
  });
  page.gauge("quorate_heap_limit_bytes", "Limit of the V8 heap.", () => getHeapStatistics().heap_size_limit);
  addCoreWait(page);
  addOpenFiles(page);
  addGoMetrics(page);
  return async () => `${await defaults.metrics()}\n${page.text()}`;
}

/**
 * The metrics of prom-client, without its delays of the event loop. They include the interval of its timer, are NaN on a page
 * that follows another at once, and wake the process 100 times a second.
 */
function defaultMetrics(): Registry {
  const register = new Registry();
  collectDefaultMetrics({ register, eventLoopMonitoringPrecision: NEVER });
  for (const { name } of register.getMetricsAsArray()) {
    if (DEPRECATED.includes(name) || name.startsWith("nodejs_eventloop_lag_")) register.removeSingleMetric(name);
  }
  return register;
}

/** etcd's own names for numbers that are also in process_open_fds and process_max_fds. */
function addOpenFiles(page: MetricPage): void {
  page.gauge("os_fd_used", "Open files of the process.", () => openFiles() ?? []);
  page.gauge("os_fd_limit", "Files that the process may open.", () => openFilesLimit() ?? []);
}

/** What dashboards for Go programs show, as far as Node has the same. */
function addGoMetrics(page: MetricPage): void {
  const heapBytes = (): number => {
    const { used_heap_size, external_memory } = getHeapStatistics();
    return used_heap_size + external_memory;
  };
  page.gauge("go_memstats_alloc_bytes", "V8 heap in use, and the buffers outside it.", heapBytes);
  page.gauge("go_memstats_heap_alloc_bytes", "The same as go_memstats_alloc_bytes.", heapBytes);
  page.gauge("go_memstats_heap_inuse_bytes", "The same as go_memstats_alloc_bytes.", heapBytes);
  page.gauge("go_memstats_heap_sys_bytes", "V8 heap with its free memory, and the buffers outside it.", () => {
    const { total_heap_size, external_memory } = getHeapStatistics();
    return total_heap_size + external_memory;
  });
  page.gauge("go_memstats_sys_bytes", "Resident memory of the process.", () => residentBytes() ?? []);
  page.gauge("go_goroutines", "Sockets, timers and running operations of Node.", () => {
    return process.getActiveResourcesInfo().length;
  });
  const runtime = { version: `none (Node ${process.versions.node})` };
  page.gauge("go_info", "The version of the runtime as a label.", () => [{ labels: runtime, value: 1 }]);
}
