import type { Socket } from "node:net";
import type { Env } from "../../platform/env.ts";

/** What the member and a gRPC process tell each other. The first four come from the process. */
export const FrameKind = {
  /** The client of later calls (`identity.ts`). The id is that of the identity. */
  identity: 1,
  /** A new call, with its first request if it has one. */
  call: 2,
  /** A request of a streaming call. */
  request: 3,
  /** The client has sent its last request. */
  halfClosed: 4,
  /** The client has gone, or its deadline has passed. */
  aborted: 5,
  /** The number of bytes of responses that a streaming call has sent to its client. */
  sent: 6,
  /** A part of a large response. More follow. */
  piece: 7,
  /** The response, or its last part. It ends a unary call. */
  response: 8,
  /** A code and a text. It ends the call. */
  failed: 9,
  /** Ends a streaming call with the status OK. */
  ended: 10,
  /** Like `failed`, for a Refusal. */
  refused: 11,
} as const;
export type FrameKind = (typeof FrameKind)[keyof typeof FrameKind];

/** `buffer[start, end)` is the payload. It does not change afterwards. */
export type OnFrame = (kind: number, id: number, buffer: Buffer, start: number, end: number) => void;

/** The length of the payload, the kind, and the id of the call. */
const HEAD_BYTES = 9;
/** The frames of one turn, unless they are larger. */
const BLOCK_BYTES = 64 << 10;
/** Larger payloads are written without a copy. */
const COPIED_BYTES = 16 << 10;
const SPARE_BLOCKS = 8;

/** A connection between the member and one of its gRPC processes. All frames of a turn of the event loop leave in one write. */
export class Link {
  readonly #socket: Socket;
  readonly #env: Env;
  readonly #onFrame: OnFrame;
  #block: Buffer = Buffer.allocUnsafeSlow(BLOCK_BYTES);
  #at = 0;
  #isFlushDue = false;
  /** Blocks whose bytes were written. */
  readonly #spare: Buffer[] = [];
  /** The beginning of a frame, in a buffer for the whole frame, or for its head if that is incomplete. */
  #begun: Buffer | undefined;
  #filled = 0;

  constructor(socket: Socket, env: Env, onFrame: OnFrame) {
    this.#socket = socket;
    this.#env = env;
    this.#onFrame = onFrame;
    socket.on("data", (chunk: Buffer) => this.#read(chunk));
  }

  /** Where the payload of the last `frame` must be written. Each call of `frame` can replace it. */
  get buffer(): Buffer {
    return this.#block;
  }

  /** The bytes that the other side has not taken yet. */
  get unsentBytes(): number {
    return this.#socket.writableLength + this.#at;
  }

  /** Calls `act` once when the other side has taken everything. Something must be unsent. */
  whenTaken(act: () => void): void {
    this.#socket.once("drain", act);
  }

  /** Adds a frame, and returns the position of its payload in `buffer`. The caller must write it at once. */
  frame(kind: FrameKind, id: number, bytes: number): number {
    const frameBytes = HEAD_BYTES + bytes;
    if (this.#at + frameBytes > this.#block.length) {
      this.#flush();
      if (frameBytes > this.#block.length) this.#block = Buffer.allocUnsafeSlow(frameBytes);
    }
    const block = this.#block;
    const at = this.#at;
    block.writeUInt32LE(bytes, at);
    block[at + 4] = kind;
    block.writeInt32LE(id, at + 5);
    this.#at = at + frameBytes;
    if (!this.#isFlushDue) {
      this.#isFlushDue = true;
      this.#env.nextTurn(this.#onTurnEnd);
    }
    return at + HEAD_BYTES;
  }

  /** Adds a frame with these bytes, which must not change afterwards. */
  send(kind: FrameKind, id: number, bytes: Buffer): void {
    if (bytes.length <= COPIED_BYTES) {
      const at = this.frame(kind, id, bytes.length);
      bytes.copy(this.#block, at);
      return;
    }
    this.frame(kind, id, 0);
    this.#block.writeUInt32LE(bytes.length, this.#at - HEAD_BYTES);
    this.#flush();
    this.#socket.write(bytes);
  }

  readonly #onTurnEnd = (): void => {
    this.#isFlushDue = false;
    this.#flush();
  };

  #flush(): void {
    if (this.#at === 0) return;
    const block = this.#block;
    this.#socket.write(block.subarray(0, this.#at), () => {
      if (block.length === BLOCK_BYTES && this.#spare.length < SPARE_BLOCKS) this.#spare.push(block);
    });
    this.#block = this.#spare.pop() ?? Buffer.allocUnsafeSlow(BLOCK_BYTES);
    this.#at = 0;
  }

  #read(chunk: Buffer): void {
    let at = this.#begun === undefined ? 0 : this.#complete(this.#begun, chunk);
    while (chunk.length - at >= HEAD_BYTES) {
      const end = at + HEAD_BYTES + chunk.readUInt32LE(at);
      if (end > chunk.length) break;
      this.#onFrame(chunk[at + 4] as number, chunk.readInt32LE(at + 5), chunk, at + HEAD_BYTES, end);
      at = end;
    }
    if (at === chunk.length) return;
    const hasHead = chunk.length - at >= HEAD_BYTES;
    this.#begun = Buffer.allocUnsafeSlow(HEAD_BYTES + (hasHead ? chunk.readUInt32LE(at) : 0));
    this.#filled = chunk.copy(this.#begun, 0, at);
  }

  /** Adds bytes of `chunk` to the frame that has begun. Returns the position after them. */
  #complete(begun: Buffer, chunk: Buffer): number {
    const copied = chunk.copy(begun, this.#filled);
    this.#filled += copied;
    if (this.#filled < begun.length) return copied;
    const frameBytes = HEAD_BYTES + begun.readUInt32LE(0);
    if (frameBytes > begun.length) {
      // Only the head was there.
      const whole = Buffer.allocUnsafeSlow(frameBytes);
      begun.copy(whole);
      this.#begun = whole;
      return copied + this.#complete(whole, chunk.subarray(copied));
    }
    this.#begun = undefined;
    this.#filled = 0;
    this.#onFrame(begun[4] as number, begun.readInt32LE(5), begun, HEAD_BYTES, frameBytes);
    return copied;
  }
}
