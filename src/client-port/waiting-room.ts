import type { Socket } from "node:net";
import type { Env } from "../platform/env.ts";
import { FrameType, PREFACE } from "./rpc/http2/protocol.ts";

const CHECK_MS = 250;
/** Each gRPC connection waits at least this long. A client dials its next address after 250 ms, so it uses a ready member first. */
const MIN_WAIT_MS = 400;
/** Refused clients return at once, so a crowd waits longer, or it would slow down the start. Commands dial for 2 s. */
const CROWD = { connections: 20, waitMs: 1_200 };
/** gRPC clients give up a connection after this time. */
const MAX_WAIT_MS = 20_000;
/** A refused client connects again within this time. */
const RETURN_MS = 500;
/** With the buffers of their sockets, this many connections need less than 200 MB. */
const MAX_WAITING = 1_000;
const MAX_READ_BYTES = 4_096;
const FRAME_HEAD_BYTES = 9;
const PROBE = /^GET \/(livez|readyz|health|metrics)/;

/** What the member can serve: no gRPC method, only its status and member list, or everything. */
type Offer = "nothing" | "status" | "everything";

/**
 * Delays the connections to a member that is not ready. A gRPC client uses a connection only after the server's SETTINGS, so it
 * sends its calls to other members meanwhile. Probes do not wait for SETTINGS, and are served at once. A connection must get in
 * to ask for the status. Any other call ends it (`Http2Server.sendAway`), and the next connection waits here again.
 */
export class WaitingRoom {
  readonly #env: Env;
  /** Each connection with the function that lets it in. The oldest is first. */
  readonly #waiting = new Map<Socket, () => void>();
  #offer: Offer = "nothing";
  #expectedUntil = 0;
  #holdsUntil = 0;

  constructor(env: Env) {
    this.#env = env;
  }

  readonly isReady = (): boolean => this.#offer === "everything";

  offer(offer: Offer): void {
    this.#offer = offer;
    if (offer !== "everything") return;
    this.#expectedUntil = 0;
    for (const enter of [...this.#waiting.values()]) enter();
  }

  /** The member is probably ready within this time, so all clients wait for that. */
  expect(withinMs: number): void {
    this.#expectedUntil = Math.max(this.#expectedUntil, this.#env.now() + withinMs);
  }

  /** For a client that repeats its call only once. Any of the next connections may be its own, so all wait until the member is ready. */
  readonly holdNext = (): void => {
    this.#holdsUntil = this.#env.now() + RETURN_MS;
  };

  /** Calls `serve` now or later, or closes the connection. The socket is paused, and has all its bytes then. */
  admit(socket: Socket, isHttp2: boolean, serve: () => void): void {
    if (this.isReady() || (!isHttp2 && !this.#isExpected)) serve();
    else this.#hold(socket, isHttp2, serve);
  }

  get #isExpected(): boolean {
    return this.#env.now() < this.#expectedUntil;
  }

  #hold(socket: Socket, isHttp2: boolean, serve: () => void): void {
    const env = this.#env;
    const since = env.now();
    const isHeld = since < this.#holdsUntil;
    let seen: Buffer = Buffer.alloc(0);
    const leave = (): void => {
      timer.cancel();
      this.#waiting.delete(socket);
      socket.off("data", onData).off("close", leave);
    };
    const enter = (): void => {
      leave();
      if (socket.readableEnded) return void socket.destroy();
      socket.pause().unshift(seen);
      serve();
    };
    const onData = (chunk: Buffer): void => {
      seen = Buffer.concat([seen, chunk]);
      if (isHttp2 ? hasRequest(seen) : PROBE.test(seen.toString("latin1", 0, 16))) enter();
      else if (seen.length > MAX_READ_BYTES) socket.pause();
    };
    const check = (): void => {
      const hasAnswer = !isHttp2 || this.#offer === "status";
      const leastMs = this.#waiting.size > CROWD.connections ? CROWD.waitMs : MIN_WAIT_MS;
      const waitMs = isHeld || this.#isExpected ? MAX_WAIT_MS : hasAnswer ? leastMs : 0;
      if (env.now() < since + waitMs) timer = env.setTimer(check, CHECK_MS);
      else if (hasAnswer) enter();
      else socket.destroy();
    };
    let timer = env.setTimer(check, CHECK_MS);
    this.#waiting.set(socket, enter);
    socket.on("data", onData).on("close", leave).resume();
    const [oldest] = this.#waiting.keys();
    if (oldest === undefined || this.#waiting.size <= MAX_WAITING) return;
    this.#waiting.delete(oldest);
    oldest.destroy();
  }
}

function hasRequest(seen: Buffer): boolean {
  for (let at = PREFACE.length; at + FRAME_HEAD_BYTES <= seen.length; at += FRAME_HEAD_BYTES + seen.readUIntBE(at, 3)) {
    if (seen[at + 3] === FrameType.headers) return true;
  }
  return false;
}
