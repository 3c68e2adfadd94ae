import type { Socket } from "node:net";
import { Code } from "../../../../api/errors.ts";
import type { ChannelSettings } from "../../../../client/channel.ts";
import { LONGEST_TIMER_MS } from "../../../../platform/abortable.ts";
import { FrameReader } from "../../../../server/client-port/rpc/http2/frame-reader.ts";
import { HpackDecoder } from "../../../../server/client-port/rpc/http2/hpack-decoder.ts";
import { HpackEncoder } from "../../../../server/client-port/rpc/http2/hpack-encoder.ts";
import {
  ConnectionError,
  ErrorCode,
  Flag,
  FrameType,
  INITIAL,
  MAX_STREAM_ID,
  MAX_WINDOW,
  PING_BYTES,
  PREFACE,
  protocolError,
  Setting,
} from "../../../../server/client-port/rpc/http2/protocol.ts";
import type { Carrier, Exchange } from "./exchange.ts";
import { contentOf, frame, headerFrames, numberFrame, settingsFrame } from "./frames.ts";
import type { Route } from "./route.ts";
import { headersOf, resetError, StatusError } from "./status.ts";

/** What a server may send on a stream that the client does not read. A window grows again when half of it is used. */
const WINDOW_BYTES = 1 << 20;
const MAX_HEADER_BYTES = 1 << 20;

/** The least payload of the frames with fixed fields. */
const LEAST_BYTES: Readonly<Record<number, number>> = {
  [FrameType.rstStream]: 4,
  [FrameType.ping]: PING_BYTES,
  [FrameType.goaway]: 8,
  [FrameType.windowUpdate]: 4,
};

export interface WireEvents {
  /** The server has sent its settings. */
  ready(): void;
  /** No more calls can start. Those that run may still be answered. Can be called again. */
  lost(why: string): void;
}

interface Stream {
  readonly id: number;
  readonly exchange: Exchange;
  /** The send window, less the server's initial one, which can change. */
  credit: number;
  /** Received since the last WINDOW_UPDATE. */
  usedBytes: number;
  isSent: boolean;
  isAnswered: boolean;
}

/** One connection of HTTP/2 (RFC 9113), as a client. It keeps the process alive only while it has calls. */
export class Wire implements Carrier {
  readonly #socket: Socket;
  readonly #route: Route;
  readonly #settings: ChannelSettings;
  readonly #events: WireEvents;
  readonly #reader: FrameReader;
  readonly #encoder = new HpackEncoder();
  readonly #decoder = new HpackDecoder(INITIAL.headerTableBytes);
  readonly #streams = new Map<number, Stream>();
  readonly #streamOf = new Map<Exchange, Stream>();
  /** For the server's limit of streams. */
  readonly #waiting = new Set<Exchange>();
  #output: Buffer[] = [];
  #nextId = 1;
  #state: "opening" | "open" | "draining" | "closed" = "opening";
  #maxStreams = Number.POSITIVE_INFINITY;
  #initialWindow: number = INITIAL.windowBytes;
  #window: number = INITIAL.windowBytes;
  #usedBytes = 0;
  /** A header block whose last frame has not arrived. */
  #block: { readonly id: number; readonly isLast: boolean; bytes: Buffer } | undefined;
  /** Until the next PING, or until its timeout. */
  #keepalive: NodeJS.Timeout | undefined;
  /** A PING was sent, and nothing has arrived since. */
  #awaitsSignOfLife = false;
  #isPingUnacknowledged = false;

