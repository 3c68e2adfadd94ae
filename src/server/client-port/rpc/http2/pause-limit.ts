import type { Timer } from "../../../../platform/env.ts";
import type { ConnectionParts } from "./connection-parts.ts";
import { Flag, FrameType } from "./protocol.ts";

const MARK = Buffer.from("backlog?", "latin1");

/**
 * Keeps lease renewals from waiting long behind the writes of a paused connection. The length of a pause does not show that
 * wait, because the member may read only a little between many short pauses. So a PING marks the end of the backlog:
 * 1. The connection is paused, and the member sends the PING.
 * 2. The client sends the acknowledgement behind all that it has sent so far.
 * 3. If the member has not read that far in time, it reads on without pauses until it has. Writes that do not fit into the
 *    queue are refused.
 */
export class PauseLimit {
  readonly #parts: ConnectionParts;
  /** Defined from the PING to its acknowledgement. */
  #timer: Timer | undefined;

  constructor(parts: ConnectionParts) {
    this.#parts = parts;
  }

  /** Called when the connection may have been paused. */
  check(): void {
    const { server, client, output, startTimer } = this.#parts;
    if (!client.isPaused || !client.renewsLeases || this.#timer !== undefined) return;
    output.writer.frame(FrameType.ping, Flag.none, 0, MARK);
    output.flushSoon();
    this.#timer = startTimer(() => {
      client.mayPause = false;
      client.resume();
    }, server.limits.unreadRenewalMs);
  }

  /** Returns false if the acknowledgement is for another PING. */
  acknowledged(payload: Buffer): boolean {
    if (this.#timer === undefined || !MARK.equals(payload)) return false;
    this.stop();
    this.#parts.client.mayPause = true;
    return true;
  }

  stop(): void {
    this.#timer?.cancel();
    this.#timer = undefined;
  }
}
