/** A store that is large enough to use its key files, next to an etcd with the same revisions. */

import { randomBytes } from "node:crypto";
import { open } from "node:fs/promises";
import { afterAll, beforeAll, expect, test } from "vitest";
import { PutRequest } from "../../../proto/generated/etcdserverpb.ts";
import { rpcs } from "../../../proto/generated/services.ts";
import { textOf } from "../../storage/store-fixtures.ts";
import type { ApiClient } from "../../support/client.ts";
import { type Cluster, quorate, startCluster } from "../../support/cluster.ts";
import { etcdBinary, run } from "../../support/etcdctl.ts";
import { PATIENCE } from "../../support/requests.ts";
import { startWatch } from "../../support/watching.ts";
import { filesIn, stateOf } from "../damage/damage.ts";

const KEYS = 3_000;
const SLOW_READS = { NODE_OPTIONS: `--import=${new URL("../../support/slow-reads.mjs", import.meta.url).href}` };

let ours: Cluster;
let theirs: Cluster;
const both = () => [ours.client(), theirs.client()];
const blockingReads = (): number => ours.member(0).log.split("a blocking read").length - 1;

beforeAll(async () => {
  [ours, theirs] = await Promise.all([startCluster(1, [], quorate, SLOW_READS), startCluster(1, [], etcdBinary)]);
  for (let first = 0; first < KEYS + 100; first += 20) {
    const success = Array.from({ length: 20 }, (_, i) => {
      const value = PutRequest.create({ key: `k${(first + i) % KEYS}`, value: randomBytes(50_000) });
      return { request: { kind: "requestPut", value } } as const;
    });
    await Promise.all(both().map((client) => client.unary(rpcs.KVTxn, { success }, PATIENCE)));
  }
});
afterAll(() => Promise.all([ours?.destroy(), theirs?.destroy()]));

async function expectEtcdsHash(): Promise<void> {
  const [own, other] = await Promise.all(both().map((client) => client.hashKv()));
  expect(own?.hash).toBe(other?.hash);
}

test("the hash is etcd's, also after a compaction and a crash", async () => {
  await expectEtcdsHash();
  for (const client of both()) {
    const { header } = await client.unary(rpcs.KVDeleteRange, { key: "k29", rangeEnd: "k2:" });
    await client.unary(rpcs.KVCompact, { revision: (header?.revision ?? 0) - 2, physical: true }, PATIENCE);
  }
  await expectEtcdsHash();
  await ours.restart();
  await expectEtcdsHash();
});

test("when reads of the disk are slow, requests and watchers no longer make them on the main thread", async () => {
  const client = ours.client();
  const hashAt = async (at: ApiClient, key: string) => textOf((await at.get(key))?.value);
  const before = blockingReads();
  for (let i = 100; i < 200; i++) expect(await hashAt(client, `k${i}`)).toBe(await hashAt(theirs.client(), `k${i}`));
  for (let i = 300; i < 400; i++)
    expect((await client.put(`k${i}`, "", { prevKv: true })).prevKv.length).toBeGreaterThan(50_000);
  const watch = startWatch(client, { key: "k", rangeEnd: "l", prevKv: true });
  await watch.until(() => watch.responses.length > 0);
  for (let i = 400; i < 500; i++) await client.put(`k${i}`, "");
  await watch.until(() => watch.events.length === 100);
  watch.close();
  // About four in ten seconds show that the disk is still slow.
  expect(blockingReads() - before).toBeGreaterThan(0);
  expect(blockingReads() - before).toBeLessThan(60);
});

test("a member that is stopped while it fetches values for entries exits in order", async () => {
  const client = ours.client();
  const puts = Array.from({ length: 400 }, (_, i) => client.put(`k${500 + i}`, "", { prevKv: true }));
  const settled = Promise.allSettled(puts);
  await puts[50];
  expect(await ours.member(0).kill("SIGTERM")).toMatchObject({ signal: "SIGTERM" });
  await settled;
});

test("a start does not read a damaged value. After a read has met it, the next start does", async () => {
  const member = ours.member(0);
  await using segment = await open((await filesIn(stateOf(member), /\.seg$/))[4] as string, "r+");
  await segment.write("damage", 1_000_000);
  expect((await run(quorate, ["inspect", member.dataDir])).stdout).toContain("wrong checksum");
  await ours.start();
  await expect(ours.client().range({ key: "k", rangeEnd: "l" }, 60_000)).rejects.toThrow();
  expect(await member.exited()).toMatchObject({ code: 1 });
  expect(await member.failToStart()).toContain("wrong checksum");
});
