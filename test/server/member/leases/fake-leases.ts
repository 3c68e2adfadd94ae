import type { Env } from "../../../../src/platform/env.ts";
import { Observer } from "../../../../src/platform/metrics/observer.ts";
import { DEFAULT_LIMITS } from "../../../../src/server/config/limits.ts";
import { LeaseClock, type LeaseClockDeps } from "../../../../src/server/member/leases/lease-clock.ts";
import { Scope } from "../../../../src/server/replication/scope.ts";
import type { Lease, Leases } from "../../../../src/server/state/machine.ts";
import { SortedKeys } from "../../../../src/server/state/sorted-keys.ts";

/** The lease records of a member, which the test sets. */
export class FakeLeases implements Leases {
  readonly knowsEveryKey = true;
  readonly records = new Map<bigint, Lease>();
  readonly heapBytes = 0;
  get size(): number {
    return this.records.size;
  }
  get(id: bigint): Lease | undefined {
    return this.records.get(id);
  }
  ids(): readonly bigint[] {
    return [...this.records.keys()].sort((a, b) => (a < b ? -1 : 1));
  }
  unsortedIds(): IterableIterator<bigint> {
    return this.records.keys();
  }
  ofKey(): bigint {
    return 0n;
  }
  grant(id: bigint, ttlSeconds: number, remainingSeconds = 0, keys: readonly string[] = []): void {
    const sorted = new SortedKeys();
    for (const key of keys) sorted.add(key);
    this.records.set(id, { id, ttlSeconds, remainingSeconds, keys: sorted });
  }
}

export function leaseClock(deps: { env: Env } & Pick<LeaseClockDeps, "leases"> & Partial<LeaseClockDeps>): LeaseClock {
  const unexpected = (): Promise<void> => Promise.reject(new Error("the test does not expect this call"));
  return new LeaseClock({
    scope: new Scope(deps.env),
    expiryNow: () => deps.env.now(),
    electionMs: 1_000,
    minTtlSeconds: 2,
    confirmLeadership: unexpected,
    revoke: unexpected,
    dropCheckpoint: unexpected,
    onRevokeFailed: () => undefined,
    observer: new Observer(),
    limits: DEFAULT_LIMITS,
    ...deps,
  });
}
