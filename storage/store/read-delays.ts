/** From the page cache, a read takes far less than this time and a millisecond for each MiB. */
const SLOW_MS = 0.1;
/** A single read counts at most this much, because the process may have been paused. */
const LONGEST_MS = 2;
/** So four slow reads in a row are enough, or one in twenty. */
const WEIGHT = 1 / 64;
/** Then synchronous reads are tried again. */
const SLOW_FOR_MS = 10_000;

/** Tells from the times of synchronous reads whether they wait for the disk. Node cannot ask what is in the page cache. */
export class ReadDelays {
  readonly #now: () => number;
  #averageMs = 0;
  #slowUntil: number | undefined;

  constructor(now: () => number) {
    this.#now = now;
  }

  get areLong(): boolean {
    if (this.#slowUntil !== undefined && this.#now() >= this.#slowUntil) this.#slowUntil = undefined;
    return this.#slowUntil !== undefined;
  }

  timed(read: () => Buffer): Buffer {
    const startedAt = this.#now();
    const value = read();
    const now = this.#now();
    const ms = Math.min(LONGEST_MS, Math.max(0, now - startedAt - value.length / 2 ** 20));
    this.#averageMs += WEIGHT * (ms - this.#averageMs);
    if (this.#averageMs > SLOW_MS) [this.#averageMs, this.#slowUntil] = [0, now + SLOW_FOR_MS];
    return value;
  }
}
