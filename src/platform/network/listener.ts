import { once } from "node:events";
import { lstat, unlink } from "node:fs/promises";
import { connect, createServer, isIPv6, type Server, type Socket } from "node:net";
import type { Env } from "../env.ts";
import { type AuditOutput, earlyDenial } from "../logging/audit-line.ts";
import type { Logger } from "../logging/log.ts";
import { QuietLog } from "../logging/quiet-log.ts";
import { HandshakeQueue } from "../tls/handshake-queue.ts";
import { TlsGate, type TlsGateOptions } from "../tls/tls-gate.ts";
import { type Address, isSamePlace, parseAddress, remoteOf, sourceOf } from "./address.ts";
import { Entrance, ONLY_IF_READY, type Schemes } from "./entrance.ts";
import { IdleConnections } from "./idle-connections.ts";
import { IoThreads } from "./threads/io-threads.ts";
import type { ThreadUse } from "./threads/thread-use.ts";

export interface ListenerOptions {
  /** Names the other side in log messages. */
  readonly endpoint: "client" | "peer";
  /** For all URLs together. Above it, a new connection replaces the oldest one without a request. */
  readonly maxConnections: number;
  readonly maxIdlePerSource?: number;
  /** For the TLS handshake, and for its first message. */
  readonly handshakeTimeoutMs: number;
  /** Other processes may listen on the same ports if they allow it, too. The kernel divides the connections. */
  readonly sharesPorts?: boolean;
  /** While it returns false, a TLS connection to the server name ONLY_IF_READY is closed before its handshake. */
  readonly isReady?: () => boolean;
  /** Needed for URLs whose scheme uses TLS. */
  readonly tls?: Omit<TlsGateOptions, "handshakeTimeoutMs" | "env" | "logger">;
  /** Without it, the main thread serves all connections. Not for certificates whose source is checked. */
  readonly threads?: ThreadUse | undefined;
  readonly env: Env;
  readonly logger: Logger;
  readonly auditLog?: AuditOutput | undefined;
}

/**
 * Connections of one source address that have not sent a request yet. Thousands of clients can have the same address,
 * and their connections can be idle for days. So a higher number must come from a fault or an attack.
 */
const IDLE_PER_SOURCE = 5_000;
/** Other work does not wait for more connections of an address that has this many without a request. */
const RUSHED_PER_SOURCE = 500;
/** A connection that is closed keeps its file until its thread has closed it, too. This many may exceed the limit. */
const CLOSING_ABOVE_LIMIT = 16;

/**
 * Connections that the kernel has opened and Node has not accepted, as in etcd. Node accepts one per turn of the event
 * loop. With its own default of 511, the kernel drops connections when many clients reconnect at the same time.
 */
const BACKLOG = 4_096;

/** The reason for a denial may quote the certificate. */
const MAX_REASON_CHARS = 1_024;

/** An address to listen on. It can have a URL with TLS and one without. */
interface Place {
  readonly address: Address;
  readonly urls: readonly string[];
  readonly schemes: Schemes;
  /** The socket also accepts IPv6 if the machine has it. */
  readonly isDualStack: boolean;
}

type Serve = (socket: Socket) => void;

/** Accepts connections on several URLs, with and without TLS. */
export class Listener {
  readonly #options: ListenerOptions;
  readonly #servers: Server[] = [];
  readonly #sockets = new Set<Socket>();
  readonly #idle = new IdleConnections();
  readonly #handshakes: HandshakeQueue;
  readonly #quietLog: QuietLog;
  readonly #gateOptions: TlsGateOptions | undefined;
  readonly #threads: IoThreads | undefined;
  #refused = 0;
  #closed: Promise<unknown> | undefined;

  constructor(options: ListenerOptions) {
    this.#options = options;
    this.#handshakes = new HandshakeQueue(options.env);
    this.#quietLog = new QuietLog(options.env, options.logger);
    this.#gateOptions = gateOptionsOf(options);
    this.#threads = options.threads && new IoThreads(options.threads, options, this.#gateOptions);
  }

  get connectionCount(): number {
    return this.#sockets.size;
  }

