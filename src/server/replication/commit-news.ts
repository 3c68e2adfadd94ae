import type { Env, Timer } from "../../platform/env.ts";

export interface CommitNewsDeps {
  readonly env: Env;
  /** How long a commit may stay unknown to the followers. */
  readonly withinMs: number;
  readonly tell: () => void;
}

/** Tells the followers the commit index if no entries carry it. Their watchers and reads depend on it. */
export class CommitNews {
  readonly #deps: CommitNewsDeps;
  /** Time of the oldest commit that the followers do not know of (env.now()). */
  #untoldSince: number | undefined;
  #timer: Timer | undefined;
  #hasEnded = false;

  constructor(deps: CommitNewsDeps) {
    this.#deps = deps;
  }

  /** Called after each turn: whether there is a commit that the followers do not know of. */
  update(isUntold: boolean): void {
    if (!isUntold) {
      this.#untoldSince = undefined;
      return;
    }
    this.#untoldSince ??= this.#deps.env.now();
    if (this.#timer === undefined && !this.#hasEnded) this.#tellIn(this.#deps.withinMs);
  }

  end(): void {
    this.#hasEnded = true;
    this.#timer?.cancel();
  }

  /**
   * The timer is not canceled when entries carry the commit index. If it then finds a later commit, it waits for the rest
   * of that commit's delay.
   */
  #tellIn(ms: number): void {
    const { env, withinMs, tell } = this.#deps;
    this.#timer = env.setTimer(() => {
      this.#timer = undefined;
      if (this.#untoldSince === undefined) return;
      const leftMs = this.#untoldSince + withinMs - env.now();
      if (leftMs > 0) this.#tellIn(leftMs);
      else tell();
    }, ms);
  }
}
