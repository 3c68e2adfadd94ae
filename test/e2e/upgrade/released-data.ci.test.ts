import { expect, test } from "vitest";
import { rpcs } from "../../../proto/generated/services.ts";
import type { ApiClient } from "../../support/client.ts";
import { quorate } from "../../support/cluster.ts";
import { startForTest } from "../../support/fixtures.ts";
import { RELEASES, releasedCommand } from "../../support/released-version.ts";

const ID = 7n;
const COMPACTED = 20;

async function write(client: ApiClient): Promise<void> {
  await client.unary(rpcs.LeaseLeaseGrant, { ID, TTL: 86_400 });
  for (let i = 0; i < 40; i++) await client.put(`key/${i % 15}`, `value ${i} `.repeat(10 * i));
  await client.unary(rpcs.KVCompact, { revision: COMPACTED, physical: true });
  await client.unary(rpcs.KVDeleteRange, { key: "key/3" });
  await client.put("leased", "x", { lease: ID });
}

async function contentOf(client: ApiClient) {
  const all = { key: "\0", rangeEnd: "\0" };
  const { header, kvs } = await client.range(all);
  const { kvs: oldest } = await client.range({ ...all, revision: COMPACTED });
  const { hash, compactRevision } = await client.hashKv();
  const { grantedTTL, keys } = await client.unary(rpcs.LeaseLeaseTimeToLive, { ID, keys: true });
  return { header: { ...header, raftTerm: 0 }, kvs, oldest, hash, compactRevision, grantedTTL, keys };
}

test.each(RELEASES.flatMap((release) => (["SIGTERM", "SIGKILL"] as const).map((signal) => [release, signal] as const)))(
  "the data that release %s leaves after %s opens with the same content, and accepts writes",
  { timeout: 400_000 },
  async (release, signal) => {
    const cluster = await startForTest(1, [], [releasedCommand(release)]);
    let member = cluster.member(0);
    await write(cluster.client(member));
    for (const key of ["after the upgrade", "after a restart"]) {
      const content = await contentOf(cluster.client(member));
      expect(content).toMatchObject({ compactRevision: COMPACTED, keys: ["leased"] });
      await member.kill(signal);
      member = cluster.replace(member, member.variant([], quorate));
      await cluster.start([member]);
      expect(await contentOf(cluster.client(member))).toEqual(content);
      await cluster.client(member).put(key, "x");
    }
  },
);
