import type { CallLimits } from "../../../api/call-limits.ts";
import type { Logger } from "../../../platform/logging/log.ts";
import { failureFields } from "../failure-fields.ts";

/** A request to one of the plain HTTP endpoints, over HTTP/1 or HTTP/2. The endpoints do not read request bodies. */
export interface PlainRequest {
  readonly method: string;
  /** The path and the query. */
  readonly target: string;
  /** Of the headers, only these are kept while the request is waiting. */
  readonly origin: string | undefined;
  readonly acceptsGzip: boolean;
}

export interface PlainAnswer {
  readonly status: number;
  /** All headers except content-length, which the server adds. */
  readonly headers: Readonly<Record<string, string>>;
  readonly body: string | Buffer;
}

/** Whether a header `accept-encoding` allows gzip. Like etcd, ignores the preferences in it. */
export function acceptsGzip(accepted: string | undefined): boolean {
  return accepted !== undefined && /(^|,)\s*gzip\s*(;|,|$)/.test(accepted);
}

/** `gone` is aborted when the client has disconnected. All errors that a handler throws are bugs. */
export type PlainHandler = (request: PlainRequest, gone: AbortSignal) => Promise<PlainAnswer>;

/** Serves one path. */
export type Route = (query: URLSearchParams, limits: CallLimits, request: PlainRequest) => Promise<PlainAnswer>;

export const TEXT_HEADERS = { "content-type": "text/plain; charset=utf-8", "x-content-type-options": "nosniff" };

export function textAnswer(status: number, body: string): PlainAnswer {
  return { status, headers: TEXT_HEADERS, body };
}

/** The answer to a request that arrives while the member is stopping. */
export const STOPPED: PlainAnswer = { status: 503, headers: {}, body: "" };

/** The answer to a request that would exceed the memory limit for requests. */
export const TOO_MUCH_HELD: PlainAnswer = {
  status: 503,
  headers: { "content-type": "text/plain; charset=utf-8" },
  body: "quorate: too many bytes of unfinished requests are held for clients\n",
};

/** Calls the handler. If it throws, logs the error and returns the status 500. */
export async function answerPlain(
  handle: PlainHandler,
  request: PlainRequest,
  gone: AbortSignal,
  logger: Logger,
): Promise<PlainAnswer> {
  try {
    return await handle(request, gone);
  } catch (thrown) {
    logger.error({ url: request.target, ...failureFields(thrown) }, "failed to serve an HTTP request");
    return { status: 500, headers: { "content-type": "text/plain; charset=utf-8" }, body: "Internal Server Error\n" };
  }
}
