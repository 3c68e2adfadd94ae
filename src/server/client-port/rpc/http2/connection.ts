import type { Socket } from "node:net";
import type { Timer } from "../../../../platform/env.ts";
import { microtask } from "../../../../platform/microtask.ts";
import { ClientAccount } from "./client-account.ts";
import { ClientPings } from "./client-pings.ts";
import { ConnectionOutput } from "./connection-output.ts";
import type { ConnectionParts } from "./connection-parts.ts";
import { FrameReader } from "./frame-reader.ts";
import { Keepalive } from "./keepalive.ts";
import { PauseLimit } from "./pause-limit.ts";
import { ConnectionError, ErrorCode, Flag, FrameType, MAX_STREAM_ID, PING_BYTES, protocolError } from "./protocol.ts";
import { ReadingCheck } from "./reading-check.ts";
import type { ServerContext } from "./server-context.ts";
import { SettingsExchange } from "./settings-exchange.ts";
import type { Http2Stream, StreamReceiver } from "./stream.ts";
import { type RequestRouter, StreamFrames } from "./stream-frames.ts";
import { StreamTable } from "./stream-table.ts";

export interface ConnectionHost extends ServerContext, RequestRouter {
  /** Calls the connection's `flush` in the next turn of the event loop. */
  flushSoon(connection: Connection): void;
  closed(connection: Connection): void;
}

/** The payload of the PING that follows the first GOAWAY. */
const AFTER_GOAWAY = Buffer.from("stopping", "latin1");

/**
 * One HTTP/2 connection of a client (RFC 9113), from the first byte of its preface to the closed socket.
 *
 * An error of the client ends a stream or the connection. A bug in the code of the connection ends the connection. No
 * error leaves this class.
 */
export class Connection {
  readonly client: ClientAccount;
  readonly socket: Socket;
  readonly #host: ConnectionHost;
  readonly #reader: FrameReader;
  readonly #streams: StreamTable;
  readonly #output: ConnectionOutput;
  readonly #settings: SettingsExchange;
  readonly #streamFrames: StreamFrames;
  readonly #pings: ClientPings;
  readonly #keepalive: Keepalive;
  readonly #pauseLimit: PauseLimit;
  readonly #readingCheck: ReadingCheck;
  readonly #maxStreams: number;
  readonly #startTimer: ConnectionParts["startTimer"];
  /** The time spent on its requests since it last gave way to other work. */
  #readingMs = 0;
  #headersTimer: Timer | undefined;
  #lingerTimer: Timer | undefined;
  #goaway: "none" | "sent" | "confirmed" = "none";
  /** The last GOAWAY is written: nothing more is read or answered. */
  #isEnded = false;
  #isClosed = false;

