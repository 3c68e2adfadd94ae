/** The parameters of a token bucket: its size, and the tokens that are added per second. */
export interface Rate {
  readonly burst: number;
  readonly perSecond: number;
}

/** A token bucket that limits operations which cost the server more than the client. */
export class Budget {
  readonly #rate: Rate;
  #left: number;
  #filledAt = Number.NEGATIVE_INFINITY;

  constructor(rate: Rate) {
    this.#rate = rate;
    this.#left = rate.burst;
  }

  /** Spends one token. Returns false if the bucket is empty. `nowMs` must not decrease between calls. */
  spend(nowMs: number): boolean {
    if (!this.hasAny(nowMs)) return false;
    this.#left--;
    return true;
  }

  /** Whether a token is available. */
  hasAny(nowMs: number): boolean {
    const { burst, perSecond } = this.#rate;
    if (this.#left < burst && this.#filledAt !== Number.NEGATIVE_INFINITY) {
      this.#left = Math.min(burst, this.#left + ((nowMs - this.#filledAt) * perSecond) / 1_000);
    }
    this.#filledAt = nowMs;
    return this.#left >= 1;
  }

  /** Spends tokens for an operation whose cost is known only afterwards. The bucket can become negative. */
  charge(amount: number): void {
    this.#left -= amount;
  }
}
