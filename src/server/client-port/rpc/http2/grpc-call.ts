import { encode } from "../../../../../proto/codec.ts";
import { rpcs } from "../../../../../proto/generated/services.ts";
import {
  ApiError,
  Code,
  errors,
  GO_CLIENT_VERSION,
  messageTooLarge,
  NotReady,
  Refusal,
  SentAway,
  stoppedBeforeStart,
} from "../../../../api/errors.ts";
import {
  type CallContext,
  EncodedResponse,
  type Reply,
  type RequestReceiver,
  type ResponseStream,
  type StreamHandler,
  type UnaryHandler,
} from "../../../../api/rpc.ts";
import type { Timer } from "../../../../platform/env.ts";
import { microtask } from "../../../../platform/microtask.ts";
import { failureFields } from "../../failure-fields.ts";
import type { ConnectionBudget } from "../../unread-responses.ts";
import type { Upload, Uploads } from "../../uploads.ts";
import {
  decodeRequest,
  internalError,
  isLateBug,
  isTooMuchUnread,
  MAX_TIMER_MS,
  moreThanOneRequest,
  noRequest,
  streamBudgetBytes,
  tooMuchUnread,
} from "../call-rules.ts";
import type { ClientAccount } from "./client-account.ts";
import { uncompressed } from "./compression.ts";
import { isOneMessage, MessageReader, type MessageSink, PREFIX_BYTES } from "./message-reader.ts";
import { beginMessage, sendEncoded, sendMessage } from "./message-writer.ts";
import type { RequestHead } from "./request-head.ts";
import type { ServerContext } from "./server-context.ts";
import type { Http2Stream, StreamReceiver } from "./stream.ts";

export interface CallHost extends ServerContext {
  readonly uploads: Uploads;
  readonly isClosing: boolean;
  /** Called exactly once for each call, when it has ended. */
  over(call: GrpcCall): void;
  isBalanced(client: ClientAccount): boolean;
  sendAway(client: ClientAccount, stream: Http2Stream, head: CallHead, error: Refusal, hasResponded: boolean): void;
}

export type CallHead = Extract<RequestHead, { kind: "call" }>;

/**
 * The Go client's `KeepAliveOnce` opens a stream, and then sends its request. If the stream ends in between, the call fails with EOF
 * instead of being repeated. The stream of `KeepAlive` always requires a leader. It must be able to move while it is silent.
 */
export const isKeepAliveOnce = ({ handler, metadata }: CallHead): boolean =>
  handler.rpc.path === rpcs.LeaseLeaseKeepAlive.path &&
  metadata.has(GO_CLIENT_VERSION) &&
  metadata.get("hasleader") !== "true";

/**
 * A call moves from "new" to "requested" with its first request message. It closes from either state, when its status is
 * known or its stream is gone.
 */
type CallState = "new" | "requested" | "closed";

/** One gRPC call, from its headers to its status. After it has closed, only responses that are already queued are sent. */
export class GrpcCall implements CallContext, StreamReceiver, MessageSink, Reply<unknown>, ResponseStream<unknown> {
  readonly deadline: number | undefined;
  delayMs = 0;
  receivedBytes = 0;
  sentBytes = 0;
  proposalListener: CallContext["proposalListener"];
  denialListener: CallContext["denialListener"];
  readonly #stream: Http2Stream;
  readonly #head: CallHead;
  readonly #client: ClientAccount;
  readonly #host: CallHost;
  #state: CallState = "new";
  /** Why the call was closed, unless it has succeeded. */
  #error: ApiError | undefined;
  /** Undefined while each piece of the body was exactly one message. */
  #reader: MessageReader | undefined;
  /** The service's side of a streaming call. */
  #receiver: RequestReceiver<unknown> | undefined;
  /** The size of the headers and the request, which stay in memory until the call has ended. */
  #heldBytes = 0;
  /** The service may be waiting for `drained`. */
  #needsDrain = false;
  /** Defined from the first `sendPart` on. */
  #onPartSent: (() => void) | undefined;
  /** The last `send` has announced more of its response. */
  #isWithinResponse = false;
  #abort: AbortController | undefined;
  #timer: Timer | undefined;
  #upload: Upload | undefined;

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

  /** Whether the call is neither served nor refused until its request has arrived. */
  get awaitsRequest(): boolean {
    return this.#state === "new" && this.#receiver === undefined && isKeepAliveOnce(this.#head);
  }

