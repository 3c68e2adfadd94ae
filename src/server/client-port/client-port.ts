import type { AnyHandler, RpcServer } from "../../api/rpc.ts";
import type { Env } from "../../platform/env.ts";
import type { AuditOutput } from "../../platform/logging/audit-line.ts";
import type { Logger } from "../../platform/logging/log.ts";
import type { MemoryPressure } from "../../platform/memory/pressure.ts";
import type { Observer } from "../../platform/metrics/observer.ts";
import { type Address, formatAddress } from "../../platform/network/address.ts";
import type { TlsFiles } from "../../platform/tls/tls-files.ts";
import { type Config, requestTimeoutMs } from "../config/config.ts";
import { minLeaseTtlSeconds } from "../datadir/start/restored-machine.ts";
import type { Server } from "../member/server.ts";
import { clientServices } from "../services/client-services.ts";
import { Accounting } from "../services/usage/accounting.ts";
import { logSlowRequests } from "../services/usage/slow-requests.ts";
import { balancedIn } from "./balanced-clients.ts";
import type { ClientAddresses, ClientListener } from "./client-listener.ts";
import { corsHeaders } from "./http-access.ts";
import { createHttpServer, httpDefaults } from "./http-server.ts";
import { countedHandler } from "./json/counted-handler.ts";
import type { Exchange } from "./json/exchange.ts";
import { Gateway } from "./json/gateway.ts";
import { createMetrics } from "./metrics/metrics.ts";
import type { ReadMetrics } from "./metrics/process-metrics.ts";
import { originCheck } from "./origin-check.ts";
import { meansReady, placeholderRoutes, placeholderServices } from "./placeholder.ts";
import { createRoutes, type OwnState, withState } from "./routes.ts";
import { Http2Server, http2Defaults } from "./rpc/http2/http2-server.ts";
import type { PlainHandler } from "./rpc/plain-http.ts";
import { StreamShare } from "./rpc/stream-share.ts";
import { UnreadResponses } from "./unread-responses.ts";
import { acceptWebSockets } from "./websocket-upgrades.ts";

export interface ClientPortOptions extends OwnState {
  readonly env: Env;
  readonly logger: Logger;
  readonly auditLog?: AuditOutput | undefined;
  readonly tls: TlsFiles | undefined;
  readonly observer: Observer;
  readonly pressure: MemoryPressure;
  readonly processMetrics: ReadMetrics;
  readonly holdNext?: (host: string) => void;
}

interface Stage {
  readonly isStarting: () => boolean;
  /** Aborted when the member begins to stop. */
  readonly stopping: AbortSignal;
}

/** A request may be this much longer in JSON than in gRPC. Base64 takes a third more, and short fields take more. */
const JSON_LENGTH_FACTOR = 4;

/** Creates the servers of the client port for one incarnation of the member. */
export function clientServers(
  config: Config,
  server: Server,
  { stopping, isStarting }: Stage,
  options: ClientPortOptions,
): ClientAddresses[] {
  const { env, logger, state, observer, processMetrics } = options;
  const { limits, allowedOrigins: cors } = config;
  const requestMs = requestTimeoutMs(config);
  const accounting = new Accounting(server, env, stopping);
  const services = clientServices(server, {
    accounting,
    isStarting,
    env,
    observer,
    stopping,
    heartbeatMs: config.heartbeatMs,
    electionMs: config.electionMs,
    requestTimeoutMs: requestMs,
    maxTxnOps: config.maxTxnOps,
    progressNotifyMs: config.progressNotifyMs,
    minTtlSeconds: minLeaseTtlSeconds(config),
    shares: limits,
    pressure: options.pressure,
    slowestClient: { bytes: limits.databasePaceBytes, waitMs: limits.databasePaceMs },
  });
  const metrics = createMetrics(server, state, observer, processMetrics);
  const { slowApplyMs, slowRequestMs } = config;
  const handlers = logSlowRequests(services, {
    accounting,
    env,
    logger,
    observer,
    slowApplyMs,
    slowRequestMs,
    logsAll: config.log.level === "debug",
  });
  const routes = createRoutes(server, {
    env,
    logger,
    observer,
    metrics,
    profilesUntil: config.hasProfiles ? stopping : undefined,
    requestTimeoutMs: requestMs,
    cors,
    publicFlags: config.publicFlags,
  });
  const starting = placeholderRoutes(state);
  const plain: PlainHandler = (request, gone) =>
    (isStarting() && meansReady(request.target) ? starting : routes)(request, gone);
  return serversOf(config, handlers, plain, options, server);
}

