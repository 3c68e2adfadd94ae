import { decode, encode } from "../../../proto/codec.ts";
import * as leasepb from "../../../proto/generated/leasepb.ts";
import { assert } from "../../../raft/assert.ts";
import type { Backend } from "../../../storage/backend.ts";
import { leaseKey, parseLeaseKey } from "../../../storage/schema.ts";
import { type ApiError, errors } from "../../api/errors.ts";
import type { Lease, Leases } from "./machine.ts";
import { SortedKeys } from "./sorted-keys.ts";

const MAX_TTL_SECONDS = 9_000_000_000;
/** V8 heap that a lease takes, including its row in the store and the deadline that a leader keeps for it. */
export const LEASE_HEAP_BYTES = 540;
/** V8 heap that an attached key takes in the two tables that connect keys and leases. */
const ATTACHED_KEY_HEAP_BYTES = 96;

interface LeaseRecord extends Lease {
  remainingSeconds: number;
  keys: SortedKeys;
}

/**
 * The replicated lease records, stored in the bucket `lease`. The attached keys are not stored with the lease: each
 * pair contains the id of its lease. Every attached key exists, and so does its lease.
 */
export class Lessor implements Leases {
  readonly #backend: Backend;
  readonly #leases = new Map<bigint, LeaseRecord>();
  readonly #leaseOfKey = new Map<string, LeaseRecord>();
  #hasUnknownLease = false;
  #isDrafting = false;
  /** The keys that these leases have when the unfinished entry ends. */
  readonly #drafts = new Map<LeaseRecord, SortedKeys>();

  constructor(
    backend: Backend,
    rows: Iterable<readonly [key: string, value: Uint8Array]>,
    leased: ReadonlyMap<string, bigint>,
  ) {
    this.#backend = backend;
    for (const [key, value] of rows) {
      const id = parseLeaseKey(key);
      const { TTL, remainingTTL } = decode(leasepb.Lease, value);
      this.#leases.set(id, { id, ttlSeconds: TTL, remainingSeconds: remainingTTL, keys: new SortedKeys() });
    }
    for (const [key, id] of leased) this.attach(key, id);
  }

  get size(): number {
    return this.#leases.size;
  }

  get knowsEveryKey(): boolean {
    return !this.#hasUnknownLease && this.#drafts.size === 0;
  }

  get heapBytes(): number {
    return this.#leases.size * LEASE_HEAP_BYTES + this.#leaseOfKey.size * ATTACHED_KEY_HEAP_BYTES;
  }

  get(id: bigint): Lease | undefined {
    return this.#leases.get(id);
  }

  ids(): readonly bigint[] {
    return [...this.#leases.keys()].sort((a, b) => (a < b ? -1 : a > b ? 1 : 0));
  }

  unsortedIds(): IterableIterator<bigint> {
    return this.#leases.keys();
  }

  ofKey(key: string): bigint {
    return this.#leaseOfKey.get(key)?.id ?? 0n;
  }

  /**
   * Returns the reason why a grant is refused, if it is. A member replaces the id 0 before it proposes a grant, so an
   * entry with the id 0 is invalid.
   */
  refusal(id: bigint, ttlSeconds: number): ApiError | undefined {
    if (id === 0n) return errors.leaseNotFound;
    if (ttlSeconds > MAX_TTL_SECONDS) return errors.leaseTtlTooLarge;
    return this.#leases.has(id) ? errors.leaseExists : undefined;
  }

  /** The caller has checked with `refusal` that the grant is allowed. */
  grant(id: bigint, ttlSeconds: number): Lease {
    assert(this.refusal(id, ttlSeconds) === undefined, `lease ${id} was granted although it must be refused`);
    const record: LeaseRecord = { id, ttlSeconds, remainingSeconds: 0, keys: new SortedKeys() };
    this.#leases.set(id, record);
    this.#store(record);
    return record;
  }

  /** The caller has deleted and detached all keys of the lease. */
  remove(id: bigint): void {
    const record = this.#leases.get(id);
    assert(record !== undefined && this.#keysOf(record).size === 0, `lease ${id} was removed with attached keys`);
    this.#leases.delete(id);
    this.#backend.delete("lease", leaseKey(id));
  }

  /**
   * Returns false if the lease does not exist. Before cluster version 3.6 the remaining time is not stored, as in etcd.
   */
  checkpoint(id: bigint, remainingSeconds: number, persist: boolean): boolean {
    const record = this.#leases.get(id);
    if (record === undefined) return false;
    // A marked checkpoint that was stored before a downgrade must not return after a restart.
    const removesMarked = record.remainingSeconds < 0 && remainingSeconds === 0;
    record.remainingSeconds = remainingSeconds;
    if (persist || removesMarked) this.#store(record);
    return true;
  }

  /**
   * Attaches the key to the lease, and detaches it from its previous lease. With the id 0n or an unknown lease, the key
   * is attached to no lease.
   */
  attach(key: string, id: bigint): void {
    // Most clusters have no attached keys. This check saves the lookup, which would compute the hash of the new string.
    if (id === 0n && this.#leaseOfKey.size === 0) return;
    const before = this.#leaseOfKey.get(key);
    if (before?.id === id) return;
    if (before !== undefined) this.#keysOf(before).delete(key);
    const record = this.#leases.get(id);
    if (record === undefined) {
      if (id !== 0n) this.#hasUnknownLease = true;
      if (before !== undefined) this.#leaseOfKey.delete(key);
      return;
    }
    this.#keysOf(record).add(key);
    this.#leaseOfKey.set(key, record);
  }

  detach(key: string): void {
    this.attach(key, 0n);
  }

  /** Until `endDrafts`, `attach` and `detach` do not change the keys that readers of a lease see. */
  beginDrafts(): void {
    this.#isDrafting = true;
  }

  endDrafts(): void {
    this.#isDrafting = false;
    if (this.#drafts.size === 0) return;
    for (const [record, draft] of this.#drafts) record.keys = draft;
    this.#drafts.clear();
  }

  #keysOf(record: LeaseRecord): SortedKeys {
    if (!this.#isDrafting) return record.keys;
    const known = this.#drafts.get(record);
    if (known !== undefined) return known;
    const draft = record.keys.copy();
    this.#drafts.set(record, draft);
    return draft;
  }

  #store({ id, ttlSeconds, remainingSeconds }: LeaseRecord): void {
    const lease = { ID: id, TTL: ttlSeconds, remainingTTL: remainingSeconds };
    this.#backend.put("lease", leaseKey(id), encode(leasepb.Lease, lease));
  }
}
