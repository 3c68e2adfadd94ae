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

/**
 * Uncompresses several streams into one buffer of `plainBytes`, because a call of the library costs more than a small stream. A
 * stream is its uncompressed size, followed by elements. These refer to earlier bytes only by their distance, so they stay valid
 * after the elements of another stream.
 */
export function uncompressAll(streams: readonly Buffer[], plainBytes: number): Buffer {
  const joined = Buffer.allocUnsafeSlow(streams.reduce((sum, { length }) => sum + length, sizeUint(plainBytes)));
  let end = writeUint(plainBytes, joined, 0);
  for (const stream of streams) {
    const reader = new Reader(stream);
    reader.uint32();
    end += stream.copy(joined, end, reader.position);
  }
  return uncompress(joined.subarray(0, end));
}
