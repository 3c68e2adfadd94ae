import type { Logger } from "../../../platform/logging/log.ts";
import { durationText } from "../../../platform/metrics/slow-steps.ts";

/** Returns a function that reports the progress of long work: it calls `report` after every `step` units. */
export function reportEvery(step: number, report: (done: number, total: number) => void) {
  let next = step;
  return (done: number, total = 0): void => {
    if (done < next) return;
    next = done + step;
    report(done, total);
  };
}

const REPORT_MS = 5_000;

/**
 * Returns a function that reports the progress of work that takes long, every five seconds, with an estimate of the
 * remaining time. Different `what` are measured separately.
 */
export function timeLeft(now: () => number, log: Logger): (what: string, done: number, total: number) => void {
  let work = { what: "", startedAt: 0, reportedAt: 0 };
  return (what, done, total) => {
    const time = now();
    if (what !== work.what) work = { what, startedAt: time, reportedAt: time };
    if (time - work.reportedAt < REPORT_MS || done === 0) return;
    work.reportedAt = time;
    const share = Math.min(done / total, 1);
    const remainingMs = ((time - work.startedAt) * (1 - share)) / share;
    const remaining = durationText(Math.ceil(remainingMs / 1_000) * 1_000);
    log.info({ done: `${Math.floor(share * 100)}%`, "remaining-time": remaining }, what);
  };
}
