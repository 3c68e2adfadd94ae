/// <reference lib="es2024.arraybuffer" />
import { isAscii } from "node:buffer";
import { createReadStream } from "node:fs";
import { decodeText } from "../../../platform/text-encoding.ts";
import { LARGEST_FILE_BYTES, refuseLargeFile } from "./import-file.ts";
import type { ImportMemory } from "./import-memory.ts";

/** Reads the file of `quorate apply`. The path "-" is the standard input, which has no size that could be checked first. */
export async function importTextAt(path: string, memory: ImportMemory): Promise<string> {
  // This buffer grows without a copy, and is freed without a garbage collection.
  const buffer = new ArrayBuffer(0, { maxByteLength: LARGEST_FILE_BYTES });
  for await (const chunk of path === "-" ? process.stdin : createReadStream(path)) {
    const start = buffer.byteLength;
    refuseLargeFile(start + chunk.length);
    memory.setText(start + chunk.length, 0);
    buffer.resize(start + chunk.length);
    new Uint8Array(buffer).set(chunk, start);
  }
  const bytes = Buffer.from(buffer, 0, buffer.byteLength);
  // Node keeps a long text in Latin-1 outside the heap. A decoded text can take two bytes of the heap for each byte.
  const isPlain = isAscii(bytes) && !bytes.includes(0);
  if (!isPlain) memory.setText(bytes.length, 2 * bytes.length);
  const text = isPlain ? bytes.toString("latin1") : decodeText(bytes);
  buffer.resize(0);
  return text;
}
