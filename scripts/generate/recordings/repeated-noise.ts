import { createHash } from "node:crypto";

/** Longer than the window of Snappy, and far shorter than that of xz. */
const PERIOD = createHash("shake256", { outputLength: 70_001 }).digest();

/** Returns a source of bytes that a store cannot compress, although they take little room in a tarball. */
export function repeatedNoise(): (length: number) => Buffer {
  let at = 0;
  return (length) => Buffer.from(Uint8Array.from({ length }, () => PERIOD.readUInt8(at++ % PERIOD.length)));
}
