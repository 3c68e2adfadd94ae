import { ConnectionError, ErrorCode, FRAME_HEAD_BYTES, PREFACE } from "./protocol.ts";

/**
 * Handles one frame. Its payload is buffer[start, end), and must be copied if it is kept. May throw a ConnectionError.
 */
export type FrameHandler = (
  type: number,
  flags: number,
  streamId: number,
  buffer: Buffer,
  start: number,
  end: number,
) => void;

const TYPE_AT = 3;

/**
 * Splits the data of a client into frames (RFC 9113 §3.4, §4.1). Only frames that span several chunks are copied.
 * Memory for such a frame is allocated when its head has arrived, and never exceeds the size of the frame.
 */
export class FrameReader {
  readonly #maxFrameBytes: number;
  readonly #onFrame: FrameHandler;
  #prefaceSeen = 0;
  /** A frame that is not complete: only its head until the length is known, then the whole frame. */
  #held: Buffer | undefined;
  #heldBytes = 0;
  #stopped = false;

  constructor(maxFrameBytes: number, onFrame: FrameHandler) {
    this.#maxFrameBytes = maxFrameBytes;
    this.#onFrame = onFrame;
  }

  /** The type of the frame whose end has not arrived. Undefined if there is none, or if its type has not arrived. */
  get unfinishedType(): number | undefined {
    return this.#heldBytes > TYPE_AT ? this.#held?.[TYPE_AT] : undefined;
  }

  /** Stops delivering frames, including those of the current chunk. */
  stop(): void {
    this.#stopped = true;
    this.#held = undefined;
  }

  push(chunk: Buffer): void {
    let at = this.#prefaceSeen < PREFACE.length ? this.#readPreface(chunk) : 0;
    if (this.#held !== undefined) at = this.#completeHeld(this.#held, chunk, at);
    while (!this.#stopped && chunk.length - at >= FRAME_HEAD_BYTES) {
      const end = at + FRAME_HEAD_BYTES + this.#payloadBytes(chunk, at);
      if (end > chunk.length) break;
      this.#deliver(chunk, at, end);
      at = end;
    }
    if (!this.#stopped && at < chunk.length) this.#hold(chunk, at);
  }

  #readPreface(chunk: Buffer): number {
    const bytes = Math.min(chunk.length, PREFACE.length - this.#prefaceSeen);
    if (PREFACE.compare(chunk, 0, bytes, this.#prefaceSeen, this.#prefaceSeen + bytes) !== 0) {
      throw new ConnectionError(ErrorCode.protocolError, "this is not the preface of HTTP/2");
    }
    this.#prefaceSeen += bytes;
    return bytes;
  }

  #payloadBytes(buffer: Buffer, at: number): number {
    const bytes = ((buffer[at] as number) << 16) | ((buffer[at + 1] as number) << 8) | (buffer[at + 2] as number);
    if (bytes > this.#maxFrameBytes) {
      throw new ConnectionError(ErrorCode.frameSizeError, `a frame of ${bytes} bytes is above ${this.#maxFrameBytes}`);
    }
    return bytes;
  }

  #deliver(buffer: Buffer, at: number, end: number): void {
    const streamId =
      (((buffer[at + 5] as number) & 0x7f) << 24) |
      ((buffer[at + 6] as number) << 16) |
      ((buffer[at + 7] as number) << 8) |
      (buffer[at + 8] as number);
    this.#onFrame(
      buffer[at + TYPE_AT] as number,
      buffer[at + 4] as number,
      streamId,
      buffer,
      at + FRAME_HEAD_BYTES,
      end,
    );
  }

  #hold(chunk: Buffer, at: number): void {
    const bytes = chunk.length - at;
    const isHeadWhole = bytes >= FRAME_HEAD_BYTES;
    this.#held = Buffer.allocUnsafeSlow(FRAME_HEAD_BYTES + (isHeadWhole ? this.#payloadBytes(chunk, at) : 0));
    chunk.copy(this.#held, 0, at);
    this.#heldBytes = bytes;
  }

  /** Completes the held frame from the chunk. Returns the position behind the bytes that were used. */
  #completeHeld(started: Buffer, chunk: Buffer, from: number): number {
    let at = from;
    let held = started;
    const fill = (): boolean => {
      const copied = chunk.copy(held, this.#heldBytes, at);
      at += copied;
      this.#heldBytes += copied;
      return this.#heldBytes === held.length;
    };
    if (held.length === FRAME_HEAD_BYTES) {
      if (!fill()) return at;
      const whole = Buffer.allocUnsafeSlow(FRAME_HEAD_BYTES + this.#payloadBytes(held, 0));
      held.copy(whole);
      held = whole;
      this.#held = whole;
    }
    if (!fill()) return at;
    this.#held = undefined;
    this.#heldBytes = 0;
    this.#deliver(held, 0, held.length);
    return at;
  }
}
