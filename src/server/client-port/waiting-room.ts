import type { Socket } from "node:net";
import type { Env } from "../../platform/env.ts";
import { hostOf, remoteOf } from "../../platform/network/address.ts";
import { type FirstRequest, firstRequestOf } from "./first-request.ts";

const CHECK_MS = 250;
/** A member reads millions of keys in this time. gRPC clients give up a connection after it. */
const MAX_WAIT_MS = 20_000;
/**
 * The shortest wait at a member that is not ready. Its client uses other endpoints meanwhile: gRPC dials its next address after
 * 250 ms, and etcd's Go client opens a new keep-alive stream after 500 ms. A refused client also connects again within this time.
 */
const MIN_WAIT_MS = 700;
export const MAX_WAITING = 1_000;
/** A connection that has sent more is paused. The others are read, so that they leave when their client does. */
const MAX_READ_BYTES = 4_096;
/** Node reads 64 KiB at a time, and goes on until a paused socket has that much in its buffer. */
export const PAUSED_BYTES = MAX_READ_BYTES + 3 * 65_536;

/**
 * What the member can serve besides probes. "soon" and "nothing" both mean no call, but with "nothing" the member waits for
 * something other than its own start. With "rescue", it has withdrawn during its start, and will never be ready.
 * With "own state", it has withdrawn or is a replica that starts during a partition, and refuses the calls that need the cluster.
 * With "local reads", it is a voter that starts without a quorum, and those calls wait as with "status".
 */
export type Offer = "nothing" | "soon" | "status" | "local reads" | "rescue" | "own state" | "everything";

/**
 * Holds the connections to a member that is not ready, as etcd does. The rule is the same for gRPC and JSON: a probe gets in at
 * once, and any other request when the member can serve it. After MAX_WAIT_MS, or if the room is full, it gets in to be refused.
 *
 * A client that waits for SETTINGS has sent no request, and uses other members meanwhile. It may want the status, so it gets in
 * like a request for the status. If it then makes a call, `Http2Server.sendAway` makes it connect again.
 */
export class WaitingRoom {
  readonly #env: Env;
  readonly #offer: (arrivedAt: number) => Offer;
  readonly #maxPaused: number;
  /** The oldest is first. */
  readonly #waiting = new Set<{ enter(): void; dismiss(): void }>();
  readonly #paused = new Set<Socket>();
  /** The hosts of `holdNext`, each with the end of its time. The earliest is first. */
  readonly #returning = new Map<string, number>();

  /** `maxBytes` limits the memory for large requests. */
  constructor(env: Env, offer: (arrivedAt: number) => Offer, maxBytes: number) {
    this.#env = env;
    this.#offer = offer;
    this.#maxPaused = Math.floor(maxBytes / PAUSED_BYTES);
  }

  readonly isReady = (): boolean => this.#offer(this.#env.now()) === "everything";

  /** Must be called when the member has become ready. */
  release(): void {
    for (const { enter } of [...this.#waiting]) enter();
  }

  /** For a client that repeats its call only once. Any of the next connections of its host may be its own, so all wait like calls. */
  readonly holdNext = (host: string): void => {
    const now = this.#env.now();
    for (const [other, until] of this.#returning) {
      if (until > now) break;
      this.#returning.delete(other);
    }
    this.#returning.delete(host);
    this.#returning.set(host, now + MIN_WAIT_MS);
  };

  /**
   * Calls `serve` now or later, or closes the connection. The socket is paused, and has all its bytes then. With `isLast`, the
   * client must use a new connection for its next request, which would otherwise not wait here.
   */
  admit(socket: Socket, isHttp2: boolean, serve: (isLast: boolean) => void): void {
    const offer = this.#offer(this.#env.now());
    const isWelcome = offer === "own state" && !(isHttp2 && this.#isReturning(socket));
    if (offer === "everything" || isWelcome) serve(false);
    else this.#hold(socket, isHttp2, serve);
  }

  #isReturning(socket: Socket): boolean {
    return this.#env.now() < (this.#returning.get(hostOf(remoteOf(socket))) ?? 0);
  }

  #hold(socket: Socket, isHttp2: boolean, serve: (isLast: boolean) => void): void {
    const env = this.#env;
    const since = env.now();
    const isReturning = this.#isReturning(socket);
    let seen: Buffer = Buffer.alloc(0);
    let request: FirstRequest = "none";
    const leave = (): void => {
      timer.cancel();
      this.#waiting.delete(waiter);
      this.#paused.delete(socket);
      socket.off("data", onData).off("close", leave);
    };
    const close = (): void => {
      leave();
      socket.destroy();
    };
    const enter = (): void => {
      if (socket.readableEnded) return void close();
      leave();
      socket.pause().unshift(seen);
      serve(request !== "none" && !this.isReady());
    };
    // A request gets a refusal, so that its client knows that it had no effect.
    const dismiss = (): void => (request === "none" ? close() : enter());
    const onData = (chunk: Buffer): void => {
      seen = Buffer.concat([seen, chunk]);
      request = firstRequestOf(seen.subarray(0, MAX_READ_BYTES), isHttp2);
      if (request === "probe") return void enter();
      if (seen.length > MAX_READ_BYTES) this.#paused.add(socket.pause());
      if (this.#paused.size > this.#maxPaused) dismiss();
      else if (this.#waiting.size > MAX_WAITING) this.#waiting.values().next().value?.dismiss();
    };
    const check = (): void => {
      const offer = this.#offer(since);
      const waitedMs = env.now() - since;
      const mayWantStatus = request === "status" || (request === "none" && !isReturning);
      const mayWantLocalRead = mayWantStatus || (request === "local read" && !(isHttp2 && isReturning));
      if (offer === "everything") enter();
      else if (offer === "status" && waitedMs >= (mayWantStatus ? MIN_WAIT_MS : MAX_WAIT_MS)) enter();
      else if (offer === "local reads" && waitedMs >= (mayWantLocalRead ? MIN_WAIT_MS : MAX_WAIT_MS)) enter();
      else if ((offer === "own state" || offer === "rescue") && waitedMs >= MIN_WAIT_MS) enter();
      else if (waitedMs >= MAX_WAIT_MS || (offer === "nothing" && mayWantStatus)) dismiss();
      else timer = env.setTimer(check, CHECK_MS);
    };
    const waiter = { enter, dismiss };
    let timer = env.setTimer(check, CHECK_MS);
    this.#waiting.add(waiter);
    socket.on("data", onData).on("close", leave).resume();
  }
}
