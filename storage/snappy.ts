import { Reader, sizeUint, writeUint } from "../proto/codec.ts";
import { nativeModule } from "./native-module.ts";

const snappy = nativeModule<typeof import("snappy")>("snappy");

/** Without this option, a call takes up to three times as long, and its result is freed late. */
const COPIED = { copyOutputData: true };

export function compress(bytes: Buffer): Buffer {
  return snappy.compressSync(bytes, COPIED);
}

/** The caller must have checked a checksum of the bytes. */
export function uncompress(bytes: Buffer): Buffer {
  return snappy.uncompressSync(bytes, COPIED) as Buffer;
}

/** A stream begins with its uncompressed size, as a varint of at most this length. */
const SIZE_BYTES = 5;
/** Begins a literal. Its length minus 1 follows in four bytes. */
const LITERAL_TAG = 63 << 2;
const LITERAL_HEAD_BYTES = 5;

/**
 * Joins several pieces into one stream of Snappy, because a call of the library costs more than uncompressing a block. The elements of
 * a stream only refer to earlier bytes by their distance, so they stay valid after those of another stream.
 */
export class JoinedStream {
  readonly #stream: Buffer;
  #end = SIZE_BYTES;
  #plainBytes = 0;

  /** The number of pieces and their total size must not exceed these. */
  constructor(bytes: number, pieces: number) {
    this.#stream = Buffer.allocUnsafeSlow(SIZE_BYTES + bytes + pieces * LITERAL_HEAD_BYTES);
  }

  addPlain(bytes: Buffer): void {
    if (bytes.length === 0) return;
    this.#stream[this.#end] = LITERAL_TAG;
    this.#end = this.#stream.writeUInt32LE(bytes.length - 1, this.#end + 1);
    this.#end += bytes.copy(this.#stream, this.#end);
    this.#plainBytes += bytes.length;
  }

  /** The caller must have checked a checksum of the bytes. */
  addCompressed(bytes: Buffer): void {
    const reader = new Reader(bytes);
    this.#plainBytes += reader.uint32();
    this.#end += bytes.copy(this.#stream, this.#end, reader.position);
  }

  uncompress(): Buffer {
    const start = SIZE_BYTES - sizeUint(this.#plainBytes);
    writeUint(this.#plainBytes, this.#stream, start);
    return uncompress(this.#stream.subarray(start, this.#end));
  }
}
