import { readFileSync } from "node:fs";
import { expect, test } from "vitest";
import { Lessor } from "../../../../src/server/state/lessor.ts";
import { MemoryDisk } from "../../../../storage/disk/memory-disk.ts";
import { openMemoryStore } from "../../../../storage/store/memory-store.ts";
import { FakeEnv } from "../../../support/fake-env.ts";
import { collectGarbage } from "../../../support/garbage.ts";
import { unsliced } from "../../../support/slices.ts";
import { leaseClock } from "./fake-leases.ts";

/**
 * A Map doubles its room at each power of two, so a lease takes the most just above one. The number is large because the rest
 * of the heap can change by a megabyte during the test.
 */
const LEASES = 2 ** 17 + 1;

async function heapBytes(): Promise<number> {
  await collectGarbage();
  return process.memoryUsage().heapUsed;
}

test("the memory quota counts at least what a lease takes on the heap of a leader, with its row in the store", async () => {
  const backend = await openMemoryStore({ disk: new MemoryDisk(), directory: "/state" });
  const leases = new Lessor(backend, [], new Map());
  const clock = leaseClock({ env: new FakeEnv(), leases });
  clock.promote(1);
  const before = await heapBytes();
  for (let n = 0; n < LEASES; n++) {
    const lease = leases.grant(0x694d_0000_0000_0000n + BigInt(n), 3_600);
    clock.applied([{ kind: "granted", id: lease.id, ttlSeconds: lease.ttlSeconds }]);
  }
  await backend.flush();
  const bytes = (await heapBytes()) - before;
  expect(unsliced((meter) => clock.idsByExpiry(meter))).toHaveLength(leases.size);
  expect(bytes).toBeLessThanOrEqual(leases.heapBytes);
  // Newer versions of V8 need less. The quota is the same on all of them, and operators plan with the figure in the manual.
  const manual = readFileSync(new URL("../../../../docs/limits.md", import.meta.url), "utf8");
  expect(manual).toContain(`| lease | ${leases.heapBytes / LEASES} |`);
  await backend.close();
});
