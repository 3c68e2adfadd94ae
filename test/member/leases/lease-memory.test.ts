import { expect, test } from "vitest";
import { LEASE_HEAP_BYTES, Lessor } from "../../../src/state/lessor.ts";
import { MemoryDisk } from "../../../storage/disk/memory-disk.ts";
import { openMemoryStore } from "../../../storage/store/memory-store.ts";
import { FakeEnv } from "../../support/fake-env.ts";
import { collectGarbage } from "../../support/garbage.ts";
import { unsliced } from "../../support/slices.ts";
import { leaseClock } from "./fake-leases.ts";

/**
 * A Map doubles its room at each power of two, and this is in the middle between two. It is large because the rest of the heap
 * can change by a megabyte during the test.
 */
const LEASES = 192_000;

async function heapBytes(): Promise<number> {
  await collectGarbage();
  return process.memoryUsage().heapUsed;
}

test("the memory quota counts about what a lease takes on the heap of a leader, with its row in the store", async () => {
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
  const bytes = ((await heapBytes()) - before) / LEASES;
  expect(unsliced((meter) => clock.idsByExpiry(meter))).toHaveLength(leases.size);
  expect(bytes).toBeLessThan(LEASE_HEAP_BYTES * 1.15);
  expect(bytes).toBeGreaterThan(LEASE_HEAP_BYTES * 0.85);
  await backend.close();
});
