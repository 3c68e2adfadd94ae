import { costOf, partFor, STREAM_COSTS } from "../stream-share.ts";
import type { ClientAccount } from "./client-account.ts";
import type { ConnectionOutput } from "./connection-output.ts";
import type { ConnectionParts } from "./connection-parts.ts";
import { HeaderBlocks } from "./header-blocks.ts";
import type { HeaderList } from "./hpack-decoder.ts";
import { ConnectionError, ErrorCode, Flag, protocolError, refundOf } from "./protocol.ts";
import { faultOfTrailers, type RequestHead, type ValidHead } from "./request-head.ts";
import type { ServerContext } from "./server-context.ts";
import type { SettingsExchange } from "./settings-exchange.ts";
import { Http2Stream, type StreamReceiver } from "./stream.ts";
import type { StreamTable } from "./stream-table.ts";

/** A client that sends DATA frames of at least this size gets a sign of life this often. */
const UPLOAD = { frameBytes: 4 << 10, signOfLifeMs: 500 };

export interface RequestRouter {
  resolve(fields: HeaderList): RequestHead;
  /** Returns the receiver of the stream's data. Its `opened` is called when the stream is in the table. */
  open(stream: Http2Stream, head: ValidHead, client: ClientAccount): StreamReceiver;
}

/** Handles the frames that open, fill and end the streams of one connection. */
export class StreamFrames {
  readonly headerBlocks: HeaderBlocks;
  /** When the data arrived that is being handled. */
  receivedAtMs = 0;
  readonly #server: ServerContext;
  readonly #router: RequestRouter;
  readonly #client: ClientAccount;
  readonly #streams: StreamTable;
  readonly #output: ConnectionOutput;
  readonly #settings: SettingsExchange;
  /** The bytes that the client has sent since the last WINDOW_UPDATE of the connection. */
  #usedBytes = 0;
  #signOfLifeAtMs: number | undefined;

  constructor({ server, client, streams, output }: ConnectionParts, router: RequestRouter, settings: SettingsExchange) {
    this.#server = server;
    this.#router = router;
    this.#client = client;
    this.#streams = streams;
    this.#output = output;
    this.#settings = settings;
    this.headerBlocks = new HeaderBlocks(server.limits, (fields) => router.resolve(fields));
  }

  /** §6.1 */
  data(flags: number, streamId: number, buffer: Buffer, start: number, end: number): void {
    this.#checkNotIdle(streamId, "DATA");
    const bytes = end - start;
    const { connectionWindowBytes } = this.#server.limits;
    this.#usedBytes += bytes;
    if (this.#usedBytes > connectionWindowBytes) {
      throw new ConnectionError(ErrorCode.flowControlError, "DATA beyond the connection's window");
    }
    const padding = paddingOf(flags, buffer, start, end);
    const refund = this.#owesSignOfLife(bytes) ? this.#usedBytes : refundOf(this.#usedBytes, connectionWindowBytes);
    this.#usedBytes -= refund;
    if (refund > 0) this.#output.writeWindowUpdate(0, refund);

    const stream = this.#streams.get(streamId);
    if (stream === undefined) this.#onClosedStream(streamId);
    else if (stream.remoteEnded) this.#streamError(stream, ErrorCode.streamClosed);
    else if (!stream.received(bytes)) this.#streamError(stream, ErrorCode.flowControlError);
    else this.#body(stream, (flags & Flag.endStream) !== 0, buffer, start + padding.head, end - padding.tail);
  }

  /** On a slow link, a client's PING waits behind its large request. An early WINDOW_UPDATE shows that this member is alive. */
  #owesSignOfLife(bytes: number): boolean {
    if (bytes < UPLOAD.frameBytes) return false;
    this.#signOfLifeAtMs ??= this.receivedAtMs;
    if (this.receivedAtMs - this.#signOfLifeAtMs < UPLOAD.signOfLifeMs) return false;
    this.#signOfLifeAtMs = this.receivedAtMs;
    return true;
  }

