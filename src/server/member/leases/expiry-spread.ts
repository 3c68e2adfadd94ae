/** Lets at most `perSecond` leases expire in each second. Delays deadlines, and never advances them. */
export class ExpirySpread {
  readonly #perSecond: number;
  /** The number of leases that expire in a second. */
  readonly #counts = new Map<number, number>();
  /** For each second without room, a later one. */
  readonly #later = new Map<number, number>();

  constructor(perSecond: number) {
    this.#perSecond = perSecond;
  }

  /** Returns the new deadline of a lease. Both are in milliseconds. */
  delayed(at: number): number {
    const own = Math.floor(at / 1_000);
    const second = this.#withRoom(own);
    const count = (this.#counts.get(second) ?? 0) + 1;
    this.#counts.set(second, count);
    if (count >= this.#perSecond) this.#later.set(second, second + 1);
    return at + (second - own) * 1_000;
  }

  /** Shortens the way for the next lease, because many expire in the same second. */
  #withRoom(own: number): number {
    let second = own;
    for (let later = this.#later.get(second); later !== undefined; later = this.#later.get(second)) second = later;
    if (second !== own) this.#later.set(own, second);
    return second;
  }
}