  /**
   * `serve` is called for each connection, after its TLS handshake if it has one. Resolves with the addresses of the
   * URLs. Instead of port 0, they have the port that the system has chosen. If it cannot listen on one of the URLs, it
   * stops listening on all, also on those of earlier calls, and rejects.
   */
  async listen(urls: readonly string[], serve: Serve): Promise<readonly Address[]> {
    const start = this.#starter(serve);
    const addresses: Address[] = [];
    try {
      for (const place of placesOf(urls)) addresses.push(...(await this.#open(place, start(place))));
      return addresses;
    } catch (error) {
      this.stopAccepting();
      throw error;
    }
  }

  /** The server behind the listener must call this when a connection has sent its first request. */
  used(socket: Socket): void {
    this.#idle.remove(socket);
  }

  /** The server behind the listener must call this before it closes a connection that is too slow. */
  logLate(socket: Socket, error: string): void {
    const { endpoint } = this.#options;
    this.#quietLog.warn(
      { "remote-addr": remoteOf(socket), error },
      `closed a ${endpoint} connection that was too slow`,
    );
  }

  /** Open connections are not affected. */
  stopAccepting(): void {
    this.#closed ??= Promise.all(this.#servers.map((server) => new Promise((resolve) => server.close(resolve))));
  }

  /** Closes all connections. Resolves when the addresses can be used again. */
  async close(): Promise<void> {
    this.stopAccepting();
    // A server can report its end before its last sockets do.
    await Promise.all([this.#closed, this.closeConnections()]);
    await this.#threads?.close();
  }

  async closeConnections(): Promise<void> {
    const sockets = [...this.#sockets];
    const gone = sockets.map((socket) => new Promise<void>((resolve) => socket.once("close", () => resolve())));
    for (const socket of sockets) socket.destroy();
    await Promise.all(gone);
  }

  async #open(place: Place, start: Serve): Promise<Address[]> {
    const { address, urls, schemes } = place;
    const { endpoint, logger, sharesPorts } = this.#options;
    const server = createServer({ noDelay: true }, start);
    await bind(server, place, sharesPorts === true);
    // Accepting can fail later, when no file descriptor is left. Open connections are not affected.
    server.on("error", ({ message: error }) =>
      logger.error({ urls, error }, `failed to accept a ${endpoint} connection`),
    );
    this.#servers.push(server);
    const actual = actualAddress(address, server);
    return schemes === "both"
      ? [false, true].map((isSecure) => ({ ...actual, isSecure }))
      : [{ ...actual, isSecure: schemes === "tls" }];
  }

  /** Returns a function that gives the handler for the accepted connections of an address. */
  #starter(serve: Serve): (place: Place) => Serve {
    const start: Serve = (socket) => {
      // Node remembers the address of a closed socket only if it was read before.
      void socket.remoteAddress;
      // Node's HTTP server closes connections whose headers or requests take too long.
      socket.on("error", (error: NodeJS.ErrnoException) => {
        if (error.code === "ERR_HTTP_REQUEST_TIMEOUT") this.logLate(socket, "its request did not end");
      });
      serve(socket);
    };
    const gate = this.#gateOptions && new TlsGate(this.#gateOptions, start);
    const entrance = new Entrance(this.#options, this.#handshakes, gate, start);
    return ({ schemes, urls }) => {
      if (schemes !== "plain" && gate === undefined) {
        throw new Error(`cannot listen on ${urls.join()} without a certificate`);
      }
      const isReady = (): boolean => this.#options.isReady?.() !== false;
      return (accepted) => {
        if (!this.#admits(accepted)) return void accepted.destroy();
        const relayed = this.#threads?.adopt(accepted, { schemes, isReady: isReady() }, this.#sockets.size, start);
        this.#track(relayed ?? accepted);
        if (relayed === undefined) entrance.enter(accepted, schemes, isReady);
      };
    };
  }

  #admits(socket: Socket): boolean {
    if (this.#idle.countFrom(socket.remoteAddress) < RUSHED_PER_SOURCE) this.#options.env.rush?.();
    return this.#closed === undefined && this.#makeRoomFor(socket);
  }

  #track(socket: Socket): void {
    const { endpoint, logger } = this.#options;
    // A failed connection concerns only its client.
    socket.on("error", (error) => logger.debug({ error: String(error) }, `${endpoint} connection failed`));
    this.#sockets.add(socket);
    socket.once("close", () => this.#sockets.delete(socket));
    this.#idle.add(socket);
  }

  /**
   * Returns false if too many connections are open, and all of them are in use. A new connection replaces an idle one,
   * because otherwise connections that never send a request could keep out all clients.
   */
  #makeRoomFor(socket: Socket): boolean {
    const source = socket.remoteAddress;
    const { endpoint, maxConnections: limit, maxIdlePerSource = IDLE_PER_SOURCE } = this.#options;
    let replaced: Socket | undefined;
    const hasFile = this.#sockets.size + (this.#threads?.closingCount ?? 0) < limit + CLOSING_ABOVE_LIMIT;
    if (hasFile && this.#idle.countFrom(source) >= maxIdlePerSource) {
      replaced = this.#idle.takeOldest(source);
      const fields = { "remote-addr": sourceOf(socket), limit: maxIdlePerSource };
      this.#quietLog.warn(fields, `closed a ${endpoint} connection: too many of its address send no request`);
    } else if (!hasFile || this.#sockets.size >= limit) {
      if (hasFile) replaced = this.#idle.takeOldest();
      this.#refused++;
      this.#quietLog.warn({ limit, refused: this.#refused }, `refused a ${endpoint} connection: too many are open`);
      if (replaced === undefined) return false;
    }
    if (replaced === undefined) return true;
    replaced.destroy();
    // Its event "close" comes later.
    this.#sockets.delete(replaced);
    return true;
  }
}

function gateOptionsOf(options: ListenerOptions): TlsGateOptions | undefined {
  const { tls, handshakeTimeoutMs, env, logger, auditLog, endpoint } = options;
  const onDenied: TlsGateOptions["onDenied"] = (address, error, serverName) => {
    // The health check has no certificate, and does not ask for access.
    if (serverName === ONLY_IF_READY && error.includes("did not return a certificate")) return;
    auditLog?.write(
      earlyDenial(endpoint === "peer" ? "PeerTLS" : "ClientTLS", address, error.slice(0, MAX_REASON_CHARS)),
    );
  };
  return tls && { ...tls, handshakeTimeoutMs, env, logger, onDenied };
}

/** Two URLs of the same address share a socket if one of them uses TLS and the other does not, as in etcd. */
function placesOf(urls: readonly string[]): readonly Place[] {
  const places: Omit<Place, "isDualStack">[] = [];
  for (const url of urls) {
    const address = parseAddress(url);
    if (address === undefined) throw new Error(`cannot listen on ${url}: it is no URL with an address`);
    const at = places.findIndex((place) => isShared(place, url, address));
    const found = places[at];
    if (found === undefined) places.push({ address, urls: [url], schemes: address.isSecure ? "tls" : "plain" });
    else places[at] = { ...found, urls: [...found.urls, url], schemes: "both" };
  }
  const addresses = places.map(({ address }) => address);
  return places.map((place) => ({ ...place, isDualStack: isDualStack(place.address, addresses) }));
}

/** As in etcd, 0.0.0.0 includes IPv6. It does not if another URL has an IPv6 address with this port, which would be in use. */
function isDualStack(address: Address, all: readonly Address[]): boolean {
  if (address.kind !== "tcp" || address.host !== "0.0.0.0") return false;
  return !all.some((other) => other.kind === "tcp" && other.port === address.port && isIPv6(other.host));
}

function isShared({ address, urls, schemes }: Omit<Place, "isDualStack">, url: string, other: Address): boolean {
  if (schemes === "both" || address.isSecure === other.isSecure) return false;
  if (other.kind === "tcp" && other.port === 0) return false;
  return urls.some((one) => isSamePlace(one, url));
}

async function bind(server: Server, { address, isDualStack }: Place, isShared: boolean): Promise<void> {
  const listen = async (where: object): Promise<void> => {
    await once(server.listen({ ...where, backlog: BACKLOG }), "listening");
  };
  if (address.kind === "unix") {
    await removeStaleSocket(address.path);
    return await listen({ path: address.path });
  }
  const port = { port: address.port, ...(isShared && { reusePort: true }) };
  if (isDualStack) {
    try {
      return await listen({ ...port, host: "::" });
    } catch (error) {
      // Every other error either means that IPv6 is not available, or happens again with IPv4.
      if ((error as NodeJS.ErrnoException).code === "EADDRINUSE") throw error;
    }
  }
  // As in etcd, "localhost" means the IPv4 address.
  await listen({ ...port, host: address.host === "localhost" ? "127.0.0.1" : address.host });
}

function actualAddress(address: Address, server: Server): Address {
  const bound = server.address();
  if (address.kind === "unix" || bound === null || typeof bound === "string") return address;
  return { ...address, host: bound.address, port: bound.port };
}

/** A process that was killed leaves its socket behind, and nobody can listen there until it is removed. */
async function removeStaleSocket(path: string): Promise<void> {
  const isStale = await new Promise<boolean>((resolve) => {
    const socket = connect({ path });
    socket.once("connect", () => {
      socket.destroy();
      resolve(false);
    });
    // For a file that is not a socket, the code is the same, so it must not be removed because of the code alone.
    socket.once("error", (error: NodeJS.ErrnoException) => resolve(error.code === "ECONNREFUSED"));
  });
  if (isStale && (await lstat(path)).isSocket()) await unlink(path);
}
