import type { Timer } from "../../../platform/env.ts";
import { BULK_BYTES } from "./connection-output.ts";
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
 * sides a packet and a wake-up for each small response. It is sent at once while the client measures its bandwidth.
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
    const isMeasuring = output.bytesSincePing > BULK_BYTES || isSending;
    output.sentSincePing = false;
    output.bytesSincePing = 0;
    output.acknowledgePing(payload);
    if (isMeasuring || !isAnswering) output.sendPingAcks();
    else this.#timer ??= startTimer(() => this.#onTimer(), server.limits.pingAckDelayMs);
  }

  stop(): void {
    this.#timer?.cancel();
  }

  #onTimer(): void {
    this.#timer = undefined;
    this.#parts.output.sendPingAcks();
  }
}