  /** Hands over a piece of a request's body. */
  #body(stream: Http2Stream, endsStream: boolean, buffer: Buffer, start: number, end: number): void {
    if (start === end && !endsStream) this.#client.spend(this.#client.idleFrames, "empty DATA frames");
    stream.bodyBytes += end - start;
    if (stream.contentLength !== undefined && stream.bodyBytes > stream.contentLength) {
      this.#streamError(stream, ErrorCode.protocolError);
      return;
    }
    if (end > start && !stream.isOver) stream.receiver?.data(buffer, start, end);
    if (endsStream) this.#endOfRequest(stream);
    else if (!stream.isOver) {
      const refund = stream.refund();
      if (refund > 0) this.#output.writeWindowUpdate(stream.id, refund);
    }
  }

  /** §6.2 */
  headers(flags: number, streamId: number, buffer: Buffer, start: number, end: number): void {
    if (streamId % 2 === 0) throw protocolError("HEADERS on a stream that no client can open");
    const padding = paddingOf(flags, buffer, start, end);
    const from = start + padding.head + ((flags & Flag.priority) !== 0 ? 5 : 0);
    const to = end - padding.tail;
    if (from > to) throw protocolError("HEADERS too short for its flags");
    const endsStream = (flags & Flag.endStream) !== 0;
    if ((flags & Flag.endHeaders) !== 0) this.#block(streamId, endsStream, buffer, from, to);
    else this.headerBlocks.begin(streamId, endsStream, buffer.subarray(from, to));
  }

  /** §6.10 */
  continuation(flags: number, buffer: Buffer, start: number, end: number): void {
    const block = this.headerBlocks.unfinished;
    if (block === undefined) throw protocolError("CONTINUATION without HEADERS");
    const isLast = (flags & Flag.endHeaders) !== 0;
    this.headerBlocks.append(block, buffer.subarray(start, end), isLast);
    if (!isLast) return;
    const whole = Buffer.concat(block.pieces);
    this.#block(block.streamId, block.endsStream, whole, 0, whole.length);
  }

  /** Handles a complete header block. */
  #block(streamId: number, endsStream: boolean, buffer: Buffer, start: number, end: number): void {
    const stream = this.#streams.get(streamId);
    if (stream !== undefined) {
      this.#trailers(stream, endsStream, buffer, start, end);
      return;
    }
    // Also the block of a refused request must be decoded, because it can change the dynamic table.
    const head = this.headerBlocks.headOf(buffer, start, end);
    if (streamId <= this.#streams.lastId) {
      if (this.#streams.recentResets.has(streamId)) return;
      throw new ConnectionError(ErrorCode.streamClosed, "HEADERS on a closed stream");
    }
    this.#streams.lastId = streamId;
    if (head.kind === "malformed") this.#refuse(streamId, ErrorCode.protocolError);
    else this.#open(streamId, endsStream, head);
  }

  refuse(stream: Http2Stream): void {
    this.#output.writeReset(stream.id, ErrorCode.refusedStream);
    this.#drop(stream);
  }

  #open(streamId: number, endsStream: boolean, head: ValidHead): void {
    const { streamShare, quietLog } = this.#server;
    const cost = head.kind === "call" ? costOf(head.handler.rpc) : STREAM_COSTS.plain;
    const hasRoom = streamShare.hasRoom(cost, head.kind === "call" ? partFor(cost) : 1);
    if (!hasRoom) {
      const fields = { peer: this.#client.peer, "limit-kib": streamShare.limit };
      quietLog.warn(fields, "refused a stream: the open streams fill their share of the memory");
    }
    if (!hasRoom || this.#streams.isFull) {
      this.#refuse(streamId, ErrorCode.refusedStream);
      return;
    }
    const { streamWindowBytes } = this.#settings;
    const stream = new Http2Stream(streamId, this.#output, streamWindowBytes, head.contentLength, this.receivedAtMs);
    stream.cost = cost;
    if (cost === STREAM_COSTS.keepAlive) this.#client.renewsLeases = true;
    this.#streams.add(stream);
    const receiver = this.#router.open(stream, head, this.#client);
    stream.receiver = receiver;
    receiver.opened();
    if (endsStream) this.#endOfRequest(stream);
  }

  /** §8.1: header fields behind the body. gRPC clients send none, and the server only checks them. */
  #trailers(stream: Http2Stream, endsStream: boolean, buffer: Buffer, start: number, end: number): void {
    const fields = this.headerBlocks.trailersOf(buffer, start, end);
    if (stream.remoteEnded) this.#streamError(stream, ErrorCode.streamClosed);
    else if (!endsStream || fields === undefined || faultOfTrailers(fields) !== undefined) {
      this.#streamError(stream, ErrorCode.protocolError);
    } else this.#endOfRequest(stream);
  }

  #endOfRequest(stream: Http2Stream): void {
    stream.remoteEnded = true;
    if (stream.contentLength !== undefined && stream.contentLength !== stream.bodyBytes) {
      this.#streamError(stream, ErrorCode.protocolError);
      return;
    }
    if (stream.isOver) this.#streams.removeAnswered(stream);
    else stream.receiver?.requestEnded();
  }

  /** §6.3. Priorities are deprecated (§5.3.2) and ignored. */
  priority(streamId: number, bytes: number): void {
    if (streamId === 0) throw protocolError("PRIORITY on stream 0");
    if (bytes === 5) {
      this.#client.spend(this.#client.idleFrames, "PRIORITY frames");
      return;
    }
    const stream = this.#streams.get(streamId);
    if (stream !== undefined) this.#streamError(stream, ErrorCode.frameSizeError);
    else throw new ConnectionError(ErrorCode.frameSizeError, "PRIORITY of a wrong length");
  }

  /** §6.4 */
  reset(streamId: number, bytes: number): void {
    if (bytes !== 4) throw new ConnectionError(ErrorCode.frameSizeError, "RST_STREAM of a wrong length");
    this.#checkNotIdle(streamId, "RST_STREAM");
    const stream = this.#streams.get(streamId);
    if (stream === undefined) {
      if (!this.#streams.consumeLateReset())
        this.#client.spend(this.#client.idleFrames, "RST_STREAM of closed streams");
      return;
    }
    const { isOver } = stream;
    this.#drop(stream);
    // A rapid reset attack resets young calls that are still being served. Thousands of calls can reach their deadline
    // at the same time without being an attack.
    if (isOver || this.receivedAtMs - stream.openedAtMs >= this.#server.limits.youngStreamMs) return;
    // KeepAliveOnce of etcd's Go client ends each of its streams in this way.
    if (stream.cost === STREAM_COSTS.keepAlive && stream.hasResponded) return;
    this.#client.spend(this.#client.resets, "streams that are reset");
  }

  /** §6.9 */
  windowUpdate(streamId: number, buffer: Buffer, start: number, end: number): void {
    if (end - start !== 4) throw new ConnectionError(ErrorCode.frameSizeError, "WINDOW_UPDATE of a wrong length");
    const bytes = buffer.readUInt32BE(start) & 0x7fffffff;
    if (streamId === 0) {
      if (bytes === 0) throw protocolError("WINDOW_UPDATE of 0 bytes");
      this.#output.connectionWindowUpdate(bytes);
      return;
    }
    this.#checkNotIdle(streamId, "WINDOW_UPDATE");
    const stream = this.#streams.get(streamId);
    if (stream === undefined) this.#client.spend(this.#client.idleFrames, "WINDOW_UPDATE of closed streams");
    else if (bytes === 0) this.#streamError(stream, ErrorCode.protocolError);
    else if (!stream.changeSendWindow(bytes)) this.#streamError(stream, ErrorCode.flowControlError);
    else this.#output.windowChanged(stream);
  }

  /** §5.1: on a stream that was never opened, only HEADERS and PRIORITY are allowed. */
  #checkNotIdle(streamId: number, frame: string): void {
    if (streamId === 0) throw protocolError(`${frame} on stream 0`);
    if (streamId > this.#streams.lastId || streamId % 2 === 0) throw protocolError(`${frame} on an idle stream`);
  }

  /** §5.1: frames that the client sent before it received the server's RST_STREAM are no error. */
  #onClosedStream(streamId: number): void {
    this.#client.spend(this.#client.idleFrames, "frames of closed streams");
    if (!this.#streams.recentResets.has(streamId)) this.#output.writeReset(streamId, ErrorCode.streamClosed);
  }

  /** §5.4.2 */
  #streamError(stream: Http2Stream, code: ErrorCode): void {
    this.#output.writeReset(stream.id, code);
    this.#drop(stream);
    this.#client.spend(this.#client.resets, "streams with errors");
  }

  /** Resets a stream without opening it. */
  #refuse(streamId: number, code: ErrorCode): void {
    this.#output.writeReset(streamId, code);
    this.#client.spend(this.#client.resets, "refused streams");
  }

  #drop(stream: Http2Stream): void {
    stream.abandon();
    this.#streams.remove(stream);
    stream.receiver?.gone();
  }
}

const NO_PADDING = { head: 0, tail: 0 } as const;

/** §6.1: the length byte in front of the content, and the padding behind it. */
function paddingOf(
  flags: number,
  buffer: Buffer,
  start: number,
  end: number,
): { readonly head: number; readonly tail: number } {
  if ((flags & Flag.padded) === 0) return NO_PADDING;
  if (start === end) throw new ConnectionError(ErrorCode.frameSizeError, "a padded frame without its padding's length");
  const tail = buffer[start] as number;
  if (tail >= end - start) throw protocolError("padding longer than its frame");
  return { head: 1, tail };
}
