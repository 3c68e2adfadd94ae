import { monitorEventLoopDelay, performance } from "node:perf_hooks";
import { setImmediate } from "node:timers";
import type { MetricPage } from "./metric-page.ts";

/**
 * The time between two measurements, in milliseconds. Each wakes the process, so an idle member should not take many.
 */
const INTERVAL = 100;

/** The names are those of prom-client, which dashboards for Node use. */
const DELAYS = {
  nodejs_eventloop_lag_min_seconds: "The shortest delay",
  nodejs_eventloop_lag_max_seconds: "The longest delay",
  nodejs_eventloop_lag_mean_seconds: "The mean delay",
  nodejs_eventloop_lag_stddev_seconds: "The standard deviation of the delays",
  nodejs_eventloop_lag_p50_seconds: "The median delay",
  nodejs_eventloop_lag_p90_seconds: "The 90th percentile of the delays",
  nodejs_eventloop_lag_p99_seconds: "The 99th percentile of the delays",
};

type Delays = Readonly<Record<keyof typeof DELAYS, number>>;

/** Measures by how much timers are late, from now on. */
export function addEventLoopMetrics(page: MetricPage): void {
  const measured = monitorEventLoopDelay({ resolution: INTERVAL });
  measured.enable();
  const late = (nanoseconds: number): number => Math.max(0, nanoseconds / 1e9 - INTERVAL / 1e3);
  let delays: Delays | undefined;
  /** The delays since the last page. A page that follows at once repeats those of the one before. */
  const readDelays = (): Delays | undefined => {
    if (measured.count === 0) return delays;
    delays = {
      nodejs_eventloop_lag_min_seconds: late(measured.min),
      nodejs_eventloop_lag_max_seconds: late(measured.max),
      nodejs_eventloop_lag_mean_seconds: late(measured.mean),
      nodejs_eventloop_lag_stddev_seconds: measured.stddev / 1e9,
      nodejs_eventloop_lag_p50_seconds: late(measured.percentile(50)),
      nodejs_eventloop_lag_p90_seconds: late(measured.percentile(90)),
      nodejs_eventloop_lag_p99_seconds: late(measured.percentile(99)),
    };
    measured.reset();
    return delays;
  };

  let lag = 0;
  page.gauge("nodejs_eventloop_lag_seconds", "Delay of the event loop when the last page was read.", () => {
    readDelays();
    const start = performance.now();
    setImmediate(() => {
      lag = (performance.now() - start) / 1e3;
    });
    return lag;
  });
  for (const [name, help] of Object.entries(DELAYS)) {
    page.gauge(name, `${help} of a timer since the last page.`, () => delays?.[name as keyof Delays] ?? []);
  }
}
