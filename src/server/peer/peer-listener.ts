import { reverse } from "node:dns/promises";
import * as http from "node:http";
import type { AuditOutput } from "../../platform/logging/audit-line.ts";
import { Listener } from "../../platform/network/listener.ts";
import type { HostLookup } from "../../platform/tls/source-check.ts";
import type { TlsFiles } from "../../platform/tls/tls-files.ts";
import { DEFAULT_PEER_LIMITS, type PeerLimits } from "./limits.ts";
import { NameLookup } from "./name-lookup.ts";
import { type PeerRouter, RequestRouter, type RouterOptions, STREAM_PREFIX } from "./peer-router.ts";
import { isProcessPath } from "./timeline-claim.ts";
import type { PeerHttpHandler } from "./transport.ts";

export interface PeerListenerOptions extends Pick<RouterOptions, "env" | "logger"> {
  readonly listenUrls: readonly string[];
  /** Replaces `listenUrls` until `expectPeers` is called. */
  readonly loneUrl?: string | undefined;
  /** Other processes may listen on the same ports. */
  readonly sharesPorts?: boolean;
  /** Needed for URLs that use TLS. */
  readonly tls?: TlsFiles | undefined;
  readonly auditLog?: AuditOutput | undefined;
  readonly limits?: Partial<PeerLimits>;
}

/** Peers wait 5 s for the answer to a stream's request. */
const REFUSAL_DELAY_MS = 4_000;
/** Each peer dials two streams. */
const MAX_DELAYED = 64;

/** The peer port of a process. It stays open while transports come and go. */
export class PeerListener {
  /** Answers while no transport is attached, and always at the paths of the process. */
  handle: PeerHttpHandler = async () => ({ status: 503, body: "the member is starting\n" });
  readonly options: PeerListenerOptions & { readonly limits: PeerLimits };
  readonly names: NameLookup;
  readonly #delayed = new Set<() => void>();
  #open: { readonly listener: Listener; readonly server: http.Server } | undefined;
  #attached: PeerRouter | undefined;
  #loneUrl: string | undefined;
  #reopening: Promise<void> | undefined;

  constructor(options: PeerListenerOptions) {
    this.options = { ...options, limits: { ...DEFAULT_PEER_LIMITS, ...options.limits } };
    this.names = new NameLookup(options.env);
    this.#loneUrl = options.loneUrl;
  }

  /** Does nothing if it is open. No port is open if it rejects. */
  async open(): Promise<void> {
    await this.#reopening;
    if (this.#open === undefined) await this.#listen();
  }

  /** Moves an open port from `loneUrl` to `listenUrls`. */
  expectPeers(): void {
    if (this.#loneUrl === undefined) return;
    this.#loneUrl = undefined;
    const { logger, listenUrls: urls } = this.options;
    this.#reopening = this.#closePort()
      .then(() => this.#listen())
      .then(
        () => logger.info({ urls }, "opened the peer port to the network, because the cluster has other members"),
        (error: unknown) => {
          const advice = "free the port or set --listen-peer-urls, and restart this member";
          logger.error({ urls, error: String(error), advice }, "could not open the peer port for the other members");
        },
      );
  }

  async #listen(): Promise<void> {
    const { limits, listenUrls, tls, ...rest } = this.options;
    const own = new RequestRouter(this.options, (...request) => this.handle(...request));
    const server = http.createServer({
      headersTimeout: limits.headerTimeoutMs,
      // Bodies have their own timeouts. That of a snapshot has no limit on the total time.
      requestTimeout: 0,
      keepAliveTimeout: limits.idleTimeoutMs,
      connectionsCheckingInterval: Math.ceil(limits.headerTimeoutMs / 4),
    });
    const listener = new Listener({
      ...rest,
      endpoint: "peer",
      maxConnections: limits.connections,
      handshakeTimeoutMs: limits.headerTimeoutMs,
      ...(tls?.config.files.cert && { tls: { files: tls, hosts: hostLookup(this.names) } }),
    });
    server.on("request", (request, response) => {
      listener.used(request.socket);
      const router = isProcessPath(request.url) ? own : (this.#attached ?? own);
      const isRefusedStream = request.url?.startsWith(STREAM_PREFIX) && (this.#attached?.refusesStreams ?? true);
      if (isRefusedStream && this.#delayed.size < MAX_DELAYED)
        this.#delay(() => request.destroyed || router.route(request, response));
      else router.route(request, response);
    });
    // Node checks the timeouts only after this event, and this server never listens itself.
    server.emit("listening");
    const urls = this.#loneUrl === undefined ? listenUrls : [this.#loneUrl];
    await listener
      .listen(urls, (socket) => server.emit("connection", socket))
      .catch((error: unknown) => {
        server.close();
        throw error;
      });
    this.#open = { listener, server };
  }

  /** Peers dial a refused stream ten times a second. That many TLS handshakes would slow down the start on a busy machine. */
  #delay(refuse: () => void): void {
    const end = (): void => {
      timer.cancel();
      this.#delayed.delete(end);
      refuse();
    };
    const timer = this.options.env.setTimer(end, REFUSAL_DELAY_MS);
    this.#delayed.add(end);
  }

  /** Returns the function that detaches the router. That closes all connections, because they may have its streams. */
  attach(router: PeerRouter): () => Promise<void> {
    this.#attached = router;
    for (const end of this.#delayed) end();
    return async () => {
      if (this.#attached !== router) return;
      for (const end of this.#delayed) end();
      this.#attached = undefined;
      await this.#open?.listener.closeConnections();
    };
  }

  async close(): Promise<void> {
    await this.#reopening;
    await this.#closePort();
  }

  async #closePort(): Promise<void> {
    this.#open?.server.close();
    await this.#open?.listener.close();
    for (const end of this.#delayed) end();
  }
}

function hostLookup(names: NameLookup): HostLookup {
  return {
    addressesOf: (name) => names.addressesOf(name),
    // The address has no name, or DNS is not available. The certificate is refused in both cases.
    namesOf: (address) => reverse(address).catch(() => []),
  };
}
