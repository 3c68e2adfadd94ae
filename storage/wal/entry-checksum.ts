import type { Entry } from "../../raft/types.ts";
import { crc32c, crc32cJoined } from "../crc32c.ts";

/** For a smaller entry, computing the checksum again is cheaper than keeping it. */
const KEEP_FROM_BYTES = 4 << 10;
const kept = new WeakMap<Entry, number>();

/** Returns crc32c(entry.data, seed). The record of the log and all digests share one pass over a large entry. */
export function checksumOfData(entry: Entry, seed: number): number {
  const { data } = entry;
  if (data.length < KEEP_FROM_BYTES) return crc32c(data, seed);
  const checksum = kept.get(entry) ?? crc32c(data);
  kept.set(entry, checksum);
  return crc32cJoined(seed, checksum, data.length);
}