  constructor(socket: Socket, host: ConnectionHost, used: () => void) {
    const { env, limits, options } = host;
    const startTimer: ConnectionParts["startTimer"] = (callback, afterMs) =>
      env.setTimer(() => this.#guarded(callback), afterMs);
    this.#host = host;
    this.socket = socket;
    this.#startTimer = startTimer;
    this.#maxStreams = Math.min(options.maxConcurrentStreams, limits.openStreams);
    this.client = new ClientAccount(socket, host, used);
    this.#streams = new StreamTable(this.client, this.#maxStreams, limits);
    this.#output = new ConnectionOutput(socket, this.client, this.#streams, host, () => host.flushSoon(this));
    const parts = { server: host, client: this.client, streams: this.#streams, output: this.#output, startTimer };
    this.#settings = new SettingsExchange(parts);
    this.#streamFrames = new StreamFrames(parts, host, this.#settings);
    this.#pings = new ClientPings(parts);
    this.#keepalive = new Keepalive(parts, socket);
    this.#pauseLimit = new PauseLimit(parts);
    this.client.onPaused = () => this.#limitPause();
    this.#readingCheck = new ReadingCheck(parts);
    this.client.onDoubted = () => {
      if (!this.#isEnded) this.#guarded(() => this.#readingCheck.ask());
    };
    this.#reader = new FrameReader(limits.frameBytes, (type, flags, streamId, buffer, start, end) =>
      this.#onFrame(type, flags, streamId, buffer, start, end),
    );
  }

  start(): void {
    const socket = this.socket;
    socket.on("data", (chunk: Buffer) => this.#onData(chunk));
    socket.on("end", () => socket.destroy());
    socket.on("drain", () => this.#guarded(() => this.#output.drained()));
    socket.once("close", () => this.#onClose());
    this.#settings.start(this.#maxStreams);
    this.#keepalive.start();
    socket.resume();
    // The socket first delivers the bytes that it already has. So one write has the settings and the acknowledgement of the client's.
    microtask(() => this.flush());
  }

  /**
   * §6.8: tells the client to open no more streams, but serves those that are on their way. They arrive before the
   * acknowledgement of the PING.
   */
  sendOn(): void {
    if (this.#goaway !== "none" || this.#isEnded) return;
    this.#sendFirstGoaway();
    this.#output.writer.frame(FrameType.ping, Flag.none, 0, AFTER_GOAWAY);
    this.#output.wrote();
  }

  get isSentOn(): boolean {
    return this.#goaway === "confirmed";
  }

  #sendFirstGoaway(): void {
    this.#goaway = "sent";
    this.#output.writeGoaway(MAX_STREAM_ID, ErrorCode.noError, "");
    this.#output.wrote();
  }

  /** Tells the client to open no more streams, and closes the connection when the open streams have ended. */
  drain(): void {
    if (this.#isEnded) return;
    if (this.#goaway === "none") this.#sendFirstGoaway();
    this.#streams.whenEmpty(() => this.#end(ErrorCode.noError, ""));
  }

  /** §8.7: a refused stream had no effect, so gRPC repeats its call. After GOAWAY, it uses another connection for that. */
  refuse(stream: Http2Stream): void {
    this.#streamFrames.refuse(stream);
  }

  /** Calls `act` for the receiver of each open stream; `act` may end the stream. */
  forEachReceiver(act: (receiver: StreamReceiver) => void): void {
    for (const { receiver } of this.#streams.all()) {
      if (receiver !== undefined) act(receiver);
    }
  }

  destroy(): void {
    this.socket.destroy();
  }

  /** Writes the output of this turn of the event loop to the socket. */
  flush(): void {
    this.#guarded(() => this.#output.flush());
  }

  /** Runs code of the connection. All errors end here, and end the connection. */
  #guarded(act: () => void): void {
    try {
      act();
    } catch (thrown) {
      if (thrown instanceof ConnectionError) this.#end(thrown.code, thrown.message);
      else this.client.broken(thrown);
    }
  }

  #onData(chunk: Buffer): void {
    if (this.#isEnded) return;
    this.#keepalive.received();
    this.#guarded(() => {
      this.#streamFrames.receivedAtMs = this.#host.env.now();
      this.#reader.push(chunk);
      this.#limitHeadersTime();
      this.#limitPause();
      this.#output.pauseWhileUnread();
      this.#shareTurn();
    });
  }

  #limitPause(): void {
    if (!this.#isEnded) this.#pauseLimit.check();
  }

  /** Node reads up to 2 MiB of each socket in one turn. A burst of that many requests would delay heartbeats for too long. */
  #shareTurn(): void {
    const { env, limits } = this.#host;
    this.#readingMs += env.now() - this.#streamFrames.receivedAtMs;
    if (this.#readingMs < limits.readTurnMs || this.socket.isPaused()) return;
    this.#readingMs = 0;
    this.socket.pause();
    env.nextTurn(() => {
      if (this.client.isPaused || this.#isEnded) return;
      this.socket.resume();
      this.#guarded(() => this.#output.pauseWhileUnread());
    });
  }

  /** Otherwise a client could hold the memory of unfinished headers for as long as it likes. */
  #limitHeadersTime(): void {
    const { unfinishedType } = this.#reader;
    const isUnfinished =
      this.#streamFrames.headerBlocks.unfinished !== undefined ||
      unfinishedType === FrameType.headers ||
      unfinishedType === FrameType.continuation;
    if (!isUnfinished || this.client.isPaused) this.#stopHeadersTimer();
    else {
      this.#headersTimer ??= this.#startTimer(() => {
        this.client.late(ErrorCode.enhanceYourCalm, "the client did not send the headers of a request in time");
      }, this.#host.limits.headersMs);
    }
  }

  #stopHeadersTimer(): void {
    this.#headersTimer?.cancel();
    this.#headersTimer = undefined;
  }

  #onFrame(type: number, flags: number, streamId: number, buffer: Buffer, start: number, end: number): void {
    this.#checkOrder(type, flags, streamId);
    switch (type) {
      case FrameType.data:
        this.#streamFrames.data(flags, streamId, buffer, start, end);
        return;
      case FrameType.headers:
        // A busy client can always be within the headers of its next request.
        this.#stopHeadersTimer();
        this.#streamFrames.headers(flags, streamId, buffer, start, end);
        return;
      case FrameType.priority:
        this.#streamFrames.priority(streamId, end - start);
        return;
      case FrameType.rstStream:
        this.#streamFrames.reset(streamId, end - start);
        return;
      case FrameType.settings:
        this.#settings.received(flags, streamId, buffer, start, end);
        return;
      case FrameType.pushPromise:
        throw protocolError("a client cannot push");
      case FrameType.ping:
        this.#onPing(flags, streamId, buffer, start, end);
        return;
      case FrameType.goaway:
        this.#onGoaway(streamId, end - start);
        return;
      case FrameType.windowUpdate:
        this.#streamFrames.windowUpdate(streamId, buffer, start, end);
        return;
      case FrameType.continuation:
        this.#streamFrames.continuation(flags, buffer, start, end);
        return;
      default:
        // §4.1: frames of unknown types are ignored.
        this.client.spend(this.client.idleFrames, "frames of unknown types");
    }
  }

  /** §3.4: the first frame is SETTINGS. §6.10: no other frame may arrive within a header block. */
  #checkOrder(type: number, flags: number, streamId: number): void {
    if (!this.#settings.isReceived && (type !== FrameType.settings || (flags & Flag.ack) !== 0)) {
      throw protocolError("the first frame is not SETTINGS");
    }
    const { unfinished } = this.#streamFrames.headerBlocks;
    if (unfinished !== undefined && (type !== FrameType.continuation || streamId !== unfinished.streamId)) {
      throw protocolError("a header block is interrupted");
    }
  }

