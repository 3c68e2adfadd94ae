/** What a release has written before the recording `stops`, and how its content is compared. */
import { rpcs } from "../../../proto/generated/services.ts";
import type { ApiClient } from "../../support/client.ts";

const ID = 7n;
export const COMPACTED = 20;

export async function writeContent(client: ApiClient): Promise<void> {
  await client.unary(rpcs.LeaseLeaseGrant, { ID, TTL: 86_400 });
  for (let i = 0; i < 40; i++) await client.put(`key/${i % 15}`, `value ${i} `.repeat(10 * i));
  await client.unary(rpcs.KVCompact, { revision: COMPACTED, physical: true });
  await client.unary(rpcs.KVDeleteRange, { key: "key/3" });
  await client.put("leased", "x", { lease: ID });
}

/** The result survives a conversion to JSON. */
export async function contentOf(client: ApiClient) {
  const all = { key: "\0", rangeEnd: "\0" };
  const inHex = (pairs: readonly Uint8Array[]): string[] => pairs.map((pair) => Buffer.from(pair).toString("hex"));
  const { header, kvs } = await client.range(all);
  const { kvs: oldest } = await client.range({ ...all, revision: COMPACTED });
  const { hash, compactRevision } = await client.hashKv();
  const { grantedTTL, keys } = await client.unary(rpcs.LeaseLeaseTimeToLive, { ID, keys: true });
  return {
    header: { clusterId: `${header?.clusterId}`, memberId: `${header?.memberId}`, revision: header?.revision },
    kvs: inHex(kvs),
    oldest: inHex(oldest),
    hash,
    compactRevision,
    grantedTTL,
    keys,
  };
}
