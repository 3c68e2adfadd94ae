import type { Socket } from "node:net";
import { nextTick } from "node:process";
import type { Env } from "../env.ts";

interface Waiting {
  readonly socket: Socket;
  readonly start: () => void;
}

/** Other work per turn that does not count as busy. */
const SHORT_TURN_MS = 2;

/**
 * Starts one TLS handshake per turn of the event loop, because a handshake takes about as long as many requests. If other work makes
 * the turns long, handshakes get about as much time as that work. Source addresses take turns, so that none can delay the others.
 */
export class HandshakeQueue {
  readonly #env: Env;
  /** The source address whose turn it is comes first. */
  readonly #waiting = new Map<string, Waiting[]>();
  #isScheduled = false;

  constructor(env: Env) {
    this.#env = env;
  }

  add(socket: Socket, start: () => void): void {
    const source = socket.remoteAddress ?? "";
    const own = this.#waiting.get(source) ?? [];
    own.push({ socket, start });
    this.#waiting.set(source, own);
    this.#schedule();
  }

  #schedule(): void {
    if (this.#isScheduled || this.#waiting.size === 0) return;
    this.#isScheduled = true;
    const since = this.#env.now();
    this.#env.scheduler.lanes.handshakes.later(() => {
      const now = this.#env.now();
      this.#startUntil(now + (now - since - SHORT_TURN_MS));
    });
  }

  #startUntil(end: number): void {
    this.#startNext();
    // Node does the work of the handshake in a tick before this one.
    nextTick(() => {
      if (this.#waiting.size > 0 && this.#env.now() < end && !this.#env.scheduler.isLate())
        return this.#startUntil(end);
      this.#isScheduled = false;
      this.#schedule();
    });
  }

  /** Skips connections that were closed meanwhile. */
  #startNext(): void {
    for (const [source, own] of this.#waiting) {
      const next = own.shift();
      // Moves the source address to the end.
      this.#waiting.delete(source);
      if (own.length > 0) this.#waiting.set(source, own);
      if (next === undefined || next.socket.destroyed) continue;
      next.start();
      return;
    }
  }
}
