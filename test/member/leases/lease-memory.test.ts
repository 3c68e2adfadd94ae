import { setFlagsFromString } from "node:v8";
import { runInNewContext } from "node:vm";
import { expect, test } from "vitest";
import { DEFAULT_LIMITS } from "../../../src/config/limits.ts";
import { LeaseClock } from "../../../src/member/leases/lease-clock.ts";
import { Observer } from "../../../src/platform/observer.ts";
import { LEASE_HEAP_BYTES, Lessor } from "../../../src/state/lessor.ts";
import { MemoryDisk } from "../../../storage/disk/memory-disk.ts";
import { openMemoryStore } from "../../../storage/store/memory-store.ts";
import { FakeEnv } from "../../platform/fake-env.ts";

/** A Map doubles its room at each power of two. This is in the middle between two. */
const LEASES = 48_000;

setFlagsFromString("--expose_gc");
const collect: () => void = runInNewContext("gc");

function heapBytes(): number {
  collect();
  return process.memoryUsage().heapUsed;
}

test("the memory quota counts about what a lease takes on the heap of a leader, with its row in the store", async () => {
  const backend = await openMemoryStore({ disk: new MemoryDisk(), directory: "/state" });
  const leases = new Lessor(backend, [], new Map());
  const unused = (): Promise<void> => Promise.reject(new Error("no lease is renewed or expires here"));
  const clock = new LeaseClock({
    env: new FakeEnv(),
    leases,
    electionMs: 1_000,
    minTtlSeconds: 2,
    confirmLeadership: unused,
    revoke: unused,
    dropCheckpoint: unused,
    onRevokeFailed: () => undefined,
    observer: new Observer(),
    limits: DEFAULT_LIMITS,
  });
  clock.promote(1);
  const before = heapBytes();
  for (let n = 0; n < LEASES; n++) {
    const lease = leases.grant(0x694d_0000_0000_0000n + BigInt(n), 3_600);
    clock.applied([{ kind: "granted", id: lease.id, ttlSeconds: lease.ttlSeconds }]);
  }
  await backend.flush();
  const bytes = (heapBytes() - before) / LEASES;
  expect(clock.idsByExpiry()).toHaveLength(leases.size);
  expect(bytes).toBeLessThan(LEASE_HEAP_BYTES * 1.15);
  expect(bytes).toBeGreaterThan(LEASE_HEAP_BYTES * 0.85);
  await backend.close();
});
