import { setMaxListeners } from "node:events";
import { errors } from "../../api/errors.ts";
import type { Env, Timer } from "../../platform/env.ts";

type Clock = Pick<Env, "setTimer">;

const NEVER: Timer = { cancel: () => undefined };

/**
 * A lifetime, such as an incarnation or a term of leadership. A scope owns timers, loops, requests and shorter scopes. It ends them
 * together, and starts nothing after its end.
 */
export class Scope {
  readonly #clock: Clock;
  readonly #ending = new AbortController();
  readonly #timers = new Set<Timer>();
  readonly #sleepers = new Set<() => void>();
  readonly #children = new Set<Scope>();
  #parent: Scope | undefined;
  /** For the requests of this scope. Aborted at the end, with `errors.stopped`. */
  readonly signal: AbortSignal = this.#ending.signal;

  constructor(clock: Clock) {
    this.#clock = clock;
    // Each running request listens.
    setMaxListeners(0, this.signal);
  }

  get hasEnded(): boolean {
    return this.signal.aborted;
  }

  /** Returns a scope that ends with this one at the latest. Its timers may run on another clock. */
  child(clock = this.#clock): Scope {
    const child = new Scope(clock);
    child.#parent = this;
    if (this.hasEnded) child.end();
    else this.#children.add(child);
    return child;
  }

  /** Runs `callback` after `ms`, unless the scope ends before. */
  after(ms: number, callback: () => unknown): Timer {
    if (this.hasEnded) return NEVER;
    const timer = this.#clock.setTimer(() => {
      this.#timers.delete(timer);
      return callback();
    }, ms);
    this.#timers.add(timer);
    return {
      cancel: () => {
        if (this.#timers.delete(timer)) timer.cancel();
      },
    };
  }

  /** Runs `job` until the scope ends, with a pause of `ms` before each run. The job must handle its errors. */
  every(ms: number, job: () => void | Promise<void>): void {
    this.after(ms, async () => {
      const running = job();
      if (running !== undefined) await running;
      this.every(ms, job);
    });
  }

  /** Resolves after `ms`, at `wake`, or when the scope has ended. So a loop that sleeps must check `hasEnded`. */
  sleep(ms: number): Promise<void> {
    if (this.hasEnded) return Promise.resolve();
    return new Promise((resolve) => {
      const wake = (): void => {
        this.#sleepers.delete(wake);
        timer.cancel();
        resolve();
      };
      const timer = this.after(ms, wake);
      this.#sleepers.add(wake);
    });
  }

  /** Like `sleep`, but rejects with `errors.stopped` if the scope has ended. */
  async sleepOrThrow(ms: number): Promise<void> {
    await this.sleep(ms);
    this.signal.throwIfAborted();
  }

  /** Ends the current sleeps of this scope, but not those of its children. */
  wake(): void {
    for (const wake of this.#sleepers) wake();
  }

  end(): void {
    if (this.#parent !== undefined) this.#parent.#children.delete(this);
    this.#ending.abort(errors.stopped);
    this.wake();
    for (const timer of this.#timers) timer.cancel();
    this.#timers.clear();
    for (const child of this.#children) child.end();
  }
}
