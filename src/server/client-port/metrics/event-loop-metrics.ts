import { type Histogram, monitorEventLoopDelay, performance } from "node:perf_hooks";
import { setImmediate } from "node:timers";
import type { MetricPage } from "./metric-page.ts";

/**
 * The time between two measurements, in milliseconds. Each wakes the process, so an idle member should not take many.
 */
const INTERVAL = 100;

/** The names are those of prom-client, which dashboards for Node use. */
const DELAYS: readonly (readonly [name: string, help: string, seconds: (measured: Histogram) => number])[] = [
  ["min", "The shortest delay", ({ min }) => late(min)],
  ["max", "The longest delay", ({ max }) => late(max)],
  ["mean", "The mean delay", ({ mean }) => late(mean)],
  ["stddev", "The standard deviation of the delays", ({ stddev }) => stddev / 1e9],
  ["p50", "The median delay", (measured) => late(measured.percentile(50))],
  ["p90", "The 90th percentile of the delays", (measured) => late(measured.percentile(90))],
  ["p99", "The 99th percentile of the delays", (measured) => late(measured.percentile(99))],
];

const late = (nanoseconds: number): number => Math.max(0, nanoseconds / 1e9 - INTERVAL / 1e3);

/** Measures by how much timers are late, from now on. */
export function addEventLoopMetrics(page: MetricPage): void {
  const measured = monitorEventLoopDelay({ resolution: INTERVAL });
  measured.enable();
  /** The delays since the last page. A page that follows at once repeats those of the one before. */
  let delays: readonly number[] = [];
  let lag = 0;
  page.gauge("nodejs_eventloop_lag_seconds", "Delay of the event loop when the last page was read.", () => {
    if (measured.count > 0) {
      delays = DELAYS.map(([, , seconds]) => seconds(measured));
      measured.reset();
    }
    const start = performance.now();
    setImmediate(() => {
      lag = (performance.now() - start) / 1e3;
    });
    return lag;
  });
  for (const [i, [name, help]] of DELAYS.entries()) {
    page.gauge(
      `nodejs_eventloop_lag_${name}_seconds`,
      `${help} of a timer since the last page.`,
      () => delays[i] ?? [],
    );
  }
}
