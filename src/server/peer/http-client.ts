import * as http from "node:http";
import { messageOf } from "../../../storage/is-error.ts";
import type { Env } from "../../platform/env.ts";
import { CallConnection } from "./call-connection.ts";
import { DialerAgent, type PeerDialer, requestPlace } from "./dialer.ts";
import { PeerCallError, type PeerRequest, type PeerResponse } from "./transport.ts";

export interface CallOptions extends PeerRequest {
  /** The receiver may get the request twice. It is then repeated if a reused connection turns out to be closed. */
  readonly repeatable?: boolean;
}

/**
 * Limits for the connections of a client. Further calls wait for a free connection, and their timeout includes this
 * time.
 */
export interface SocketLimits {
  readonly perHost: number;
  readonly total: number;
  /** Whether idle connections are reused. */
  readonly kept: boolean;
  /** How long a new connection stays open after the timeout of its first call. Default: it is closed at once. */
  readonly acceptMs?: number;
}

const KEEPALIVE_MS = 1_000;

/** HTTP calls over reused connections. Redirects are not followed. */
export class PeerHttpClient {
  readonly #env: Env;
  readonly #maxResponseBytes: number;
  readonly #sockets: SocketLimits;
  readonly #dialer: PeerDialer;
  readonly #agent: http.Agent;
  readonly #cancels = new Set<(error: PeerCallError) => void>();
  /** By URL: the number of connections that stay open although their first call has timed out. */
  readonly #overdue = new Map<string, number>();
  /** By URL: one more connection, for frequent calls. While it is in use, they take the other connections. */
  readonly #frequent = new Map<string, CallConnection>();
  #closed = false;

