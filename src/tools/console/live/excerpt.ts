/** The start of a key or value, with one character for each byte, and the size of the whole. */
export interface Excerpt {
  readonly start: string;
  readonly size: number;
}

const KEY_BYTES = 1_024;
const VALUE_BYTES = 120;

export function keyExcerpt(key: string): Excerpt {
  // A slice of a string would keep the whole string in memory.
  return key.length <= KEY_BYTES ? { start: key, size: key.length } : excerptOf(Buffer.from(key, "latin1"), KEY_BYTES);
}

export function valueExcerpt(value: Uint8Array): Excerpt {
  return excerptOf(bufferOf(value), VALUE_BYTES);
}

export function bufferOf(bytes: Uint8Array): Buffer {
  return Buffer.from(bytes.buffer, bytes.byteOffset, bytes.byteLength);
}

/** Does not cut within a character of UTF-8, which has up to three bytes of the form 10xxxxxx. */
function excerptOf(bytes: Buffer, most: number): Excerpt {
  let end = most;
  while (end > most - 3 && ((bytes[end] ?? 0) & 0xc0) === 0x80) end--;
  return { start: bytes.toString("latin1", 0, end), size: bytes.length };
}
