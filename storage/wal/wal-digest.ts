/** Computes the digests with which members compare their logs (Digest in raft/types.ts). */
import type { Digest, Entry } from "../../raft/types.ts";
import { checksumOfData } from "./entry-checksum.ts";
import { type Wal, WalDamagedError, type WalEntries } from "./wal.ts";

/** Each initial member writes the entries of term 1 itself, so they prove nothing. A digest is never 0, which is "none" on the wire. */
export function digestOf(entry: Entry): Digest {
  const { index, term, data } = entry;
  if (data.length === 0 || term <= 1) return undefined;
  return checksumOfData(entry, index >>> 0) >>> 1 || 1;
}

/** Returns the digest of a log after `entries` were appended. */
export function digestAfter(before: Digest, entries: readonly Entry[]): Digest {
  const last = entries.findLast(({ data }) => data.length > 0);
  return last === undefined ? before : digestOf(last);
}

/** Returns the digest at an applied index. It is unknown if the last command up to there was cut off or is damaged. */
export async function readDigest(wal: Pick<Wal, "read">, index: number): Promise<Digest> {
  for (let at = index; at > 0; at--) {
    const [entry] = await readIntact(wal, at, at);
    if (entry === undefined || entry.data.length > 0) return entry && digestOf(entry);
  }
  return undefined;
}

/** A comparison must not fail for damaged entries. The scrubber reports the damage. */
export async function readUnlessDamaged(
  wal: Pick<Wal, "read">,
  from: number,
  to: number,
  maxBytes = 0,
): Promise<WalEntries | undefined> {
  try {
    return await wal.read(from, to, maxBytes);
  } catch (error) {
    if (error instanceof WalDamagedError) return undefined;
    throw error;
  }
}

/** Returns no entries if they are damaged or cut off. */
export async function readIntact(...range: Parameters<typeof readUnlessDamaged>): Promise<readonly Entry[]> {
  return (await readUnlessDamaged(...range))?.entries ?? [];
}
