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
