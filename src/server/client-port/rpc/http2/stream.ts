import { Code } from "../../../../api/errors.ts";
import { STREAM_COSTS } from "../stream-share.ts";
import type { FrameWriter } from "./frame-writer.ts";
import { Flag, FrameType, INITIAL, MAX_WINDOW, refundOf } from "./protocol.ts";
import type { ResponseHeaders } from "./response-headers.ts";
import { UnsentQueue } from "./unsent-queue.ts";

/** Receives the data of one stream. The methods do not throw. */
export interface StreamReceiver {
  /** The stream is open. Called before all others. */
  opened(): void;
  /** Receives the next part of the body: buffer[start, end). The buffer does not change afterwards. */
  data(buffer: Buffer, start: number, end: number): void;
  requestEnded(): void;
  /** Queued bytes were sent. `before` is the size of the queue before that. */
  sent(before: number): void;
  /** The client has reset the stream or disconnected, or has made an error. Nothing can be sent any more. */
  gone(): void;
}

const ignore = (): void => undefined;

export const IGNORE_STREAM: StreamReceiver = {
  opened: ignore,
  data: ignore,
  requestEnded: ignore,
  sent: ignore,
  gone: ignore,
};

/** The output of the connection, as its streams see it. */
export interface StreamHost {
  readonly writer: FrameWriter;
  readonly headers: ResponseHeaders;
  /** The number of bytes that the server may still send on the connection (§6.9.1). */
  sendWindowBytes: number;
  /** The size of the receive window of each stream. */
  readonly streamWindowBytes: number;
  /** Whether no stream is waiting for the connection's window or the socket. */
  readonly isClear: boolean;
  /** Called when a frame was written. */
  wrote(): void;
  /** Like `wrote`, but the frame may wait a moment for other frames. */
  wroteUnhurried(): void;
  /** Called when a stream has queued data that its own window allows to send. */
  waits(stream: Http2Stream): void;
  countQueued(bytes: number): void;
  writeWindowUpdate(streamId: number, bytes: number): void;
  /** Called when the end of the response was written. */
  answered(stream: Http2Stream): void;
}

type Ending =
  | { readonly kind: "status"; readonly code: Code; readonly message: string; readonly isRefusal?: boolean }
  | { readonly kind: "notGrpc" }
  /** The end of a body without trailers. */
  | { readonly kind: "body" };

const NO_BYTES: Buffer = Buffer.alloc(0);
const OK: Ending = { kind: "status", code: Code.OK, message: "" };

/** One stream (RFC 9113 §5.1): its windows and its unsent responses. */
export class Http2Stream {
  readonly id: number;
  readonly contentLength: number | undefined;
  readonly openedAtMs: number;
  bodyBytes = 0;
  /** See stream-share.ts. */
  cost = 0;
  /** The client has sent the whole request. */
  remoteEnded = false;
  receiver: StreamReceiver | undefined;
  readonly #host: StreamHost;
  /** The send window. It can be negative after a SETTINGS frame has reduced it (§6.9.2). */
  #sendBytes: number;
  /** The bytes that the client has sent since the last WINDOW_UPDATE. */
  #usedBytes = 0;
  /** The request waits for its turn (uploads.ts), so the client gets no WINDOW_UPDATE. */
  isWithheld = false;
  #headSent = false;
  /** The end of the response was written, or the stream is gone. */
  #localEnded = false;
  #ending: Ending | undefined;
  /** Undefined until data has to wait for the first time. */
  #queue: UnsentQueue | undefined;

  constructor(id: number, host: StreamHost, sendBytes: number, contentLength: number | undefined, openedAtMs: number) {
    this.id = id;
    this.#host = host;
    this.#sendBytes = sendBytes;
    this.contentLength = contentLength;
    this.openedAtMs = openedAtMs;
  }

  /** Whether the send window of the stream is open. */
  get maySend(): boolean {
    return this.#sendBytes > 0;
  }

  /** Applies a WINDOW_UPDATE or SETTINGS frame. Returns false if the window exceeds its maximum. */
  changeSendWindow(bytes: number): boolean {
    this.#sendBytes += bytes;
    return this.#sendBytes <= MAX_WINDOW;
  }

  /** Counts received bytes. Returns false if the client has exceeded its window. */
  received(bytes: number): boolean {
    this.#usedBytes += bytes;
    return this.#usedBytes <= this.#host.streamWindowBytes;
  }

