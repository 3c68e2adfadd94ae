import type { Env, Timer } from "../platform/env.ts";

interface Waiting {
  readonly dueAt: number;
  readonly callback: () => unknown;
  timer: Timer | undefined;
}

/** A clock that goes on by itself, and can also be moved forward. */
export class MovableClock implements Env {
  readonly scheduler: Env["scheduler"];
  readonly #env: Env;
  readonly #waiting = new Set<Waiting>();
  /** By how much this clock is ahead of the real one. */
  #aheadMs = 0;
  /** While this is set, `advance` runs the timers, so no real timers are armed. */
  #isAdvancing = false;

  constructor(env: Env) {
    this.#env = env;
    this.scheduler = env.scheduler;
  }

  now(): number {
    return this.#env.now() + this.#aheadMs;
  }

  wallClock(): number {
    return this.#env.wallClock() + this.#aheadMs;
  }

  random(n: number): number {
    return this.#env.random(n);
  }

  nextTurn(callback: () => void): void {
    this.#env.nextTurn(callback);
  }

  setTimer(callback: () => unknown, delayMs: number): Timer {
    const waiting: Waiting = { dueAt: this.now() + delayMs, callback, timer: undefined };
    this.#waiting.add(waiting);
    if (!this.#isAdvancing) this.#arm(waiting);
    return { cancel: () => this.#remove(waiting) };
  }

  /**
   * Moves the clock forward. Runs each timer that becomes due at its own time, in their order, and waits for the work
   * that it starts. Must not be called again before it has resolved.
   */
  async advance(ms: number): Promise<void> {
    const aheadMs = this.#aheadMs + ms;
    this.#isAdvancing = true;
    try {
      for (let next = this.#next(); next !== undefined; next = this.#next()) {
        if (next.dueAt > this.#env.now() + aheadMs) break;
        this.#aheadMs = Math.max(this.#aheadMs, next.dueAt - this.#env.now());
        this.#remove(next);
        await next.callback();
      }
    } finally {
      this.#isAdvancing = false;
      this.#aheadMs = Math.max(this.#aheadMs, aheadMs);
      for (const waiting of this.#waiting) this.#arm(waiting);
    }
  }

  #arm(waiting: Waiting): void {
    waiting.timer?.cancel();
    waiting.timer = this.#env.setTimer(
      () => {
        this.#waiting.delete(waiting);
        waiting.callback();
      },
      Math.max(0, waiting.dueAt - this.now()),
    );
  }

  #remove(waiting: Waiting): void {
    this.#waiting.delete(waiting);
    waiting.timer?.cancel();
  }

  #next(): Waiting | undefined {
    let first: Waiting | undefined;
    for (const waiting of this.#waiting) if (first === undefined || waiting.dueAt < first.dueAt) first = waiting;
    return first;
  }
}
