import { ApiError, Code, errors, Refusal } from "../../api/errors.ts";
import {
  type AnyHandler,
  type CallContext,
  EncodedResponse,
  type Reply,
  type RequestReceiver,
  type ResponseStream,
} from "../../api/rpc.ts";
import type { Env } from "../../platform/env.ts";
import { IntegerTable } from "../../platform/integer-table.ts";
import type { Logger } from "../../platform/log.ts";
import { microtask } from "../../platform/microtask.ts";
import type { Observer } from "../../platform/observer.ts";
import {
  boundedSize,
  checkSendSize,
  decodeRequest,
  internalError,
  isLateBug,
  type MessageLimits,
  streamRoomBytes,
  wellFormed,
} from "../rpc/call-rules.ts";
import { type CountedHandler, tableOf } from "../rpc/methods.ts";
import { CALL_HEAD_BYTES, NO_DEADLINE, NO_REQUEST } from "./forwarding.ts";
import { type Identity, parseIdentity } from "./identity.ts";
import { FrameKind, type Link } from "./link.ts";

export interface MemberCallsOptions extends MessageLimits {
  readonly env: Env;
  readonly logger: Logger;
  readonly observer: Observer;
}

/** Parts of large responses leave only while less than this is unsent, so that small responses do not wait behind them. */
const LINK_BYTES = 1 << 20;

/** A client, and the bytes of its streams that it has not got yet. */
interface Account {
  readonly identity: Identity;
  unsentBytes: number;
}

/** A large response, of which the parts from `next` on were not sent yet. */
interface LargeResponse {
  readonly call: MemberCall;
  readonly pieces: readonly Buffer[];
  next: number;
}

/** Runs the calls that one gRPC process has received, with the handlers of the member. */
export class MemberCalls {
  readonly options: MemberCallsOptions;
  readonly link: Link;
  readonly #methods: readonly CountedHandler[];
  readonly #accounts: Account[] = [];
  readonly #calls = new IntegerTable<MemberCall>();
  /** They take turns. */
  readonly #large: LargeResponse[] = [];
  #isWaiting = false;
  #isClosed = false;
  /** The bytes of all streams that the clients have not got yet. */
  unsentBytes = 0;

  constructor(link: Link, handlers: readonly AnyHandler[], options: MemberCallsOptions) {
    this.link = link;
    this.options = options;
    this.#methods = [...tableOf(handlers, options.observer).values()];
  }

  /** Receives a frame of the process. */
  received(kind: number, id: number, buffer: Buffer, start: number, end: number): void {
    if (kind === FrameKind.call) {
      this.#begin(id, buffer, start, end);
      return;
    }
    if (kind === FrameKind.identity) {
      this.#accounts[id] = { identity: parseIdentity(buffer.toString("utf8", start, end)), unsentBytes: 0 };
      return;
    }
    const call = this.#calls.get(id);
    // It has ended while this frame was on its way.
    if (call === undefined) return;
    switch (kind) {
      case FrameKind.request:
        call.request(buffer.subarray(start, end));
        return;
      case FrameKind.halfClosed:
        call.halfClosed();
        return;
      case FrameKind.aborted:
        call.abort(reasonOf(buffer[start] as Code));
        return;
      case FrameKind.sent:
        call.sent(buffer.readUInt32LE(start));
        return;
      default:
        throw new Error(`a gRPC process sent a frame of the unknown kind ${kind}`);
    }
  }

