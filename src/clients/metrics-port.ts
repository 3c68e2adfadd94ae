import { type Config, requestTimeoutMs } from "../config/config.ts";
import type { Server } from "../member/server.ts";
import { formatAddress } from "../platform/address.ts";
import { type ClientListener, HANDSHAKE_TIMEOUT_MS, listenClient } from "./client-listener.ts";
import type { ClientPortOptions } from "./client-port.ts";
import { createHttpServer, httpDefaults } from "./http-server.ts";
import { createMetrics } from "./metrics/metrics.ts";
import { movedTo, splitTarget } from "./request-target.ts";
import { createRoutes } from "./routes.ts";
import { Http2Server, http2Defaults } from "./rpc/http2/http2-server.ts";
import { type PlainHandler, textAnswer } from "./rpc/plain-http.ts";

/** Has no /version, as in etcd. */
const SERVED = /^\/(metrics|health|(livez|readyz)(\/\w+)?)(\?|$)/;
const NOWHERE = "/404";
/** As in etcd, these addresses are open to every host name, and web pages cannot read them. */
const ACCESS = { allowedHosts: ["*"], allowedOrigins: [] };
const HEALING = "the member is healing";

type Options = Omit<ClientPortOptions, "stopping">;

/**
 * Serves metrics and health checks on addresses of their own. They answer from the start on, while the member may still
 * look for a leader. Resolves with undefined if there are no such addresses.
 */
export async function serveMetrics(
  config: Config,
  server: Server,
  options: Options,
): Promise<ClientListener | undefined> {
  if (config.listenMetricsUrls.length === 0) return undefined;
  const { env, logger, observer, processMetrics } = options;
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
  return await listen(config, plain, options);
}

/**
 * Answers on the same addresses for a member that heals. It is alive, so that no probe ends it. It has no metrics, because
 * alert rules must count it as down.
 */
export async function serveHealing(config: Config, options: Options): Promise<ClientListener | undefined> {
  if (config.listenMetricsUrls.length === 0) return undefined;
  const plain: PlainHandler = async ({ target }) => {
    const [path] = splitTarget(target);
    if (!SERVED.test(path)) return textAnswer(404, "404 page not found\n");
    if (path.startsWith("/livez")) return textAnswer(200, "ok\n");
    if (path === "/health") return textAnswer(503, `${JSON.stringify({ health: "false", reason: HEALING })}\n`);
    return textAnswer(503, `${HEALING}\n`);
  };
  return await listen(config, plain, options);
}

async function listen(
  config: Config,
  plain: PlainHandler,
  { env, logger, tls, observer, maxConnections }: Options,
): Promise<ClientListener> {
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
  const listener = await listenClient([{ urls: config.listenMetricsUrls, rpc, http }], {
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
