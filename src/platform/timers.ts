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

const isReal = String(Date.now) === "function now() { [native code] }";

/** A new context has a `Date` that no test has replaced, and takes a millisecond. */
export const RealDate = isReal ? Date : (runInNewContext("Date") as DateConstructor);

/** Milliseconds since 1970, like `Date.now`. */
export const wallNow = RealDate.now;
