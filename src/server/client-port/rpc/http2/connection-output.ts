import type { Socket } from "node:net";
import type { Env, Timer } from "../../../../platform/env.ts";
import type { ClientAccount } from "./client-account.ts";
import { FrameWriter } from "./frame-writer.ts";
import type { Http2Limits } from "./limits.ts";
import { ConnectionError, ErrorCode, Flag, FrameType, INITIAL, MAX_WINDOW } from "./protocol.ts";
import { ResponseHeaders } from "./response-headers.ts";
import type { ServerContext } from "./server-context.ts";
import type { Http2Stream, StreamHost } from "./stream.ts";
import type { StreamTable } from "./stream-table.ts";

/** After this part of its longest delay, the acknowledgement of a PING joins other output, which saves its own packet. */
const PING_ACK_JOINS_AFTER = 3 / 4;

/**
 * The output of one connection. Frames are collected and written to the socket once per turn of the event loop.
 * Responses that the connection's window or the socket has no room for wait in their streams, which then take turns.
 */
export class ConnectionOutput implements StreamHost {
  readonly writer: FrameWriter;
  readonly headers = new ResponseHeaders();
  sendWindowBytes: number = INITIAL.windowBytes;
  readonly streamWindowBytes: number;
  /** Whether a response was sent since the client's last PING. */
  sentSincePing = false;
  readonly #socket: Socket;
  readonly #client: ClientAccount;
  readonly #streams: StreamTable;
  readonly #env: Env;
  readonly #limits: Http2Limits;
  readonly #requestFlush: () => void;
  /** Payloads of the client's PINGs that are not acknowledged yet. */
  #pings: Buffer[] = [];
  #pingAcksJoinAt = 0;
  #isFlushRequested = false;
  #flushTimer: Timer | undefined;
  /** The part of the client's `held.unsentBytes` that is in the socket. */
  #inSocketBytes = 0;
  /** The last GOAWAY is written: nothing else is sent. */
  #isEnded = false;
  #isClosed = false;

  /** `requestFlush` has `flush` called in the next turn of the event loop. */
  constructor(
    socket: Socket,
    client: ClientAccount,
    streams: StreamTable,
    { env, pool, limits }: ServerContext,
    requestFlush: () => void,
  ) {
    this.#socket = socket;
    this.#client = client;
    this.#streams = streams;
    this.#env = env;
    this.#limits = limits;
    this.#requestFlush = requestFlush;
    this.writer = new FrameWriter(socket, pool);
    this.streamWindowBytes = limits.streamWindowBytes;
  }

  // StreamHost

  get isClear(): boolean {
    return this.#streams.waiting.size === 0 && this.writer.unsentBytes < this.#limits.outputBytes;
  }

  wrote(): void {
    this.sentSincePing = true;
    this.flushSoon();
  }

