import { promisify } from "node:util";
import { constants, gzip } from "node:zlib";
import { messageOf } from "../../../storage/is-error.ts";
import { type CallLimits, limitsOf } from "../../api/call-limits.ts";
import { CONDITION_PATH } from "../../api/condition.ts";
import type { Env } from "../../platform/env.ts";
import type { Logger } from "../../platform/logging/log.ts";
import { QuietLog } from "../../platform/logging/quiet-log.ts";
import type { MemberState } from "../../platform/member-state.ts";
import type { Observer } from "../../platform/metrics/observer.ts";
import { QUORATE_BUILD } from "../../platform/version.ts";
import { versionsJson } from "../member/cluster/versions.ts";
import type { Server } from "../member/server.ts";
import { SOURCE_PAGE, type Source, withoutUrls } from "../recovery/source.ts";
import { type Check, createHealthChecks } from "./checks.ts";
import { conditionOf } from "./condition.ts";
import { debugRoutes } from "./debug/debug-routes.ts";
import { corsHeaders } from "./http-access.ts";
import { MetricPage } from "./metrics/metric-page.ts";
import { METRICS_TYPE } from "./metrics/metrics.ts";
import type { ReadMetrics } from "./metrics/process-metrics.ts";
import { addStateMetrics } from "./metrics/state-metrics.ts";
import { movedTo, splitTarget } from "./request-target.ts";
import {
  type PlainAnswer,
  type PlainHandler,
  type PlainRequest,
  type Route,
  TEXT_HEADERS,
  textAnswer,
} from "./rpc/plain-http.ts";

export interface RouteOptions {
  readonly env: Env;
  readonly logger: Logger;
  /** A check that takes longer has failed (G-6). */
  readonly requestTimeoutMs: number;
  readonly metrics: ReadMetrics;
  readonly observer: Observer;
  /** Ends the recording of profiles of the process. If undefined, they are not served. */
  readonly profilesUntil: AbortSignal | undefined;
  /** The origins whose pages may read responses; "*" allows all. */
  readonly cors: readonly string[];
  /** The flags of the command line, without secrets. */
  readonly publicFlags: readonly string[];
}

const METHOD_NOT_ALLOWED = { status: 405, headers: { ...TEXT_HEADERS, allow: "GET" }, body: "Method Not Allowed\n" };
const METRICS = "/metrics";
/** Runs in another thread. The metrics become a tenth as long, also at the fastest level. */
const compress = (text: string): Promise<Buffer> => promisify(gzip)(text, { level: constants.Z_BEST_SPEED });

/** Creates the handler for the plain HTTP endpoints of the client port: /version, /health, /livez and /readyz. */
export function createRoutes(server: Server, options: RouteOptions): PlainHandler {
  const { env, logger } = options;
  const routes = buildRoutes(server, new QuietLog(env, logger), options);
  const answer = async (request: PlainRequest, gone: AbortSignal): Promise<PlainAnswer> => {
    const { method, target } = request;
    if (method === "OPTIONS") return { status: 200, headers: {}, body: "" };
    const location = movedTo(target);
    if (location !== undefined) return redirection(location, method);
    const [path, query] = splitTarget(target);
    const route = routes.get(path);
    if (route === undefined) return textAnswer(404, "404 page not found\n");
    // As in etcd, only the metrics accept every method.
    if (method !== "GET" && path !== METRICS) return METHOD_NOT_ALLOWED;
    return await route(
      new URLSearchParams(query.slice(1)),
      limitsOf(gone, env.now() + options.requestTimeoutMs),
      request,
    );
  };
  return async (request, gone) => {
    const { status, headers, body } = await answer(request, gone);
    return { status, headers: { ...corsHeaders(options.cors, request.origin), ...headers }, body };
  };
}

export interface OwnState {
  readonly state: MemberState;
  readonly describe?: (() => Source | undefined) | undefined;
}

