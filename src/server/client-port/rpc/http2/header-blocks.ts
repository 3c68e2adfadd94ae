import { type HeaderList, HpackDecoder } from "./hpack-decoder.ts";
import type { Http2Limits } from "./limits.ts";
import { ConnectionError, ErrorCode } from "./protocol.ts";
import { HEADERS_TOO_LARGE, type RequestHead } from "./request-head.ts";

/** The header block of HEADERS and its CONTINUATION frames (RFC 9113 §6.10). */
export interface HeaderBlock {
  readonly streamId: number;
  readonly endsStream: boolean;
  readonly pieces: Buffer[];
  bytes: number;
}

/**
 * Decodes the header blocks of one connection.
 *
 * A client that repeats a request sends the same few bytes again, so results are cached by the bytes of the block.
 * Equal bytes have the same meaning only until the decoder's dynamic table changes. The cache is cleared then.
 */
export class HeaderBlocks {
  readonly #limits: Http2Limits;
  readonly #readHead: (fields: HeaderList) => RequestHead;
  readonly #decoder: HpackDecoder;
  readonly #heads = new Map<string, RequestHead>();
  /** The decoder's version for which `#heads` is valid. */
  #version = 0;
  #unfinished: HeaderBlock | undefined;

  constructor(limits: Http2Limits, readHead: (fields: HeaderList) => RequestHead) {
    this.#limits = limits;
    this.#readHead = readHead;
    this.#decoder = new HpackDecoder(limits.headerTableBytes);
  }

  /** The block whose last frame has not arrived. No frames of other streams may arrive before that. */
  get unfinished(): HeaderBlock | undefined {
    return this.#unfinished;
  }

  begin(streamId: number, endsStream: boolean, first: Buffer): void {
    this.#unfinished = { streamId, endsStream, pieces: [Buffer.from(first)], bytes: first.length };
  }

  /** Adds the payload of a CONTINUATION frame to the unfinished block. */
  append(block: HeaderBlock, piece: Buffer, isLast: boolean): void {
    block.pieces.push(Buffer.from(piece));
    block.bytes += piece.length;
    const { headerBlockBytes, continuationFrames } = this.#limits;
    if (block.bytes > headerBlockBytes || block.pieces.length > continuationFrames) {
      throw new ConnectionError(ErrorCode.enhanceYourCalm, "a header block is too long");
    }
    if (isLast) this.#unfinished = undefined;
  }

  headOf(buffer: Buffer, start: number, end: number): RequestHead {
    const { headerListBytes, cachedHeads, cachedHeadBytes } = this.#limits;
    const decoder = this.#decoder;
    const key = end - start <= cachedHeadBytes ? buffer.toString("latin1", start, end) : undefined;
    if (this.#version !== decoder.version) {
      this.#heads.clear();
      this.#version = decoder.version;
    }
    const cached = key === undefined ? undefined : this.#heads.get(key);
    if (cached !== undefined) return cached;
    const fields = decoder.decode(buffer, start, end, headerListBytes);
    const head = fields === undefined ? HEADERS_TOO_LARGE : this.#readHead(fields);
    // A block that changes the table has another meaning the next time.
    if (key !== undefined && decoder.version === this.#version) {
      if (this.#heads.size >= cachedHeads) this.#heads.clear();
      this.#heads.set(key, head);
    }
    return head;
  }

  /** Decodes the block behind a request's body. Undefined if it is too large. */
  trailersOf(buffer: Buffer, start: number, end: number): HeaderList | undefined {
    return this.#decoder.decode(buffer, start, end, this.#limits.headerListBytes);
  }
}
