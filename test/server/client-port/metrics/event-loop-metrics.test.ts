import { setTimeout as delay, setImmediate } from "node:timers/promises";
import { expect, test, vi } from "vitest";
import { createProcessMetrics } from "../../../../src/server/client-port/metrics/process-metrics.ts";
import { parseMetrics } from "../../../support/metrics.ts";

test("the delay of the event loop is the time by which a timer is late, also on a page that follows at once", async () => {
  const readPage = createProcessMetrics();
  const read = async (): Promise<readonly (number | undefined)[]> => {
    const page = parseMetrics(await readPage());
    return ["min", "mean", "p99", "max"].map((name) => page.get(`nodejs_eventloop_lag_${name}_seconds`)?.[0]?.value);
  };
  expect(await read()).toEqual([undefined, undefined, undefined, undefined]);

  await delay(350);
  const end = performance.now() + 500;
  while (performance.now() < end);
  // Otherwise the next timer could fire in the same turn as the one above, before that of the measurement.
  await setImmediate();
  await delay(1);
  await setImmediate();
  const delays = await read();
  const [min, mean, , max] = delays as number[];
  // A timer became due within the first 100 ms of the 500.
  expect(max).toBeGreaterThan(0.39);
  expect(mean).toBeLessThan(max as number);
  expect(min).toBeLessThan(mean as number);
  expect(await read()).toEqual(delays);
  await vi.waitFor(async () => expect((await read())[3]).toBeLessThan(0.39), { timeout: 60_000 });
});
