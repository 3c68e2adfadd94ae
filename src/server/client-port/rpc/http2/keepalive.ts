import type { Socket } from "node:net";
import type { Timer } from "../../../../platform/env.ts";
import { MAX_TIMER_MS } from "../call-rules.ts";
import type { ConnectionParts } from "./connection-parts.ts";
import { Flag, FrameType, PING_BYTES } from "./protocol.ts";

/** Sends a PING to a client that was silent for some time, and closes the connection if nothing arrives (G-10). */
export class Keepalive {
  readonly #parts: ConnectionParts;
  readonly #socket: Socket;
  #timer: Timer | undefined;
  #hasReceived = false;
  /** A PING was sent, and nothing has arrived since. */
  #isWaiting = false;
  /** PINGs that the client has not acknowledged yet. */
  #unacknowledged = 0;

  constructor(parts: ConnectionParts, socket: Socket) {
    this.#parts = parts;
    this.#socket = socket;
  }

  /** Does nothing if one of the two times is 0. */
  start(): void {
    const { keepaliveIntervalMs, keepaliveTimeoutMs } = this.#parts.server.options;
    if (keepaliveIntervalMs > 0 && keepaliveTimeoutMs > 0) this.#checkAfter(keepaliveIntervalMs);
  }

  /** Called for everything that arrives. */
  received(): void {
    this.#hasReceived = true;
    if (this.#isWaiting) this.start();
  }

  /** Returns false if no PING is unacknowledged. */
  acknowledged(): boolean {
    if (this.#unacknowledged === 0) return false;
    this.#unacknowledged--;
    return true;
  }

  stop(): void {
    this.#timer?.cancel();
  }

  #checkAfter(delayMs: number): void {
    this.#isWaiting = false;
    this.#hasReceived = false;
    this.#timer?.cancel();
    this.#timer = this.#parts.startTimer(() => this.#check(), Math.min(delayMs, MAX_TIMER_MS));
  }

  #check(): void {
    const { server, client, output } = this.#parts;
    if (this.#hasReceived || client.isPaused) this.start();
    else if (this.#isWaiting) {
      server.logger.debug({ peer: client.peer }, "closed a client connection: it did not answer a ping");
      this.#socket.destroy();
    } else {
      this.#checkAfter(server.options.keepaliveTimeoutMs);
      this.#isWaiting = true;
      this.#unacknowledged++;
      output.writer.frame(FrameType.ping, Flag.none, 0, Buffer.alloc(PING_BYTES));
      output.flushSoon();
    }
  }
}
