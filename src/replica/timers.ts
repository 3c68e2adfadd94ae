import type { Env, Timer } from "../platform/env.ts";

export function sleep(env: Env, ms: number): Promise<void> {
  return new Promise((resolve) => env.setTimer(resolve, ms));
}

export function nextTurn(env: Pick<Env, "nextTurn">): Promise<void> {
  return new Promise((resolve) => env.nextTurn(resolve));
}

/** Settles like `promise`, or rejects with `error` after `ms`. */
export function withTimeout<T>(env: Env, promise: Promise<T>, ms: number, error: Error): Promise<T> {
  return new Promise((resolve, reject) => {
    const timer = env.setTimer(() => reject(error), ms);
    promise.finally(() => timer.cancel()).then(resolve, reject);
  });
}

/** The timers of one component, which end when it stops. */
export class Timers {
  isStopped = false;
  readonly #env: Env;
  /** The value is called if the timer is canceled. */
  readonly #pending = new Map<Timer, (() => void) | undefined>();

  constructor(env: Env) {
    this.#env = env;
  }

  /** Runs `callback` after `ms`, unless the timers are canceled or stopped before. Then it calls `onCancel`. */
  after(ms: number, callback: () => unknown, onCancel?: () => void): void {
    if (this.isStopped) {
      onCancel?.();
      return;
    }
    const timer = this.#env.setTimer(() => {
      this.#pending.delete(timer);
      return callback();
    }, ms);
    this.#pending.set(timer, onCancel);
  }

  /** Resolves early if the timers are canceled or stopped. */
  sleep(ms: number): Promise<void> {
    return new Promise((resolve) => this.after(ms, resolve, resolve));
  }

  cancel(): void {
    for (const [timer, onCancel] of this.#pending) {
      timer.cancel();
      onCancel?.();
    }
    this.#pending.clear();
  }

  /** Cancels all timers, including later ones. */
  stop(): void {
    this.isStopped = true;
    this.cancel();
  }
}
