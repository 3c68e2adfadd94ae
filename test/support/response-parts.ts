import { type Codec, decode, encode } from "../../proto/codec.ts";
import { assert } from "../../raft/assert.ts";
import type { ResponseStream } from "../../src/api/rpc.ts";

/** Returns `ResponseStream.send` for a transport of tests that carries only whole messages. Checks the announced sizes. */
export function joiningParts<T>(codec: Codec<T>, send: (response: T) => void): ResponseStream<T>["send"] {
  const parts: Buffer[] = [];
  let announcedBytes = 0;
  return (response, restBytes = 0) => {
    if (parts.length === 0 && restBytes === 0) return send(response);
    const part = encode(codec, response);
    assert(parts.length === 0 || part.length + restBytes === announcedBytes, "a response has not the announced size");
    announcedBytes = restBytes;
    parts.push(part);
    if (restBytes === 0) send(decode(codec, Buffer.concat(parts.splice(0))));
  };
}
