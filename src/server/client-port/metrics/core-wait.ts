/** Measures how long the thread of the event loop is ready to run, but has no core. Only Linux tells that. */
import { existsSync, readFileSync } from "node:fs";
import { performance } from "node:perf_hooks";
import { setInterval } from "node:timers";
import type { MetricPage } from "./metric-page.ts";

/** Its second number is the time in the run queue, in nanoseconds. */
const STATISTICS = "/proc/thread-self/schedstat";
const INTERVAL_MS = 10_000;
/** Every machine is busy for some seconds now and then. */
const WINDOW_MS = 60_000;

export class CoreWait {
  #samples: { readonly at: number; readonly waitedMs: number }[] = [];
  /** The share of the last minute that the thread has waited. Undefined in the first minute. */
  share: number | undefined;

  record(at: number, statistics: string): void {
    const waitedMs = Number(statistics.split(" ")[1]) / 1e6;
    this.#samples.push({ at, waitedMs });
    const first = this.#samples.findLast((sample) => at - sample.at >= WINDOW_MS);
    if (first === undefined) return;
    this.#samples = this.#samples.filter((sample) => sample.at >= first.at);
    this.share = (waitedMs - first.waitedMs) / (at - first.at);
  }
}

export function addCoreWait(page: MetricPage): void {
  if (!existsSync(STATISTICS)) return;
  const wait = new CoreWait();
  const sample = (): void => {
    try {
      wait.record(performance.now(), readFileSync(STATISTICS, "latin1"));
    } catch {
      // The process may be out of file descriptors. The metric is missing until the next sample.
      wait.share = undefined;
    }
  };
  sample();
  setInterval(sample, INTERVAL_MS).unref();
  page.gauge(
    "quorate_core_wait_ratio",
    "Share of the last minute in which the event loop was ready to run, but had no core.",
    () => wait.share ?? [],
  );
}