  /** Returns the number of bytes for a WINDOW_UPDATE, or 0 if none is due. */
  refund(): number {
    const bytes = this.isWithheld ? 0 : refundOf(this.#usedBytes, this.#host.streamWindowBytes);
    this.#usedBytes -= bytes;
    return bytes;
  }

  /** Lets the client send this many bytes beyond the window. */
  grant(bytes: number): void {
    this.isWithheld = false;
    if (this.#localEnded) return;
    const granted = Math.min(bytes, MAX_WINDOW - this.#host.streamWindowBytes);
    this.#usedBytes -= granted;
    this.#host.writeWindowUpdate(this.id, granted);
  }

  /** The memory of the queued data, including its overhead. */
  get queuedBytes(): number {
    return this.#queue === undefined ? 0 : this.#queue.bytes;
  }

  get isOver(): boolean {
    return this.#localEnded;
  }

  get hasResponded(): boolean {
    return this.#headSent;
  }

  /** Sends the response headers if they were not sent yet. */
  sendHead(gzip: boolean): void {
    if (this.#headSent) return;
    this.#headSent = true;
    const { headers, writer } = this.#host;
    writer.headers(gzip ? headers.gzipHead() : headers.head(), this.id, false);
    this.#host.wrote();
  }

  /**
   * Returns the position in `buffer` where a message of this size can be written. `commit` must follow before anything
   * else is sent. Returns -1 if the message must be queued.
   */
  room(bytes: number): number {
    const { writer, sendWindowBytes, isClear } = this.#host;
    if (!isClear || bytes > INITIAL.frameBytes || this.hasQueued) return -1;
    if (bytes > this.#sendBytes || bytes > sendWindowBytes) return -1;
    return writer.roomForData(bytes);
  }

  get buffer(): Buffer {
    return this.#host.writer.buffer;
  }

  commit(bytes: number): void {
    this.#sendBytes -= bytes;
    this.#host.sendWindowBytes -= bytes;
    this.#host.writer.commitData(bytes, this.id);
    this.#host.wrote();
  }

  /** Queues a buffer, which must not change afterwards. */
  queue(bytes: Buffer): void {
    this.#queue ??= new UnsentQueue((count) => this.#host.countQueued(count));
    this.#queue.push(bytes);
    if (this.maySend) this.#host.waits(this);
  }

  /**
   * Returns the queue if a message of this size can be written into its shared buffer. Returns undefined if the message
   * must be added with `queue`.
   */
  queueFor(bytes: number): UnsentQueue | undefined {
    return this.#queue !== undefined && this.#queue.room(bytes) >= 0 ? this.#queue : undefined;
  }

  succeed(): void {
    this.#endAfterQueue(OK);
  }

  fail(code: Code, message: string, isRefusal = false): void {
    this.#endAfterQueue({ kind: "status", code, message, isRefusal });
  }

  refuseContent(): void {
    this.#endAfterQueue({ kind: "notGrpc" });
  }

  /** Begins a plain HTTP response. Its body follows with `queue`, and then `finishPlain`. */
  beginPlain(status: number, fields: Readonly<Record<string, string>>): void {
    const { headers, writer } = this.#host;
    writer.headers(headers.plain(status, fields), this.id, false);
    this.#host.wrote();
  }

  finishPlain(): void {
    this.#endAfterQueue({ kind: "body" });
  }

  /** Sends one frame of queued data if the windows allow it. Returns true if more can be sent. */
  emit(): boolean {
    const host = this.#host;
    const queue = this.#queue;
    if (queue === undefined || !queue.hasSome) return false;
    const { firstOffset: start } = queue;
    const bytes = Math.min(queue.firstEnd - start, INITIAL.frameBytes, this.#sendBytes, host.sendWindowBytes);
    if (bytes <= 0) return false;
    host.writer.data(queue.firstBuffer, start, start + bytes, this.id);
    host.wrote();
    this.#sendBytes -= bytes;
    host.sendWindowBytes -= bytes;
    const before = queue.bytes;
    queue.sent(bytes);
    const isEmpty = !queue.hasSome;
    if (isEmpty && this.#ending !== undefined) this.#writeEnd(this.#ending);
    else this.receiver?.sent(before);
    return !isEmpty && this.maySend;
  }

  get hasQueued(): boolean {
    return this.#queue?.hasSome === true;
  }

  /** Drops all unsent data. */
  abandon(): void {
    this.#localEnded = true;
    this.#queue?.clear();
  }

  #endAfterQueue(ending: Ending): void {
    if (this.#localEnded || this.#ending !== undefined) return;
    if (this.hasQueued) this.#ending = ending;
    else this.#writeEnd(ending);
  }

  #writeEnd(ending: Ending): void {
    const { headers, writer } = this.#host;
    this.#localEnded = true;
    if (ending.kind === "notGrpc") writer.headers(headers.plain(415, {}), this.id, true);
    else if (ending.kind === "body") writer.frame(FrameType.data, Flag.endStream, this.id, NO_BYTES);
    else if (!this.#headSent)
      writer.headers(headers.trailersOnly(ending.code, ending.message, ending.isRefusal), this.id, true);
    else if (ending.code === Code.OK) writer.headers(headers.okTrailers(), this.id, true);
    else writer.headers(headers.errorTrailers(ending.code, ending.message), this.id, true);
    if (ending === OK && this.cost === STREAM_COSTS.keepAlive) this.#host.wroteUnhurried();
    else this.#host.wrote();
    this.#host.answered(this);
  }
}