  get #isOpen(): boolean {
    return this.#state !== "closed";
  }

  // CallContext

  metadata(name: string): string | undefined {
    return this.#head.metadata.get(name);
  }

  get aborted(): boolean {
    return this.#error !== undefined;
  }

  get signal(): AbortSignal {
    if (this.#abort === undefined) {
      this.#abort = new AbortController();
      if (this.aborted) this.#abort.abort(this.#error);
    }
    return this.#abort.signal;
  }

  get peer(): string {
    return this.#client.peer;
  }

  get isBalanced(): boolean {
    return this.#host.isBalanced(this.#client);
  }

  get intake(): ClientAccount {
    return this.#client;
  }

  get certificateName(): string | undefined {
    return this.#client.certificateName;
  }

  get budget(): ConnectionBudget {
    return this.#client.budget;
  }

  sendPart(part: Buffer, totalBytes: number): Promise<void> {
    if (!this.#isOpen) return Promise.reject(this.#error);
    if (this.#onPartSent === undefined) {
      beginMessage(this.#stream, totalBytes, this.#head.encoding === "gzip", this.#host.options.maxSendBytes);
    }
    this.#stream.queue(part);
    return new Promise((resolve) => (this.#onPartSent = resolve));
  }

  // Reply

  succeed(response: unknown): void {
    if (!this.#isOpen) return;
    const unsentBytes = this.#client.held.unsentBytes;
    const everywhere = this.#host.everywhere.unsentBytes;
    if (this.#onPartSent === undefined && isTooMuchUnread(this.#host.options, unsentBytes, everywhere)) {
      this.fail(tooMuchUnread(Math.max(unsentBytes, everywhere)));
      return;
    }
    try {
      this.send(response);
      this.end();
    } catch (thrown) {
      this.fail(thrown);
    }
  }

  fail(thrown: unknown): void {
    if (this.#isOpen) this.#close(thrown instanceof ApiError ? thrown : this.#bug(thrown));
    else if (isLateBug(thrown, this.#abort?.signal)) this.#bug(thrown);
  }

  // ResponseStream

  send(response: unknown, restBytes = 0): void {
    if (!this.#isOpen) return;
    const { handler, encoding } = this.#head;
    const { options, limits, observer } = this.#host;
    const isGzip = encoding === "gzip";
    try {
      let bytes: number;
      if (response instanceof EncodedResponse)
        bytes = sendEncoded(this.#stream, response, isGzip, options.maxSendBytes);
      else if (restBytes === 0 && !this.#isWithinResponse) {
        bytes = sendMessage(this.#stream, handler.rpc.response, response, isGzip, options.maxSendBytes, limits);
      } else {
        const part = encode(handler.rpc.response, response);
        bytes = part.length;
        if (!this.#isWithinResponse) beginMessage(this.#stream, bytes + restBytes, isGzip, options.maxSendBytes);
        this.#isWithinResponse = restBytes > 0;
        this.#stream.queue(part);
      }
      observer.sentBytes += bytes;
      this.sentBytes += bytes;
      if (restBytes === 0) handler.counts.sent++;
    } catch (thrown) {
      this.fail(thrown);
    }
  }

  get writable(): boolean {
    if (!this.#isOpen) return false;
    if (this.#hasRoom) return true;
    this.#needsDrain = true;
    return false;
  }

  end(error?: Error): void {
    if (error !== undefined) this.fail(error);
    else if (this.#isOpen) this.#close(undefined);
  }

  // StreamReceiver

  opened(): void {
    if (this.#holdUntilEnd(this.#head.fieldBytes)) this.#startDeadline();
    if (!this.awaitsRequest) this.#begin();
  }

  data(buffer: Buffer, start: number, end: number): void {
    if (!this.#isOpen) return;
    const { maxReceiveBytes } = this.#host.options;
    if (this.#reader === undefined && isOneMessage(buffer, start, end, maxReceiveBytes)) {
      this.message(buffer[start] as number, buffer, start + PREFIX_BYTES, end);
      return;
    }
    this.#reader ??= new MessageReader(maxReceiveBytes);
    this.#reader.push(buffer, start, end, this);
    const bytes = this.#reader.announcedBytes;
    if (bytes <= this.#host.limits.streamWindowBytes || this.#upload !== undefined || !this.isUnary) return;
    this.#stream.isWithheld = true;
    const client = [this.certificateName, this.#client.host, this.#client];
    this.#upload = this.#host.uploads.add(client, bytes, () => {
      this.#reader?.growFaster();
      this.#stream.grant(bytes);
    });
  }

  requestEnded(): void {
    if (this.awaitsRequest) this.#begin();
    if (!this.#isOpen) return;
    if (this.#reader?.isWithinMessage === true) this.fail(new ApiError(Code.Internal, "unexpected EOF"));
    else if (this.#state === "new" && this.#head.handler.rpc.stream !== "bidi") this.fail(noRequest);
    else this.#toReceiver((receiver) => receiver.halfClosed());
  }

  sent(before: number): void {
    if (this.#onPartSent !== undefined && this.#stream.queuedBytes < this.#host.limits.outputBytes) this.#onPartSent();
    if (before >= this.#host.options.streamQueueBytes) this.#needsDrain = true;
    if (!this.#needsDrain || !this.#hasRoom || this.#receiver === undefined) return;
    this.#needsDrain = false;
    // Not called synchronously, because the service may be within its own `send`.
    microtask(() => {
      if (this.#isOpen) this.#toReceiver((receiver) => receiver.drained());
    });
  }

  gone(): void {
    this.fail(errors.canceled);
  }

  // MessageSink

  message(flag: number, buffer: Buffer, start: number, end: number): boolean {
    if (this.awaitsRequest) this.#begin();
    if (!this.#isOpen) return false;
    const { handler, encoding } = this.#head;
    if (handler.rpc.stream !== "bidi" && this.#state === "requested") {
      this.fail(moreThanOneRequest);
      return false;
    }
    this.#state = "requested";
    const { maxReceiveBytes } = this.#host.options;
    const bytes = uncompressed(flag, buffer.subarray(start, end), encoding, maxReceiveBytes, this.#client);
    if (bytes instanceof ApiError) {
      this.fail(bytes);
      return false;
    }
    handler.counts.received++;
    this.receivedBytes += bytes.length;
    this.#host.observer.receivedBytes += bytes.length;
    const request = decodeRequest(handler.rpc.request, bytes, this.#host.options.txnOperations);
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
    return this.#isOpen;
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

  #startDeadline(): void {
    const { timeout, timeoutMs } = this.#head;
    if (timeout === undefined) return;
    if (timeoutMs === undefined) this.fail(new ApiError(Code.Internal, `malformed grpc-timeout: ${timeout}`));
    else if (timeoutMs <= 0) this.fail(errors.deadlineExceeded);
    else if (timeoutMs <= MAX_TIMER_MS) {
      this.#timer = this.#host.env.setTimer(() => this.fail(errors.deadlineExceeded), Math.ceil(timeoutMs));
    }
  }

  #run(handler: UnaryHandler, request: unknown): void {
    try {
      handler.handle(request, this, this);
    } catch (thrown) {
      // Like every other response, the error is sent after the rest of the request was checked.
      microtask(() => this.fail(thrown));
    }
  }

  /** Passes a stream to its service. */
  #begin(): void {
    const { handler } = this.#head;
    if (!this.#isOpen || handler.kind !== "stream") return;
    if (this.#host.isClosing) this.fail(stoppedBeforeStart);
    else this.#guarded(() => this.#open(handler));
  }

  #open(handler: StreamHandler): void {
    const receiver = handler.open(this, this);
    this.#receiver = receiver;
    // The service may have ended the call within `open`.
    if (!this.#isOpen) this.#closeReceiver(receiver);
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

  get #hasRoom(): boolean {
    const { queuedBytes } = this.#stream;
    if (queuedBytes === 0) return true;
    const { options, everywhere } = this.#host;
    return queuedBytes < streamBudgetBytes(options, this.#client.held.unsentBytes, everywhere.unsentBytes);
  }

  /** Releases what the call holds, and sends its status unless the stream is gone. The call must be open. */
  #close(error: ApiError | undefined): void {
    this.#state = "closed";
    this.#error = error;
    const { counts } = this.#head.handler;
    counts.ended(error?.code ?? Code.OK);
    counts.seconds?.observe((this.#host.env.now() - this.#stream.openedAtMs) / 1_000);
    this.#timer?.cancel();
    this.#reader?.drop(this);
    if (this.#upload !== undefined) this.#host.uploads.end(this.#upload);
    this.release(this.#heldBytes);
    if (error !== undefined) this.#abort?.abort(error);
    if (this.#receiver !== undefined) this.#closeReceiver(this.#receiver);
    this.#onPartSent?.();
    this.#host.over(this);
    try {
      if (error === undefined) this.#stream.succeed();
      else if (error instanceof NotReady || error instanceof SentAway)
        this.#host.sendAway(this.#client, this.#stream, this.#head, error, this.sentBytes > 0);
      else this.#stream.fail(error.code, error.message, error instanceof Refusal);
    } catch (thrown) {
      // The caller can be a timer or a promise, where the error would end the process.
      this.#client.broken(thrown);
    }
  }

  #bug(thrown: unknown): ApiError {
    const { path } = this.#head.handler.rpc;
    this.#host.logger.error({ path, ...failureFields(thrown) }, "failed to serve a request");
    return internalError;
  }
}
