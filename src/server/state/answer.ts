import { ApiError, Code } from "../../api/errors.ts";

/** The largest response to one entry, including the charges below. A member with little memory has a lower limit. */
export const ANSWER_BYTES = 64 << 20;

/** Counted for each pair in addition to its bytes: the objects that hold it. */
export const PAIR_CHARGE_BYTES = 128;

/** Counted for each key that is visited, because later entries wait meanwhile. */
export const VISIT_CHARGE_BYTES = 32;

/**
 * Counts the bytes of a response while it is built. When the response is too large, the caller stops adding and reading
 * pairs. It still applies the entry to the state, and the client gets the error answerTooLarge.
 */
export class AnswerBytes {
  readonly limitBytes: number;
  #bytes = 0;

  constructor(limitBytes: number = ANSWER_BYTES) {
    this.limitBytes = limitBytes;
  }

  get isTooLarge(): boolean {
    return this.#bytes > this.limitBytes;
  }

  /** Counts visited keys, whether or not they are in the response. Returns false if the response is now too large. */
  addVisits(keys: number): boolean {
    this.#bytes += keys * VISIT_CHARGE_BYTES;
    return !this.isTooLarge;
  }

  /** Gives up before the values are read if so many more pairs cannot fit. Returns false if the response is now too large. */
  expectPairs(pairs: number): boolean {
    if (this.#bytes + pairs * PAIR_CHARGE_BYTES > this.limitBytes) this.#bytes = Number.POSITIVE_INFINITY;
    return !this.isTooLarge;
  }

  /** Counts one more pair. Returns false if the response is now too large. */
  addPair(pair: Uint8Array): boolean {
    this.#bytes += pair.length + PAIR_CHARGE_BYTES;
    return !this.isTooLarge;
  }
}

/** The entry was applied, on this member and on all others. Only the member whose client waits returns this error. */
export const answerTooLarge = (limitBytes: number): ApiError =>
  new ApiError(
    Code.ResourceExhausted,
    `quorate: the request was carried out, but its answer is too large (more than ${limitBytes} bytes)`,
  );