  constructor(env: Env, maxResponseBytes: number, dialer: PeerDialer, sockets: SocketLimits) {
    this.#dialer = dialer;
    this.#agent = new DialerAgent(dialer, {
      keepAlive: sockets.kept,
      // A new connection to a distant member takes longer than the call itself.
      maxFreeSockets: sockets.perHost,
      maxSockets: sockets.perHost,
      maxTotalSockets: sockets.total,
    });
    this.#env = env;
    this.#maxResponseBytes = maxResponseBytes;
    this.#sockets = sockets;
  }

  /** Resolves with any HTTP status. Rejects with PeerCallError if there is no response. */
  async call(url: string, options: CallOptions): Promise<PeerResponse> {
    const connection = options.isFrequent === true && !this.#closed ? this.#frequentTo(url) : undefined;
    if (connection?.isFree) return await connection.call(options, options.maxResponseBytes ?? this.#maxResponseBytes);
    const deadline = this.#env.now() + options.timeoutMs;
    try {
      return await this.#once(url, options, options.timeoutMs);
    } catch (error) {
      const stale = error instanceof StaleConnectionError && (options.repeatable === true || options.method === "GET");
      if (!stale) throw error;
      return this.#once(url, options, Math.max(1, deadline - this.#env.now()));
    }
  }

  /** Tries the URLs in turn, by the rules of `PeerTransport.request`. */
  async callAny(urls: readonly string[], request: PeerRequest): Promise<PeerResponse> {
    const deadline = this.#env.now() + request.timeoutMs;
    let failure: PeerCallError | undefined;
    for (const url of urls) {
      const timeoutMs = Math.max(1, deadline - this.#env.now());
      try {
        return await this.call(url, { ...request, timeoutMs });
      } catch (error) {
        if (!(error instanceof PeerCallError)) throw error;
        failure = error;
        const mayHaveActed = error.connected && request.method !== "GET";
        if (mayHaveActed || this.#env.now() >= deadline || request.signal?.aborted === true) break;
      }
    }
    throw failure ?? new PeerCallError("the member has no peer URLs", false);
  }

  /** Rejects all calls, including those in flight. */
  close(): void {
    this.#closed = true;
    for (const cancel of [...this.#cancels]) cancel(new PeerCallError("the peer transport is closed", true));
    for (const connection of this.#frequent.values()) connection.close("the peer transport is closed");
    this.#agent.destroy();
  }

  #frequentTo(url: string): CallConnection {
    let connection = this.#frequent.get(url);
    if (connection === undefined) {
      connection = new CallConnection(this.#env, this.#dialer, url, () => this.#frequent.delete(url));
      this.#frequent.set(url, connection);
    }
    return connection;
  }

  #once(url: string, options: CallOptions, timeoutMs: number): Promise<PeerResponse> {
    return new Promise((resolve, reject) => {
      if (this.#closed) throw new PeerCallError("the peer transport is closed", false);
      if (options.signal?.aborted === true) throw new PeerCallError("the call was aborted", false);
      const { perHost, acceptMs } = this.#sockets;
      // The agent would hold on to a waiting call, even after its timeout, until a connection is free.
      if (this.#overdue.get(url) === perHost) {
        throw new PeerCallError(`${url}: all ${perHost} connections wait for their first answer`, false);
      }
      let connected = false;
      const request = http.request({
        ...requestPlace(this.#dialer.addressOf(url)),
        agent: this.#agent,
        method: options.method,
        path: options.path,
        headers:
          options.body === undefined
            ? options.headers
            : { ...options.headers, "Content-Length": String(options.body.length) },
      });

      const settled = (): void => {
        timer.cancel();
        this.#cancels.delete(fail);
        options.signal?.removeEventListener("abort", aborted);
      };
      const fail = (error: PeerCallError): void => {
        settled();
        request.destroy();
        reject(error);
      };
      const aborted = (): void => fail(new PeerCallError("the call was aborted", connected));

      const timedOut = (): void => {
        const text = `${url}${options.path}: no answer in ${timeoutMs} ms`;
        if (acceptMs === undefined || !mayAwaitAccept(request)) {
          fail(new PeerCallError(text, connected));
          return;
        }
        // With TLS, the request may still leave after a late handshake.
        const error = new PeerCallError(text, true);
        reject(error);
        this.#countOverdue(url, 1);
        request.once("close", () => this.#countOverdue(url, -1));
        // Otherwise nothing would end the connection if the peer's machine is reset.
        request.socket?.setKeepAlive(true, KEEPALIVE_MS);
        timer = this.#env.setTimer(() => fail(error), acceptMs);
      };
      let timer = this.#env.setTimer(timedOut, timeoutMs);
      this.#cancels.add(fail);
      options.signal?.addEventListener("abort", aborted);
      request.on("socket", (socket) => {
        this.#dialer.whenReady(socket, () => (connected = true));
      });
      request.on("error", (error) => {
        const text = `${url}${options.path}: ${describe(error)}`;
        const stale = request.reusedSocket && (error as NodeJS.ErrnoException).code === "ECONNRESET";
        fail(stale ? new StaleConnectionError(text, true, error) : new PeerCallError(text, connected, error));
      });
      request.on("response", (response) => {
        collect(response, options.maxResponseBytes ?? this.#maxResponseBytes, (body) => {
          if (body === undefined) {
            fail(new PeerCallError(`${url}${options.path}: the answer broke off or is too long`, true));
            return;
          }
          settled();
          resolve({ status: response.statusCode ?? 0, headers: response.headers, body });
        });
      });
      request.end(options.body);
    });
  }

  #countOverdue(url: string, change: number): void {
    const count = (this.#overdue.get(url) ?? 0) + change;
    if (count === 0) this.#overdue.delete(url);
    else this.#overdue.set(url, count);
  }
}

class StaleConnectionError extends PeerCallError {}

/** The peer's kernel has the connection, but its program has never answered on it. */
function mayAwaitAccept({ socket, reusedSocket }: http.ClientRequest): boolean {
  return socket !== null && !socket.connecting && !reusedSocket && socket.bytesRead === 0;
}

/** Calls `done` once with the body, or with undefined if the body broke off or is longer than `maxBytes`. */
export function collect(
  message: http.IncomingMessage,
  maxBytes: number,
  done: (body: Buffer | undefined) => void,
): void {
  // A list of chunks would take far more memory than `maxBytes` if each chunk had one byte.
  let buffer = Buffer.alloc(0);
  let size = 0;
  let finished = false;
  const finish = (body: Buffer | undefined): void => {
    if (finished) return;
    finished = true;
    done(body);
  };
  message.on("data", (chunk: Buffer) => {
    size += chunk.length;
    if (size <= maxBytes) {
      if (size > buffer.length) buffer = Buffer.concat([buffer], Math.min(maxBytes, Math.max(size, 2 * buffer.length)));
      chunk.copy(buffer, size - chunk.length);
      return;
    }
    finish(undefined);
    message.destroy();
  });
  message.on("end", () => finish(buffer.subarray(0, size)));
  message.on("error", () => finish(undefined));
  message.on("close", () => finish(undefined));
}

/** An AggregateError has no message of its own. It is thrown when all addresses of a name have failed. */
export function describe(error: unknown): string {
  if (error instanceof AggregateError) return error.errors.map(describe).join("; ");
  return messageOf(error);
}
