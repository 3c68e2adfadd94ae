export interface MessageSink {
  /**
   * Handles the message buffer[start, end). Returns false to get no more messages. A message that is kept keeps the
   * whole buffer in memory.
   */
  message(flag: number, buffer: Buffer, start: number, end: number): boolean;
  tooLarge(bytes: number): void;
  /** Asks for memory for an incomplete message. Returns false if it is refused. */
  hold(bytes: number): boolean;
  /** Returns memory that `hold` has granted. */
  release(bytes: number): void;
}

/** The prefix of a gRPC message: one byte for the compressed flag, and four for the length. */
export const PREFIX_BYTES = 5;
const FIRST_HELD_BYTES = 1_024;
const NONE: Buffer = Buffer.alloc(0);

/**
 * Whether buffer[start, end) is exactly one message that is not too large. This is the usual case for unary requests.
 */
export function isOneMessage(buffer: Buffer, start: number, end: number, maxBytes: number): boolean {
  const bytes = end - start - PREFIX_BYTES;
  return bytes >= 0 && bytes <= maxBytes && buffer.readUInt32BE(start + 1) === bytes;
}

/** Reads gRPC messages from the pieces of a stream's body. Only messages that span several pieces are copied. */
export class MessageReader {
  readonly #maxBytes: number;
  /**
   * An incomplete message with its prefix. The buffer grows with the received bytes, not to the announced length at
   * once.
   */
  #held: Buffer = NONE;
  #heldBytes = 0;
  #growth = 2;

  constructor(maxBytes: number) {
    this.#maxBytes = maxBytes;
  }

  get isWithinMessage(): boolean {
    return this.#heldBytes > 0;
  }

  /** The size of the incomplete message with its prefix. 0 if it is not known. */
  get announcedBytes(): number {
    return this.#heldBytes < PREFIX_BYTES ? 0 : PREFIX_BYTES + this.#held.readUInt32BE(1);
  }

  /** The rest of the message is on its way, so it is copied less often. The sink still limits the memory. */
  growFaster(): void {
    this.#growth = 4;
  }

  push(buffer: Buffer, start: number, end: number, sink: MessageSink): void {
    let at = start;
    if (this.#heldBytes > 0) {
      at = this.#complete(buffer, start, end, sink);
      if (at < 0) return;
    }
    while (end - at >= PREFIX_BYTES) {
      const bytes = buffer.readUInt32BE(at + 1);
      if (bytes > this.#maxBytes) {
        sink.tooLarge(bytes);
        return;
      }
      const next = at + PREFIX_BYTES + bytes;
      if (next > end) break;
      if (!sink.message(buffer[at] as number, buffer, at + PREFIX_BYTES, next)) return;
      at = next;
    }
    if (at < end) this.#append(buffer, at, end, sink);
  }

  drop(sink: MessageSink): void {
    sink.release(this.#held.length);
    this.#held = NONE;
    this.#heldBytes = 0;
  }

  /**
   * Continues the incomplete message. Returns the position behind it, or -1 if the rest of the piece must not be read.
   */
  #complete(buffer: Buffer, start: number, end: number, sink: MessageSink): number {
    let at = start;
    if (this.#heldBytes < PREFIX_BYTES) {
      const next = Math.min(end, at + PREFIX_BYTES - this.#heldBytes);
      if (!this.#append(buffer, at, next, sink)) return -1;
      at = next;
      if (this.#heldBytes < PREFIX_BYTES) return -1;
    }
    const bytes = this.#held.readUInt32BE(1);
    if (bytes > this.#maxBytes) {
      sink.tooLarge(bytes);
      return -1;
    }
    const whole = PREFIX_BYTES + bytes;
    const next = Math.min(end, at + whole - this.#heldBytes);
    if (!this.#append(buffer, at, next, sink)) return -1;
    if (this.#heldBytes < whole) return -1;
    const message = this.#held;
    this.drop(sink);
    return sink.message(message[0] as number, message, PREFIX_BYTES, whole) ? next : -1;
  }

  #append(buffer: Buffer, start: number, end: number, sink: MessageSink): boolean {
    const needed = this.#heldBytes + end - start;
    if (needed > this.#held.length) {
      const most = this.announcedBytes || FIRST_HELD_BYTES;
      const capacity = Math.max(needed, Math.min(most, Math.max(FIRST_HELD_BYTES, this.#growth * needed)));
      if (!sink.hold(capacity - this.#held.length)) return false;
      const grown = Buffer.allocUnsafeSlow(capacity);
      this.#held.copy(grown, 0, 0, this.#heldBytes);
      this.#held = grown;
    }
    buffer.copy(this.#held, this.#heldBytes, start, end);
    this.#heldBytes = needed;
    return true;
  }
}