/** Creates the servers of the client port for the time in which the member has no state to answer from. */
export function placeholderClientServers(config: Config, options: ClientPortOptions): ClientAddresses[] {
  return serversOf(config, placeholderServices(options.state), placeholderRoutes(options.state), options);
}

/** gRPC and plain HTTP have the same addresses, unless plain HTTP has its own. */
function serversOf(
  config: Config,
  handlers: readonly AnyHandler[],
  routes: PlainHandler,
  { env, logger, state, describe, observer, pressure, holdNext, auditLog }: ClientPortOptions,
  server?: Server,
): ClientAddresses[] {
  const { limits, allowedOrigins: cors } = config;
  const maxReceiveBytes = config.maxRequestBytes + limits.grpcOverheadBytes;
  const maxTextBytes = Math.min(JSON_LENGTH_FACTOR * maxReceiveBytes, limits.gatewayHeldBytes);
  // Responses wait at half of the limit at which they fail.
  const unread = new UnreadResponses(env, logger, () => pressure.allowed(limits.memberQueueBytes / 2));
  const streamShare = new StreamShare(limits.memberStreams);
  const gateway = new Gateway({
    streamShare,
    auditLog,
    unread,
    env,
    logger,
    handlers: handlers.map((handler) => countedHandler(handler, observer)),
    server,
    areCertificatesUsers: config.areCertificatesUsers,
    maxReceiveBytes,
    maxTextBytes,
    maxOutsideStrings: maxReceiveBytes,
    txnOperations: limits.txnOperations,
    maxHeldBytes: limits.gatewayHeldBytes,
  });
  const serveJson = config.isGatewayEnabled
    ? (exchange: Exchange) => gateway.serve(exchange, corsHeaders(cors, exchange.header("origin")))
    : undefined;
  const plain = withState(routes, { state, describe }, server);
  const plainHttp = { plain, ...(serveJson && { serveJson }) };
  const refusesOrigin = originCheck(config, { env, logger, auditLog });
  const access = { allowedHosts: config.allowedHosts, refusesOrigin };
  const http = createHttpServer(plain, httpDefaults, { env, logger, auditLog }, access, serveJson);
  if (serveJson !== undefined) {
    acceptWebSockets(http, { access, logger, maxMessageBytes: maxTextBytes, serveJson });
  }
  const grpcServer = (methods: readonly AnyHandler[], more: Partial<typeof plainHttp>): RpcServer =>
    new Http2Server(methods, {
      ...http2Defaults,
      limits: {
        ...http2Defaults.limits,
        connectionReceivingBytes: limits.connectionReceivingBytes,
        memberReceivingBytes: limits.memberReceivingBytes,
      },
      txnOperations: limits.txnOperations,
      connectionQueueBytes: limits.connectionQueueBytes,
      memberQueueBytes: limits.memberQueueBytes,
      maxReceiveBytes,
      maxConcurrentStreams: config.maxConcurrentStreams,
      keepaliveMinTimeMs: config.keepaliveMinTimeMs,
      keepaliveIntervalMs: config.keepaliveIntervalMs,
      keepaliveTimeoutMs: config.keepaliveTimeoutMs,
      ...more,
      refusesOrigin,
      pressure,
      unread,
      streamShare,
      holdNext,
      isBalanced: server && ((...connection) => balancedIn(server)(...connection)),
      env,
      logger,
      observer,
    });
  const { listenClientUrls: urls, listenClientHttpUrls: httpUrls } = config;
  if (httpUrls.length === 0) return [{ urls, rpc: grpcServer(handlers, plainHttp), http }];
  return [
    { urls, rpc: grpcServer(handlers, {}) },
    { urls: httpUrls, rpc: grpcServer([], plainHttp), http },
  ];
}

export function logReady(logger: Logger, listener: ClientListener): void {
  logger.info({}, "ready to serve client requests");
  const [clientAddresses = [], httpAddresses = []] = listener.addresses;
  logServing(logger, httpAddresses.length > 0 ? "grpc" : "grpc+http", clientAddresses);
  logServing(logger, "http", httpAddresses);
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