function jsonAnswer(value: object): PlainAnswer {
  return { status: 200, headers: { "content-type": "application/json" }, body: JSON.stringify(value) };
}

/** Adds the state of the member to the answers of probes, and serves the pages that succeed in every state. */
export function withState(
  routes: PlainHandler,
  { state, describe }: OwnState,
  server: Server | undefined,
): PlainHandler {
  const page = new MetricPage();
  addStateMetrics(page, state);
  return async (request, gone) => {
    const [path] = splitTarget(request.target);
    if (path === `${METRICS}/state`)
      return { status: 200, headers: { "content-type": METRICS_TYPE }, body: page.text() };
    if (path === CONDITION_PATH) return jsonAnswer(conditionOf(state, server));
    const source = path === SOURCE_PAGE ? describe?.() : undefined;
    if (source !== undefined) return jsonAnswer(withoutUrls(source));
    const answer = await routes(request, gone);
    if (!/^\/(livez|readyz|health)(\/|$)/.test(path)) return answer;
    return { ...answer, headers: { ...answer.headers, "quorate-state": state.name } };
  };
}

function redirection(location: string, method: string): PlainAnswer {
  if (method !== "GET" && method !== "HEAD") return { status: 301, headers: { location }, body: "" };
  const name = location.replace(/[&<>'"]/g, (char) => `&#${char.charCodeAt(0)};`);
  const body = `<a href="${name}">Moved Permanently</a>.\n\n`;
  return { status: 301, headers: { location, "content-type": "text/html; charset=utf-8" }, body };
}

function buildRoutes(
  server: Server,
  quietLog: QuietLog,
  { metrics, observer, profilesUntil, publicFlags }: RouteOptions,
): ReadonlyMap<string, Route> {
  const checks = createHealthChecks(server, observer);
  const routes = new Map<string, Route>(debugRoutes(server, publicFlags, profilesUntil));

  routes.set(METRICS, async (_query, _limits, { acceptsGzip }) => {
    const body = await metrics();
    const headers = { "content-type": METRICS_TYPE };
    if (!acceptsGzip) return { status: 200, headers, body };
    return { status: 200, headers: { ...headers, "content-encoding": "gzip" }, body: await compress(body) };
  });

  routes.set("/version", async () => {
    const body = JSON.stringify({ ...versionsJson(server.versions()), quorate: QUORATE_BUILD });
    return { status: 200, headers: { "content-type": "application/json" }, body };
  });

  routes.set("/health", async (query, limits) => {
    const serializable = query.get("serializable") === "true";
    const reason = await checks.health({ serializable, exclude: new Set(query.getAll("exclude")) }, limits);
    const body = JSON.stringify({ health: reason === "" ? "true" : "false", reason });
    if (reason === "") return textAnswer(200, body);
    quietLog.warn({ reason }, "serving /health false");
    return textAnswer(503, `${body}\n`);
  });

  for (const type of ["livez", "readyz"] as const) {
    const root = `/${type}`;
    const all = checks[type];
    routes.set(root, (query, limits) => {
      const included = [...all].filter(([name]) => !query.getAll("exclude").includes(name));
      return runChecks(root, included, query, limits, quietLog, type === "readyz" ? checks.fullDisk() : undefined);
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
  warning?: string,
): Promise<PlainAnswer> {
  let failed = false;
  const lines = await Promise.all(
    checks.map(async ([name, check]) => {
      try {
        await check(limits);
        return `[+]${name} ok\n`;
      } catch (error) {
        failed = true;
        return `[-]${name} failed: ${messageOf(error)}\n`;
      }
    }),
  );
  const report = lines.join("") + (warning === undefined ? "" : `[!]${warning}\n`);
  if (failed) {
    quietLog.warn({ path, reason: report }, "health check failed");
    // Like etcd, which sends the report as an error page with an additional line break.
    return textAnswer(503, `${report}\n`);
  }
  return textAnswer(200, query.has("verbose") ? `${report}ok\n` : "ok\n");
}
