/** An exit code, or the signal that ended a graceful stop. */
export type Ending = number | NodeJS.Signals;

/**
 * If a signal caused the stop, ends the process with that signal, so that a shell sees the cause. Process 1 exits
 * instead, because the kernel ignores such signals for it.
 */
export function endProcess(ending: Ending): void {
  if (typeof ending === "number" || process.pid === 1) process.exit(typeof ending === "number" ? ending : 0);
  process.removeAllListeners(ending);
  process.kill(process.pid, ending);
}
