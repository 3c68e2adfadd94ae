/**
 * The real timers and clocks. Test runners can replace the global ones, also before this module is loaded, and a client must
 * go on. Import these in place of the globals.
 */
import { performance as realPerformance } from "node:perf_hooks";
import * as timers from "node:timers";
import { runInNewContext, runInThisContext } from "node:vm";

export const { setTimeout, clearTimeout, setInterval, clearInterval, setImmediate, clearImmediate } = timers;

/** Jest gives each test file a copy of `process`, and replaces `nextTick` there. The main context has the original. */
export const { nextTick } = runInThisContext("process") as Pick<NodeJS.Process, "nextTick">;

/** Milliseconds since a moment in the past, like `performance.now`. It stands still while the machine sleeps. */
export const steadyNow: () => number = realPerformance.now.bind(realPerformance);

/** Milliseconds since 1970, like `Date.now`. A new context has a `Date` that no test has replaced. */
export const wallNow = runInNewContext("Date.now") as () => number;