  /** Aborts all calls, because the process has ended. Its last frames can still arrive. */
  close(): void {
    this.#isClosed = true;
    for (const call of this.#calls.values()) call.abort(errors.canceled);
  }

  over(id: number): void {
    this.#calls.delete(id);
  }

  /** Sends a response in parts, and ends the call after the last one. */
  sendLarge(call: MemberCall, pieces: readonly Buffer[]): void {
    this.#large.push({ call, pieces, next: 0 });
    this.#sendParts();
  }

  #sendParts(): void {
    if (this.#isWaiting) return;
    for (let response = this.#large.shift(); response !== undefined; response = this.#large.shift()) {
      const piece = response.pieces[response.next++];
      if (piece === undefined) response.call.sentAll();
      else if (response.call.sendPiece(piece)) this.#large.push(response);
      if (this.link.unsentBytes < LINK_BYTES) continue;
      this.#isWaiting = true;
      this.link.whenTaken(() => {
        this.#isWaiting = false;
        this.#sendParts();
      });
      return;
    }
  }

  #begin(id: number, buffer: Buffer, start: number, end: number): void {
    if (this.#isClosed) return;
    const method = buffer.readUInt16LE(start);
    const handler = this.#methods[method & ~NO_REQUEST] as CountedHandler;
    const account = this.#accounts[buffer.readUInt16LE(start + 2)] as Account;
    const leftMs = buffer.readDoubleLE(start + 4);
    const deadline = leftMs === NO_DEADLINE ? undefined : this.options.env.now() + leftMs;
    const call = new MemberCall(id, handler, account, deadline, this);
    this.#calls.set(id, call);
    if (handler.kind === "stream") call.open(handler);
    else call.run(handler, buffer.subarray(start + CALL_HEAD_BYTES, end));
  }
}

/** One call, from its beginning to its status. The process checks its deadline, and reports if the client has gone. */
class MemberCall implements CallContext, Reply<unknown>, ResponseStream<unknown> {
  readonly deadline: number | undefined;
  onAborted: ((reason: ApiError) => void) | undefined;
  readonly #id: number;
  readonly #handler: CountedHandler;
  readonly #account: Account;
  readonly #calls: MemberCalls;
  readonly #startedAt: number;
  #receiver: RequestReceiver<unknown> | undefined;
  #abort: AbortController | undefined;
  #ended: ApiError | "ok" | undefined;
  /** The bytes of responses that the client has not got yet. */
  #unsentBytes = 0;
  /** The service may be waiting for `drained`. */
  #isFull = false;

  constructor(id: number, handler: CountedHandler, account: Account, deadline: number | undefined, calls: MemberCalls) {
    this.#id = id;
    this.#handler = handler;
    this.#account = account;
    this.deadline = deadline;
    this.#calls = calls;
    this.#startedAt = handler.counts.seconds === undefined ? 0 : calls.options.env.now();
    handler.counts.started++;
  }

  // CallContext

  metadata(name: string): string | undefined {
    return this.#account.identity.metadata.get(name);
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
    return this.#account.identity.peer;
  }

  get certificateName(): string | undefined {
    return this.#account.identity.certificateName;
  }

  // What the process reports

  run(handler: Extract<AnyHandler, { kind: "unary" }>, bytes: Buffer): void {
    const request = this.#decoded(bytes);
    if (request instanceof ApiError) {
      this.fail(request);
      return;
    }
    try {
      handler.handle(request, this, this);
    } catch (thrown) {
      this.fail(thrown);
    }
  }

