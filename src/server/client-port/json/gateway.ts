import type { Codec } from "../../../../proto/codec.ts";
import { jsonMethods } from "../../../../proto/generated/json-fields.ts";
import { must } from "../../../../raft/assert.ts";
import { ApiError, Code, messageTooLarge } from "../../../api/errors.ts";
import { nameText } from "../../../api/key-text.ts";
import type { AnyHandler, StreamHandler, UnaryHandler } from "../../../api/rpc.ts";
import type { Env } from "../../../platform/env.ts";
import { type AuditOutput, earlyDenial } from "../../../platform/logging/audit-line.ts";
import type { Logger } from "../../../platform/logging/log.ts";
import { ETCD_API_VERSION } from "../../../platform/version.ts";
import type { Server } from "../../member/server.ts";
import { failureFields } from "../failure-fields.ts";
import { TEXT_HEADERS } from "../rpc/plain-http.ts";
import { costOf, partFor, STREAM_COSTS, type StreamShare } from "../rpc/stream-share.ts";
import type { UnreadResponses } from "../unread-responses.ts";
import { Uploads } from "../uploads.ts";
import type { Exchange } from "./exchange.ts";
import { GatewayContext } from "./gateway-context.ts";
import { rpcOf } from "./gateway-routes.ts";
import { Http1Head } from "./http1-exchange.ts";
import type { Message } from "./json-fields.ts";
import { JsonTextError } from "./json-text.ts";
import { messageOf } from "./json-to-message.ts";
import { PacedBody } from "./paced-body.ts";
import { type RequestLimits, RequestReader } from "./request-reader.ts";
import {
  breaksConnection,
  errorHeaders,
  errorText,
  type Headers,
  OK_HEADERS,
  respond,
  statusOf,
} from "./response-text.ts";
import { JsonStreamCall } from "./stream-call.ts";
import { UnaryResponse } from "./unary-response.ts";

export interface GatewayOptions extends RequestLimits {
  readonly env: Env;
  readonly logger: Logger;
  readonly auditLog?: AuditOutput | undefined;
  /** The handlers of the gRPC methods. */
  readonly handlers: readonly AnyHandler[];
  readonly server: Pick<Server, "state" | "versions"> | undefined;
  readonly unread: UnreadResponses;
  readonly streamShare: StreamShare;
  readonly areCertificatesUsers: boolean;
  /** The size of a request in gRPC, which etcd's gateway sends to its own gRPC server. */
  readonly maxReceiveBytes: number;
  /** Default: the largest share. */
  readonly txnOperations?: number;
}

const notFound = new ApiError(Code.NotFound, "Not Found");
const methodNotAllowed = new ApiError(Code.Unimplemented, "Method Not Allowed");
const namedCertificate = new ApiError(
  Code.InvalidArgument,
  "CommonName of client sending a request against gateway will be ignored and not used as expected",
);

/** The gRPC API over HTTP and JSON, for clients and scripts without gRPC. */
export class Gateway {
  readonly #options: GatewayOptions;
  readonly #handlers: ReadonlyMap<string, AnyHandler>;
  readonly #requests: RequestReader;
  readonly #uploads: Uploads;

  constructor(options: GatewayOptions) {
    this.#options = options;
    this.#handlers = new Map(options.handlers.map((handler) => [handler.rpc.path, handler]));
    this.#requests = new RequestReader(options);
    this.#uploads = new Uploads(options.env, options.maxHeldBytes / 4);
  }

