import { randomInt } from "node:crypto";
import { performance } from "node:perf_hooks";
import * as timers from "node:timers";
import { runInNewContext } from "node:vm";
import type { Env } from "./env.ts";
import { Rush } from "./scheduling/rush.ts";
import { Scheduler } from "./scheduling/scheduler.ts";

/** Node replaces a longer timeout by 1 ms. */
const LONGEST_TIMEOUT_MS = 2 ** 31 - 1;

/** Test runners can replace the global timers and clocks, also before this module is loaded, and a member must go on. */
const { setTimeout, clearTimeout, setImmediate } = timers;
const now = performance.now.bind(performance);
/** A new context has its own `Date`. Creating one takes memory, so only a replaced `Date` causes that. */
export const wallClock = String(Date.now).includes("[native code]")
  ? Date.now
  : (runInNewContext("Date.now") as () => number);

/** The real clock and random numbers. */
export function createNodeEnv(): Env {
  const { next: nextTurn, rush } = new Rush(now, setImmediate);
  return {
    now,
    wallClock,
    random: (n) => randomInt(n),
    setTimer: (callback, delayMs) => {
      let timer: NodeJS.Timeout;
      const wait = (leftMs: number): void => {
        timer =
          leftMs > LONGEST_TIMEOUT_MS
            ? setTimeout(() => wait(leftMs - LONGEST_TIMEOUT_MS), LONGEST_TIMEOUT_MS)
            : setTimeout(callback, leftMs);
      };
      wait(delayMs);
      return { cancel: () => clearTimeout(timer) };
    },
    nextTurn,
    scheduler: new Scheduler({ now, nextTurn }),
    idleMs: () => performance.nodeTiming.idleTime,
    rush,
  };
}
