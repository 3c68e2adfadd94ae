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
import { IdleConnections } from "./idle-connections.ts";
import { peek } from "./peek.ts";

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

/**
 * Connections that the kernel has opened and Node has not accepted, as in etcd. Node accepts one per turn of the event
 * loop. With its own default of 511, the kernel drops connections when many clients reconnect at the same time.
 */
const BACKLOG = 4_096;

/** Lets a health check without a client certificate find out whether the member is ready. */
export const ONLY_IF_READY = "ready.quorate.invalid";

/** The reason for a denial may quote the certificate. */
const MAX_REASON_CHARS = 1_024;

/** The first byte of a TLS connection. No request of HTTP begins with it. */
const TLS_HANDSHAKE = 0x16;
/** The record header of TLS, which ends with the length of the record. */
const RECORD_HEAD_BYTES = 5;
/** More than the first message of any usual client. */
const LONGEST_HELLO_BYTES = 4_096;

/** An address to listen on. It can have a URL with TLS and one without. */
interface Place {
  readonly address: Address;
  readonly urls: readonly string[];
  readonly schemes: "plain" | "tls" | "both";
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
  #refused = 0;
  #closed: Promise<unknown> | undefined;

  constructor(options: ListenerOptions) {
    this.#options = options;
    this.#handshakes = new HandshakeQueue(options.env);
    this.#quietLog = new QuietLog(options.env, options.logger);
  }

  get connectionCount(): number {
    return this.#sockets.size;
  }

  get waitingHandshakes(): number {
    return this.#handshakes.length;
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
    const server = createServer({ noDelay: true }, (socket) => this.#accept(socket, start));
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
    const { tls, handshakeTimeoutMs, env, logger, auditLog, endpoint } = this.#options;
    const start: Serve = (socket) => {
      // Node remembers the address of a closed socket only if it was read before.
      void socket.remoteAddress;
      // Node's HTTP server closes connections whose headers or requests take too long.
      socket.on("error", (error: NodeJS.ErrnoException) => {
        if (error.code === "ERR_HTTP_REQUEST_TIMEOUT") this.logLate(socket, "its request did not end");
      });
      serve(socket);
    };
    const onDenied: TlsGateOptions["onDenied"] = (address, error, serverName) => {
      // The health check has no certificate, and does not ask for access.
      if (serverName === ONLY_IF_READY && error.includes("did not return a certificate")) return;
      auditLog?.write(
        earlyDenial(endpoint === "peer" ? "PeerTLS" : "ClientTLS", address, error.slice(0, MAX_REASON_CHARS)),
      );
    };
    const gate = tls && new TlsGate({ ...tls, handshakeTimeoutMs, env, logger, onDenied }, start);
    return ({ schemes, urls }) => {
      if (schemes === "plain") return start;
      if (gate === undefined) throw new Error(`cannot listen on ${urls.join()} without a certificate`);
      return this.#secured(schemes, start, gate);
    };
  }

  #secured(schemes: Place["schemes"], serve: Serve, gate: TlsGate): Serve {
    const { env, handshakeTimeoutMs: timeoutMs, isReady } = this.#options;
    return (socket) => {
      const late = (): void => gate.timedOut(socket);
      peek(socket, { env, timeoutMs, late, decide: protocolOf }, (protocol) => {
        if (protocol === "other" && schemes === "both") serve(socket);
        else if (protocol === "check" && isReady?.() === false) socket.destroy();
        else this.#handshakes.add(socket, () => gate.accept(socket));
      });
    };
  }

  #accept(socket: Socket, start: Serve): void {
    const { endpoint, env, logger } = this.#options;
    if (this.#idle.countFrom(socket.remoteAddress) < RUSHED_PER_SOURCE) env.rush?.();
    // A failed connection concerns only its client.
    socket.on("error", (error) => logger.debug({ error: String(error) }, `${endpoint} connection failed`));
    if (this.#closed !== undefined || !this.#makeRoomFor(socket)) {
      socket.destroy();
      return;
    }
    this.#sockets.add(socket);
    socket.once("close", () => this.#sockets.delete(socket));
    this.#idle.add(socket);
    start(socket);
  }

  /**
   * Returns false if too many connections are open, and all of them are in use. A new connection replaces an idle one,
   * because otherwise connections that never send a request could keep out all clients.
   */
  #makeRoomFor(socket: Socket): boolean {
    const source = socket.remoteAddress;
    const { endpoint, maxConnections: limit, maxIdlePerSource = IDLE_PER_SOURCE } = this.#options;
    let replaced: Socket | undefined;
    if (this.#idle.countFrom(source) >= maxIdlePerSource) {
      replaced = this.#idle.takeOldest(source);
      const fields = { "remote-addr": sourceOf(socket), limit: maxIdlePerSource };
      this.#quietLog.warn(fields, `closed a ${endpoint} connection: too many of its address send no request`);
    } else if (this.#sockets.size >= limit) {
      replaced = this.#idle.takeOldest();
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

/** Returns undefined until the first message of TLS is complete. Until then, a connection needs no memory for TLS. */
function protocolOf(seen: Buffer): "tls" | "check" | "other" | undefined {
  if (seen[0] !== TLS_HANDSHAKE) return "other";
  if (seen.length < RECORD_HEAD_BYTES) return undefined;
  const length = Math.min(RECORD_HEAD_BYTES + seen.readUInt16BE(3), LONGEST_HELLO_BYTES);
  if (seen.length < length) return undefined;
  return seen.includes(ONLY_IF_READY) ? "check" : "tls";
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
