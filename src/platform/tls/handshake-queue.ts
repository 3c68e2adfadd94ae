import type { Socket } from "node:net";
import type { Env } from "../env.ts";

interface Waiting {
  readonly socket: Socket;
  readonly start: () => void;
}

/** More than a handshake takes, so that handshakes alone do not make the turns longer and longer. */
const MS_PER_HANDSHAKE = 3;
const MOST_PER_TURN = 8;

/**
 * Starts one TLS handshake per turn of the event loop, because a handshake takes about as long as many requests, and more if other
 * work makes the turns long. Source addresses take turns, so that none of them can delay the others.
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
    this.#env.nextTurn(() => {
      this.#isScheduled = false;
      const count = Math.min(MOST_PER_TURN, 1 + Math.floor((this.#env.now() - since) / MS_PER_HANDSHAKE));
      for (let i = 0; i < count; i++) this.#startNext();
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
