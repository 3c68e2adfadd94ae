/** Encodes a chunk of HTTP/1.1's chunked encoding in place. */
import { assert } from "../../../raft/assert.ts";

/** Eight hexadecimal digits and CR LF. This is enough for the size of any buffer. */
export const CHUNK_HEAD_BYTES = 10;
export const CHUNK_TAIL_BYTES = 2;

const CR = 13;
const LF = 10;

/**
 * `buffer` contains the data, with CHUNK_HEAD_BYTES free before it and CHUNK_TAIL_BYTES free after it. Returns the part
 * of the buffer that is the chunk. There must be data, because an empty chunk would end the body.
 */
export function asChunk(buffer: Buffer): Buffer {
  const end = buffer.length - CHUNK_TAIL_BYTES;
  const size = end - CHUNK_HEAD_BYTES;
  assert(size > 0, "a chunk has data");
  buffer[end] = CR;
  buffer[end + 1] = LF;
  let at = CHUNK_HEAD_BYTES;
  buffer[--at] = LF;
  buffer[--at] = CR;
  for (let rest = size; rest > 0; rest = Math.floor(rest / 16)) buffer[--at] = hexDigit(rest % 16);
  return buffer.subarray(at);
}

function hexDigit(value: number): number {
  return value < 10 ? 48 + value : 87 + value;
}
