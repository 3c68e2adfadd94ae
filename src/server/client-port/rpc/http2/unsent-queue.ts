import { MESSAGE_OVERHEAD_BYTES } from "../call-rules.ts";

/** Messages of at least this size get a buffer of their own. */
const OWN_PIECE_BYTES = 8 << 10;
const MAX_PIECE_BYTES = 64 << 10;

interface Piece {
  readonly buffer: Buffer;
  /** buffer[0, end) must be sent. */
  end: number;
}

/** The value for an empty queue. Most streams never queue anything. */
const NONE: Piece[] = [];
const SENT: Piece = { buffer: Buffer.alloc(0), end: 0 };

/**
 * The encoded messages of one stream that wait for the windows or the socket, in order.
 *
 * Short messages share a buffer (a piece) while other messages wait before them. A slow watcher can have thousands of
 * short messages. With a buffer for each, they would need several times their size in memory, and a frame for each. A
 * new shared piece is twice as large as the filled part of the previous one, so short messages between long ones waste
 * little memory.
 */
export class UnsentQueue {
  readonly #count: (bytes: number) => void;
  #pieces: Piece[] = NONE;
  #next = 0;
  /** The number of bytes of the first piece that were sent. */
  #offset = 0;
  /** The last piece, while more messages can be added to it. */
  #open: Piece | undefined;
  /** The number of bytes in the previous shared piece. */
  #filled = 0;
  #bytes = 0;

  /** `count` is called with each change of `bytes`. */
  constructor(count: (bytes: number) => void) {
    this.#count = count;
  }

  get hasSome(): boolean {
    return this.#next < this.#pieces.length;
  }

  /** The memory of the queue: unsent messages, unused parts of shared pieces, and the overhead of each piece. */
  get bytes(): number {
    return this.#bytes;
  }

  /** Adds a buffer, which must not change afterwards. */
  push(buffer: Buffer): void {
    this.#close();
    this.#add({ buffer, end: buffer.length });
  }

  /**
   * Returns the position in `openBuffer` where a message of this size can be written, to be added with `commit`.
   * Returns -1 if the message must be added with `push`.
   */
  room(bytes: number): number {
    if (!this.hasSome || bytes >= OWN_PIECE_BYTES) return -1;
    if (this.#open === undefined || this.#open.buffer.length - this.#open.end < bytes) {
      this.#close();
      const size = Math.min(2 * Math.max(this.#filled, bytes), MAX_PIECE_BYTES);
      this.#open = { buffer: Buffer.allocUnsafeSlow(size), end: 0 };
    }
    return this.#open.end;
  }

  get openBuffer(): Buffer {
    return (this.#open as Piece).buffer;
  }

  commit(bytes: number): void {
    const open = this.#open as Piece;
    // The piece is added only now, so that a message whose encoding fails leaves no empty piece.
    if (open.end === 0) this.#add(open);
    open.end += bytes;
  }

  /** The next bytes to send are firstBuffer[firstOffset, firstEnd). Valid only while `hasSome` is true. */
  get firstBuffer(): Buffer {
    return (this.#pieces[this.#next] as Piece).buffer;
  }

  get firstOffset(): number {
    return this.#offset;
  }

  get firstEnd(): number {
    return (this.#pieces[this.#next] as Piece).end;
  }

  /** Removes bytes that were sent from the first piece. */
  sent(bytes: number): void {
    const { buffer, end } = this.#pieces[this.#next] as Piece;
    this.#offset += bytes;
    if (this.#offset < end) {
      this.#change(-bytes);
      return;
    }
    this.#change(-bytes - (buffer.length - end) - MESSAGE_OVERHEAD_BYTES);
    this.#advance();
  }

  clear(): void {
    this.#pieces = NONE;
    this.#next = 0;
    this.#offset = 0;
    this.#open = undefined;
    this.#filled = 0;
    if (this.#bytes > 0) this.#change(-this.#bytes);
  }

  /** Ends the shared piece: no more messages are added to it. */
  #close(): void {
    if (this.#open === undefined) return;
    this.#filled = this.#open.end;
    this.#open = undefined;
  }

  #add(piece: Piece): void {
    if (this.#pieces === NONE) this.#pieces = [];
    this.#pieces.push(piece);
    this.#change(piece.buffer.length + MESSAGE_OVERHEAD_BYTES);
  }

  #change(bytes: number): void {
    this.#bytes += bytes;
    this.#count(bytes);
  }

  #advance(): void {
    this.#offset = 0;
    if (this.#pieces[this.#next] === this.#open) this.#close();
    this.#pieces[this.#next] = SENT;
    this.#next++;
    if (this.#next === this.#pieces.length) {
      this.#pieces = NONE;
      this.#next = 0;
    } else if (this.#next > 64 && this.#next * 2 > this.#pieces.length) {
      this.#pieces = this.#pieces.slice(this.#next);
      this.#next = 0;
    }
  }
}
