import type { RangeResponse, TxnRequest, TxnResponse } from "../../../../proto/generated/etcdserverpb.ts";
import { rpcs } from "../../../../proto/generated/services.ts";
import { requestText } from "../../../api/request-text.ts";
import { type AnyHandler, type CallContext, EncodedResponse, type Reply, type Rpc } from "../../../api/rpc.ts";
import type { Env } from "../../../platform/env.ts";
import type { Logger } from "../../../platform/logging/log.ts";
import type { Observer } from "../../../platform/metrics/observer.ts";
import { durationText } from "../../../platform/metrics/slow-steps.ts";
import { isReadTxn } from "../../state/read-txn.ts";
import type { Accounting } from "./accounting.ts";

/** In an overload every request is slow. Logging them all would make it worse. */
const MAX_LINES_PER_SECOND = 100;

export interface SlowRequestOptions {
  readonly env: Env;
  readonly logger: Logger;
  readonly observer: Observer;
  /** Gets every call with its duration, so that the clock is not read again. */
  readonly accounting?: Pick<Accounting, "began" | "ended"> | undefined;
  /** Longer reads are logged as `apply request took too long`. */
  readonly slowApplyMs: number;
  /** Longer calls are logged as `request stats`. */
  readonly slowRequestMs: number;
  /** Whether `request stats` are logged for every call, as etcd does at the level debug. */
  readonly logsAll: boolean;
}

/** Logs slow unary calls with the messages and fields of etcd. */
export function logSlowRequests(handlers: readonly AnyHandler[], options: SlowRequestOptions): AnyHandler[] {
  const timer = new RequestTimer(options);
  return handlers.map((handler) => {
    if (handler.kind !== "unary") return handler;
    const { rpc, handle } = handler;
    return {
      ...handler,
      handle: (request, context, reply) => {
        const call = new TimedReply(timer, rpc, request, context, reply);
        options.accounting?.began(call);
        try {
          handle(request, context, call);
        } catch (error) {
          options.accounting?.ended(call, 0);
          throw error;
        }
      },
    };
  });
}

class TimedReply implements Reply<unknown> {
  readonly startedAt: number;
  readonly rpc: Rpc<unknown, unknown>;
  readonly request: unknown;
  readonly context: CallContext;
  readonly #timer: RequestTimer;
  readonly #reply: Reply<unknown>;
  /** Undefined if the call has failed. */
  response: unknown;
  error: unknown;
  position = 0;

  constructor(
    timer: RequestTimer,
    rpc: Rpc<unknown, unknown>,
    request: unknown,
    context: CallContext,
    reply: Reply<unknown>,
  ) {
    this.startedAt = timer.turnTime();
    this.rpc = rpc;
    this.request = request;
    this.context = context;
    this.#timer = timer;
    this.#reply = reply;
  }

  succeed(response: unknown): void {
    this.#reply.succeed(response);
    this.response = response;
    this.#timer.ended(this);
  }

  fail(thrown: unknown): void {
    this.#reply.fail(thrown);
    this.error = thrown;
    this.#timer.ended(this);
  }
}

/** Reads the clock twice per turn of the event loop, not for each call: when the first call begins, and at the end. */
class RequestTimer {
  readonly #options: SlowRequestOptions;
  /** Undefined between two turns with calls. */
  #turnTime: number | undefined;
  #ended: TimedReply[] = [];
  #secondAt = 0;
  #linesInSecond = 0;
  /** Slow calls that were not logged. */
  #skipped = 0;

  constructor(options: SlowRequestOptions) {
    this.#options = options;
  }

  turnTime(): number {
    if (this.#turnTime === undefined) {
      this.#turnTime = this.#options.env.now();
      this.#options.env.nextTurn(this.#onTurnEnd);
    }
    return this.#turnTime;
  }

  ended(call: TimedReply): void {
    this.turnTime();
    this.#ended.push(call);
  }