  open(handler: Extract<AnyHandler, { kind: "stream" }>): void {
    try {
      const receiver = handler.open(this, this);
      this.#receiver = receiver;
      // The service may have ended the call within `open`.
      if (this.#ended !== undefined) this.#closeReceiver(receiver);
    } catch (thrown) {
      this.fail(thrown);
    }
  }

  request(bytes: Buffer): void {
    const request = this.#decoded(bytes);
    if (request instanceof ApiError) this.fail(request);
    else this.#toReceiver((receiver) => receiver.request(request));
  }

  halfClosed(): void {
    this.#toReceiver((receiver) => receiver.halfClosed());
  }

  sent(bytes: number): void {
    this.#countUnsent(-bytes);
    if (!this.#isFull || !this.writable) return;
    this.#isFull = false;
    this.#toReceiver((receiver) => receiver.drained());
  }

  abort(reason: ApiError): void {
    this.#finish(reason);
  }

  // Reply

  succeed(response: unknown): void {
    if (this.#ended !== undefined) return;
    try {
      if (response instanceof EncodedResponse) {
        checkSendSize(response.bytes, this.#calls.options.maxSendBytes);
        this.#countSent(response.bytes);
        this.#calls.sendLarge(this, response.pieces);
        return;
      }
      this.#write(response);
      this.#finish("ok");
    } catch (thrown) {
      this.fail(thrown);
    }
  }

  /** Returns false if the call has ended. */
  sendPiece(piece: Buffer): boolean {
    if (this.#ended !== undefined) return false;
    this.#calls.link.send(FrameKind.piece, this.#id, piece);
    return true;
  }

  /** All parts of the response were sent. */
  sentAll(): void {
    if (this.#ended !== undefined) return;
    this.#calls.link.frame(FrameKind.response, this.#id, 0);
    this.#finish("ok");
  }

  /** Ends the call with an error. */
  fail(thrown: unknown): void {
    if (this.#ended !== undefined) {
      if (isLateBug(thrown, this.#abort?.signal)) this.#bug(thrown);
      return;
    }
    const error = thrown instanceof ApiError ? thrown : this.#bug(thrown);
    const { link } = this.#calls;
    const text = Buffer.from(wellFormed(error.message));
    const at = link.frame(error instanceof Refusal ? FrameKind.refused : FrameKind.failed, this.#id, 1 + text.length);
    link.buffer[at] = error.code;
    text.copy(link.buffer, at + 1);
    this.#finish(error);
  }

  // ResponseStream

  send(response: unknown): void {
    if (this.#ended !== undefined) return;
    try {
      this.#countUnsent(this.#write(response));
    } catch (thrown) {
      this.fail(thrown);
    }
  }

  get writable(): boolean {
    if (this.#ended !== undefined) return false;
    const { options, unsentBytes } = this.#calls;
    if (this.#unsentBytes < streamRoomBytes(options, this.#account.unsentBytes, unsentBytes)) return true;
    this.#isFull = true;
    return false;
  }

  end(error?: Error): void {
    if (this.#ended !== undefined) return;
    if (error !== undefined) {
      this.fail(error);
      return;
    }
    this.#calls.link.frame(FrameKind.ended, this.#id, 0);
    this.#finish("ok");
  }

  // Common parts

  #decoded(bytes: Buffer): unknown {
    this.#handler.counts.received++;
    this.#calls.options.observer.receivedBytes += bytes.length;
    return decodeRequest(this.#handler.rpc.request, bytes);
  }

  /** Returns the size of the response. */
  #write(response: unknown): number {
    const codec = this.#handler.rpc.response;
    const { link, options } = this.#calls;
    const bytes = boundedSize(codec, response, options.maxSendBytes);
    const at = link.frame(FrameKind.response, this.#id, bytes);
    codec.write(response, link.buffer, at);
    this.#countSent(bytes);
    return bytes;
  }

  #countUnsent(bytes: number): void {
    this.#unsentBytes += bytes;
    this.#account.unsentBytes += bytes;
    this.#calls.unsentBytes += bytes;
  }

  #countSent(bytes: number): void {
    this.#handler.counts.sent++;
    this.#calls.options.observer.sentBytes += bytes;
  }

  #toReceiver(act: (receiver: RequestReceiver<unknown>) => void): void {
    if (this.#receiver === undefined || this.#ended !== undefined) return;
    try {
      act(this.#receiver);
    } catch (thrown) {
      this.fail(thrown);
    }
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

  /** Later ends of the call have no effect. */
  #finish(how: ApiError | "ok"): void {
    if (this.#ended !== undefined) return;
    this.#ended = how;
    this.#countUnsent(-this.#unsentBytes);
    const { counts } = this.#handler;
    counts.ended(how === "ok" ? Code.OK : how.code);
    counts.seconds?.observe((this.#calls.options.env.now() - this.#startedAt) / 1_000);
    if (how !== "ok") {
      this.#abort?.abort(how);
      this.onAborted?.(how);
    }
    if (this.#receiver !== undefined) this.#closeReceiver(this.#receiver);
    this.#calls.over(this.#id);
  }

  #bug(thrown: unknown): ApiError {
    const { path } = this.#handler.rpc;
    const stacktrace = thrown instanceof Error ? thrown.stack : undefined;
    this.#calls.options.logger.error({ path, error: String(thrown), stacktrace }, "failed to serve a request");
    return internalError;
  }
}

/** A process reports only the code. */
function reasonOf(code: Code): ApiError {
  if (code === Code.DeadlineExceeded) return errors.deadlineExceeded;
  return code === Code.Canceled ? errors.canceled : new ApiError(code, "the client's call has failed");
}
