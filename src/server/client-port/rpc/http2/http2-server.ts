import type { Socket } from "node:net";
import { rpcs } from "../../../../../proto/generated/services.ts";
import { unreachable } from "../../../../../raft/assert.ts";
import {
  ApiError,
  CannotServe,
  Code,
  errors,
  GO_CLIENT_VERSION,
  NotReady,
  READS_REFUSALS,
  Refusal,
  SentAway,
  stoppedBeforeStart,
} from "../../../../api/errors.ts";
import type { AnyHandler, ConnectionChoice, Introduction, RpcServer } from "../../../../api/rpc.ts";
import type { Env } from "../../../../platform/env.ts";
import type { Logger } from "../../../../platform/logging/log.ts";
import { QuietLog } from "../../../../platform/logging/quiet-log.ts";
import type { MemoryPressure } from "../../../../platform/memory/pressure.ts";
import type { Observer } from "../../../../platform/metrics/observer.ts";
import type { Exchange } from "../../json/exchange.ts";
import { FOREIGN_ORIGIN, ORIGIN_REFUSAL, type RefusesOrigin } from "../../origin-check.ts";
import { UnreadResponses } from "../../unread-responses.ts";
import { Uploads } from "../../uploads.ts";
import { FAREWELL_MS, type RpcLimits, rpcDefaults } from "../call-rules.ts";
import { type CountedHandler, tableOf } from "../methods.ts";
import { type PlainHandler, STOPPED } from "../plain-http.ts";
import { StreamShare } from "../stream-share.ts";
import type { ClientAccount } from "./client-account.ts";
import { Connection, type ConnectionHost } from "./connection.ts";
import { BufferPool } from "./frame-writer.ts";
import { type CallHead, type CallHost, GrpcCall, isKeepAliveOnce } from "./grpc-call.ts";
import type { HeaderList } from "./hpack-decoder.ts";
import { JsonStream } from "./json-stream.ts";
import { DEFAULT_HTTP2_LIMITS, type Http2Limits } from "./limits.ts";
import { sendPlain, servePlain } from "./plain-stream.ts";
import { type RequestHead, readHead, type ValidHead } from "./request-head.ts";
import type { ServerContext, Totals } from "./server-context.ts";
import { type Http2Stream, IGNORE_STREAM, type StreamReceiver } from "./stream.ts";

export interface Http2Options extends RpcLimits, Pick<ServerContext, "limits" | "env" | "logger"> {
  /**
   * Serves requests that are not gRPC calls, on encrypted connections only. On others they are answered with 415, as in
   * etcd.
   */
  readonly plain?: PlainHandler;
  /** Serves requests to the JSON gateway, also on encrypted connections only. */
  readonly serveJson?: (exchange: Exchange) => Promise<void>;
  readonly refusesOrigin?: RefusesOrigin;
  /** See WaitingRoom.holdNext. */
  readonly holdNext?: ((host: string) => void) | undefined;
  /** See CallContext.isBalanced. */
  readonly isBalanced?: ConnectionChoice | undefined;
  readonly pressure?: MemoryPressure;
  /** For several servers of one member. */
  readonly unread?: UnreadResponses;
  readonly streamShare?: StreamShare;
  /** Counts the calls and their messages. */
  readonly observer: Observer;
}

/** etcd's Go client compares this text, and concludes that no member has seen the call. */
const NO_CONNECTION = "there is no connection available";

export const http2Defaults = { ...rpcDefaults, limits: DEFAULT_HTTP2_LIMITS } as const;

/** A gRPC server for sockets with or without TLS. */
export class Http2Server implements RpcServer, ConnectionHost, CallHost {
  readonly env: Env;
  readonly logger: Logger;
  readonly quietLog: QuietLog;
  readonly limits: Http2Limits;
  readonly options: Http2Options;
  readonly unread: UnreadResponses;
  readonly streamShare: StreamShare;
  readonly observer: Observer;
  readonly uploads: Uploads;
  readonly pool = new BufferPool();
  readonly everywhere: Totals = { unsentBytes: 0, receivingBytes: 0 };
  readonly #handlers: ReadonlyMap<string, CountedHandler>;
  readonly #connections = new Map<ClientAccount, Connection>();
  #unaryCalls = 0;
  #isSendingOn = false;
  #isClosing = false;
  /** Called when no unary call is running any more, and when a connection is closed. */
  #onProgress: (() => void) | undefined;
  #toFlush: Connection[] = [];