  wroteUnhurried(): void {
    this.sentSincePing = true;
    this.#flushTimer ??= this.#env.setTimer(() => {
      this.#flushTimer = undefined;
      this.flushSoon();
    }, this.#limits.keepAliveEndDelayMs);
  }

  waits(stream: Http2Stream): void {
    this.#streams.waiting.add(stream);
    this.flushSoon();
  }

  countQueued(bytes: number): void {
    this.#client.countUnsent(bytes);
  }

  answered(stream: Http2Stream): void {
    this.#streams.answered(stream);
  }

  windowChanged(stream: Http2Stream): void {
    if (stream.hasQueued && stream.maySend) this.waits(stream);
  }

  /** Called for a WINDOW_UPDATE of the connection (§6.9). */
  connectionWindowUpdate(bytes: number): void {
    this.sendWindowBytes += bytes;
    if (this.sendWindowBytes > MAX_WINDOW) {
      throw new ConnectionError(ErrorCode.flowControlError, "the connection's window is too large");
    }
    if (this.#streams.waiting.size > 0) this.flushSoon();
  }

  // Control frames

  writeWindowUpdate(streamId: number, bytes: number): void {
    if (this.#isEnded) return;
    this.writer.numberFrame(FrameType.windowUpdate, streamId, bytes);
    this.flushSoon();
  }

  writeReset(streamId: number, code: ErrorCode): void {
    this.#streams.rememberReset(streamId);
    this.writer.numberFrame(FrameType.rstStream, streamId, code);
    this.flushSoon();
  }

  writeGoaway(lastStreamId: number, code: ErrorCode, text: string): void {
    const payload = Buffer.alloc(8 + Buffer.byteLength(text));
    payload.writeUInt32BE(lastStreamId, 0);
    payload.writeUInt32BE(code, 4);
    payload.write(text, 8);
    this.writer.frame(FrameType.goaway, Flag.none, 0, payload);
  }

  /** The acknowledgement is sent with later output, or by `sendPingAcks`. Returns whether it is the only one that waits. */
  acknowledgePing(payload: Buffer): boolean {
    if (this.#pings.push(payload) > 1) return false;
    this.#pingAcksJoinAt = this.#env.now() + PING_ACK_JOINS_AFTER * this.#limits.pingAckDelayMs;
    return true;
  }

  get #arePingAcksDue(): boolean {
    return this.#pings.length > 0 && (this.#client.held.unsentBytes > 0 || this.#env.now() >= this.#pingAcksJoinAt);
  }

  sendPingAcks(): void {
    if (this.#pings.length === 0) return;
    this.#writePingAcks();
    this.flushSoon();
  }

  #writePingAcks(): void {
    for (const payload of this.#pings) this.writer.frame(FrameType.ping, Flag.ack, 0, payload);
    this.#pings = [];
  }

  // Flushing

  flushSoon(): void {
    if (this.#isFlushRequested || this.#isEnded) return;
    this.#isFlushRequested = true;
    this.#requestFlush();
  }

  flush(): void {
    this.#isFlushRequested = false;
    if (this.#isClosed) return;
    this.#resetAnsweredEarly();
    if (!this.#isEnded) this.#sendWaiting();
    if (this.#arePingAcksDue) this.#writePingAcks();
    this.writer.flush();
    this.#countSocket();
    this.pauseWhileUnread();
    const { waiting } = this.#streams;
    if (waiting.size > 0 && this.sendWindowBytes > 0 && !this.#socket.writableNeedDrain) this.flushSoon();
  }

  /** Sends one frame of each waiting stream in turn, while the connection's window and the socket have room. */
  #sendWaiting(): void {
    const { outputBytes } = this.#limits;
    const { waiting } = this.#streams;
    for (const stream of waiting) {
      if (this.sendWindowBytes <= 0 || this.writer.unsentBytes >= outputBytes) return;
      waiting.delete(stream);
      // An element that is added again during the iteration is visited again.
      if (stream.emit()) waiting.add(stream);
    }
  }

  /**
   * §8.1: the response is complete, so the rest of the request is not needed. The client had until now to complete it;
   * many clients do, and need no reset.
   */
  #resetAnsweredEarly(): void {
    if (!this.#streams.hasAnsweredEarly) return;
    for (const stream of this.#streams.takeAnsweredEarly()) {
      this.writeReset(stream.id, ErrorCode.noError);
      this.#streams.removeAnswered(stream);
    }
  }

  /** Called when the socket has written all that it had. */
  drained(): void {
    this.#countSocket();
    this.flushSoon();
    if (this.#socket.isPaused() && !this.#client.isPaused) this.#socket.resume();
  }

  /** Stops reading requests while the client does not read its responses. */
  pauseWhileUnread(): void {
    if (this.writer.unsentBytes <= this.#limits.unreadOutputBytes || this.#isClosed) return;
    this.writer.flush();
    this.#countSocket();
    if (this.#socket.writableNeedDrain) this.#socket.pause();
  }

  #countSocket(): void {
    const bytes = this.#socket.writableNeedDrain ? this.#socket.writableLength : 0;
    if (bytes === this.#inSocketBytes) return;
    this.#client.countUnsent(bytes - this.#inSocketBytes);
    this.#inSocketBytes = bytes;
  }

  // The end

  /** Sends a last GOAWAY with what was written before. */
  end(code: ErrorCode, text: string): void {
    this.#isEnded = true;
    this.#resetAnsweredEarly();
    this.writeGoaway(this.#streams.lastId, code, text);
    this.writer.flush();
  }

  /** The socket is closed. */
  close(): void {
    this.#isClosed = true;
    this.#isEnded = true;
    this.#flushTimer?.cancel();
    this.writer.close();
    this.#client.countUnsent(-this.#inSocketBytes);
    this.#inSocketBytes = 0;
  }
}
