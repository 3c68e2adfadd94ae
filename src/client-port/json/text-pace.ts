import type { Env } from "../../platform/env.ts";

const TURN_MS = 5;

/** Limits the time of one turn of the event loop in which the responses of all streams are converted to text. */
export class TextPace {
  readonly #env: Env;
  #spentMs = 0;
  #nextTurn: Promise<void> | undefined;

  constructor(env: Env) {
    this.#env = env;
  }

  /** Defined if the caller must wait for it, and then ask again. */
  get pause(): Promise<void> | undefined {
    if (this.#spentMs < TURN_MS) return undefined;
    this.#nextTurn ??= new Promise((resolve) =>
      this.#env.nextTurn(() => {
        this.#spentMs = 0;
        this.#nextTurn = undefined;
        resolve();
      }),
    );
    return this.#nextTurn;
  }

  /** Returns a flat string. One that is built with `+` takes many times its length in memory. */
  join(pieces: Iterable<string>): string {
    const startedAt = this.#env.now();
    const text = [...pieces].join("");
    this.#spentMs += this.#env.now() - startedAt;
    return text;
  }
}
