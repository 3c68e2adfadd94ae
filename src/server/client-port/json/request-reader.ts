import { ApiError, Code, errors } from "../../../api/errors.ts";
import type { Exchange } from "./exchange.ts";
import { JsonSplitter } from "./json-text.ts";

export interface RequestLimits {
  /**
   * The length of a request in JSON. It is longer than the same request in gRPC, because of its base64, and may have spaces
   * and unknown fields.
   */
  readonly maxTextBytes: number;
  /** The part of the text that is not in strings. */
  readonly maxOutsideStrings: number;
  /** The bytes of all requests that are being received. */
  readonly maxHeldBytes: number;
}

/** Reads JSON values from the bodies of requests. The text has one character per byte. */
export class RequestReader {
  readonly #limits: RequestLimits;
  readonly #held = { bytes: 0 };

  constructor(limits: RequestLimits) {
    this.#limits = limits;
  }

  /**
   * Returns the first value, or undefined if there is none. Like etcd, ignores everything after it, and reads the whole body
   * also if it is wrong: some clients treat an earlier response as a broken connection.
   */
  async first(exchange: Pick<Exchange, "body" | "isEndless">): Promise<string | undefined> {
    const text = new HeldText(this.#limits, this.#held);
    let first: string | undefined;
    let failure: unknown;
    try {
      for await (const chunk of exchange.body()) {
        if (first === undefined && failure === undefined) {
          try {
            first = text.push(chunk).next().value ?? undefined;
          } catch (thrown) {
            failure = thrown;
            text.drop();
          }
        }
        if (exchange.isEndless && (first !== undefined || failure !== undefined)) break;
      }
      if (failure !== undefined) throw failure;
      return first ?? text.end();
    } finally {
      text.drop();
    }
  }

  /** Yields each value as soon as it is complete. */
  async *all(exchange: Exchange): AsyncGenerator<string> {
    const text = new HeldText(this.#limits, this.#held);
    try {
      for await (const chunk of exchange.body()) yield* text.push(chunk);
      const last = text.end();
      if (last !== undefined) yield last;
    } finally {
      text.drop();
    }
  }
}

/** The text of one request that has arrived and is not used yet. */
class HeldText {
  readonly #limits: RequestLimits;
  /** Of all requests. */
  readonly #held: { bytes: number };
  #splitter: JsonSplitter;
  #counted = 0;

  constructor(limits: RequestLimits, held: { bytes: number }) {
    this.#limits = limits;
    this.#held = held;
    this.#splitter = new JsonSplitter(limits.maxOutsideStrings);
  }

  /** Yields the values that are complete now. Throws an ApiError if too much text remains. */
  *push(chunk: Buffer): Generator<string, undefined> {
    yield* this.#splitter.push(chunk.toString("latin1"));
    this.#count(this.#splitter.heldBytes);
    const { maxTextBytes, maxHeldBytes } = this.#limits;
    if (this.#counted > maxTextBytes) throw textTooLong(maxTextBytes);
    if (this.#held.bytes > maxHeldBytes) throw errors.tooManyRequests;
  }

  end(): string | undefined {
    return this.#splitter.end();
  }

  drop(): void {
    this.#splitter = new JsonSplitter(this.#limits.maxOutsideStrings);
    this.#count(0);
  }

  #count(bytes: number): void {
    this.#held.bytes += bytes - this.#counted;
    this.#counted = bytes;
  }
}

function textTooLong(limit: number): ApiError {
  return new ApiError(Code.ResourceExhausted, `quorate: the JSON text of a request is longer than ${limit} bytes`);
}
