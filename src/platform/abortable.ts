import { setMaxListeners } from "node:events";
import { clearTimeout, setTimeout } from "./timers.ts";

/**
 * Calls `abort` when the signal is aborted, also if that has happened already. Returns a function that removes the listener.
 *
 * Lifts the limit of listeners: a program may use one signal for thousands of requests, and Node would warn of a leak.
 */
export function onAbort(signal: AbortSignal | undefined, abort: () => void): () => void {
  if (signal === undefined) return nothing;
  if (signal.aborted) {
    abort();
    return nothing;
  }
  setMaxListeners(0, signal);
  signal.addEventListener("abort", abort, { once: true });
  return () => signal.removeEventListener("abort", abort);
}

/** Node fires a timer with a longer delay at once. */
export const LONGEST_TIMER_MS = 2 ** 31 - 1;

const nothing = (): void => undefined;

/** Resolves or rejects as the promise does, or rejects with the reason of the signal if that is aborted first. */
export async function abortable<T>(promise: Promise<T>, signal: AbortSignal | undefined): Promise<T> {
  let removeListener = nothing;
  const aborted = new Promise<never>((_, reject) => {
    removeListener = onAbort(signal, () => reject(signal?.reason));
  });
  try {
    return await Promise.race([promise, aborted]);
  } finally {
    removeListener();
  }
}

/** Resolves when the promise is settled, or after the given time. Never rejects. */
export async function settledWithin(ms: number, promise: Promise<unknown>): Promise<void> {
  const cancelPause = new AbortController();
  const settled = promise.catch(nothing).then(() => cancelPause.abort());
  await Promise.race([settled, pause(ms, cancelPause.signal).catch(nothing)]);
}

/** Resolves after the given time. Rejects with the reason of the signal if that is aborted first. */
export function pause(ms: number, signal?: AbortSignal): Promise<void> {
  return new Promise((resolve, reject) => {
    const timer = setTimeout(
      () => {
        removeListener();
        resolve();
      },
      Math.min(ms, LONGEST_TIMER_MS),
    );
    const removeListener = onAbort(signal, () => {
      clearTimeout(timer);
      reject(signal?.reason);
    });
  });
}
