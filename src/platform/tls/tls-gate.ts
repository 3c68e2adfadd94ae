import { Socket } from "node:net";
import { createServer, type Server, type TLSSocket } from "node:tls";
import type { Env } from "../env.ts";
import type { Logger } from "../logging/log.ts";
import { QuietLog } from "../logging/quiet-log.ts";
import { remoteOf, sourceOf } from "../network/address.ts";
import type { ShownCertificate } from "./shown-certificate.ts";
import { type HostLookup, sourceRefusal } from "./source-check.ts";
import type { TlsFiles, TlsMaterial } from "./tls-files.ts";
import { judgeCertificate, NOT_JUDGED, takeCertificate } from "./verdict.ts";

export interface TlsGateOptions {
  readonly files: TlsFiles;
  /** The protocols for ALPN, the preferred one first. A client that offers only others is refused. */
  readonly protocols?: readonly string[];
  readonly handshakeTimeoutMs: number;
  /** Needed if the configuration checks from where a certificate is shown. */
  readonly hosts?: HostLookup;
  readonly env: Env;
  readonly logger: Logger;
  /** The other side has shown no certificate, or one that is not allowed. */
  readonly onDenied?: (address: string, error: string, serverName: TLSSocket["servername"]) => void;
}

/** Enough to see the reasons of all clients, and at most 30 MB of log a day. */
const LOGGED_REFUSALS = { burst: 100, perSecond: 1 };

/** An error of OpenSSL. `reason` is shorter than the message, which also contains the file and line in OpenSSL. */
type TlsError = Error & { readonly code?: string; readonly reason?: string };

const commonNames = new WeakMap<Socket, string>();

/**
 * The common name in the certificate that a gate has accepted, also after the socket has closed. "" if it has none: it belongs
 * to a user without a name, whom nothing is permitted. Undefined without a verified certificate.
 */
export function commonNameOf(socket: Socket): string | undefined {
  return commonNames.get(socket);
}

/**
 * Performs the TLS handshake of accepted connections. `secured` is called with the TLS socket after a successful
 * handshake, if the certificate of the other side is allowed. Otherwise the connection is closed, also if the handshake
 * takes too long. The log says why.
 */
export class TlsGate {
  readonly #options: TlsGateOptions;
  readonly #secured: (socket: TLSSocket) => void;
  readonly #server: Server;
  readonly #quietLog: QuietLog;
  #material: TlsMaterial;

