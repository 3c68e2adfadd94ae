import { ApiError, Code, errors, messageTooLarge, Refusal } from "../../../api/errors.ts";
import {
  type AnyHandler,
  type CallContext,
  EncodedResponse,
  type Reply,
  type RequestReceiver,
  type ResponseStream,
} from "../../../api/rpc.ts";
import type { Env, Timer } from "../../../platform/env.ts";
import type { Logger } from "../../../platform/log.ts";
import { microtask } from "../../../platform/microtask.ts";
import type { Observer } from "../../../platform/observer.ts";
import {
  decodeRequest,
  internalError,
  isLateBug,
  isTooMuchUnread,
  MAX_TIMER_MS,
  type MessageLimits,
  malformedTimeout,
  moreThanOneRequest,
  noRequest,
  streamRoomBytes,
  tooMuchUnread,
  wellFormed,
} from "../call-rules.ts";
import type { ClientAccount } from "./client-account.ts";
import { uncompressed } from "./compression.ts";
import type { Http2Limits } from "./limits.ts";
import { isOneMessage, MessageReader, type MessageTaker, PREFIX_BYTES } from "./message-reader.ts";
import { sendEncoded, sendMessage } from "./message-writer.ts";
import type { RequestHead } from "./request-head.ts";
import type { Http2Stream, StreamReceiver } from "./stream.ts";
import type { Totals } from "./totals.ts";

/** What the calls of one server share. */
export interface CallHost {
  readonly env: Env;
  readonly logger: Logger;
  readonly limits: Http2Limits;
  readonly options: MessageLimits;
  readonly observer: Observer;
  /** The sums over all connections. */
  readonly everywhere: Totals;
  /** Called exactly once for each call, when it has ended. */
  over(call: GrpcCall): void;
}

type CallHead = Extract<RequestHead, { kind: "call" }>;
type Ended = ApiError | "ok";

/**
 * One gRPC call, from its headers to its end.
 *
 * A call has ended when its status is known or its stream is gone. After that, only responses that are already queued
 * are sent.
 */
export class GrpcCall implements CallContext, StreamReceiver, MessageTaker, Reply<unknown>, ResponseStream<unknown> {
  readonly deadline: number | undefined;
  readonly #stream: Http2Stream;
  readonly #head: CallHead;
  readonly #client: ClientAccount;
  readonly #host: CallHost;
  /** Undefined while each piece of the body was exactly one message. */
  #reader: MessageReader | undefined;
  /** The service's side of a streaming call. */
  #receiver: RequestReceiver<unknown> | undefined;
  #requestSeen = false;
  /** The size of the headers and the request, which stay in memory until the call has ended. */
  #heldBytes = 0;
  /** The service may be waiting for `drained`. */
  #isFull = false;
  #abort: AbortController | undefined;
  #ended: Ended | undefined;
  #timer: Timer | undefined;

  constructor(stream: Http2Stream, head: CallHead, client: ClientAccount, host: CallHost) {
    this.#stream = stream;
    this.#head = head;
    this.#client = client;
    this.#host = host;
    this.deadline = head.timeoutMs === undefined ? undefined : host.env.now() + head.timeoutMs;
    head.handler.counts.started++;
  }

  get isUnary(): boolean {
    return this.#head.handler.kind === "unary";
  }

  // CallContext

  metadata(name: string): string | undefined {
    return this.#head.metadata.get(name);
  }

  get aborted(): boolean {
    return this.#ended !== undefined && this.#ended !== "ok";
  }

  get signal(): AbortSignal {
    if (this.#abort === undefined) {
      this.#abort = new AbortController();
      if (this.aborted) this.#abort.abort(this.#ended);
    }
    return this.#abort.signal;
  }

  get peer(): string {
    return this.#client.peer;
  }

  get certificateName(): string | undefined {
    return this.#client.certificateName;
  }

  // Reply

