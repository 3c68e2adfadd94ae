import type { Socket } from "node:net";
import type { Env } from "../platform/env.ts";
import { FrameType, PREFACE } from "./rpc/http2/protocol.ts";

/** Each gRPC connection waits at least this long, so a client that dials several members uses a ready one first. */
const CHECK_MS = 250;
/** gRPC clients give up a connection after this time. */
const MAX_WAIT_MS = 20_000;
/** A client that was sent away connects again within this time. */
const RETURN_MS = 1_000;
/** With the buffers of their sockets, this many connections need less than 200 MB. */
const MAX_WAITING = 1_000;
const MAX_READ_BYTES = 4_096;
const FRAME_HEAD_BYTES = 9;
const PROBE = /^GET \/(livez|readyz|health|metrics)/;

/** What the member can serve: no gRPC method, only its status and member list, or everything. */
type Offer = "nothing" | "status" | "everything";

interface SentAway {
  readonly source: string | undefined;
  readonly until: number;
  readonly waits: boolean;
}

/**
 * Delays the connections to a member that is not ready. A gRPC client uses a connection only after the server's SETTINGS, so it
 * sends its calls to other members meanwhile. Probes do not wait for SETTINGS, and are served at once.
 */
export class WaitingRoom {
  readonly #env: Env;
  /** Each connection with the function that lets it in. The oldest is first. */
  readonly #waiting = new Map<Socket, () => void>();
  #offer: Offer = "nothing";
  #expectedUntil = 0;
  #sentAway: SentAway[] = [];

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

  /**
   * gRPC repeats a refused call only once, so the client's next connection must not get in. Go's client of etcd uses all
   * members in turn, and its calls wait for a connection: that connection waits. Other clients try their next address when it
   * is closed. A client is only known by its address, so if another one connects from there first, its call fails as unavailable.
   */
  readonly sentAway = (source: string | undefined, userAgent: string): void => {
    this.#sentAway.push({ source, until: this.#env.now() + RETURN_MS, waits: userAgent.includes("grpc-go") });
    if (this.#sentAway.length > MAX_WAITING) this.#sentAway.shift();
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
    const endAt = env.now() + MAX_WAIT_MS;
    const returned = isHttp2 ? this.#takeSentAway(socket.remoteAddress) : undefined;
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
      if ((this.#isExpected || returned?.waits) && env.now() < endAt) timer = env.setTimer(check, CHECK_MS);
      else if (!isHttp2 || (this.#offer === "status" && returned === undefined)) enter();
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

  #takeSentAway(source: string | undefined): SentAway | undefined {
    const now = this.#env.now();
    this.#sentAway = this.#sentAway.filter(({ until }) => now < until);
    const at = this.#sentAway.findIndex((client) => client.source === source);
    return at < 0 ? undefined : this.#sentAway.splice(at, 1)[0];
  }
}

function hasRequest(seen: Buffer): boolean {
  for (let at = PREFACE.length; at + FRAME_HEAD_BYTES <= seen.length; at += FRAME_HEAD_BYTES + seen.readUIntBE(at, 3)) {
    if (seen[at + 3] === FrameType.headers) return true;
  }
  return false;
}
