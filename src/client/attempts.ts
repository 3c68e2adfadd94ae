/** The timing of the attempts of a request. Deadlines are in milliseconds since 1970. */
import { abortable, LONGEST_TIMER_MS, pause } from "../platform/abortable.ts";
import { clearTimeout, setTimeout, wallNow } from "../platform/timers.ts";
import { RequestError } from "./request-error.ts";
import { shortestAttemptMs } from "./request-queue.ts";

const FIRST_PAUSE_MS = 20;
const LONGEST_PAUSE_MS = 1_000;

export const LATE = Symbol("late");

/** Waits for work that other requests share. Rejects with LATE at the deadline, and with the reason of the signal. */
export async function beforeDeadline<Result>(
  work: Promise<Result>,
  deadline: number,
  signal: AbortSignal | undefined,
): Promise<Result> {
  let timer: NodeJS.Timeout | undefined;
  const late = new Promise<never>((_, reject) => {
    timer = setTimeout(reject, Math.min(Math.max(0, deadline - wallNow()), LONGEST_TIMER_MS), LATE);
  });
  return await abortable(Promise.race([work, late]), signal).finally(() => clearTimeout(timer));
}

/** Repeats `run` until the timeout, while it fails with an error that may pass. */
export async function retryWhile<Result>(
  isPassing: (error: RequestError) => boolean,
  timeoutMs: number,
  signal: AbortSignal | undefined,
  run: (deadline: number) => Promise<Result>,
): Promise<Result> {
  const deadline = wallNow() + timeoutMs;
  for (let attempt = 0; ; attempt++) {
    try {
      return await run(deadline);
    } catch (error) {
      const mayPass = error instanceof RequestError && isPassing(error);
      if (!mayPass || !(await waitForRetry(attempt, deadline, timeoutMs, signal))) throw error;
    }
  }
}

/**
 * Waits for the next attempt. If too little time is left for it, waits for the deadline and returns false: the
 * attempt would time out, and hide the error of the earlier ones.
 */
export async function waitForRetry(
  attempt: number,
  deadline: number,
  timeoutMs: number,
  signal?: AbortSignal,
): Promise<boolean> {
  const spareMs = deadline - shortestAttemptMs(timeoutMs) - wallNow();
  await pause(spareMs > 0 ? Math.min(backoffMs(attempt), spareMs) : Math.max(0, deadline - wallNow()), signal);
  return spareMs > 0;
}

/** Has jitter, so that clients that failed together do not retry together. */
export function backoffMs(attempt: number): number {
  return Math.min(FIRST_PAUSE_MS * 2 ** attempt, LONGEST_PAUSE_MS) * (0.5 + Math.random() / 2);
}
