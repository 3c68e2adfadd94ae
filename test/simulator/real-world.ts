/**
 * Disables the real clock, timers and random numbers while simulated code runs, because they would make two runs of a
 * seed differ. Code that uses one of them fails at once, and so does the run.
 */
import { performance } from "node:perf_hooks";

export const realImmediate = setImmediate;
const RealDate = Date;

/** Properties that can be replaced. */
function slots(owner: object, ...names: readonly string[]) {
  return names.map((name) => ({ owner: owner as Record<string, unknown>, name }));
}

const SLOTS = [
  ...slots(globalThis, "setTimeout", "setInterval", "setImmediate", "Date", "fetch"),
  ...slots(Math, "random"),
  ...slots(Object.getPrototypeOf(performance) as object, "now"),
  ...slots(AbortSignal, "timeout"),
  ...slots(process, "hrtime", "nextTick", "uptime"),
  ...slots(process.getBuiltinModule("node:crypto"), "randomBytes", "randomInt", "randomUUID"),
  ...slots(Object.getPrototypeOf(globalThis.crypto) as object, "randomUUID", "getRandomValues"),
];

export interface RealWorldGuard {
  /** Disables the real functions until the next call of `open`. */
  close(): void;
  open(): void;
}

export function createRealWorldGuard(onReached: (what: string) => void): RealWorldGuard {
  const saved = SLOTS.map(({ owner, name }) => owner[name]);
  const refusals = SLOTS.map(({ name }) => {
    const refuse = function refused(time?: unknown): Date {
      // A date of a given time does not read the clock.
      if (name === "Date" && new.target && typeof time === "number") return new RealDate(time);
      onReached(name);
      throw new Error(`simulated code reached the real ${name}`);
    };
    return name === "Date" ? Object.assign(refuse, { now: refuse, parse: RealDate.parse }) : refuse;
  });
  return {
    close() {
      for (const [i, { owner, name }] of SLOTS.entries()) owner[name] = refusals[i];
    },
    open() {
      for (const [i, { owner, name }] of SLOTS.entries()) owner[name] = saved[i];
    },
  };
}
