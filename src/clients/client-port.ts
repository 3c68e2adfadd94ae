import type { AnyHandler, RpcServer } from "../api/rpc.ts";
import { type Config, requestTimeoutMs } from "../config/config.ts";
import { minLeaseTtlSeconds } from "../datadir/restored-machine.ts";
import type { Server } from "../member/server.ts";
import { type Address, formatAddress } from "../platform/address.ts";
import type { Env } from "../platform/env.ts";
import type { KeptPorts } from "../platform/kept-ports.ts";
import type { Logger } from "../platform/log.ts";
import type { Observer } from "../platform/observer.ts";
import type { TlsFiles } from "../platform/tls/tls-files.ts";
import { clientServices } from "../services/client-services.ts";
import { logSlowRequests } from "../services/slow-requests.ts";
import { type ClientListener, HANDSHAKE_TIMEOUT_MS, listenClient } from "./client-listener.ts";
import { corsHeaders } from "./http-access.ts";
import { createHttpServer, httpDefaults } from "./http-server.ts";
import { countedHandler } from "./json/counted-handler.ts";
import type { Exchange } from "./json/exchange.ts";
import { Gateway } from "./json/gateway.ts";
import { createMetrics } from "./metrics/metrics.ts";
import type { ReadMetrics } from "./metrics/process-metrics.ts";
import { createRoutes } from "./routes.ts";
import { Http2Server, http2Defaults } from "./rpc/http2/http2-server.ts";
import { acceptWebSockets } from "./websocket-upgrades.ts";

export interface ClientPortOptions {
  readonly env: Env;
  readonly logger: Logger;
  readonly tls: TlsFiles | undefined;
  readonly observer: Observer;
  readonly processMetrics: ReadMetrics;
  readonly maxConnections: number;
  readonly keptPorts?: KeptPorts;
  /** Aborted when the member begins to stop. */
  readonly stopping: AbortSignal;
}

/** A request may be this much longer in JSON than in gRPC. Base64 takes a third more, and short fields take more. */
const JSON_LENGTH_FACTOR = 4;

/** Opens the client port: gRPC and plain HTTP, on the same addresses unless plain HTTP has its own. */
export async function serveClients(
  config: Config,
  server: Server,
  { env, logger, tls, observer, processMetrics, maxConnections, keptPorts, stopping }: ClientPortOptions,
): Promise<ClientListener> {
  const { limits, allowedOrigins: cors } = config;
  const services = clientServices(server, {
    env,
    observer,
    stopping,
    electionMs: config.electionMs,
    maxTxnOps: config.maxTxnOps,
    progressNotifyMs: config.progressNotifyMs,
    minTtlSeconds: minLeaseTtlSeconds(config),
    slowestClient: { bytes: limits.databasePaceBytes, waitMs: limits.databasePaceMs },
  });
  const metrics = createMetrics(server, observer, processMetrics);
  const { slowApplyMs, slowRequestMs } = config;
  const handlers = logSlowRequests(services, {
    env,
    logger,
    observer,
    slowApplyMs,
    slowRequestMs,
    logsAll: config.log.level === "debug",
  });
  const requestMs = requestTimeoutMs(config);
  const plain = createRoutes(server, {
    env,
    logger,
    observer,
    metrics,
    profilesUntil: config.hasProfiles ? stopping : undefined,
    requestTimeoutMs: requestMs,
    cors,
  });
  const maxReceiveBytes = config.maxRequestBytes + limits.grpcOverheadBytes;
  const maxTextBytes = Math.min(JSON_LENGTH_FACTOR * maxReceiveBytes, limits.gatewayHeldBytes);
  const gateway = new Gateway({
    env,
    logger,
    handlers: handlers.map((handler) => countedHandler(handler, observer)),
    server,
    areCertificatesUsers: config.areCertificatesUsers,
    maxReceiveBytes,
    maxTextBytes,
    maxOutsideStrings: maxReceiveBytes,
    maxHeldBytes: limits.gatewayHeldBytes,
  });
  const serveJson = config.isGatewayEnabled
    ? (exchange: Exchange) => gateway.serve(exchange, corsHeaders(cors, exchange.header("origin")))
    : undefined;
  const plainHttp = { plain, ...(serveJson && { serveJson }) };
  const http = createHttpServer(plain, httpDefaults, { env, logger }, config, serveJson);
  if (serveJson !== undefined) {
    acceptWebSockets(http, { access: config, logger, maxMessageBytes: maxTextBytes, serveJson });
  }
  const grpcServer = (methods: readonly AnyHandler[], more: Partial<typeof plainHttp>): RpcServer =>
    new Http2Server(methods, {
      ...http2Defaults,
      maxReceiveBytes,
      maxConcurrentStreams: config.maxConcurrentStreams,
      keepaliveMinTimeMs: config.keepaliveMinTimeMs,
      keepaliveIntervalMs: config.keepaliveIntervalMs,
      keepaliveTimeoutMs: config.keepaliveTimeoutMs,
      ...more,
      env,
      logger,
      observer,
    });
  const { listenClientUrls: urls, listenClientHttpUrls: httpUrls } = config;
  const isSplit = httpUrls.length > 0;
  const listener = await listenClient(
    isSplit
      ? [
          { urls, rpc: grpcServer(handlers, {}) },
          { urls: httpUrls, rpc: grpcServer([], plainHttp), http },
        ]
      : [{ urls, rpc: grpcServer(handlers, plainHttp), http }],
    {
      maxConnections,
      handshakeTimeoutMs: HANDSHAKE_TIMEOUT_MS,
      sharesPorts: config.sharesPorts,
      keptPorts,
      tls,
      env,
      logger,
    },
  );
  logger.info({}, "ready to serve client requests");
  const [clientAddresses = [], httpAddresses = []] = listener.addresses;
  logServing(logger, isSplit ? "grpc" : "grpc+http", clientAddresses);
  logServing(logger, "http", httpAddresses);
  return listener;
}

function logServing(logger: Logger, traffic: string, addresses: readonly Address[]): void {
  for (const address of addresses) {
    logger.info(
      { traffic, address: formatAddress(address) },
      address.isSecure
        ? "serving client traffic securely"
        : "serving client traffic insecurely; this is strongly discouraged!",
    );
  }
}