  succeed(response: unknown): void {
    try {
      if (this.#ended === undefined && this.#sendUnary(response)) this.#end("ok");
    } catch (thrown) {
      this.fail(thrown);
    }
  }

  /** Ends the call with an error. */
  fail(thrown: unknown): void {
    if (this.#ended !== undefined) {
      if (isLateBug(thrown, this.#abort?.signal)) this.#bug(thrown);
      return;
    }
    this.#end(thrown instanceof ApiError ? thrown : this.#bug(thrown));
  }

  // ResponseStream

  send(response: unknown): void {
    this.#send(response);
  }

  get writable(): boolean {
    if (this.#ended !== undefined) return false;
    if (this.#hasRoom) return true;
    this.#isFull = true;
    return false;
  }

  end(error?: Error): void {
    if (error === undefined) this.#end("ok");
    else this.fail(error);
  }

  // StreamReceiver

  opened(): void {
    const { handler, fieldBytes } = this.#head;
    if (!this.#holdUntilEnd(fieldBytes) || !this.#startDeadline()) return;
    if (handler.kind === "stream") this.#guarded(() => this.#open(handler));
  }

  data(buffer: Buffer, start: number, end: number): void {
    if (this.#ended !== undefined) return;
    const { maxReceiveBytes } = this.#host.options;
    if (this.#reader === undefined && isOneMessage(buffer, start, end, maxReceiveBytes)) {
      this.message(buffer[start] as number, buffer, start + PREFIX_BYTES, end);
      return;
    }
    this.#reader ??= new MessageReader(maxReceiveBytes);
    this.#reader.push(buffer, start, end, this);
  }

  ended(): void {
    if (this.#ended !== undefined) return;
    if (this.#reader?.isWithinMessage === true) this.fail(new ApiError(Code.Internal, "unexpected EOF"));
    else if (!this.#requestSeen && this.#head.handler.rpc.stream !== "bidi") this.fail(noRequest);
    else this.#toReceiver((receiver) => receiver.halfClosed());
  }

  sent(before: number): void {
    if (before >= this.#host.options.streamQueueBytes) this.#isFull = true;
    if (!this.#isFull || !this.#hasRoom || this.#receiver === undefined) return;
    this.#isFull = false;
    // Not called synchronously, because the service may be within its own `send`.
    microtask(() => {
      if (this.#ended === undefined) this.#toReceiver((receiver) => receiver.drained());
    });
  }

  gone(): void {
    this.#finish(errors.canceled);
  }

  // MessageTaker

  message(flag: number, buffer: Buffer, start: number, end: number): boolean {
    const { handler, encoding } = this.#head;
    if (handler.rpc.stream !== "bidi" && this.#requestSeen) {
      this.fail(moreThanOneRequest);
      return false;
    }
    this.#requestSeen = true;
    const { maxReceiveBytes } = this.#host.options;
    const bytes = uncompressed(flag, buffer.subarray(start, end), encoding, maxReceiveBytes, this.#client);
    if (bytes instanceof ApiError) {
      this.fail(bytes);
      return false;
    }
    handler.counts.received++;
    this.#host.observer.receivedBytes += bytes.length;
    const request = decodeRequest(handler.rpc.request, bytes);
    if (request instanceof ApiError) this.fail(request);
    else if (handler.kind === "unary") {
      if (this.#holdUntilEnd(bytes.length)) this.#run(handler, request);
    } else {
      // Does not use #toReceiver, to save a closure: a stream can receive a hundred thousand messages per second.
      try {
        this.#receiver?.request(request);
      } catch (thrown) {
        this.fail(thrown);
      }
    }
    return this.#ended === undefined;
  }

  tooLarge(bytes: number): void {
    this.fail(messageTooLarge(bytes, this.#host.options.maxReceiveBytes));
  }

  hold(bytes: number): boolean {
    if (this.#client.hold(bytes)) return true;
    this.fail(
      new ApiError(Code.ResourceExhausted, "quorate: too many bytes of unfinished requests are held for clients"),
    );
    return false;
  }

  release(bytes: number): void {
    this.#client.release(bytes);
  }

  // Running the handler

  #holdUntilEnd(bytes: number): boolean {
    if (!this.hold(bytes)) return false;
    this.#heldBytes += bytes;
    return true;
  }

  /** Returns false if the call has failed because its timeout is malformed or has passed. */
  #startDeadline(): boolean {
    const { timeout, timeoutMs } = this.#head;
    if (timeout === undefined) return true;
    if (timeoutMs === undefined) {
      this.fail(malformedTimeout(timeout));
      return false;
    }
    if (timeoutMs <= 0) {
      this.fail(errors.deadlineExceeded);
      return false;
    }
    if (timeoutMs <= MAX_TIMER_MS) {
      this.#timer = this.#host.env.setTimer(() => this.fail(errors.deadlineExceeded), Math.ceil(timeoutMs));
    }
    return true;
  }

  #run(handler: Extract<AnyHandler, { kind: "unary" }>, request: unknown): void {
    try {
      handler.handle(request, this, this);
    } catch (thrown) {
      // Like every other response, the error is sent after the rest of the request was checked.
      microtask(() => this.fail(thrown));
    }
  }

  #open(handler: Extract<AnyHandler, { kind: "stream" }>): void {
    const receiver = handler.open(this, this);
    this.#receiver = receiver;
    // The service may have ended the call within `open`.
    if (this.#ended !== undefined) this.#closeReceiver(receiver);
  }

  #closeReceiver(receiver: RequestReceiver<unknown>): void {
    // Not called synchronously, because the receiver itself may be ending the call.
    microtask(() => {
      try {
        receiver.closed();
      } catch (thrown) {
        this.#bug(thrown);
      }
    });
  }

  #toReceiver(act: (receiver: RequestReceiver<unknown>) => void): void {
    const receiver = this.#receiver;
    if (receiver !== undefined) this.#guarded(() => act(receiver));
  }

  /** An error that a service throws ends its call, never the member. */
  #guarded(act: () => void): void {
    try {
      act();
    } catch (thrown) {
      this.fail(thrown);
    }
  }

  // Sending

  get #hasRoom(): boolean {
    const { options, everywhere } = this.#host;
    const roomBytes = streamRoomBytes(options, this.#client.held.unsentBytes, everywhere.unsentBytes);
    return this.#stream.queuedBytes < roomBytes;
  }

  #sendUnary(response: unknown): boolean {
    const unsentBytes = this.#client.held.unsentBytes;
    const everywhere = this.#host.everywhere.unsentBytes;
    if (isTooMuchUnread(this.#host.options, unsentBytes, everywhere)) {
      this.fail(tooMuchUnread(Math.max(unsentBytes, everywhere)));
      return false;
    }
    return this.#send(response);
  }

  /** Sends or queues one response. Returns false if the call has ended, also because of this response. */
  #send(response: unknown): boolean {
    if (this.#ended !== undefined) return false;
    const { handler, encoding } = this.#head;
    const { maxSendBytes } = this.#host.options;
    const isGzip = encoding === "gzip";
    try {
      if (response instanceof EncodedResponse) {
        sendEncoded(this.#stream, response, isGzip, maxSendBytes);
        this.#countSent(response.bytes);
      } else {
        const { limits } = this.#host;
        this.#countSent(sendMessage(this.#stream, handler.rpc.response, response, isGzip, maxSendBytes, limits));
      }
      return true;
    } catch (thrown) {
      this.fail(thrown);
      return false;
    }
  }

  #countSent(bytes: number): void {
    this.#head.handler.counts.sent++;
    this.#host.observer.sentBytes += bytes;
  }

  // The end

  #end(how: Ended): void {
    if (!this.#finish(how)) return;
    try {
      if (how === "ok") this.#stream.succeed();
      else this.#stream.fail(how.code, wellFormed(how.message), how instanceof Refusal);
    } catch (thrown) {
      // The caller can be a timer or a promise, where the error would end the process.
      this.#client.broken(thrown);
    }
  }

  /** Returns true for the first end of the call. Later calls have no effect. */
  #finish(how: Ended): boolean {
    if (this.#ended !== undefined) return false;
    this.#ended = how;
    const { counts } = this.#head.handler;
    counts.ended(how === "ok" ? Code.OK : how.code);
    counts.seconds?.observe((this.#host.env.now() - this.#stream.openedAtMs) / 1_000);
    this.#timer?.cancel();
    this.#reader?.drop(this);
    if (this.#heldBytes > 0) this.release(this.#heldBytes);
    this.#heldBytes = 0;
    if (how !== "ok") this.#abort?.abort(how);
    if (this.#receiver !== undefined) this.#closeReceiver(this.#receiver);
    this.#host.over(this);
    return true;
  }

  #bug(thrown: unknown): ApiError {
    const { path } = this.#head.handler.rpc;
    const stacktrace = thrown instanceof Error ? thrown.stack : undefined;
    this.#host.logger.error({ path, error: String(thrown), stacktrace }, "failed to serve a request");
    return internalError;
  }
}
