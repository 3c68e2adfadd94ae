import { createHash } from "node:crypto";

/** The id of a member of the initial cluster is the hash of its sorted peer URLs and the cluster token. */
export function memberIdOf(peerUrls: readonly string[], token: string): bigint {
  return firstEight(createHash("sha1").update([...peerUrls].sort().join("") + token));
}

/** The id of an added member is the hash of its sorted peer URLs and the second in which it was added. */
export function addedMemberIdOf(peerUrls: readonly string[], wallClockMs: number): bigint {
  return memberIdOf(peerUrls, String(Math.floor(wallClockMs / 1000)));
}

/**
 * The id of a cluster is the hash of its first members. A restored cluster also hashes its content, so that members
 * with different data refuse each other: those restored from different files, and those that were not restored.
 */
export function clusterIdOf(memberIds: readonly bigint[], content?: number): bigint {
  const hash = createHash("sha1");
  if (content !== undefined) hash.update(`restored ${content}`);
  for (const id of [...memberIds].sort((a, b) => (a < b ? -1 : a > b ? 1 : 0))) {
    const bytes = Buffer.alloc(8);
    bytes.writeBigUInt64BE(id);
    hash.update(bytes);
  }
  return firstEight(hash);
}

/** As in logs, URLs and headers: lower-case hex without padding (P-1). */
export function hexId(id: bigint): string {
  return id.toString(16);
}

function firstEight(hash: ReturnType<typeof createHash>): bigint {
  return hash.digest().readBigUInt64BE(0);
}
