import type { Env } from "../../src/platform/env.ts";
import { createNodeEnv } from "../../src/platform/node-env.ts";
import { FakeEnv } from "./fake-env.ts";

/** A timeout that nothing else uses, and that no test reaches by the real clock. */
export const HELD_MS = 7_654_320;

/**
 * Returns a real environment whose timers of HELD_MS follow `clock`. A test with real sockets can so reach one timeout at the step
 * that it chooses, however slow the machine is.
 */
export function withHeldTimers(): { readonly env: Env; readonly clock: FakeEnv } {
  const real = createNodeEnv();
  const clock = new FakeEnv();
  const setTimer: Env["setTimer"] = (callback, delayMs) =>
    (delayMs === HELD_MS ? clock : real).setTimer(callback, delayMs);
  return { env: { ...real, setTimer }, clock };
}
