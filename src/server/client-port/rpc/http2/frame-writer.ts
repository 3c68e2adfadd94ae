import type { Socket } from "node:net";
import { Flag, FRAME_HEAD_BYTES, FrameType, INITIAL } from "./protocol.ts";

const BUFFER_BYTES = 64 << 10;
/** Idle connections have no buffer. This many free buffers are kept for connections that become busy. */
const POOLED_BUFFERS = 64;
/** One event makes hundreds of connections busy in the same turn, but each needs only a small buffer. */
const SMALL_BUFFER_BYTES = 4 << 10;
const POOLED_SMALL_BUFFERS = 1_024;
/**
 * A longer payload is passed to the socket without a copy. A shorter one costs less to copy than to write separately.
 */
const VIEW_BYTES = 4 << 10;
/** Larger messages gain too little from a shared frame to pay for their move. */
const SHARED_FRAME_BYTES = 4 << 10;
const NONE: Buffer = Buffer.alloc(0);

class FreeBuffers {
  readonly #bytes: number;
  readonly #most: number;
  readonly #free: Buffer[] = [];

  constructor(bytes: number, most: number) {
    this.#bytes = bytes;
    this.#most = most;
  }

  take(): Buffer {
    return this.#free.pop() ?? Buffer.allocUnsafeSlow(this.#bytes);
  }

  give(buffer: Buffer): void {
    if (this.#free.length < this.#most) this.#free.push(buffer);
  }
}

/** The free output buffers of a server. */
export class BufferPool {
  readonly #small = new FreeBuffers(SMALL_BUFFER_BYTES, POOLED_SMALL_BUFFERS);
  readonly #large = new FreeBuffers(BUFFER_BYTES, POOLED_BUFFERS);