  readonly #onTurnEnd = (): void => {
    const ended = this.#ended;
    this.#turnTime = undefined;
    if (ended.length === 0) return;
    this.#ended = [];
    const { env, observer, slowApplyMs, slowRequestMs, logsAll, accounting } = this.#options;
    const now = env.now();
    for (const call of ended) {
      const ms = now - call.startedAt;
      accounting?.ended(call, ms);
      // The replica logs slow writes when it applies them.
      const isSlowRead = ms > slowApplyMs && isRead(call);
      // A write that has only waited for its turn says nothing about the member, and a flood has thousands.
      const isSlow = isSlowRead || ms - (call.context.delayMs ?? 0) > slowRequestMs;
      if (isSlowRead) observer.slowApplies++;
      if (!logsAll && !(isSlow && this.#hasRoom(now))) continue;
      if (isSlowRead) this.#logSlowRead(call, now);
      if (logsAll || ms > slowRequestMs) this.#logStats(call, now);
    }
  };

  #hasRoom(now: number): boolean {
    if (now - this.#secondAt >= 1_000) {
      this.#secondAt = now;
      this.#linesInSecond = 0;
      const { logger } = this.#options;
      if (this.#skipped > 0) logger.warn({ requests: this.#skipped }, "more requests were slow than were logged");
      this.#skipped = 0;
    }
    if (++this.#linesInSecond <= MAX_LINES_PER_SECOND) return true;
    this.#skipped++;
    return false;
  }

  #logSlowRead({ rpc, request, response, error, startedAt }: TimedReply, now: number): void {
    const isRange = rpc.path === rpcs.KVRange.path;
    const { logger, observer, slowApplyMs } = this.#options;
    const pairs = isRange && response !== undefined && !(response instanceof EncodedResponse);
    const count = pairs ? `range_response_count:${(response as RangeResponse).kvs.length} ` : "";
    logger.warn(
      {
        took: durationText(now - startedAt),
        "expected-duration": durationText(slowApplyMs),
        prefix: isRange ? "read-only range " : "read-only txn ",
        request: requestText(request as object),
        response: response === undefined ? "" : `${count}size:${sizeOf(rpc, response)}`,
        ...(error !== undefined && { error }),
        steps: observer.steps.between(startedAt, now),
      },
      "apply request took too long",
    );
  }

  #logStats({ rpc, request, response, context, startedAt }: TimedReply, now: number): void {
    const { env, logger, observer, slowRequestMs } = this.#options;
    const ms = now - startedAt;
    const counts = countsOf(rpc, request, response);
    const fields = {
      "start time": new Date(env.wallClock() - ms).toISOString(),
      "time spent": durationText(ms),
      remote: context.peer,
      "response type": rpc.path,
      "request count": counts?.requests ?? -1,
      "request size": counts === undefined ? -1 : rpc.request.size(request),
      "response count": counts?.responses ?? -1,
      "response size": counts === undefined ? -1 : sizeOf(rpc, response),
      "request content": counts === undefined ? "" : requestText(request as object),
      steps: observer.steps.between(startedAt, now),
    };
    if (ms > slowRequestMs) logger.warn(fields, "request stats");
    else logger.debug(fields, "request stats");
  }
}

function isRead({ rpc, request }: TimedReply): boolean {
  return rpc.path === rpcs.KVRange.path || (rpc.path === rpcs.KVTxn.path && isReadTxn(request as TxnRequest));
}

function sizeOf(rpc: Rpc<unknown, unknown>, response: unknown): number {
  if (response === undefined) return 0;
  return response instanceof EncodedResponse ? response.bytes : rpc.response.size(response);
}

/** As etcd counts them. Undefined for requests without keys, whose content is not logged either. */
function countsOf(
  { path }: Rpc<unknown, unknown>,
  request: unknown,
  response: unknown,
): { readonly requests: number; readonly responses: number } | undefined {
  const answer = response instanceof EncodedResponse ? undefined : response;
  switch (path) {
    case rpcs.KVRange.path:
      return { requests: 0, responses: (answer as RangeResponse | undefined)?.count ?? 0 };
    case rpcs.KVPut.path:
      return { requests: 1, responses: 0 };
    case rpcs.KVDeleteRange.path:
      return { requests: 0, responses: (answer as { readonly deleted: number } | undefined)?.deleted ?? 0 };
    case rpcs.KVTxn.path: {
      const { success, failure } = request as TxnRequest;
      const branch = (answer as TxnResponse | undefined)?.succeeded === true ? success : failure;
      return { requests: branch.length, responses: 0 };
    }
    default:
      return undefined;
  }
}