  /** §6.7 */
  #onPing(flags: number, streamId: number, buffer: Buffer, start: number, end: number): void {
    if (streamId !== 0) throw protocolError("PING on a stream");
    if (end - start !== PING_BYTES) throw new ConnectionError(ErrorCode.frameSizeError, "PING of a wrong length");
    const payload = buffer.subarray(start, end);
    if ((flags & Flag.ack) === 0) this.#pings.received(Buffer.from(payload));
    else this.#onPingAck(payload);
  }

  #onPingAck(payload: Buffer): void {
    if (this.#pauseLimit.acknowledged(payload) || this.#readingCheck.acknowledged(payload)) return;
    if (this.#goaway === "sent" && AFTER_GOAWAY.equals(payload)) this.#goaway = "confirmed";
    else if (!this.#keepalive.acknowledged()) this.client.spend(this.client.idleFrames, "unexpected acknowledgements");
  }

  /** §6.8: the client opens no more streams, and will close the connection itself. */
  #onGoaway(streamId: number, bytes: number): void {
    if (streamId !== 0) throw protocolError("GOAWAY on a stream");
    if (bytes < 8) throw new ConnectionError(ErrorCode.frameSizeError, "GOAWAY of a wrong length");
    this.client.spend(this.client.idleFrames, "GOAWAY frames");
  }

  /** Sends GOAWAY with the reason, closes the sending side, and gives the client some time to read it. */
  #end(code: ErrorCode, text: string): void {
    if (this.#isEnded || this.#isClosed) return;
    // Set first: the steps below remove streams, and when the last stream of a draining connection is removed, this
    // method is called again.
    this.#isEnded = true;
    this.#host.logger.debug({ peer: this.client.peer, code, text }, "closing a client connection");
    this.#reader.stop();
    this.#output.end(code, text);
    this.#streams.clear();
    this.socket.end();
    if (this.socket.isPaused()) this.socket.resume();
    // Responses may still be in the socket. The server that is stopping limits the time for them.
    const isSending = code === ErrorCode.noError && this.socket.writableLength > 0;
    if (isSending) this.socket.once("finish", () => this.#linger());
    else this.#linger();
  }

  #linger(): void {
    if (this.#isClosed) return;
    this.#lingerTimer = this.#host.env.setTimer(() => this.socket.destroy(), this.#host.limits.lingerMs);
  }

  #onClose(): void {
    this.#isClosed = true;
    this.#isEnded = true;
    this.#reader.stop();
    this.#settings.stop();
    this.#keepalive.stop();
    this.#pings.stop();
    this.#pauseLimit.stop();
    this.#stopHeadersTimer();
    this.#lingerTimer?.cancel();
    this.#streams.clear();
    this.#output.close();
    this.#host.closed(this);
  }
}
