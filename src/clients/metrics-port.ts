import { type Config, requestTimeoutMs } from "../config/config.ts";
import type { Server } from "../member/server.ts";
import { formatAddress } from "../platform/address.ts";
import { type ClientListener, HANDSHAKE_TIMEOUT_MS, listenClient } from "./client-listener.ts";
import type { ClientPortOptions } from "./client-port.ts";
import { createHttpServer, httpDefaults } from "./http-server.ts";
import { createMetrics } from "./metrics/metrics.ts";
import { movedTo } from "./request-target.ts";
import { createRoutes } from "./routes.ts";
import { Http2Server, http2Defaults } from "./rpc/http2/http2-server.ts";
import type { PlainHandler } from "./rpc/plain-http.ts";

/** Has no /version, as in etcd. */
const SERVED = /^\/(metrics|health|(livez|readyz)(\/\w+)?)(\?|$)/;
const NOWHERE = "/404";
/** As in etcd, these addresses are open to every host name, and web pages cannot read them. */
const ACCESS = { allowedHosts: ["*"], allowedOrigins: [] };

/**
 * Serves metrics and health checks on addresses of their own. They answer from the start on, while the member may still
 * look for a leader. Resolves with undefined if there are no such addresses.
 */
export async function serveMetrics(
  config: Config,
  server: Server,
  { env, logger, tls, observer, processMetrics, maxConnections }: Omit<ClientPortOptions, "stopping">,
): Promise<ClientListener | undefined> {
  const { listenMetricsUrls: urls } = config;
  if (urls.length === 0) return undefined;
  const metrics = createMetrics(server, observer, processMetrics);
  const all = createRoutes(server, {
    env,
    logger,
    observer,
    metrics,
    profilesUntil: undefined,
    requestTimeoutMs: requestTimeoutMs(config),
    cors: ACCESS.allowedOrigins,
  });
  const plain: PlainHandler = (request, gone) =>
    all(SERVED.test(movedTo(request.target) ?? request.target) ? request : { ...request, target: NOWHERE }, gone);
  const rpc = new Http2Server([], {
    ...http2Defaults,
    maxReceiveBytes: 0,
    maxConcurrentStreams: config.maxConcurrentStreams,
    plain,
    env,
    logger,
    observer,
  });
  const http = createHttpServer(plain, httpDefaults, { env, logger }, ACCESS);
  const listener = await listenClient([{ urls, rpc, http }], {
    maxConnections,
    handshakeTimeoutMs: HANDSHAKE_TIMEOUT_MS,
    sharesPorts: config.sharesPorts,
    tls,
    env,
    logger,
  });
  for (const address of listener.addresses.flat()) logger.info({ address: formatAddress(address) }, "serving metrics");
  return listener;
}
