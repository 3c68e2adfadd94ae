import { execFileSync } from "node:child_process";
import { randomBytes } from "node:crypto";
import { mkdtemp, rm } from "node:fs/promises";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { afterAll, afterEach, beforeAll, describe, expect, test } from "vitest";
import { rpcs } from "../../proto/generated/services.ts";
import { extractReleased, hasReleased } from "../released-version.ts";
import { expectAcknowledged, expectSameKeys } from "./agreement.ts";
import { type Cluster, quorate, root, startCluster } from "./cluster.ts";
import { Load } from "./load.ts";
import { putOp } from "./requests.ts";

describe.skipIf(!hasReleased())("the released version", () => {
  let checkout: string;
  let cluster: Cluster;

  beforeAll(async () => {
    checkout = await mkdtemp(join(tmpdir(), "quorate-released-"));
    extractReleased(checkout);
    execFileSync(join(root, "node_modules", ".bin", "tsc"), ["-p", "tsconfig.build.json", "--noCheck"], {
      cwd: checkout,
    });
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
        const success = Array.from({ length: 100 }, (_, i) => putOp(`key/${first + i}`, { value: value(first + i) }));
        await writer.unary(rpcs.KVTxn, { success }, { timeoutMs: 60_000 });
      }
      // Now the store has its smallest size.
      await writer.unary(rpcs.MaintenanceDefragment, {}, { timeoutMs: 60_000 });
      const quota = Math.ceil((await writer.status()).dbSizeInUse / 0.95);
      const { hash } = await writer.hashKv();
      await old.kill("SIGTERM");

      const upgraded = cluster.replace(old, old.variant([`--quota-backend-bytes=${quota}`], quorate));
      await cluster.start();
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
    const load = new Load(cluster.clients, 2, "upgrade");
    await load.progress(300);
    for (const old of [...(await cluster.followers()), await cluster.leader()]) {
      expect(await load.atFullSpeed(old.kill("SIGTERM"))).toMatchObject({ code: null, signal: "SIGTERM" });
      await cluster.start([cluster.replace(old, old.variant([], quorate))]);
      await load.progress(300);
    }
    await load.stop();

    await expectAcknowledged(cluster, load);
    await expectSameKeys(cluster);
  }, 600_000);
});
