import type { Archive } from "../archive.ts";

/** The objects as they are stored. `get` throws BadObjectError only for an object that cannot be had. */
export interface Storage extends Pick<Archive, "list" | "get" | "remove"> {
  put(path: string, content: AsyncIterable<Uint8Array>): Promise<void>;
}

export const MISSING = "is missing";

/** All chunks but the last have exactly `bytes`. Each has its own memory, so that it can move to another thread. */
export async function* inChunksOf(bytes: number, input: AsyncIterable<Uint8Array>): AsyncGenerator<Buffer> {
  let chunks: Uint8Array[] = [];
  let length = 0;
  const joined = (): Buffer => {
    const all = Buffer.allocUnsafeSlow(length);
    let at = 0;
    for (const chunk of chunks) {
      all.set(chunk, at);
      at += chunk.length;
    }
    [chunks, length] = [[], 0];
    return all;
  };
  for await (const chunk of input) {
    for (let at = 0; at < chunk.length; ) {
      const piece = chunk.subarray(at, at + bytes - length);
      chunks.push(piece);
      at += piece.length;
      length += piece.length;
      if (length === bytes) yield joined();
    }
  }
  if (length > 0) yield joined();
}
