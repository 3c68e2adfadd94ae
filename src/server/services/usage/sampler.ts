/** This many small messages are all chosen. With each such number, the gaps between the chosen ones grow. */
const STEP = 200;
const MAX_GAP = 512;
/** A message of this size takes far longer than its accounting. */
const LARGE_BYTES = 16 << 10;

/** Chooses the messages for the costly steps of the accounting: all in a quiet member, and a few thousand in a busy one. */
export class Sampler {
  #seen = 0;
  #gap = 1;
  #left = 1;

  /** Returns for how many messages this one stands, or 0 if it is not chosen. */
  weightOf(bytes: number): number {
    if (bytes >= LARGE_BYTES) return 1;
    if (--this.#left > 0) return 0;
    const weight = this.#gap;
    this.#seen += weight;
    // At random, because clients repeat their calls in cycles.
    this.#gap = 1 + Math.floor(Math.random() * Math.min(MAX_GAP, this.#seen / STEP));
    this.#left = this.#gap;
    return weight;
  }
}
