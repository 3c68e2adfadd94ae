import type { Server as HttpServer, ServerResponse } from "node:http";
import type { Socket } from "node:net";
import type { ConnectionChoice, Introduction, RpcServer } from "../../api/rpc.ts";
import type { Env } from "../../platform/env.ts";
import type { Address } from "../../platform/network/address.ts";
import { Listener, type ListenerOptions } from "../../platform/network/listener.ts";
import { peek } from "../../platform/network/peek.ts";
import type { TlsFiles } from "../../platform/tls/tls-files.ts";
import { sleep } from "../replication/timers.ts";
import { PREFACE } from "./rpc/http2/protocol.ts";
import type { WaitingRoom } from "./waiting-room.ts";

/** `handshakeTimeoutMs` also limits the time until the first bytes, which identify the protocol. */
export interface ClientListenerOptions extends Omit<ListenerOptions, "endpoint" | "tls"> {
  /** Needed for URLs that use TLS. */
  readonly tls?: TlsFiles | undefined;
  readonly waitingRoom?: WaitingRoom;
}

/** Addresses for clients, and the servers behind them. */
export interface ClientAddresses {
  readonly urls: readonly string[];
  readonly rpc: RpcServer;
  /** Serves HTTP/1. If undefined, such connections are closed. */
  readonly http?: HttpServer | undefined;
}

export const HANDSHAKE_TIMEOUT_MS = 10_000;
const DRAIN_CHECK_MS = 20;
const SENT_ON_CHECK_MS = 5;

/**
 * Listens for clients on each URL. gRPC and HTTP/1 share the port, with and without TLS. The first bytes of a
 * connection identify its protocol.
 *
 * Until these bytes have arrived, a connection needs only its socket and a few bytes of buffer, and only for a limited
 * time.
 */
export async function listenClient(
  all: readonly ClientAddresses[],
  options: ClientListenerOptions,
): Promise<ClientListener> {
  const port = new ClientListener(options);
  try {
    for (const addresses of all) await port.listen(addresses);
  } catch (error) {
    await port.close(0);
    throw error;
  }
  return port;
}

interface Serving {
  readonly rpc: RpcServer;
  readonly endKeepAlive: (() => void) | undefined;
  renewConnections(isChosen: ConnectionChoice): void;
  /** For `isLast`, see WaitingRoom.admit. */
  accept(socket: Socket, isHttp2: boolean, isLast: boolean): void;
  /** Waits for running requests, at most graceMs, and closes the connections. */
  finish(graceMs: number): Promise<void>;
}

export class ClientListener {
  /** For each item of `listenClient`. */
  readonly addresses: (readonly Address[])[] = [];
  readonly #options: ClientListenerOptions;
  readonly #listener: Listener;
  /** For each item of `listenClient`. */
  #servings: Serving[] = [];
  /** The connections that no server has yet. */
  readonly #undecided = new Set<Socket>();
  #isClosing = false;

