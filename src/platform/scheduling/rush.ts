/** The longest time that other work waits for a series of urgent events. */
const LONGEST_RUSH_MS = 30;
/** The time of a rush, as a multiple of the work before it. TLS handshakes that have begun go on meanwhile, and take most of it. */
const RUSH_SHARE = 3;

/**
 * Runs callbacks in the next turn of the event loop, unless it is in a rush. Node accepts one connection per turn. If each turn
 * also did some milliseconds of work, thousands of clients would need many seconds to connect.
 */
export class Rush {
  readonly #now: () => number;
  readonly #setImmediate: (callback: () => void) => unknown;
  /** Undefined if there is no rush. */
  #postponed: (() => void)[] | undefined;
  #rushEndsAt = 0;
  #wasRushed = false;

  constructor(now: () => number, setImmediate: (callback: () => void) => unknown) {
    this.#now = now;
    this.#setImmediate = setImmediate;
  }

  readonly next = (callback: () => void): void => {
    if (this.#postponed === undefined) this.#setImmediate(callback);
    else this.#postponed.push(callback);
  };

  /** See `Env.rush`. */
  readonly rush = (): void => {
    this.#wasRushed = true;
    if (this.#postponed !== undefined) return;
    this.#postponed = [];
    const since = this.#now();
    this.#setImmediate(() => {
      // A short turn needs no rush.
      const workMs = this.#now() - since;
      this.#rushEndsAt = workMs < 1 ? 0 : this.#now() + Math.min(LONGEST_RUSH_MS, RUSH_SHARE * workMs);
      this.#endOfTurn();
    });
  };

  readonly #endOfTurn = (): void => {
    if (this.#wasRushed && this.#now() < this.#rushEndsAt) this.#setImmediate(this.#endOfTurn);
    else {
      for (const callback of this.#postponed ?? []) this.#setImmediate(callback);
      this.#postponed = undefined;
    }
    this.#wasRushed = false;
  };
}
