import { createServer, type IncomingMessage, type Server, type ServerResponse } from "node:http";
import type { Env } from "../../platform/env.ts";
import { type AuditOutput, earlyDenial } from "../../platform/logging/audit-line.ts";
import type { Logger } from "../../platform/logging/log.ts";
import { QuietLog } from "../../platform/logging/quiet-log.ts";
import { remoteOf } from "../../platform/network/address.ts";
import { failureFields } from "./failure-fields.ts";
import { type HttpAccess, refusalOf, refusedHost } from "./http-access.ts";
import type { Exchange } from "./json/exchange.ts";
import { isGatewayPath } from "./json/gateway-routes.ts";
import { Http1Exchange } from "./json/http1-exchange.ts";
import { oneAtATime } from "./one-at-a-time.ts";
import { FOREIGN_ORIGIN } from "./origin-check.ts";
import { originFormOf } from "./request-target.ts";
import { acceptsGzip, answerPlain, type PlainHandler, textAnswer } from "./rpc/plain-http.ts";

export const httpDefaults = {
  /** The time limits for the head of a request and for a complete request. */
  headTimeoutMs: 10_000,
  requestTimeoutMs: 60_000,
  /**
   * A request fails if the server closes its connection at the same moment. So this is longer than clients keep unused
   * connections: Go 90 s, and others some minutes. etcd never closes them.
   */
  idleTimeoutMs: 3_600_000,
  maxHeadBytes: 16 << 10,
  /** The number of requests of one connection that may wait for the previous one. */
  maxPipelined: 16,
  /** How often Node checks `headTimeoutMs` and `requestTimeoutMs`. */
  checkIntervalMs: 2_000,
};

/** As in Go's HTTP server. */
const MAX_IGNORED_BYTES = 256 << 10;

/** Creates an HTTP/1 server without a listener. Connections are passed to it with `emit("connection", socket)`. */
export function createHttpServer(
  handle: PlainHandler,
  limits: typeof httpDefaults,
  {
    env,
    logger,
    auditLog,
  }: { readonly env: Env; readonly logger: Logger; readonly auditLog?: AuditOutput | undefined },
  access: HttpAccess,
  serveJson?: (exchange: Exchange) => Promise<void>,
): Server {
  const quietLog = new QuietLog(env, logger);
  const server = createServer(
    {
      headersTimeout: limits.headTimeoutMs,
      requestTimeout: limits.requestTimeoutMs,
      keepAliveTimeout: limits.idleTimeoutMs,
      maxHeaderSize: limits.maxHeadBytes,
      connectionsCheckingInterval: limits.checkIntervalMs,
    },
    oneAtATime(limits.maxPipelined, (request, response) => {
      request.url = originFormOf(request.url ?? "/");
      const host = refusedHost(request, access);
      if (host !== undefined) {
        quietLog.warn({ host }, "rejecting HTTP request to prevent DNS rebinding attacks");
        auditLog?.write(earlyDenial("HTTP", remoteOf(request.socket), "--host-whitelist does not have the host name"));
        void serve(async () => textAnswer(421, refusalOf(host)), request, response, logger);
      } else if (access.refusesOrigin(request.headers.origin, remoteOf(request.socket))) {
        void serve(async () => FOREIGN_ORIGIN, request, response, logger);
      } else if (serveJson === undefined || !isForGateway(request)) void serve(handle, request, response, logger);
      else {
        const exchange = new Http1Exchange(request, response);
        serveJson(exchange).catch((error: unknown) => {
          logger.debug({ url: request.url, error: String(error) }, "a JSON response failed");
          response.destroy();
        });
      }
    }),
  );
  // Node checks the timeouts only after this event, and this server never listens itself.
  server.emit("listening");
  return server;
}

async function serve(
  handle: PlainHandler,
  request: IncomingMessage,
  response: ServerResponse,
  logger: Logger,
): Promise<void> {
  response.on("error", (error) => logger.debug({ url: request.url, error: String(error) }, "HTTP response failed"));
  const gone = new AbortController();
  // An abort creates an exception, which takes a tenth of the time of a probe.
  response.once("close", () => response.writableEnded || gone.abort());
  const { method = "GET", url: target = "/", headers } = request;
  const plain = { method, target, origin: headers.origin, acceptsGzip: acceptsGzip(headers["accept-encoding"]) };
  const answer = await answerPlain(handle, plain, gone.signal, logger);
  if (response.destroyed) return;
  try {
    response.writeHead(answer.status, {
      ...answer.headers,
      "content-length": Buffer.byteLength(answer.body),
      ...(isLong(request) && { connection: "close" }),
    });
    response.end(answer.body);
  } catch (thrown) {
    // The caller does not handle the promise, so the error would end the process.
    logger.error({ url: request.url, ...failureFields(thrown) }, "failed to answer an HTTP request");
    response.destroy();
  }
}

/** Requests of browsers for permission (OPTIONS) are answered like those to other paths. */
function isForGateway({ method, url = "/" }: IncomingMessage): boolean {
  return method !== "OPTIONS" && isGatewayPath(url);
}

/** The endpoints ignore the body of a request. Only a short one is received, so that the connection can be used again. */
function isLong({ headers }: IncomingMessage): boolean {
  return headers["transfer-encoding"] !== undefined || Number(headers["content-length"] ?? 0) > MAX_IGNORED_BYTES;
}
