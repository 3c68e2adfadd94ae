import { promisify } from "node:util";
import { gzip } from "node:zlib";
import { type CallLimits, limitsOf } from "../api/call-limits.ts";
import { versionsJson } from "../member/cluster/versions.ts";
import type { Server } from "../member/server.ts";
import type { Env } from "../platform/env.ts";
import type { Logger } from "../platform/log.ts";
import type { Observer } from "../platform/observer.ts";
import { QuietLog } from "../platform/quiet-log.ts";
import { QUORATE_BUILD } from "../platform/version.ts";
import { type Check, createHealthChecks, textOf } from "./checks.ts";
import { debugRoutes } from "./debug/debug-routes.ts";
import { corsHeaders } from "./http-access.ts";
import { METRICS_TYPE } from "./metrics/metrics.ts";
import type { ReadMetrics } from "./metrics/process-metrics.ts";
import { movedTo } from "./request-target.ts";
import type { PlainAnswer, PlainHandler, PlainRequest } from "./rpc/plain-http.ts";

export interface RouteOptions {
  readonly env: Env;
  readonly logger: Logger;
  /** A check that takes longer has failed (G-6). */
  readonly requestTimeoutMs: number;
  readonly metrics: ReadMetrics;
  readonly observer: Observer;
  /** Ends the recording of profiles of the process. If undefined, they are not served. */
  readonly profilesUntil: AbortSignal | undefined;
  /** The origins whose pages may send requests; "*" allows all. */
  readonly cors: readonly string[];
}

interface Answer {
  readonly status: number;
  readonly type: string;
  readonly body: string | Buffer;
  readonly encoding?: "gzip";
  readonly allow?: string;
}

type Route = (query: URLSearchParams, limits: CallLimits, request: PlainRequest) => Promise<Answer>;

const METRICS = "/metrics";
/** Runs in another thread. The metrics become a tenth as long. */
const compress = promisify<string, Buffer>(gzip);

const TEXT = "text/plain; charset=utf-8";

/** Creates the handler for the plain HTTP endpoints of the client port: /version, /health, /livez and /readyz. */
export function createRoutes(server: Server, options: RouteOptions): PlainHandler {
  const { env, logger } = options;
  const routes = buildRoutes(server, new QuietLog(env, logger), options);
  return async (request, gone) => {
    const { path, query } = targetOf(request);
    const cors = corsHeaders(options.cors, request.origin);
    if (request.method === "OPTIONS") return { status: 200, headers: cors, body: "" };
    const place = movedTo(request.target);
    if (place !== undefined) return redirection(place, request.method, cors);
    const limits = limitsOf(gone, env.now() + options.requestTimeoutMs);
    return told(await answer(routes.get(path), request, query, limits), cors);
  };
}

async function answer(
  route: Route | undefined,
  request: PlainRequest,
  query: URLSearchParams,
  limits: CallLimits,
): Promise<Answer> {
  if (route === undefined) return { status: 404, type: TEXT, body: "404 page not found\n" };
  // As in etcd, only the metrics take every method.
  if (request.method !== "GET" && !request.target.startsWith(METRICS))
    return { status: 405, type: TEXT, body: "Method Not Allowed\n", allow: "GET" };
  return route(query, limits, request);
}

function redirection(location: string, method: string, cors: Readonly<Record<string, string>>): PlainAnswer {
  const headers = { ...cors, location };
  if (method !== "GET" && method !== "HEAD") return { status: 301, headers, body: "" };
  const name = location.replace(/[&<>'"]/g, (char) => `&#${char.charCodeAt(0)};`);
  const body = `<a href="${name}">Moved Permanently</a>.\n\n`;
  return { status: 301, headers: { ...headers, "content-type": "text/html; charset=utf-8" }, body };
}

function told({ status, type, body, encoding, allow }: Answer, cors: Readonly<Record<string, string>>): PlainAnswer {
  const headers = {
    ...cors,
    "content-type": type,
    ...(type === TEXT && { "x-content-type-options": "nosniff" }),
    ...(encoding !== undefined && { "content-encoding": encoding }),
    ...(allow !== undefined && { allow }),
  };
  return { status, headers, body };
}

function buildRoutes(
  server: Server,
  quietLog: QuietLog,
  { metrics, observer, profilesUntil }: RouteOptions,
): ReadonlyMap<string, Route> {
  const checks = createHealthChecks(server, observer);
  const routes = new Map<string, Route>(debugRoutes(server, profilesUntil));

  routes.set(METRICS, async (_query, _limits, { takesGzip }) => {
    const answer = { status: 200, type: METRICS_TYPE, body: await metrics() };
    return takesGzip ? { ...answer, body: await compress(answer.body), encoding: "gzip" } : answer;
  });

  routes.set("/version", async () => {
    const body = JSON.stringify({ ...versionsJson(server.versions()), quorate: QUORATE_BUILD });
    return { status: 200, type: "application/json", body };
  });

  routes.set("/health", async (query, limits) => {
    const serializable = query.get("serializable") === "true";
    const reason = await checks.health({ serializable, exclude: new Set(query.getAll("exclude")) }, limits);
    const body = JSON.stringify({ health: reason === "" ? "true" : "false", reason });
    if (reason === "") return { status: 200, type: TEXT, body };
    quietLog.warn({ reason }, "serving /health false");
    return { status: 503, type: TEXT, body: `${body}\n` };
  });

  for (const [root, all] of [
    ["/livez", checks.livez],
    ["/readyz", checks.readyz],
  ] as const) {
    routes.set(root, (query, limits) => {
      const excluded = new Set(query.getAll("exclude"));
      return runChecks(
        root,
        [...all].filter(([name]) => !excluded.has(name)),
        query,
        limits,
        quietLog,
      );
    });
    for (const [name, check] of all) {
      const path = `${root}/${name}`;
      routes.set(path, (query, limits) => runChecks(path, [[name, check]], query, limits, quietLog));
    }
  }
  return routes;
}

async function runChecks(
  path: string,
  checks: readonly (readonly [name: string, check: Check])[],
  query: URLSearchParams,
  limits: CallLimits,
  quietLog: QuietLog,
): Promise<Answer> {
  let failed = false;
  const lines = await Promise.all(
    checks.map(async ([name, check]) => {
      try {
        await check(limits);
        return `[+]${name} ok\n`;
      } catch (error) {
        failed = true;
        return `[-]${name} failed: ${textOf(error)}\n`;
      }
    }),
  );
  const report = lines.join("");
  if (failed) {
    quietLog.warn({ path, reason: report }, "health check failed");
    // Like etcd, which sends the report as an error page with an additional line break.
    return { status: 503, type: TEXT, body: `${report}\n` };
  }
  return { status: 200, type: TEXT, body: query.has("verbose") ? `${report}ok\n` : "ok\n" };
}

function targetOf({ target }: PlainRequest): { readonly path: string; readonly query: URLSearchParams } {
  const at = target.indexOf("?");
  return at < 0
    ? { path: target, query: new URLSearchParams() }
    : { path: target.slice(0, at), query: new URLSearchParams(target.slice(at + 1)) };
}
