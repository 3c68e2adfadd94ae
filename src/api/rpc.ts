import type { Codec } from "../../proto/codec.ts";
import type { CallLimits } from "./call-limits.ts";
import type { Credentials, Origin } from "./caller.ts";
import type { ResponseBudget } from "./response-budget.ts";
import type { Waiter } from "./waiter.ts";

/**
 * One method of a gRPC service.
 *
 * This file is the only contract between the services and the server. The server decodes requests, calls handlers and
 * encodes responses. A handler reports an error by throwing an ApiError. Any other error is a bug: it is logged, the
 * client gets the status Internal, and the member goes on.
 */
export interface Rpc<Request = never, Response = never> {
  readonly service: string;
  readonly method: string;
  /** "/etcdserverpb.KV/Put" */
  readonly path: string;
  readonly stream: "unary" | "serverStream" | "bidi";
  readonly request: Codec<Request>;
  readonly response: Codec<Response>;
}

/**
 * `aborted` is true if the client cancelled the call, its deadline has passed, or its connection was closed. `signal` is
 * created on first use.
 */
export interface CallContext extends CallLimits, Credentials, Origin {
  metadata(name: string): string | undefined;
  readonly peer: string;
  /** Whether a new connection of the client may lead to another member. Slow to read. */
  readonly isBalanced?: boolean;
  /** The sizes of the messages. The transport adds to them, and the accounting resets them. */
  receivedBytes?: number;
  sentBytes?: number;
  /** Absent if the transport keeps no responses. */
  readonly budget?: ResponseBudget;
  /**
   * Sends whole fields from the start of a unary response of `totalBytes`. The reply must be an EncodedResponse with the
   * rest. Resolves when the client can receive more.
   */
  sendPart?(part: Buffer, totalBytes: number): Promise<void>;
}

/** Receives the result of a unary call. Exactly one method is called, once, and never synchronously. Neither throws. */
export type Reply<Response> = Waiter<Response | EncodedResponse>;

/** The sending side of a streaming call. */
export interface ResponseStream<Response> {
  /**
   * Sends or queues one response. The message must not change afterwards. With `restBytes` above 0, it is only a part of the
   * response: the next calls add further fields, which have this encoded size together.
   */
  send(response: Response, restBytes?: number): void;
  /** False while too many bytes are queued. The receiver's `drained` is called when this is true again. */
  readonly writable: boolean;
  /** Ends the call with the status OK or with the error. Later calls have no effect. */
  end(error?: Error): void;
}

/** The receiving side of a streaming call. */
export interface RequestReceiver<Request> {
  request(message: Request): void;
  /** The client has sent its last message. The call stays open until `end`. */
  halfClosed(): void;
  /** `writable` is true again. */
  drained(): void;
  /** The member is about to end the call, and its client may resume it. The service can still send. */
  ending?(): void;
  /** The call has ended, by the service or by the client. Called exactly once. */
  closed(): void;
}

const ignore = (): void => undefined;

/** A receiver that does nothing. A service spreads it and replaces the methods that it needs. */
export const IGNORE_REQUESTS: RequestReceiver<unknown> = {
  request: ignore,
  halfClosed: ignore,
  drained: ignore,
  closed: ignore,
};

/**
 * A unary response that is already encoded, because encoding it in a single turn of the event loop would take too long.
 * The concatenated pieces are the encoded message. The pieces must not change, and each has one or more whole fields.
 */
export class EncodedResponse {
  readonly pieces: readonly Buffer[];
  /** The size of the whole message, and of its start that `sendPart` has sent. */
  readonly bytes: number;
  readonly sentBytes: number;

  constructor(pieces: readonly Buffer[], sentBytes = 0) {
    this.sentBytes = sentBytes;
    this.pieces = pieces;
    this.bytes = pieces.reduce((sum, { length }) => sum + length, sentBytes);
  }
}

export type Handler<Request, Response> =
  | {
      readonly kind: "unary";
      readonly rpc: Rpc<Request, Response>;
      /** Throws, or calls `reply` later. */
      readonly handle: (request: Request, context: CallContext, reply: Reply<Response>) => void;
    }
  | {
      readonly kind: "stream";
      readonly rpc: Rpc<Request, Response>;
      readonly open: (responses: ResponseStream<Response>, context: CallContext) => RequestReceiver<Request>;
    };

// biome-ignore lint/suspicious/noExplicitAny: a table holds handlers of many message types; unary() and stream() check the types of each.
export type AnyHandler = Handler<any, any>;
export type UnaryHandler = Extract<AnyHandler, { kind: "unary" }>;
export type StreamHandler = Extract<AnyHandler, { kind: "stream" }>;

export function unary<Request, Response>(
  rpc: Rpc<Request, Response>,
  handle: (request: Request, context: CallContext) => Promise<Response | EncodedResponse>,
): AnyHandler {
  return replying(rpc, (request, context, reply) => settle(handle(request, context), reply));
}

/** Like `unary`, but without a promise, for methods with tens of thousands of calls per second. */
export function replying<Request, Response>(
  rpc: Rpc<Request, Response>,
  handle: (request: Request, context: CallContext, reply: Reply<Response>) => void,
): AnyHandler {
  return { kind: "unary", rpc, handle };
}

export function settle<Response>(answer: Promise<Response | EncodedResponse>, reply: Reply<Response>): void {
  answer.then(
    (response) => reply.succeed(response),
    (thrown: unknown) => reply.fail(thrown),
  );
}

export function stream<Request, Response>(
  rpc: Rpc<Request, Response>,
  open: (responses: ResponseStream<Response>, context: CallContext) => RequestReceiver<Request>,
): AnyHandler {
  return { kind: "stream", rpc, open };
}

/** What a client says about itself in a request. */
export interface Introduction {
  /** The host and port that the client has dialed. */
  readonly authority: string | undefined;
  readonly userAgent: string | undefined;
}

/** `introduction` is undefined before the first request of the connection. */
export type ConnectionChoice = (
  socket: Pick<import("node:net").Socket, "localAddress" | "localPort">,
  introduction: Introduction | undefined,
) => boolean;

/** The gRPC server as the client port sees it. */
export interface RpcServer {
  /**
   * Serves a connection, plain or TLS. The socket's next bytes must be the preface of HTTP/2. Calls `used` when the client
   * sends its first request. With `sendsOn`, tells the client to make its next calls on another connection.
   */
  accept(connection: import("node:net").Socket, used: () => void, sendsOn?: boolean): void;
  /** Tells all clients, also later ones, to make their next calls elsewhere. Calls are still served. */
  sendClientsOn(): void;
  /** The same, but only for those of the open connections that `isChosen` accepts. */
  renewConnections(isChosen: ConnectionChoice): void;
  /** The open connections whose clients have confirmed this. No call of theirs is on its way. */
  readonly sentOnCount: number;
  /** Refuses new calls and waits for running unary calls. Cancels the remaining calls after graceMs. */
  close(graceMs: number): Promise<void>;
}
