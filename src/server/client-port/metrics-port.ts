import { type Config, requestTimeoutMs } from "../config/config.ts";
import type { Server } from "../member/server.ts";
import type { ClientAddresses } from "./client-listener.ts";
import type { ClientPortOptions } from "./client-port.ts";
import { createHttpServer, httpDefaults } from "./http-server.ts";
import { createMetrics } from "./metrics/metrics.ts";
import { originCheck } from "./origin-check.ts";
import { meansReady, placeholderRoutes, withoutKeepAlive } from "./placeholder.ts";
import { movedTo } from "./request-target.ts";
import { createRoutes, withState } from "./routes.ts";
import { Http2Server, http2Defaults } from "./rpc/http2/http2-server.ts";
import { type PlainHandler, textAnswer } from "./rpc/plain-http.ts";

/** Has no /version, as in etcd. */
const SERVED = /^\/(metrics|health|(livez|readyz)(\/\w+)?)(\?|$)/;
const NOWHERE = "/404";

/**
 * Serves metrics and health checks on addresses of their own, if there are any. They need no leader. `isReady` tells whether
 * the client port serves new clients.
 */
export function metricsServers(
  config: Config,
  server: Server,
  isReady: () => boolean,
  options: ClientPortOptions,
): ClientAddresses[] {
  if (config.listenMetricsUrls.length === 0) return [];
  const { env, logger, state, observer, processMetrics } = options;
  const metrics = createMetrics(server, state, observer, processMetrics);
  const all = createRoutes(server, {
    env,
    logger,
    observer,
    metrics,
    profilesUntil: undefined,
    requestTimeoutMs: requestTimeoutMs(config),
    // As in etcd, web pages cannot read these addresses.
    cors: [],
    publicFlags: [],
  });
  const plain: PlainHandler = async (request, gone) => {
    if (!SERVED.test(movedTo(request.target) ?? request.target))
      return await all({ ...request, target: NOWHERE }, gone);
    // A failed check tells more than the reason.
    const answer = await all(request, gone);
    const isPremature = answer.status === 200 && meansReady(request.target) && !isReady();
    return isPremature ? await placeholderRoutes(state)(request, gone) : answer;
  };
  return serversOf(config, plain, options, server);
}

/** Answers on the same addresses between the incarnations of the member. */
export function placeholderMetricsServers(config: Config, options: ClientPortOptions): ClientAddresses[] {
  if (config.listenMetricsUrls.length === 0) return [];
  const placeholder = placeholderRoutes(options.state);
  const plain: PlainHandler = async (request, gone) =>
    SERVED.test(request.target) ? await placeholder(request, gone) : textAnswer(404, "404 page not found\n");
  return withoutKeepAlive(serversOf(config, plain, options));
}

function serversOf(
  config: Config,
  routes: PlainHandler,
  { env, logger, state, observer, auditLog }: ClientPortOptions,
  server?: Server,
): ClientAddresses[] {
  const plain = withState(routes, { state }, server);
  const refusesOrigin = originCheck(config, { env, logger, auditLog });
  const rpc = new Http2Server([], {
    ...http2Defaults,
    maxReceiveBytes: 0,
    maxConcurrentStreams: config.maxConcurrentStreams,
    plain,
    refusesOrigin,
    env,
    logger,
    observer,
  });
  // As in etcd, these addresses are open to every host name.
  const http = createHttpServer(plain, httpDefaults, { env, logger }, { allowedHosts: ["*"], refusesOrigin });
  return [{ urls: config.listenMetricsUrls, rpc, http }];
}