  /** Answers every request. Rejects only if the connection fails. */
  async serve(exchange: Exchange, cors: Headers): Promise<void> {
    let context: GatewayContext | undefined;
    let cost = 0;
    try {
      const handler = this.#handlerOf(exchange);
      cost = this.#charge(handler, exchange);
      const budget = this.#options.unread.open(exchange.peer, () => exchange.disconnect());
      context = new GatewayContext(this.#options.env, exchange, budget);
      if (handler.kind === "unary") {
        const body = new PacedBody(this.#options.env, this.#uploads, exchange, context);
        await this.#unary(handler, exchange, body, context, cors).finally(() => body.close());
      } else await this.#stream(handler, exchange, context, cors);
    } catch (thrown) {
      if (breaksConnection(thrown)) return exchange.disconnect();
      const error = this.#errorOf(thrown, exchange);
      // As in etcd, this error is plain text.
      const [headers, text] =
        error === namedCertificate
          ? [TEXT_HEADERS, `${error.message}\n`]
          : [errorHeaders(error), errorText(error, this.#version())];
      await respond(exchange, statusOf(error), { ...cors, ...headers }, [text]);
    } finally {
      this.#options.streamShare.used -= cost;
      context?.close();
    }
  }

  /** Counts a call that can stay open, and returns its cost. Throws an ApiError if there is no room. */
  #charge({ rpc }: AnyHandler, exchange: Exchange): number {
    const { streamShare } = this.#options;
    const ownCost = costOf(rpc);
    if (ownCost === STREAM_COSTS.unary) return 0;
    const cost = ownCost + (exchange instanceof Http1Head ? STREAM_COSTS.http1 : 0);
    if (!streamShare.hasRoom(cost, partFor(ownCost))) {
      throw new ApiError(
        Code.ResourceExhausted,
        `quorate: too many streams are open (they may take ${streamShare.limit} KiB): put several watches on one stream, or give this member more memory`,
      );
    }
    streamShare.used += cost;
    return cost;
  }

  #handlerOf({ method, path, certificateName, peer }: Exchange): AnyHandler {
    const rpc = rpcOf(path);
    if (rpc === undefined) throw notFound;
    if (method !== "POST") throw methodNotAllowed;
    const { areCertificatesUsers, server, auditLog } = this.#options;
    if (areCertificatesUsers && certificateName && server?.state.auth.isEnabled) {
      auditLog?.write({ ...earlyDenial("HTTP", peer, namedCertificate.message), user: nameText(certificateName) });
      throw namedCertificate;
    }
    return must(this.#handlers.get(rpc), rpc);
  }

  async #unary(
    handler: UnaryHandler,
    exchange: Exchange,
    body: PacedBody,
    context: GatewayContext,
    cors: Headers,
  ): Promise<void> {
    const { rpc } = handler;
    const [requestName, responseName] = must(jsonMethods[rpc.path], rpc.path);
    const request = messageOf(requestName, (await this.#requests.first(body)) ?? "{}", this.#options.txnOperations);
    this.#checkSize(handler, request);
    const headers = { ...cors, ...OK_HEADERS };
    const response = new UnaryResponse(responseName, rpc.response, {
      exchange,
      budget: context.budget,
      headers,
      env: this.#options.env,
    });
    context.sendPart = response.sendPart;
    try {
      await response.finish((await answerOf(handler, request, context)) as Message);
    } catch (thrown) {
      if (!response.hasBegun) throw thrown;
      const { message: error } = this.#errorOf(thrown, exchange);
      this.#options.logger.debug({ peer: exchange.peer, error }, "broke off a JSON response");
      exchange.disconnect();
    }
  }

  async #stream(handler: StreamHandler, exchange: Exchange, context: GatewayContext, headers: Headers): Promise<void> {
    const errorOf = (thrown: unknown): ApiError => this.#errorOf(thrown, exchange);
    const version = (): string => this.#version();
    const call = new JsonStreamCall(handler, { exchange, context, headers, errorOf, version, env: this.#options.env });
    const [requestName] = must(jsonMethods[handler.rpc.path], handler.rpc.path);
    const messages =
      handler.rpc.stream === "bidi"
        ? messagesOf(requestName, this.#requests.all(exchange))
        : [messageOf(requestName, (await this.#requests.first(exchange)) ?? "{}")];
    await call.run(this.#bounded(handler, messages));
  }

  async *#bounded(handler: AnyHandler, messages: AsyncIterable<Message> | Iterable<Message>): AsyncGenerator<Message> {
    for await (const message of messages) {
      this.#checkSize(handler, message);
      yield message;
    }
  }

  #checkSize({ rpc }: AnyHandler, message: Message): void {
    const { maxReceiveBytes } = this.#options;
    const size = (rpc.request as Codec<unknown>).size(message);
    if (size > maxReceiveBytes) throw messageTooLarge(size, maxReceiveBytes);
  }

  #version(): string {
    return this.#options.server?.versions().server ?? ETCD_API_VERSION;
  }

  #errorOf(thrown: unknown, { path, peer }: Exchange): ApiError {
    if (thrown instanceof ApiError) return thrown;
    if (thrown instanceof JsonTextError) return new ApiError(Code.InvalidArgument, thrown.message);
    this.#options.logger.error({ path, peer, ...failureFields(thrown) }, "failed to serve a JSON request");
    return new ApiError(Code.Internal, "internal error");
  }
}

async function* messagesOf(name: string, texts: AsyncIterable<string>): AsyncGenerator<Message> {
  for await (const text of texts) yield messageOf(name, text);
}

/** Rejects when the time is up or the client has gone, even if the handler goes on. */
function answerOf(handler: UnaryHandler, request: unknown, context: GatewayContext): Promise<unknown> {
  return new Promise((succeed, fail) => {
    context.whenAborted(fail);
    if (!context.aborted) handler.handle(request, context, { succeed, fail });
  });
}