  constructor(options: ClientListenerOptions) {
    this.#options = options;
    const { tls, ...rest } = options;
    this.#listener = new Listener({
      ...rest,
      endpoint: "client",
      ...(tls && { tls: { files: tls, protocols: ["h2", "http/1.1"] } }),
    });
  }

  get connectionCount(): number {
    return this.#listener.connectionCount;
  }

  get waitingHandshakes(): number {
    return this.#listener.waitingHandshakes;
  }

  async listen(addresses: ClientAddresses): Promise<void> {
    const position = this.#servings.push(this.#servingOf(addresses)) - 1;
    this.addresses.push(await this.#listener.listen(addresses.urls, (socket) => this.#serve(socket, position)));
  }

  /** Passes new connections to other servers for the same addresses. The former ones end as with `close`. */
  async replace(all: readonly ClientAddresses[], graceMs: number): Promise<void> {
    const former = this.#servings;
    this.#servings = all.map((addresses) => this.#servingOf(addresses));
    await Promise.all(former.map((serving) => serving.finish(graceMs)));
  }

  /**
   * Stops listening and tells the clients to go elsewhere, but still serves them. Resolves when no request can be on its way, or
   * after `limitMs`. A client of HTTP/1 is told only with its next response.
   */
  async sendClientsOn(limitMs: number): Promise<void> {
    const { env } = this.#options;
    const endAt = env.now() + limitMs;
    this.#listener.stopAccepting();
    for (const { rpc, endKeepAlive } of this.#servings) {
      rpc.sendClientsOn();
      endKeepAlive?.();
    }
    const sentOn = (): number => this.#servings.reduce((sum, { rpc }) => sum + rpc.sentOnCount, 0);
    while (this.connectionCount > sentOn() && env.now() < endAt) await sleep(env, SENT_ON_CHECK_MS);
  }

  /** Makes the chosen clients use a new connection for their next request, which a balancer can pass to another member. */
  renewConnections(isChosen: ConnectionChoice): void {
    for (const serving of this.#servings) serving.renewConnections(isChosen);
  }

  /** Stops listening and waits for running requests. Closes the remaining connections after graceMs. */
  async close(graceMs: number): Promise<void> {
    if (this.#isClosing) return;
    this.#isClosing = true;
    this.#listener.stopAccepting();
    for (const socket of this.#undecided) socket.destroy();
    await this.replace([], graceMs);
    await this.#listener.close();
  }

  #servingOf({ rpc, http }: ClientAddresses): Serving {
    const introductions = new WeakMap<Socket, Introduction>();
    http?.on("request", ({ socket, headers }) => {
      this.#listener.used(socket);
      introductions.set(socket, { authority: headers.host, userAgent: headers["user-agent"] });
    });
    // A server without WebSockets must have no listener: Node would leave the upgrade to it.
    if (http?.listenerCount("upgrade")) http.on("upgrade", ({ socket }) => this.#listener.used(socket));
    const outdated = new WeakSet<Socket>();
    const requests = http && countRequests(http, (socket) => outdated.has(socket) && socket.destroySoon());
    const lastUses = new WeakSet<Socket>();
    const httpSockets = new Set<Socket>();
    return {
      rpc,
      endKeepAlive: http && keepAliveSwitch(http, lastUses),
      renewConnections: (isChosen) => {
        rpc.renewConnections(isChosen);
        for (const [socket, running] of requests ?? []) {
          if (!isChosen(socket, introductions.get(socket))) continue;
          if (running === 0) socket.destroySoon();
          else outdated.add(socket);
        }
      },
      accept: (socket, isHttp2, isLast) => {
        if (isHttp2) return rpc.accept(socket, () => this.#listener.used(socket), isLast);
        if (http === undefined) return void socket.destroy();
        if (isLast) lastUses.add(socket);
        httpSockets.add(socket);
        socket.once("close", () => httpSockets.delete(socket));
        http.emit("connection", socket);
        socket.resume();
      },
      finish: async (graceMs) => {
        await Promise.all([
          rpc.close(graceMs),
          http && requests && finishHttp(http, requests, graceMs, this.#options.env),
        ]);
        for (const socket of httpSockets) socket.destroy();
      },
    };
  }

  /** Passes a connection to the server for its protocol. */
  #serve(socket: Socket, position: number): void {
    const { env, handshakeTimeoutMs: timeoutMs, waitingRoom } = this.#options;
    this.#undecided.add(socket);
    socket.once("close", () => this.#undecided.delete(socket));
    const late = (): void => this.#listener.logLate(socket, "it sent no request");
    peek(socket, { env, timeoutMs, late, decide: protocolOf }, (protocol) => {
      const serve = (isLast: boolean): void => {
        this.#undecided.delete(socket);
        const serving = this.#servings[position];
        if (serving === undefined || socket.destroyed) socket.destroy();
        else serving.accept(socket, protocol === "http2", isLast);
      };
      if (waitingRoom === undefined) serve(false);
      else waitingRoom.admit(socket, protocol === "http2", serve);
    });
  }
}

/** Returns undefined if the bytes may still become the preface of HTTP/2. */
function protocolOf(seen: Buffer): "http1" | "http2" | undefined {
  const compared = Math.min(seen.length, PREFACE.length);
  if (PREFACE.compare(seen, 0, compared, 0, compared) !== 0) return "http1";
  return compared < PREFACE.length ? undefined : "http2";
}

/**
 * Returns a function after whose call every response that has not begun closes its connection, and says so. The responses on
 * `lastUses` always do that.
 */
function keepAliveSwitch(http: HttpServer, lastUses: WeakSet<Socket>): () => void {
  const latest = new Map<Socket, ServerResponse>();
  let isOff = false;
  http.on("connection", (socket) => socket.once("close", () => latest.delete(socket)));
  http.prependListener("request", ({ socket }, response) => {
    if (isOff || lastUses.has(socket)) response.setHeader("connection", "close");
    else latest.set(socket, response);
  });
  return () => {
    isOff = true;
    for (const response of latest.values()) if (!response.headersSent) response.setHeader("connection", "close");
  };
}

/** Returns the number of unanswered requests for each connection. A response counts until the kernel has all of it. */
function countRequests(http: HttpServer, onIdle: (socket: Socket) => void): ReadonlyMap<Socket, number> {
  const running = new Map<Socket, number>();
  const add = (socket: Socket, change: 1 | -1): void => {
    const count = running.get(socket);
    if (count !== undefined) running.set(socket, count + change);
    if (running.get(socket) === 0) onIdle(socket);
  };
  http.on("connection", (socket) => {
    running.set(socket, 0);
    socket.once("close", () => running.delete(socket));
  });
  http.on("request", ({ socket }, response) => {
    add(socket, 1);
    response.once("close", () => add(socket, -1));
  });
  // It is a WebSocket now.
  if (http.listenerCount("upgrade") > 0) http.on("upgrade", ({ socket }) => running.delete(socket));
  return running;
}

/**
 * Closes connections as they become idle. Resolves when no request is running, or after graceMs. Node's own functions for this
 * would cut off a long response whose end is not sent yet.
 */
async function finishHttp(
  http: HttpServer,
  connections: ReadonlyMap<Socket, number>,
  graceMs: number,
  env: Env,
): Promise<void> {
  const endAt = env.now() + graceMs;
  for (;;) {
    for (const [socket, requests] of connections) if (requests === 0) socket.destroy();
    const leftMs = endAt - env.now();
    if (![...connections.values()].some((requests) => requests > 0) || leftMs <= 0) break;
    await sleep(env, Math.min(leftMs, DRAIN_CHECK_MS));
  }
  http.close();
}
