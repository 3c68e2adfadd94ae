/** Splits a byte stream into frames. */

import { DecodeError } from "../../../proto/codec.ts";
import type { Message } from "../../../raft/types.ts";

export type StreamType = "message" | "msgapp";

export interface FrameEncoder {
  /**
   * Encodes all messages into one buffer. Leaves the given number of bytes free before and after them, for the caller.
   */
  encode(messages: readonly Message[], bytesBefore?: number, bytesAfter?: number): Buffer;
  readonly linkHeartbeat: Buffer;
}

export interface FrameDecoder {
  /**
   * Appends the messages that this chunk completes. Link heartbeats are skipped. Must not be called again after a
   * DecodeError.
   */
  push(chunk: Buffer, into: Message[]): void;
}

export interface FrameLayout {
  /**
   * Returns how many bytes the frame at `start` needs, judging by the first `available` ones. If this is not more than
   * `available`, it is the exact length of the frame. Called again with more data for the same frame, until `reset`.
   */
  needed(bytes: Buffer, start: number, available: number): number;
  reset?(): void;
}

/**
 * Allocated at once for an announced length, and enough for the largest request by default. Beyond that, the buffer grows with the
 * data that arrives.
 */
const TRUSTED_BYTES = 1_792 << 10;
const SMALLEST_BYTES = 512;

export class FrameAssembler {
  readonly #layout: FrameLayout;
  #partial: Buffer | undefined;
  #have = 0;

  constructor(layout: FrameLayout) {
    this.#layout = layout;
  }

  /** Passes on each complete frame. Each has its own buffer, so that it does not keep the memory of others alive. */
  push(chunk: Buffer, onFrame: (frame: Buffer) => void): void {
    let at = 0;
    while (at < chunk.length) {
      const rest = chunk.length - at;
      if (this.#partial === undefined) {
        const needed = this.#layout.needed(chunk, at, rest);
        if (needed <= rest) {
          this.#layout.reset?.();
          onFrame(copy(chunk, at, needed));
          at += needed;
          continue;
        }
        this.#partial = Buffer.allocUnsafeSlow(Math.max(rest, Math.min(needed, TRUSTED_BYTES), SMALLEST_BYTES));
        this.#have = chunk.copy(this.#partial, 0, at);
        return;
      }

      if (this.#have === this.#partial.length) {
        const grown = Buffer.allocUnsafeSlow(this.#partial.length * 2);
        this.#partial.copy(grown, 0, 0, this.#have);
        this.#partial = grown;
      }
      const copied = chunk.copy(this.#partial, this.#have, at);
      this.#have += copied;
      at += copied;
      const needed = this.#layout.needed(this.#partial, 0, this.#have);
      if (needed > this.#have) continue;
      // The frame was incomplete before this chunk, so the surplus bytes are all from this chunk.
      at -= this.#have - needed;
      const partial = this.#partial;
      this.#partial = undefined;
      this.#layout.reset?.();
      onFrame(partial.length - needed > needed / 8 ? copy(partial, 0, needed) : partial.subarray(0, needed));
    }
  }
}

function copy(bytes: Buffer, start: number, length: number): Buffer {
  const own = Buffer.allocUnsafeSlow(length);
  bytes.copy(own, 0, start, start + length);
  return own;
}

const WORD = 2 ** 32;

export function readUint64(bytes: Buffer, at: number, limit: number, what: string): number {
  const value = bytes.readUInt32BE(at) * WORD + bytes.readUInt32BE(at + 4);
  if (value > limit) throw new DecodeError(`peer stream: ${what} ${value} is over ${limit}`);
  return value;
}

export function writeUint64(value: number, out: Buffer, at: number): number {
  out.writeUInt32BE(Math.floor(value / WORD), at);
  return out.writeUInt32BE(value % WORD, at + 4);
}
