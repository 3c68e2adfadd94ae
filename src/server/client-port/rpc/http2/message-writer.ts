import { constants, gzipSync } from "node:zlib";
import type { Codec } from "../../../../../proto/codec.ts";
import type { EncodedResponse } from "../../../../api/rpc.ts";
import { checkSendSize } from "../call-rules.ts";
import type { Http2Limits } from "./limits.ts";
import { PREFIX_BYTES } from "./message-reader.ts";
import type { Http2Stream } from "./stream.ts";

/**
 * Sends one response message, with the response headers if it is the first. If the windows and the socket have room,
 * the message is encoded into the output buffer of the connection. Otherwise it is queued in its stream.
 *
 * Returns the size of the message. Throws an ApiError if it is more than `maxBytes`.
 */
export function sendMessage<T>(
  stream: Http2Stream,
  codec: Codec<T>,
  message: T,
  isGzip: boolean,
  maxBytes: number,
  { gzipMinBytes, gzipMaxBytes }: Http2Limits,
): number {
  const size = codec.size(message);
  checkSendSize(size, maxBytes);
  if (isGzip && size >= gzipMinBytes && size <= gzipMaxBytes) {
    const plain = encodeFramed(codec, message, size).subarray(PREFIX_BYTES);
    const compressed = gzipSync(plain, { level: constants.Z_BEST_SPEED });
    stream.sendHead(isGzip);
    stream.queue(framedCompressed(compressed));
    return size;
  }
  stream.sendHead(isGzip);
  const bytes = PREFIX_BYTES + size;
  const at = stream.room(bytes);
  if (at >= 0) {
    writeFramed(codec, message, size, stream.buffer, at);
    stream.commit(bytes);
    return size;
  }
  const queue = stream.queueFor(bytes);
  if (queue === undefined) stream.queue(encodeFramed(codec, message, size));
  else {
    writeFramed(codec, message, size, queue.openBuffer, queue.room(bytes));
    queue.commit(bytes);
  }
  return size;
}

/** Queues a response that is already encoded. Like any large message, it is sent one frame at a time. Returns its size. */
export function sendEncoded(
  stream: Http2Stream,
  { pieces, bytes, sentBytes }: EncodedResponse,
  isGzip: boolean,
  maxBytes: number,
): number {
  if (sentBytes === 0) beginMessage(stream, bytes, isGzip, maxBytes);
  for (const piece of pieces) stream.queue(piece);
  return bytes;
}

/** Queues the start of a message of this size. Throws an ApiError if it is more than `maxBytes`. */
export function beginMessage(stream: Http2Stream, bytes: number, isGzip: boolean, maxBytes: number): void {
  checkSendSize(bytes, maxBytes);
  stream.sendHead(isGzip);
  const prefix = Buffer.allocUnsafeSlow(PREFIX_BYTES);
  writePrefix(prefix, 0, 0, bytes);
  stream.queue(prefix);
}

function writePrefix(out: Buffer, at: number, flag: number, size: number): void {
  out[at] = flag;
  out[at + 1] = size >>> 24;
  out[at + 2] = size >>> 16;
  out[at + 3] = size >>> 8;
  out[at + 4] = size;
}

/** Returns a message with its prefix in a new buffer. */
function encodeFramed<T>(codec: Codec<T>, message: T, size: number): Buffer {
  const out = Buffer.allocUnsafeSlow(PREFIX_BYTES + size);
  writeFramed(codec, message, size, out, 0);
  return out;
}

function writeFramed<T>(codec: Codec<T>, message: T, size: number, out: Buffer, at: number): void {
  writePrefix(out, at, 0, size);
  codec.write(message, out, at + PREFIX_BYTES);
}

function framedCompressed(bytes: Buffer): Buffer {
  const out = Buffer.allocUnsafeSlow(PREFIX_BYTES + bytes.length);
  writePrefix(out, 0, 1, bytes.length);
  bytes.copy(out, PREFIX_BYTES);
  return out;
}
