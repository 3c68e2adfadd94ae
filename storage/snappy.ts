/** Snappy compression (format_description.txt of Snappy), by a native module if the system has one. */
import { Reader } from "../proto/codec.ts";
import { nativeModule } from "./native-module.ts";

/** Without this option, a call takes up to three times as long, and its result is freed late. */
const COPIED = { copyOutputData: true };

const native = loadNative();

/** Undefined on a system without the native module. */
export const compress: ((bytes: Buffer) => Buffer) | undefined =
  native && ((bytes) => native.compressSync(bytes, COPIED));

/** The caller must have checked a checksum of the bytes. */
export function uncompress(bytes: Buffer): Buffer {
  return native === undefined ? uncompressByLoops(bytes) : (native.uncompressSync(bytes, COPIED) as Buffer);
}

/** For data that was written on another system. */
export function uncompressByLoops(bytes: Buffer): Buffer {
  const reader = new Reader(bytes);
  const out = Buffer.alloc(reader.uint32());
  let to = 0;
  for (let at = reader.position; at < bytes.length; ) {
    const tag = bytes[at++] as number;
    const kind = tag & 3;
    if (kind === 0) {
      const width = Math.max(0, (tag >> 2) - 59);
      const length = 1 + (width === 0 ? tag >> 2 : bytes.readUIntLE(at, width));
      at += width + length;
      to += bytes.copy(out, to, at - length, at);
      continue;
    }
    const width = kind === 3 ? 4 : kind;
    const length = kind === 1 ? ((tag >> 2) & 7) + 4 : (tag >> 2) + 1;
    const offset = bytes.readUIntLE(at, width) + (kind === 1 ? (tag >> 5) << 8 : 0);
    at += width;
    // Byte by byte, because the source may overlap the target.
    for (const end = to + length; to < end; to++) out[to] = out[to - offset] as number;
  }
  return out;
}

function loadNative(): Pick<typeof import("snappy"), "compressSync" | "uncompressSync"> | undefined {
  try {
    return nativeModule("snappy");
  } catch {
    return undefined;
  }
}
