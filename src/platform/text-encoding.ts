/** The console's page runs this file too. */
import { getBOMEncoding } from "@exodus/bytes/encoding-lite.js";

/** Decodes a text file: UTF-8, or UTF-16 after a byte order mark. Throws an error that names the first invalid line. */
export function decodeText(bytes: Uint8Array): string {
  const decoder = decoderOf(bytes, true);
  let text: string;
  try {
    text = decoder.decode(bytes);
  } catch {
    const line = lineOf("\ufffd", decodeLoosely(bytes));
    throw new Error(`Line ${line} is not valid ${decoder.encoding.toUpperCase()}. Save the file in UTF-8.`);
  }
  if (!text.includes("\0")) return text;
  const line = lineOf("\0", text);
  throw new Error(`Line ${line} has a zero byte, as in UTF-16 without a byte order mark. Save the file in UTF-8.`);
}

/** Like `decodeText`, but invalid bytes become U+FFFD. Not for text that is stored. */
export function decodeLoosely(bytes: Uint8Array): string {
  return decoderOf(bytes, false).decode(bytes);
}

/** `bytes` is the start of the text. */
export function decoderOf(bytes: Uint8Array, fatal: boolean): InstanceType<typeof TextDecoder> {
  return new TextDecoder(getBOMEncoding(bytes) ?? "utf-8", { fatal });
}

function lineOf(char: string, text: string): number {
  return text.slice(0, text.indexOf(char)).split("\n").length;
}
