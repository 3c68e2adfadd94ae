import type { ConnectionBudget } from "../unread-responses.ts";

/** The memory for a response, its text and the copy in the socket, in multiples of the encoded size. */
const COPIES = 3;
/** About the characters in a piece of text for this many encoded bytes. */
const CHARS_PER_BYTE = 4 / 3;

/** Counts a response as unread until its text is sent. */
export class UnreadText {
  readonly #budget: ConnectionBudget;
  #bytes: number;

  constructor(budget: ConnectionBudget, encodedBytes: number) {
    this.#budget = budget;
    this.#bytes = COPIES * encodedBytes;
    budget.count(this.#bytes);
  }

  /** A chunk counts as read when the caller asks for the next one. The response itself stays until `release`. */
  *track(chunks: Iterable<string>): Generator<string> {
    for (const chunk of chunks) {
      yield chunk;
      this.release(Math.min(this.#bytes, Math.ceil(chunk.length / CHARS_PER_BYTE)));
    }
  }

  release(bytes = this.#bytes): void {
    this.#bytes -= bytes;
    this.#budget.count(-bytes);
  }
}
