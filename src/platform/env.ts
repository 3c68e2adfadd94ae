import type { Scheduler } from "./scheduling/scheduler.ts";
/** Time and randomness. Injected, so that the simulator can control both. */
export interface Env {
  /** Monotonic time in milliseconds, possibly with a fraction. For durations and deadlines. */
  now(): number;
  /** Milliseconds since 1970. Only for names and ids, because the clock can be set back. */
  wallClock(): number;
  /** Returns an integer from 0 to n - 1. n must be below 2^48. */
  random(n: number): number;
  /** If the callback returns a promise, a clock that jumps waits for it before it runs later timers. */
  setTimer(callback: () => unknown, delayMs: number): Timer;
  /** Runs the callback after pending I/O events were processed. */
  nextTurn(callback: () => void): void;
  /** All long work on this event loop goes through it. */
  readonly scheduler: Scheduler;
  /** How long the event loop has waited for events so far. */
  idleMs?(): number;
  /** Postpones the callbacks of `nextTurn` for as long as it is called in every turn, up to 30 ms. */
  rush?(): void;
}

export interface Timer {
  cancel(): void;
}
