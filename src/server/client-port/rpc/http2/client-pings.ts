import type { Timer } from "../../../../platform/env.ts";
import type { ConnectionParts } from "./connection-parts.ts";
import { ConnectionError, ErrorCode } from "./protocol.ts";

/** The shortest time between two PINGs of a client without open calls. */
const IDLE_PING_MS = 2 * 60 * 60 * 1_000;
const MAX_STRIKES = 2;

/**
 * Acknowledges the client's PINGs, and limits them (G-10) with the rules of grpc-go. A PING that comes too early is a
 * strike. The third strike ends the connection. A response clears all strikes, also while it is still being sent: clients
 * measure their bandwidth with many PINGs during one long response.
 *
 * grpc-go sends a PING after each response, unless its last one is still unanswered. So the acknowledgement waits, which saves both
 * sides a packet and a wake-up for each response. grpc-go also enlarges its windows to twice the bytes that arrive before the
 * acknowledgement, and then sends fewer WINDOW_UPDATEs. The acknowledgement is sent at once while a response waits, because that
 * response may need the larger windows.
 */
export class ClientPings {
  readonly #parts: ConnectionParts;
  #lastPingAt = Number.NEGATIVE_INFINITY;
  #strikes = 0;
  #timer: Timer | undefined;

  constructor(parts: ConnectionParts) {
    this.#parts = parts;
  }

  /** Handles a PING; `payload` must not change afterwards. */
  received(payload: Buffer): void {
    const { server, client, streams, output, startTimer } = this.#parts;
    const isSending = client.held.unsentBytes > 0;
    const isAnswering = output.sentSincePing || isSending;
    const now = server.env.now();
    const minTimeMs = streams.size === 0 ? IDLE_PING_MS : server.options.keepaliveMinTimeMs;
    if (isAnswering) this.#strikes = 0;
    else if (now - this.#lastPingAt < minTimeMs && ++this.#strikes > MAX_STRIKES) {
      server.quietLog.warn({ peer: client.peer }, "closed a client connection: too many pings");
      throw new ConnectionError(ErrorCode.enhanceYourCalm, "too_many_pings");
    }
    this.#lastPingAt = now;
    output.sentSincePing = false;
    const isOldest = output.acknowledgePing(payload);
    if (isSending || !isAnswering) output.sendPingAcks();
    else if (isOldest) {
      this.#timer?.cancel();
      this.#timer = startTimer(() => output.sendPingAcks(), server.limits.pingAckDelayMs);
    }
  }

  stop(): void {
    this.#timer?.cancel();
  }
}