  constructor(options: TlsGateOptions, secured: (socket: TLSSocket) => void) {
    const { files, protocols, handshakeTimeoutMs } = options;
    const { clientCertRequired } = files.config;
    this.#options = options;
    this.#secured = secured;
    this.#quietLog = new QuietLog(options.env, options.logger, LOGGED_REFUSALS);
    this.#material = files.current();
    this.#server = createServer(
      {
        ...this.#material.server.options,
        ...(protocols && { ALPNProtocols: [...protocols] }),
        requestCert: clientCertRequired,
        rejectUnauthorized: clientCertRequired,
        handshakeTimeout: handshakeTimeoutMs,
      },
      (socket) => this.#check(socket),
    );
    this.#use(this.#material);
    if (clientCertRequired) {
      // No other event passes the TLS socket before Node decides about the certificate. The keys are not used.
      this.#server.on("keylog", (_, socket) => judgeCertificate(socket, this.#material.server, "clientAuth"));
    }
    this.#server.on("tlsClientError", (error: TlsError, socket) => {
      this.#failed(socket, error);
      socket.destroy();
    });
  }

  accept(connection: Socket): void {
    // Node remembers the address of a closed socket only if it was read before. addressOf needs it.
    void connection.remoteAddress;
    const current = this.#options.files.current();
    if (current !== this.#material) this.#use(current);
    this.#server.emit("connection", connection);
  }

  /** Logs that a client did not begin the handshake in time. */
  timedOut(connection: Socket): void {
    this.#log(connection, "", { error: "TLS handshake timeout" });
  }

  #use(material: TlsMaterial): void {
    this.#material = material;
    this.#server.setSecureContext(material.server.options);
    // Node ignores `allowPartialTrustChain` in the options of a server. This replaces the context that Node has made
    // from them. Without this property, Node would only refuse more certificates.
    Reflect.set(this.#server, "_sharedCreds", material.server.secureContext);
  }

  #check(socket: TLSSocket): void {
    const { files, hosts, logger } = this.#options;
    const { config } = files;
    // A failed connection concerns only its client.
    socket.on("error", (error) => logger.debug({ error: String(error) }, `${config.endpoint} connection failed`));
    const certificate = takeCertificate(socket);
    const refusal = certificate?.refusal(this.#material.server.isRevoked, config);
    if (!config.clientCertRequired) this.#secured(socket);
    else if (certificate === undefined) this.#refuse(socket, undefined, NOT_JUDGED);
    else if (refusal !== undefined) this.#refuse(socket, certificate, refusal);
    else if (config.checksSource && hosts !== undefined) void this.#checkSource(socket, certificate, hosts);
    else this.#admit(socket, certificate);
  }

  #admit(socket: TLSSocket, certificate: ShownCertificate): void {
    const { env, files } = this.#options;
    const { commonName } = certificate;
    commonNames.set(socket, commonName);
    // A peer reports its own certificate.
    if (files.config.endpoint === "client") {
      const closed = files.clients.connected(certificate, commonName, socket.remoteAddress ?? "", env.wallClock());
      // The servers need the usual number of listeners for themselves.
      socket.setMaxListeners(socket.getMaxListeners() + 1);
      socket.once("close", () => closed(env.wallClock()));
    }
    this.#secured(socket);
  }

  async #checkSource(socket: TLSSocket, certificate: ShownCertificate, hosts: HostLookup): Promise<void> {
    const { env, files, handshakeTimeoutMs } = this.#options;
    const timer = env.setTimer(
      () => this.#refuse(socket, certificate, "looking up its host names took too long"),
      handshakeTimeoutMs,
    );
    const refusal = await sourceRefusal(certificate, sourceOf(socket), hosts, files.config);
    timer.cancel();
    if (socket.destroyed) return;
    if (refusal === undefined) this.#admit(socket, certificate);
    else this.#refuse(socket, certificate, refusal);
  }

  #refuse(socket: TLSSocket, shown: ShownCertificate | undefined, error: string): void {
    this.#log(socket, socket.servername, { "ip-addresses": shown?.addresses, "dns-names": shown?.hostnames, error });
    this.#options.onDenied?.(addressOf(socket), error, socket.servername);
    socket.destroy();
  }

  #failed(socket: TLSSocket, error: TlsError): void {
    const { authorizationError } = socket;
    if (authorizationError) {
      this.#refuse(socket, undefined, `the client's certificate is refused: ${authorizationError}`);
    } else if (error.code === "ERR_SSL_PEER_DID_NOT_RETURN_A_CERTIFICATE") {
      this.#refuse(socket, undefined, error.reason ?? error.message);
    } else if (error.code === "ECONNRESET" || error.code === "EPIPE") {
      // The client closed the connection, as port scans and TCP health checks do.
      const { files, logger } = this.#options;
      const fields = { "remote-addr": addressOf(socket), error: error.message };
      logger.debug(fields, `${files.config.endpoint} connection ended during its TLS handshake`);
    } else {
      this.#log(socket, socket.servername, { error: error.reason ?? error.message });
    }
  }

  /** `name` is the name of this server according to the client. Node has false instead of no name. */
  #log(socket: Socket, name: string | false | null, reason: object): void {
    const fields = { "remote-addr": addressOf(socket), "server-name": name || "", ...reason };
    this.#quietLog.warn(fields, `rejected connection on ${this.#options.files.config.endpoint} endpoint`);
  }
}

/**
 * Returns the address of the client. Node destroys the TLS socket before it reports the error, and then the socket has
 * no address. The accepted socket below it still has the address. Node has no documented way to get that socket. If
 * `_parent` does not exist, the log has no address.
 */
function addressOf(socket: Socket): string {
  const below: unknown = Reflect.get(socket, "_parent");
  return remoteOf(below instanceof Socket ? below : socket);
}
