/** esbuild puts these in place of the globals in the library, which then goes on while a test replaces the timers. */
export {
  clearImmediate,
  clearInterval,
  clearTimeout,
  nextTick as "process.nextTick",
  setImmediate,
  setInterval,
  setTimeout,
  steadyNow as "performance.now",
  wallNow as "Date.now",
} from "../../src/platform/timers.ts";