  constructor(handlers: readonly AnyHandler[], options: Http2Options) {
    this.#handlers = tableOf(handlers, options.observer);
    this.observer = options.observer;
    this.options = options;
    this.unread = options.unread ?? new UnreadResponses(options.env, options.logger, () => options.memberQueueBytes);
    this.streamShare = options.streamShare ?? new StreamShare(options.limits.memberStreams);
    this.env = options.env;
    this.logger = options.logger;
    this.quietLog = new QuietLog(options.env, options.logger);
    this.limits = options.limits;
    this.uploads = new Uploads(
      options.env,
      Math.min(options.limits.uploadBytes, options.limits.memberReceivingBytes / 4),
      options.pressure,
    );
  }

  // RpcServer

  accept(socket: Socket, used: () => void, sendsOn = false): void {
    if (this.#isClosing || socket.destroyed) {
      socket.destroy();
      return;
    }
    const connection = new Connection(socket, this, used);
    const { peer } = connection.client;
    socket.on("error", (error) => this.logger.debug({ peer, error: String(error) }, "client connection failed"));
    this.#connections.set(connection.client, connection);
    connection.start();
    if (sendsOn || this.#isSendingOn) connection.sendOn();
  }

  sendClientsOn(): void {
    this.#isSendingOn = true;
    this.renewConnections(() => true);
  }

  renewConnections(isChosen: ConnectionChoice): void {
    for (const connection of this.#connections.values()) {
      if (isChosen(connection.socket, connection.client.introduction)) connection.sendOn();
    }
  }

  get sentOnCount(): number {
    return [...this.#connections.values()].filter(({ isSentOn }) => isSentOn).length;
  }

  async close(graceMs: number): Promise<void> {
    if (this.#isClosing) return;
    this.#isClosing = true;
    const graceEndsAt = this.env.now() + graceMs;
    for (const connection of [...this.#connections.values()]) connection.drain();
    await this.#waitFor(() => this.#unaryCalls === 0, graceMs);
    for (const connection of this.#connections.values()) {
      connection.forEachReceiver((receiver) => {
        if (receiver instanceof GrpcCall && !receiver.awaitsRequest) receiver.fail(errors.stopped);
      });
    }
    // Responses that are ready can be sent until the end of the grace period.
    const sendingMs = Math.max(graceEndsAt - this.env.now(), Math.min(graceMs, FAREWELL_MS));
    await this.#waitFor(() => this.#connections.size === 0, sendingMs);
    for (const connection of [...this.#connections.values()]) connection.destroy();
  }

  /** Resolves when `isDone` returns true, or after `withinMs`. */
  #waitFor(isDone: () => boolean, withinMs: number): Promise<void> {
    return new Promise((resolve) => {
      if (isDone()) return resolve();
      const timer = this.env.setTimer(resolve, withinMs);
      this.#onProgress = () => {
        if (!isDone()) return;
        timer.cancel();
        resolve();
      };
    });
  }

  // ConnectionHost

  resolve(fields: HeaderList): RequestHead {
    return readHead(fields, this.#handlers);
  }

  open(stream: Http2Stream, head: ValidHead, client: ClientAccount): StreamReceiver {
    switch (head.kind) {
      case "call": {
        // A proxy for gRPC-Web passes the header on.
        if (this.options.refusesOrigin?.(head.metadata.get("origin"), client.peer))
          return refusal(stream, new ApiError(Code.PermissionDenied, ORIGIN_REFUSAL));
        client.introduction ??= introductionIn(head.metadata);
        if (this.#isClosing && !isKeepAliveOnce(head))
          return answer(() => this.sendAway(client, stream, head, stoppedBeforeStart));
        const call = new GrpcCall(stream, head, client, this);
        if (call.isUnary) this.#unaryCalls++;
        return call;
      }
      case "refused":
        return refusal(stream, head.error);
      case "notGrpc": {
        const { plain } = this.options;
        if (plain === undefined || !client.isEncrypted) return answer(() => stream.refuseContent());
        if (this.options.refusesOrigin?.(head.request.origin, client.peer))
          return answer(() => sendPlain(stream, FOREIGN_ORIGIN, head.request.method));
        if (this.#isClosing) return answer(() => sendPlain(stream, STOPPED, head.request.method));
        client.introduction ??= head.headers && introductionIn(head.headers);
        const { serveJson } = this.options;
        const isJson = serveJson !== undefined && head.headers !== undefined && head.request.method !== "OPTIONS";
        return isJson
          ? new JsonStream(stream, head, client, serveJson, () => this.#connections.get(client)?.sendOn())
          : servePlain(stream, head, client, plain, this.logger);
      }
      default:
        return unreachable(head);
    }
  }

  flushSoon(connection: Connection): void {
    if (this.#toFlush.push(connection) === 1) this.env.nextTurn(this.#flushAll);
  }

  readonly #flushAll = (): void => {
    const due = this.#toFlush;
    this.#toFlush = [];
    for (const connection of due) connection.flush();
  };

  closed(connection: Connection): void {
    this.#connections.delete(connection.client);
    this.#onProgress?.();
  }

  // CallHost

  get isClosing(): boolean {
    return this.#isClosing;
  }

  isBalanced(client: ClientAccount): boolean {
    const socket = this.#connections.get(client)?.socket;
    return socket !== undefined && this.options.isBalanced?.(socket, client.introduction) === true;
  }

  /**
   * Refuses a call so that its client repeats it, even if it is a write. The answer depends only on what the call declares:
   * - Clients with READS_REFUSALS keep the connection, to ask for the status.
   * - etcd's Go client repeats a call 100 times after NO_CONNECTION, except for a range stream.
   * - gRPC itself repeats a refused stream, but only once. So the next connection must wait for a member that is not ready.
   * A stream that has had responses cannot be refused. It ends with an error after which clients resume it.
   */
  sendAway(client: ClientAccount, stream: Http2Stream, head: CallHead, error: Refusal, hasResponded = false): void {
    const { metadata, handler } = head;
    const { code, message } = error;
    if (metadata.has(READS_REFUSALS)) {
      stream.fail(code, message, true);
      return;
    }
    const connection = this.#connections.get(client);
    const repeatsOften = metadata.has(GO_CLIENT_VERSION) && handler.rpc.path !== rpcs.KVRangeStream.path;
    if (error instanceof NotReady) {
      // The connection stays open for calls that are on their way. They must get the same answer.
      connection?.sendOn();
      if (error instanceof CannotServe || !repeatsOften) this.options.holdNext?.(client.host);
    }
    const isLasting = error instanceof CannotServe || error instanceof SentAway;
    const getsReason = isLasting && isRepeatedAfter(message, head);
    if (repeatsOften || hasResponded) stream.fail(code, getsReason ? message : NO_CONNECTION, true);
    else connection?.refuse(stream);
  }

  over(call: GrpcCall): void {
    if (call.isUnary && --this.#unaryCalls === 0) this.#onProgress?.();
  }
}

function introductionIn(fields: ReadonlyMap<string, string>): Introduction {
  return { authority: fields.get(":authority"), userAgent: fields.get("user-agent") };
}

/** Whether etcd's clients repeat the call after an error with the code Unavailable and this message. */
function isRepeatedAfter(message: string, { handler: { kind, rpc } }: CallHead): boolean {
  if (kind === "stream") return message !== errors.noLeader.message;
  return rpc.path === rpcs.KVRange.path;
}

function refusal(stream: Http2Stream, error: ApiError): StreamReceiver {
  return answer(() => stream.fail(error.code, error.message, error instanceof Refusal));
}

/** Returns a receiver that answers at once and ignores the request. */
function answer(opened: () => void): StreamReceiver {
  return { ...IGNORE_STREAM, opened };
}
