import type { ConnectionParts } from "./connection-parts.ts";
import { Flag, FrameType } from "./protocol.ts";

const MARK = Buffer.from("reading?", "latin1");

/** Finds out with a PING whether a client still reads its connection. `UnreadResponses` asks when memory is scarce. */
export class ReadingCheck {
  readonly #parts: ConnectionParts;
  #isUnanswered = false;

  constructor(parts: ConnectionParts) {
    this.#parts = parts;
  }

  ask(): void {
    if (this.#isUnanswered) return;
    this.#isUnanswered = true;
    const { output } = this.#parts;
    output.writer.frame(FrameType.ping, Flag.none, 0, MARK);
    output.flushSoon();
  }

  /** Returns false if the acknowledgement is for another PING. */
  acknowledged(payload: Buffer): boolean {
    if (!this.#isUnanswered || !MARK.equals(payload)) return false;
    this.#isUnanswered = false;
    this.#parts.client.budget.answered();
    return true;
  }
}