  take(isSmall = false): Buffer {
    return (isSmall ? this.#small : this.#large).take();
  }

  give(buffer: Buffer): void {
    (buffer.length === SMALL_BUFFER_BYTES ? this.#small : this.#large).give(buffer);
  }
}

/**
 * Collects the frames of one connection until `flush`, which writes all of them to the socket at once. A buffer is
 * reused only when the socket has written everything.
 */
export class FrameWriter {
  readonly #socket: Socket;
  readonly #pool: BufferPool;
  #buffer: Buffer = NONE;
  /** buffer[#start, #at) is not passed to the socket yet. The socket may still be writing the bytes before it. */
  #start = 0;
  #at = 0;
  /** Output that comes before buffer[#start, #at). */
  #parts: Buffer[] = [];
  #partBytes = 0;
  /** If buffer[#start, #at) ends with a DATA frame: its stream and the size of its payload. Otherwise the stream is 0. */
  #dataStreamId = 0;
  #dataBytes = 0;
  /** The size of the last write, which suggests that of the next. */
  #flushedBytes = 0;

  /**
   * Releases the buffer if the socket was still writing when `flush` returned. After an error, the buffer is not
   * reused, because the kernel may still read from it.
   */
  readonly #onWritten = (error?: Error | null): void => {
    if (!error && !this.hasOutput && this.#socket.writableLength === 0) this.#release();
  };

  constructor(socket: Socket, pool: BufferPool) {
    this.#socket = socket;
    this.#pool = pool;
  }

  /** The number of bytes that are not written to the network yet, including those that wait for `flush`. */
  get unsentBytes(): number {
    return this.#partBytes + this.#at - this.#start + this.#socket.writableLength;
  }

  get hasOutput(): boolean {
    return this.#at > this.#start || this.#partBytes > 0;
  }

  get buffer(): Buffer {
    return this.#buffer;
  }

  /**
   * Returns the position in `buffer` for the payload of a DATA frame. It is valid until the next call of any method.
   */
  roomForData(bytes: number): number {
    this.#ensure(FRAME_HEAD_BYTES + bytes);
    return this.#at + FRAME_HEAD_BYTES;
  }

  /**
   * Adds the payload that was written at the position that `roomForData` returned. Small messages of one stream share a
   * frame, because a frame costs a client much more than the bytes of a watch event or a renewal.
   */
  commitData(bytes: number, streamId: number): void {
    let frameBytes = bytes;
    if (streamId === this.#dataStreamId && this.#dataBytes + bytes <= SHARED_FRAME_BYTES) {
      this.#buffer.copyWithin(this.#at, this.#at + FRAME_HEAD_BYTES, this.#at + FRAME_HEAD_BYTES + bytes);
      this.#at -= FRAME_HEAD_BYTES + this.#dataBytes;
      frameBytes += this.#dataBytes;
    }
    this.#head(frameBytes, FrameType.data, Flag.none, streamId);
    this.#at += frameBytes;
    this.#dataStreamId = streamId;
    this.#dataBytes = frameBytes;
  }

  frame(type: number, flags: number, streamId: number, payload: Uint8Array): void {
    this.#ensure(FRAME_HEAD_BYTES + payload.length);
    this.#head(payload.length, type, flags, streamId);
    this.#buffer.set(payload, this.#at);
    this.#at += payload.length;
  }

  /** Adds a frame whose payload is a number: WINDOW_UPDATE or RST_STREAM. */
  numberFrame(type: number, streamId: number, value: number): void {
    this.#ensure(FRAME_HEAD_BYTES + 4);
    this.#head(4, type, Flag.none, streamId);
    this.#at = this.#buffer.writeUInt32BE(value, this.#at);
  }

  /** Adds a header block, in several frames if it is long. */
  headers(block: Buffer, streamId: number, endsStream: boolean): void {
    const endStream = endsStream ? Flag.endStream : Flag.none;
    if (block.length <= INITIAL.frameBytes) {
      this.frame(FrameType.headers, Flag.endHeaders | endStream, streamId, block);
      return;
    }
    for (let at = 0; at < block.length; at += INITIAL.frameBytes) {
      const piece = block.subarray(at, at + INITIAL.frameBytes);
      const endHeaders = at + piece.length === block.length ? Flag.endHeaders : Flag.none;
      if (at === 0) this.frame(FrameType.headers, endHeaders | endStream, streamId, piece);
      else this.frame(FrameType.continuation, endHeaders, streamId, piece);
    }
  }

  /** Adds a DATA frame. The source bytes must not change afterwards. */
  data(source: Buffer, start: number, end: number, streamId: number): void {
    const bytes = end - start;
    if (bytes < VIEW_BYTES) {
      const at = this.roomForData(bytes);
      source.copy(this.#buffer, at, start, end);
      this.commitData(bytes, streamId);
      return;
    }
    this.#ensure(FRAME_HEAD_BYTES);
    this.#head(bytes, FrameType.data, Flag.none, streamId);
    this.#cut();
    this.#part(source.subarray(start, end));
  }

  flush(): void {
    const socket = this.#socket;
    if (!this.hasOutput || socket.destroyed || socket.writableEnded) return;
    this.#cut();
    const parts = this.#parts;
    this.#flushedBytes = this.#partBytes;
    this.#parts = [];
    this.#partBytes = 0;
    const last = parts.pop() as Buffer;
    if (parts.length === 0) socket.write(last, this.#onWritten);
    else {
      socket.cork();
      for (const part of parts) socket.write(part);
      socket.write(last, this.#onWritten);
      socket.uncork();
    }
    if (socket.writableLength === 0) this.#release();
  }

  /** Releases all memory when the connection has ended. */
  close(): void {
    if (this.#socket.writableLength === 0) this.#release();
    this.#parts = [];
    this.#partBytes = 0;
    this.#buffer = NONE;
    this.#start = 0;
    this.#at = 0;
  }

  #head(length: number, type: number, flags: number, streamId: number): void {
    const buffer = this.#buffer;
    const at = this.#at;
    buffer[at] = length >>> 16;
    buffer[at + 1] = length >>> 8;
    buffer[at + 2] = length;
    buffer[at + 3] = type;
    buffer[at + 4] = flags;
    buffer[at + 5] = streamId >>> 24;
    buffer[at + 6] = streamId >>> 16;
    buffer[at + 7] = streamId >>> 8;
    buffer[at + 8] = streamId;
    this.#at = at + FRAME_HEAD_BYTES;
    this.#dataStreamId = 0;
  }

  #ensure(bytes: number): void {
    if (this.#buffer.length - this.#at >= bytes) return;
    this.#cut();
    // The old buffer is not reused, because the socket or #parts still refers to it.
    this.#buffer = this.#pool.take(!this.hasOutput && Math.max(bytes, this.#flushedBytes) <= SMALL_BUFFER_BYTES);
    this.#start = 0;
    this.#at = 0;
  }

  /** Moves buffer[#start, #at) to the parts. */
  #cut(): void {
    this.#dataStreamId = 0;
    if (this.#at === this.#start) return;
    this.#part(this.#buffer.subarray(this.#start, this.#at));
    this.#start = this.#at;
  }

  #part(part: Buffer): void {
    this.#parts.push(part);
    this.#partBytes += part.length;
  }

  /** Must be called only when the socket and #parts do not refer to the buffer. */
  #release(): void {
    if (this.#buffer.length > 0) this.#pool.give(this.#buffer);
    this.#buffer = NONE;
    this.#start = 0;
    this.#at = 0;
  }
}
