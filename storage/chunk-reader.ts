import { EMPTY } from "../proto/codec.ts";

/** Reads a stream in pieces of the caller's sizes. Calls `onChunk` for each chunk, and rejects if that or the stream throws. */
export class ChunkReader {
  /** What the stream or `onChunk` has thrown. */
  failure: unknown;
  readonly #chunks: AsyncGenerator<Uint8Array, void, undefined>;
  #unread: Uint8Array = EMPTY;

  constructor(chunks: AsyncIterable<Uint8Array>, onChunk: () => void = () => undefined) {
    this.#chunks = (async function* () {
      for await (const chunk of chunks) {
        onChunk();
        yield chunk;
      }
    })();
  }

  /** Fills `into`, and resolves with the number of bytes, which is smaller only at the end of the stream. */
  async read(into: Uint8Array): Promise<number> {
    let filled = 0;
    while (filled < into.length) {
      if (this.#unread.length === 0) {
        const next = await this.#chunks.next().catch(this.#broke);
        if (next.done === true) break;
        this.#unread = next.value;
      }
      const piece = this.#unread.subarray(0, into.length - filled);
      into.set(piece, filled);
      filled += piece.length;
      this.#unread = this.#unread.subarray(piece.length);
    }
    return filled;
  }

  readonly #broke = (error: unknown): never => {
    this.failure = error;
    throw error;
  };

  /** Skips these bytes if they are next, and resolves with whether they were. */
  async skip(expected: Buffer): Promise<boolean> {
    const memory = Buffer.alloc(expected.length);
    const found = memory.subarray(0, await this.read(memory));
    if (found.equals(expected)) return true;
    this.#unread = Buffer.concat([found, this.#unread]);
    return false;
  }
}
