/** Takes the place of the real clocks in src/server/node-host.ts, and blocks the event loop on order. */
import type { Env } from "../../../src/platform/env.ts";
import { createNodeEnv as createRealEnv } from "../../../src/platform/node-env.ts";
import { obey, onOrders, receiveOrders } from "./orders.ts";

export function createNodeEnv(): Env {
  const real = createRealEnv();
  let wallMs = 0;
  let leaptMs = 0;
  let isLeaping = false;
  let isBlocking = false;
  const block = (): void => {
    const order = obey("blocked-loop");
    isBlocking = order !== undefined;
    if (order === undefined) return;
    Atomics.wait(new Int32Array(new SharedArrayBuffer(4)), 0, 0, order.ms);
    setImmediate(() => setTimeout(block, order.freeMs));
  };
  onOrders(() => {
    wallMs = obey("wall-clock")?.ms ?? 0;
    const leap = obey("clock-leap");
    if (leap && !isLeaping) leaptMs += leap.ms;
    isLeaping = leap !== undefined;
    if (!isBlocking) block();
  });
  receiveOrders();
  return { ...real, now: () => real.now() + leaptMs, wallClock: () => real.wallClock() + wallMs };
}
