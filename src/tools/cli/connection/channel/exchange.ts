import { Code, messageTooLarge } from "../../../../api/errors.ts";
import type { CallHead, Metadata } from "../../../../client/channel.ts";
import { LONGEST_TIMER_MS } from "../../../../platform/abortable.ts";
import {
  MessageReader,
  type MessageSink,
  PREFIX_BYTES,
} from "../../../../server/client-port/rpc/http2/message-reader.ts";
import { errorAtEnd, type Headers, StatusError } from "./status.ts";

/** What an exchange tells its connection. */
export interface Carrier {
  /** There is more to send, or all responses have been read. */
  advance(exchange: Exchange): void;
  release(exchange: Exchange): void;
}

/** The sizes of single messages. By default, they have no limit. */
export interface MessageLimits {
  readonly maxRequestBytes?: number | undefined;
  readonly maxResponseBytes?: number | undefined;
}

/** The header `grpc-timeout` has at most eight digits. */
const MAX_TIMEOUT = 99_999_999;

/** One call, as bytes: the requests that are not sent yet, the responses that are not read yet, and its end. */
export class Exchange {
  readonly path: string;
  readonly unsent: Buffer[] = [];
  /** No more requests follow. */
  isWritten = false;
  /** Undefined while the call waits for a connection. */
  carrier: Carrier | undefined;
  readonly #head: CallHead;
  readonly #onEnd: (error: StatusError | null) => void;
  readonly #timer: NodeJS.Timeout | undefined;
  readonly #maxRequestBytes: number;
  readonly #maxResponseBytes: number;
  readonly #reader: MessageReader;
  readonly #unread: Buffer[] = [];
  #httpStatus: string | undefined;
  #end: StatusError | null | undefined;
  #wake: (() => void) | undefined;

  constructor(path: string, head: CallHead, limits: MessageLimits, onEnd: (error: StatusError | null) => void) {
    this.path = path;
    this.#head = head;
    this.#maxRequestBytes = limits.maxRequestBytes ?? Number.POSITIVE_INFINITY;
    this.#maxResponseBytes = limits.maxResponseBytes ?? Number.POSITIVE_INFINITY;
    this.#reader = new MessageReader(this.#maxResponseBytes);
    this.#onEnd = onEnd;
    const ms = this.#remainingMs;
    if (ms > LONGEST_TIMER_MS) return;
    this.#timer = setTimeout(() => {
      const where = this.carrier === undefined ? ",Waiting for LB pick" : "";
      this.finish(
        new StatusError(Code.DeadlineExceeded, `Deadline exceeded after ${(ms / 1_000).toFixed(3)}s${where}`),
      );
    }, ms);
  }

  get isOver(): boolean {
    return this.#end !== undefined;
  }

  get hasUnread(): boolean {
    return this.#unread.length > 0;
  }

  /** With the time that remains now. */
  get metadata(): Metadata {
    const ms = this.#remainingMs;
    if (ms > LONGEST_TIMER_MS) return this.#head.metadata;
    const timeout = ms <= MAX_TIMEOUT ? `${Math.max(1, ms)}m` : `${Math.ceil(ms / 1_000)}S`;
    return { ...this.#head.metadata, "grpc-timeout": timeout };
  }

  get #remainingMs(): number {
    return Math.max(0, Math.ceil((this.#head.deadline ?? Number.POSITIVE_INFINITY) - Date.now()));
  }

  write(message: Uint8Array, isLast: boolean): void {
    if (this.isOver || this.isWritten) return;
    if (message.length > this.#maxRequestBytes) {
      const text = `trying to send message larger than max (${message.length} vs. ${this.#maxRequestBytes})`;
      this.finish(new StatusError(Code.ResourceExhausted, text));
      return;
    }
    const framed = Buffer.allocUnsafe(PREFIX_BYTES + message.length);
    framed[0] = 0;
    framed.writeUInt32BE(message.length, 1);
    framed.set(message, PREFIX_BYTES);
    this.unsent.push(framed);
    this.isWritten = isLast;
    this.carrier?.advance(this);
  }

  /** Returns a response that has arrived. */
  take(): Buffer | undefined {
    const message = this.#unread.shift();
    if (!this.hasUnread && !this.isOver) this.carrier?.advance(this);
    return message;
  }

  /** Waits for the next response. Returns undefined after the last, or rejects with the error of the call. */
  async read(): Promise<Buffer | undefined> {
    while (!this.hasUnread && !this.isOver) {
      await new Promise<void>((resolve) => {
        this.#wake = resolve;
      });
    }
    if (!this.hasUnread && this.#end) throw this.#end;
    return this.take();
  }

  cancel(): void {
    if (!this.isOver) this.#unread.length = 0;
    this.finish(new StatusError(Code.Canceled, "Cancelled on client"));
  }

  receiveHeaders(headers: Headers, isLast: boolean): void {
    this.#httpStatus = headers.get(":status")?.[0] ?? this.#httpStatus;
    if (isLast) this.finish(errorAtEnd(this.#httpStatus, headers));
  }

  receiveData(data: Buffer, isLast: boolean): void {
    // The body of another status is a page for people.
    if (this.#httpStatus === "200") this.#reader.push(data, 0, data.length, this.#sink);
    if (isLast) this.finish(errorAtEnd(this.#httpStatus, undefined));
  }

  /** Only the first end counts. */
  finish(error: StatusError | null): void {
    if (this.isOver) return;
    this.#end = error;
    clearTimeout(this.#timer);
    this.carrier?.release(this);
    this.#wake?.();
    queueMicrotask(() => this.#onEnd(error));
  }

  readonly #sink: MessageSink = {
    message: (flag, buffer, start, end) => {
      if (flag === 0) this.#unread.push(buffer.subarray(start, end));
      else this.finish(new StatusError(Code.Internal, "the response is compressed, which the client has not offered"));
      this.#wake?.();
      return flag === 0;
    },
    tooLarge: (bytes) => {
      const { code, message } = messageTooLarge(bytes, this.#maxResponseBytes);
      this.finish(new StatusError(code, message));
    },
    hold: () => true,
    release: () => undefined,
  };
}
