import type { Env, Timer } from "../../src/platform/env.ts";
import { Scheduler } from "../../src/platform/scheduling/scheduler.ts";

/**
 * A clock that tests control. `advance` runs the timers in the order of their times, and settles promises after each.
 */
export class FakeEnv implements Env {
  readonly scheduler: Scheduler = new Scheduler(this);
  #now = 0;
  #turns: (() => void)[] = [];
  #timers: { at: number; order: number; callback: () => void }[] = [];
  #order = 0;
  #chance = 1;

  now(): number {
    return this.#now;
  }

  wallClock(): number {
    return 1_700_000_000_000 + this.#now;
  }

  random(n: number): number {
    this.#chance = (this.#chance * 48_271) % 0x7fffffff;
    return this.#chance % n;
  }

  setTimer(callback: () => void, delayMs: number): Timer {
    const timer = { at: this.#now + delayMs, order: this.#order++, callback };
    this.#timers.push(timer);
    return {
      cancel: () => {
        this.#timers = this.#timers.filter((other) => other !== timer);
      },
    };
  }

  nextTurn(callback: () => void): void {
    this.#turns.push(callback);
  }

  /** Runs one turn as Node does, with promises settled after each callback. Returns false if it had nothing to do. */
  async turn(): Promise<boolean> {
    const callbacks = this.#turns.splice(0);
    for (const callback of callbacks) {
      callback();
      await new Promise<void>((resolve) => setImmediate(resolve));
    }
    return callbacks.length > 0;
  }

  /** Runs queued callbacks and settles promises until there are none left at the current time. */
  async settle(): Promise<void> {
    for (let quiet = 0; quiet < 3; ) {
      const hadWork = await this.turn();
      if (!hadWork) await new Promise<void>((resolve) => setImmediate(resolve));
      quiet = hadWork || this.#turns.length > 0 ? 0 : quiet + 1;
    }
  }

  /** Changes the time without running timers. */
  jump(milliseconds: number): void {
    this.#now += milliseconds;
  }

  async advance(milliseconds: number): Promise<void> {
    const end = this.#now + milliseconds;
    await this.settle();
    for (;;) {
      const due = this.#timers.filter((timer) => timer.at <= end).sort((a, b) => a.at - b.at || a.order - b.order)[0];
      if (due === undefined) break;
      this.#timers = this.#timers.filter((timer) => timer !== due);
      this.#now = due.at;
      due.callback();
      await this.settle();
    }
    this.#now = end;
  }
}
