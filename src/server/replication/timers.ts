import type { Env } from "../../platform/env.ts";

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
