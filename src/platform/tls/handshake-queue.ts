import type { Socket } from "node:net";
import { nextTick } from "node:process";
import type { Env } from "../env.ts";

interface Waiting {
  readonly socket: Socket;
  readonly since: number;
  readonly start: () => void;
}

/** Other work per turn that does not count as busy. */
const SHORT_TURN_MS = 2;
/**
 * The time for new handshakes, as a share of the other work of a turn. That work includes the second halves of earlier handshakes
 * and the first requests of their clients. With a larger share, each turn would be longer than the one before.
 */
const SHARE = 1 / 4;
/**
 * Node accepts one connection per turn. This many short turns in a row only accept, which takes as long as one handshake. Otherwise a
 * crowd would wait in the kernel, which passes on the oldest connection first, even if its client has given up.
 */
const ACCEPTING_TURNS = 16;
/** After this wait, the newest connection goes first. gRPC gives up after 20 s, and then all handshakes would come too late. */
const STALE_MS = 5_000;
/** A connection that has sent more than its first message is not read while it waits. */
const MAX_READ_BYTES = 16_384;

/**
 * Starts one TLS handshake per turn of the event loop, because a handshake takes about as long as many requests. If other work makes
 * the turns long, handshakes get a share of that time. Source addresses take turns, so that none can delay the others.
 */
export class HandshakeQueue {
  readonly #env: Env;
  /** The source address whose turn it is comes first. Its oldest connection comes first. */
  readonly #waiting = new Map<string, Waiting[]>();
  #isScheduled = false;
  /** Whether a connection has arrived in this turn. */
  #hasGrown = false;
  #acceptingTurns = 0;

  constructor(env: Env) {
    this.#env = env;
  }

  get length(): number {
    let length = 0;
    for (const own of this.#waiting.values()) length += own.length;
    return length;
  }

  /** The socket must be paused. `start` gets it paused, with all its bytes. */
  add(socket: Socket, start: () => void): void {
    const source = socket.remoteAddress ?? "";
    const own = this.#waiting.get(source) ?? [];
    const stopReading = closeWhenAbandoned(socket);
    // While the newest go first, a connection in the middle of the queue is never reached.
    const remove = (): void => {
      const at = own.indexOf(waiting);
      if (at >= 0) own.splice(at, 1);
    };
    const begin = (): void => {
      socket.off("close", remove);
      stopReading();
      start();
    };
    const waiting = { socket, since: this.#env.now(), start: begin };
    socket.once("close", remove);
    own.push(waiting);
    this.#waiting.set(source, own);
    this.#hasGrown = true;
    this.#schedule();
  }

  #schedule(): void {
    if (this.#isScheduled || this.#waiting.size === 0) return;
    this.#isScheduled = true;
    const since = this.#env.now();
    this.#env.scheduler.lanes.handshakes.later(() => {
      const now = this.#env.now();
      const busyMs = now - since - SHORT_TURN_MS;
      const onlyAccepts = this.#hasGrown && busyMs < 0 && this.#acceptingTurns < ACCEPTING_TURNS;
      this.#acceptingTurns = onlyAccepts ? this.#acceptingTurns + 1 : 0;
      this.#hasGrown = false;
      if (onlyAccepts) this.#endTurn();
      else this.#startUntil(now + SHARE * busyMs);
    });
  }

  #startUntil(end: number): void {
    this.#startNext();
    // Node does the work of the handshake in a tick before this one.
    nextTick(() => {
      if (this.#waiting.size > 0 && this.#env.now() < end && !this.#env.scheduler.isLate()) this.#startUntil(end);
      else this.#endTurn();
    });
  }

  #endTurn(): void {
    this.#isScheduled = false;
    this.#schedule();
  }

  #startNext(): void {
    for (const [source, own] of this.#waiting) {
      const isStale = this.#env.now() - (own[0]?.since ?? 0) > STALE_MS;
      const next = isStale ? own.pop() : own.shift();
      // Moves the source address to the end.
      this.#waiting.delete(source);
      if (own.length > 0) this.#waiting.set(source, own);
      if (next === undefined || next.socket.destroyed) continue;
      next.start();
      return;
    }
  }
}

/** Only a socket that is read notices that its client has gone. Returns a function that pauses it, and puts its bytes back. */
function closeWhenAbandoned(socket: Socket): () => void {
  let seen = Buffer.alloc(0);
  const onData = (chunk: Buffer): void => {
    seen = Buffer.concat([seen, chunk]);
    if (seen.length > MAX_READ_BYTES) socket.pause();
  };
  const onEnd = (): void => void socket.destroy();
  socket.on("data", onData).on("end", onEnd).resume();
  return () => socket.off("data", onData).off("end", onEnd).pause().unshift(seen);
}
