import { execFileSync } from "node:child_process";
import { randomBytes } from "node:crypto";
import { mkdtemp, rm } from "node:fs/promises";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { afterAll, afterEach, beforeAll, describe, expect, test } from "vitest";
import { PutRequest } from "../../proto/generated/etcdserverpb.ts";
import { rpcs } from "../../proto/generated/services.ts";
import { extractReleased, hasReleased } from "../released-version.ts";
import { type Cluster, MemberProcess, root, startCluster } from "./cluster.ts";
import { Load, readAll } from "./load.ts";

describe.skipIf(!hasReleased())("the released version", () => {
  let checkout: string;
  let cluster: Cluster;

  beforeAll(async () => {
    checkout = await mkdtemp(join(tmpdir(), "quorate-released-"));
    extractReleased(checkout);
    execFileSync(join(root, "node_modules", ".bin", "tsc"), ["-p", "tsconfig.build.json"], { cwd: checkout });
  });
  afterEach(() => cluster?.destroy());
  afterAll(() => rm(checkout, { recursive: true, force: true }));

  test.each<[string, number, (n: number) => Buffer]>([
    ["random", 4_000, () => randomBytes(2_000)],
    ["slightly compressible", 4_000, () => Buffer.concat([randomBytes(1_700), Buffer.alloc(300)])],
    ["similar", 30_000, (n) => Buffer.from(JSON.stringify({ name: `pod-${n}`, spec: "image: app; ".repeat(20) }))],
  ])(
    "leaves a store of %s values at 95 percent of the quota: it is converted without NOSPACE",
    async (_, keys, value) => {
      cluster = await startCluster(1, [], join(checkout, "bin", "quorate"));
      const old = cluster.member(0);
      const writer = cluster.client(old);
      for (let first = 0; first < keys; first += 100) {
        const puts = Array.from({ length: 100 }, (_, i) => ({ key: `key/${first + i}`, value: value(first + i) }));
        const success = puts.map((put) => ({
          request: { kind: "requestPut" as const, value: PutRequest.create(put) },
        }));
        await writer.unary(rpcs.KVTxn, { success }, { timeoutMs: 60_000 });
      }
      // Now the store has its smallest size.
      await writer.unary(rpcs.MaintenanceDefragment, {}, { timeoutMs: 60_000 });
      const quota = Math.ceil((await writer.status()).dbSizeInUse / 0.95);
      const { hash } = await writer.hashKv();
      await old.kill("SIGTERM");
      cluster.exclude(old);

      const flags = [...old.flags, `--quota-backend-bytes=${quota}`];
      const upgraded = new MemberProcess(old.name, old.dataDir, old.clientPort, old.peerPort, flags);
      cluster.include(upgraded);
      upgraded.start();
      await cluster.ready();
      expect(upgraded.log).toContain("copying the state store, row by row");
      const client = cluster.client(upgraded);
      expect((await client.hashKv()).hash).toBe(hash);
      await client.put("later", "1");
      expect((await client.status()).errors).toEqual([]);
    },
  );

  test("loses no acknowledged write while its members are upgraded one after the other", async () => {
    cluster = await startCluster(3, [], join(checkout, "bin", "quorate"));
    // The new processes have the same addresses, so these clients reconnect to them.
    const clients = cluster.members.map((member) => cluster.client(member));
    const load = new Load(clients, 2, "upgrade");
    await load.progress(300);
    for (const old of [...(await cluster.followers()), await cluster.leader()]) {
      expect(await old.kill("SIGTERM")).toMatchObject({ code: null, signal: "SIGTERM" });
      cluster.exclude(old);
      const upgraded = new MemberProcess(old.name, old.dataDir, old.clientPort, old.peerPort, old.flags);
      cluster.include(upgraded);
      upgraded.start();
      await cluster.ready([upgraded]);
      await load.progress(300);
    }
    await load.stop();

    expect(load.acknowledged.length).toBeGreaterThan(1_200);
    for (const member of cluster.members) {
      const stored = await readAll(cluster.client(member), "upgrade/");
      const lost = load.acknowledged.filter(({ key, value, revision }) => {
        const pair = stored.get(key);
        return Buffer.from(pair?.value ?? []).toString() !== value || pair?.modRevision !== revision;
      });
      expect(lost, member.name).toEqual([]);
    }
    const hashes = await Promise.all(cluster.members.map((member) => cluster.client(member).hashKv(0)));
    expect(new Set(hashes.map(({ hash }) => hash)).size).toBe(1);
  }, 600_000);
});
