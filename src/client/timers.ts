/**
 * The real timers and clocks. Test runners can replace the global ones, also before this module is loaded, and a client must
 * keep working. Import these in place of the globals.
 */
import * as timers from "node:timers";
import { runInNewContext, runInThisContext } from "node:vm";

export const { setTimeout, clearTimeout, setInterval, clearInterval, setImmediate, clearImmediate } = timers;

/** Jest gives each test file a copy of `process`, and replaces `nextTick` there. The main context has the original. */
const realProcess = runInThisContext("process") as Pick<NodeJS.Process, "nextTick" | "uptime">;
export const { nextTick } = realProcess;
const { uptime } = realProcess;

/** Milliseconds since a moment in the past, like `performance.now`. It stands still while the machine sleeps. */
export const steadyNow = (): number => uptime() * 1_000;

const { now } = Date;
const isReal = String(now) === "function now() { [native code] }";

/** Milliseconds since 1970, like `Date.now`. A new context has a `Date` that no test has replaced, and takes a millisecond. */
export const wallNow = isReal ? now : (runInNewContext("Date.now") as () => number);