  constructor(socket: Socket, route: Route, settings: ChannelSettings, events: WireEvents) {
    this.#socket = socket;
    this.#route = route;
    this.#settings = settings;
    this.#events = events;
    this.#reader = new FrameReader(INITIAL.frameBytes, (type, flags, id, buffer, start, end) =>
      this.#receive(type, flags, id, buffer.subarray(start, end)),
    );
    // The reader expects the preface, which servers do not send.
    this.#reader.push(PREFACE);
    socket.on("data", (chunk: Buffer) => this.#read(chunk));
    socket.on("error", (error) => this.#drop(error.message));
    for (const event of ["end", "close"]) socket.on(event, () => this.#drop());
    this.#send(
      PREFACE,
      settingsFrame([
        [Setting.enablePush, 0],
        [Setting.initialWindowSize, WINDOW_BYTES],
      ]),
      numberFrame(FrameType.windowUpdate, 0, MAX_WINDOW - INITIAL.windowBytes),
    );
  }

  start(exchange: Exchange): void {
    exchange.carrier = this;
    this.#waiting.add(exchange);
    this.#updateStreams();
  }

  advance(exchange: Exchange): void {
    const stream = this.#streamOf.get(exchange);
    if (stream === undefined) return;
    if (stream.usedBytes >= WINDOW_BYTES / 2 && !exchange.hasUnread) {
      this.#send(numberFrame(FrameType.windowUpdate, stream.id, stream.usedBytes));
      stream.usedBytes = 0;
    }
    const { unsent } = exchange;
    for (let next = unsent[0]; next !== undefined; next = unsent[0]) {
      const bytes = Math.min(next.length, INITIAL.frameBytes, this.#window, this.#initialWindow + stream.credit);
      if (bytes <= 0) return;
      if (bytes === next.length) unsent.shift();
      else unsent[0] = next.subarray(bytes);
      this.#window -= bytes;
      stream.credit -= bytes;
      stream.isSent = exchange.isWritten && unsent.length === 0;
      this.#send(frame(FrameType.data, stream.isSent ? Flag.endStream : Flag.none, stream.id, next.subarray(0, bytes)));
    }
  }

  release(exchange: Exchange): void {
    const stream = this.#streamOf.get(exchange);
    this.#waiting.delete(exchange);
    if (stream !== undefined) {
      this.#streamOf.delete(exchange);
      this.#streams.delete(stream.id);
      if (!stream.isSent || !stream.isAnswered)
        this.#send(numberFrame(FrameType.rstStream, stream.id, ErrorCode.cancel));
    }
    this.#updateStreams();
  }

  close(code: ErrorCode = ErrorCode.noError, why?: string): void {
    this.#send(numberFrame(FrameType.goaway, 0, 0, code));
    this.#flush();
    this.#drop(why);
  }

  /** Opens waiting streams up to the server's limit. Keeps the process alive, and pings, only while there are calls. */
  #updateStreams(): void {
    for (const exchange of this.#waiting) {
      if (this.#state !== "open" || this.#streams.size >= this.#maxStreams) break;
      this.#waiting.delete(exchange);
      this.#open(exchange);
    }
    if (this.#state === "closed") return;
    if (this.#streams.size + this.#waiting.size > 0) {
      this.#socket.ref();
      this.#keepalive ??= timer(this.#settings.keepaliveMs, () => this.#ping());
    } else if (this.#state === "draining") this.close();
    else this.#socket.unref();
  }

  #open(exchange: Exchange): void {
    const stream = { id: this.#nextId, exchange, credit: 0, usedBytes: 0, isSent: false, isAnswered: false };
    this.#nextId += 2;
    this.#streams.set(stream.id, stream);
    this.#streamOf.set(exchange, stream);
    const fields = Object.entries({
      ":method": "POST",
      ":scheme": this.#route.isSecure ? "https" : "http",
      ":path": exchange.path,
      ":authority": this.#route.authority,
      "content-type": "application/grpc",
      te: "trailers",
      "user-agent": "quorate",
      ...exchange.metadata,
    }).map(([name, value]) => ({ name, value, indexed: name !== "grpc-timeout" }));
    this.#send(...headerFrames(stream.id, this.#encoder.encode(fields).bytes));
    this.advance(exchange);
    if (this.#nextId > MAX_STREAM_ID) this.#drain(stream.id);
  }

  /** Members close a connection that sends PINGs without having calls. */
  #ping(): void {
    this.#keepalive = undefined;
    if (this.#streams.size + this.#waiting.size === 0) return;
    // Several PINGs behind a large request would arrive together, which members also refuse.
    if (!this.#isPingUnacknowledged) this.#send(frame(FrameType.ping, Flag.none, 0, Buffer.alloc(PING_BYTES)));
    this.#isPingUnacknowledged = true;
    this.#awaitsSignOfLife = true;
    this.#keepalive = timer(this.#settings.keepaliveTimeoutMs, () => this.#drop());
  }

  #read(chunk: Buffer): void {
    // Any byte counts. On a slow link, the acknowledgement is behind seconds of data.
    if (this.#awaitsSignOfLife) {
      this.#awaitsSignOfLife = false;
      clearTimeout(this.#keepalive);
      this.#keepalive = undefined;
      this.#updateStreams();
    }
    try {
      this.#reader.push(chunk);
    } catch (error) {
      if (!(error instanceof ConnectionError)) throw error;
      this.close(error.code, "Protocol error");
    }
  }

  #receive(type: number, flags: number, id: number, payload: Buffer): void {
    if (payload.length < (LEAST_BYTES[type] ?? 0)) throw protocolError("a frame is too short");
    if (this.#state === "opening" && type !== FrameType.settings) throw protocolError("the first frame is no SETTINGS");
    if (this.#block?.id !== (type === FrameType.continuation ? id : undefined)) {
      throw protocolError("a header block is interrupted");
    }
    const stream = this.#streams.get(id);
    const isLast = (flags & Flag.endStream) !== 0;
    const isAck = (flags & Flag.ack) !== 0;
    switch (type) {
      case FrameType.data:
        this.#receiveData(stream, contentOf(type, flags, payload), payload.length, isLast);
        break;
      case FrameType.headers:
        this.#block = { id, isLast, bytes: contentOf(type, flags, payload) };
        this.#continueBlock(flags);
        break;
      case FrameType.continuation:
        this.#continueBlock(flags, payload);
        break;
      case FrameType.rstStream:
        if (stream !== undefined) this.#abandon(stream, payload.readUInt32BE(0));
        break;
      case FrameType.settings:
        if (!isAck) this.#receiveSettings(payload);
        break;
      case FrameType.ping:
        if (isAck) this.#isPingUnacknowledged = false;
        else this.#send(frame(type, Flag.ack, 0, payload));
        break;
      case FrameType.goaway:
        this.#drain(payload.readUInt32BE(0) & MAX_STREAM_ID);
        break;
      case FrameType.windowUpdate: {
        const bytes = payload.readUInt32BE(0) & MAX_WINDOW;
        if (id === 0) this.#window += bytes;
        else if (stream !== undefined) stream.credit += bytes;
        this.#advanceAll();
        break;
      }
      case FrameType.pushPromise:
        throw protocolError("the server pushes, which the client has forbidden");
    }
  }

  #receiveData(stream: Stream | undefined, data: Buffer, frameBytes: number, isLast: boolean): void {
    this.#usedBytes += frameBytes;
    if (this.#usedBytes >= WINDOW_BYTES) {
      this.#send(numberFrame(FrameType.windowUpdate, 0, this.#usedBytes));
      this.#usedBytes = 0;
    }
    if (stream === undefined) return;
    stream.usedBytes += frameBytes;
    stream.isAnswered = isLast;
    stream.exchange.receiveData(data, isLast);
    this.advance(stream.exchange);
  }

  #continueBlock(flags: number, more?: Buffer): void {
    const block = this.#block;
    if (block === undefined) return;
    if (more !== undefined) block.bytes = Buffer.concat([block.bytes, more]);
    if (block.bytes.length > MAX_HEADER_BYTES) throw protocolError("a header block is too long");
    if ((flags & Flag.endHeaders) === 0) return;
    this.#block = undefined;
    // Also for a stream that has ended, because each block can change the decoder's table.
    const list = this.#decoder.decode(block.bytes, 0, block.bytes.length, MAX_HEADER_BYTES);
    if (list === undefined) throw protocolError("a list of headers is too long");
    const stream = this.#streams.get(block.id);
    if (stream === undefined) return;
    stream.isAnswered = block.isLast;
    stream.exchange.receiveHeaders(headersOf(list), block.isLast);
  }

  #receiveSettings(payload: Buffer): void {
    if (payload.length % 6 !== 0) throw protocolError("a setting is cut off");
    for (let at = 0; at < payload.length; at += 6) {
      const [id, value] = [payload.readUInt16BE(at), payload.readUInt32BE(at + 2)];
      if (id === Setting.headerTableSize) this.#encoder.setMaxSize(value);
      else if (id === Setting.maxConcurrentStreams) this.#maxStreams = value;
      else if (id === Setting.initialWindowSize) this.#initialWindow = value;
    }
    this.#send(frame(FrameType.settings, Flag.ack, 0));
    if (this.#state === "opening") {
      this.#state = "open";
      this.#events.ready();
    }
    this.#advanceAll();
    this.#updateStreams();
  }

  #advanceAll(): void {
    for (const { exchange } of this.#streams.values()) if (exchange.unsent.length > 0) this.advance(exchange);
  }

  /** Ends a stream that no longer exists for the server. */
  #abandon(stream: Stream, code: number): void {
    stream.isSent = true;
    stream.isAnswered = true;
    stream.exchange.finish(resetError(code));
  }

  /** The server processes no stream behind `lastId`. */
  #drain(lastId: number): void {
    this.#state = "draining";
    this.#events.lost("Connection dropped");
    for (const exchange of this.#waiting) exchange.finish(resetError(ErrorCode.refusedStream));
    for (const stream of this.#streams.values()) if (stream.id > lastId) this.#abandon(stream, ErrorCode.refusedStream);
    this.#updateStreams();
  }

  #drop(why?: string): void {
    if (this.#state === "closed") return;
    this.#state = "closed";
    clearTimeout(this.#keepalive);
    this.#reader.stop();
    this.#socket.destroy();
    this.#events.lost(why ?? "Failed to connect");
    const details = why !== undefined && /^read E[A-Z]+$/.test(why) ? why : "Connection dropped";
    for (const exchange of this.#waiting) exchange.finish(resetError(ErrorCode.refusedStream));
    for (const exchange of this.#streamOf.keys()) exchange.finish(new StatusError(Code.Unavailable, details));
  }

  /** The frames of a tick are written together. */
  #send(...frames: Buffer[]): void {
    if (this.#state === "closed") return;
    if (this.#output.length === 0) process.nextTick(() => this.#flush());
    this.#output.push(...frames);
  }

  #flush(): void {
    if (this.#output.length > 0 && this.#socket.writable) this.#socket.write(Buffer.concat(this.#output));
    this.#output = [];
  }
}

const timer = (ms: number, run: () => void): NodeJS.Timeout => setTimeout(run, Math.min(ms, LONGEST_TIMER_MS)).unref();
