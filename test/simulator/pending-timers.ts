import type { Env } from "../../src/platform/env.ts";

/** Knows the timers that a member has set. One that outlives the stop would keep a program alive that embeds the member. */
export class PendingTimers {
  readonly #pending = new Set<{ readonly delayMs: number; readonly callback: () => unknown }>();

  /** Returns `env` with timers that are recorded here. */
  watch(env: Env): Env {
    const setTimer: Env["setTimer"] = (callback, delayMs) => {
      const record = { delayMs, callback };
      this.#pending.add(record);
      const timer = env.setTimer(() => {
        this.#pending.delete(record);
        return callback();
      }, delayMs);
      const cancel = (): void => {
        this.#pending.delete(record);
        timer.cancel();
      };
      return { cancel };
    };
    return { ...env, setTimer };
  }

  /** Throws if a timer is pending. */
  expectNone(): void {
    const timers = [...this.#pending].map(({ delayMs, callback }) => `${delayMs} ms for ${callback}`);
    if (timers.length > 0) throw new Error(`timers are pending after the stop: ${timers.join("; ")}`);
  }
}
