import { setTimeout as sleep } from "node:timers/promises";

/** Milliseconds of CLOCK_MONOTONIC, which is the same in all processes. */
export function now(): number {
  return Number(process.hrtime.bigint()) / 1e6;
}

const LOOK_MS = 200;

/** Checks a condition so rarely that it does not disturb the measurement. Returns false after the timeout. */
export async function becomes(condition: () => boolean | Promise<boolean>, timeoutMs: number): Promise<boolean> {
  const end = now() + timeoutMs;
  while (!(await condition())) {
    if (now() > end) return false;
    await sleep(LOOK_MS);
  }
  return true;
}
