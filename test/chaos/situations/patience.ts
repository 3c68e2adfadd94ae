/** How the harness waits for the members and the users. */
import { setTimeout as sleep } from "node:timers/promises";
import { now } from "../events.ts";

export const PATIENCE_MS = 45_000;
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

/** Repeats a step of the harness until it succeeds. */
export async function insist<Result>(attempt: () => Promise<Result>): Promise<Result> {
  let last: PromiseSettledResult<Result> | undefined;
  await becomes(async () => {
    [last] = await Promise.allSettled([attempt()]);
    return last.status === "fulfilled";
  }, PATIENCE_MS);
  if (last?.status === "fulfilled") return last.value;
  throw last?.reason;
}
