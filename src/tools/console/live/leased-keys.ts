import { decode } from "../../../../proto/codec.ts";
import { Compare, CompareCompareResult, CompareCompareTarget } from "../../../../proto/generated/etcdserverpb.ts";
import { KeyValue } from "../../../../proto/generated/mvccpb.ts";
import { rpcs } from "../../../../proto/generated/services.ts";
import type { Connection } from "../../../client/connection.ts";
import type { WireRange } from "../../../client/key-range.ts";
import { CompactedError } from "../../../client/request-error.ts";
import { pause } from "../../../platform/abortable.ts";
import { follow } from "../../cli/key-space/follow.ts";
import { namePages, spanOf } from "../../cli/key-space/name-pages.ts";
import { pagesOf } from "../../cli/key-space/range-reader.ts";
import { isSameRange, latestRevision, prefixRange } from "../../cli/key-space/readable.ts";
import type { Excerpt } from "./excerpt.ts";

/** A change of the key replaces the whole object. */
export interface LeasedKey {
  readonly key: string;
  readonly lease: bigint;
  /** If the key is a place in the line for a lock or an election: the name of that, and when the place was taken. */
  readonly place: { readonly name: string; readonly revision: number } | undefined;
  /** Read when the key is first shown. */
  value?: Excerpt;
  /** No older key was found under the name of its line. None can appear later. */
  isOldest?: boolean;
}

/** Up to this number of leases and of their keys, asking for each is cheaper than reading the names of all keys. */
const FEW = 200;
/** Each range needs a watch. */
const MAX_RANGES = 100;
const PAGE_KEYS = 5_000;
/** For all keys together: 200,000 keys of 100 bytes fit. */
const MAX_BYTES = 60 << 20;
const BYTES_PER_KEY = 200;
/** The list of the leases is read again after one second for this number of them. */
const IDS_PER_SECOND = 5_000;

/** Clients of etcd name a place NAME/LEASE, with the lease in hexadecimal. Quorate's library may add a suffix. */
export function lineOf(key: string, lease: bigint): string | undefined {
  const slash = key.lastIndexOf("/");
  const id = /^(-?[0-9a-f]{1,16})(-[0-9a-f]{8})?$/.exec(key.slice(slash + 1))?.[1];
  return slash >= 0 && id === lease.toString(16) ? key.slice(0, slash) : undefined;
}

/** All keys with a lease in some ranges. They are read once, and watches then keep them up to date. */
export class LeasedKeys {
  readonly keys = new Map<string, LeasedKey>();
  /** The keys that were looked at so far. Undefined when all are known. */
  scanned: number | undefined = 0;
  /** False if the user may read only some keys. */
  readonly seesAll: boolean;
  /** False if keys were left out, because they or their ranges are too many. */
  isComplete: boolean;
  /** Resolves when all keys are known, and rejects if reading fails. */
  readonly loaded: Promise<void>;
  /** Why the keys are no longer up to date. */
  failure: { readonly error: unknown } | undefined;
  readonly #connection: Connection;
  readonly #closed = new AbortController();
  #bytes = 0;
  #ids: { readonly list: Promise<readonly bigint[]>; until: number } | undefined;

  constructor(connection: Connection, ranges: readonly WireRange[]) {
    this.#connection = connection;
    this.seesAll = isSameRange(prefixRange(""), ranges[0]);
    this.isComplete = ranges.length <= MAX_RANGES;
    this.loaded = this.#load(ranges.slice(0, MAX_RANGES));
    this.loaded.catch((error: unknown) => this.#fail(error));
  }

  close(): void {
    this.#closed.abort();
  }

  /** All leases, also those without keys. Members list them only for a user who may read all their keys. */
  leaseIds(): Promise<readonly bigint[]> {
    if (this.#ids !== undefined && Date.now() < this.#ids.until) return this.#ids.list;
    const ids = { list: this.#readIds(), until: Number.POSITIVE_INFINITY };
    const keep = (count: number): void => {
      ids.until = Date.now() + (1_000 * count) / IDS_PER_SECOND;
    };
    ids.list.then(
      (list) => keep(list.length),
      () => keep(0),
    );
    this.#ids = ids;
    return ids.list;
  }

  get #options() {
    return { signal: this.#closed.signal, isRepeatable: true };
  }

  async #readIds(): Promise<readonly bigint[]> {
    if (!this.seesAll) return [];
    return (await this.#connection.call(rpcs.LeaseLeaseLeases, {}, this.#options)).leases.map(({ ID }) => ID);
  }

  /** The watches repeat what changes during the reads, so they correct all that the reads saw too early or too late. */
  async #load(ranges: readonly WireRange[]): Promise<void> {
    const revision = await latestRevision(this.#connection, ranges, this.#options);
    if (!(await this.#askLeases())) for (const range of ranges) await this.#scan(range, revision);
    for (const range of ranges) this.#watch(range, revision).catch((error: unknown) => this.#fail(error));
    this.scanned = undefined;
  }

  /** Returns false unless there are few leases and few places. */
  async #askLeases(): Promise<boolean> {
    const ids = await this.leaseIds();
    if (!this.seesAll || ids.length > FEW) return false;
    const places: string[] = [];
    for (const ID of ids) {
      const { keys } = await this.#connection.call(rpcs.LeaseLeaseTimeToLive, { ID, keys: true }, this.#options);
      for (const key of keys) {
        if (lineOf(key, ID) === undefined) this.#set({ key, lease: ID, createRevision: 0 });
        else places.push(key);
      }
    }
    if (places.length > FEW) return false;
    for (const key of places) {
      // With `keysOnly`, etcd 3.7 would leave out the lease.
      const { kvs } = await this.#connection.call(rpcs.KVRange, { key }, this.#options);
      for (const encoded of kvs) this.#set(decode(KeyValue, encoded));
    }
    return true;
  }

  async #scan(range: WireRange, revision: number): Promise<void> {
    const { signal } = this.#closed;
    let since = Date.now();
    for await (const names of namePages(this.#connection, range, { signal, revision, pageSize: PAGE_KEYS })) {
      // Leaves the member at least half of its time for other clients.
      if (names.length === PAGE_KEYS) await pause(Date.now() - since, signal);
      since = Date.now();
      const areLeftOut = names.every(({ lease }) => lease === 0n) && (await this.#hasLeases(spanOf(names)));
      for await (const pairs of areLeftOut ? pagesOf(this.#connection, [spanOf(names)], { signal }) : [names]) {
        for (const pair of pairs) this.#set(pair);
      }
      this.scanned = (this.scanned ?? 0) + names.length;
    }
  }

  /** etcd 3.7 returns leases only together with values. This comparison finds the pages whose values must be read. */
  async #hasLeases(range: WireRange): Promise<boolean> {
    const hasNone = Compare.create({
      ...range,
      result: CompareCompareResult.EQUAL,
      target: CompareCompareTarget.LEASE,
      targetUnion: { kind: "lease", value: 0n },
    });
    return !(await this.#connection.call(rpcs.KVTxn, { compare: [hasNone] }, this.#options)).succeeded;
  }

  async #watch(range: WireRange, revision: number): Promise<void> {
    for await (const step of follow(this.#connection, range, { revision, changes: 0 }, this.#closed.signal)) {
      if (step.kind === "compacted") throw new CompactedError(step.position.revision + 1);
      if (step.kind === "change") this.#set(step.pair);
    }
  }

  /** A deleted key has no lease. */
  #set({ key, lease, createRevision }: Pick<KeyValue, "key" | "lease" | "createRevision">): void {
    const bytes = key.length + BYTES_PER_KEY;
    if (lease === 0n) {
      if (this.keys.delete(key)) this.#bytes -= bytes;
      return;
    }
    if (!this.keys.has(key)) {
      if (this.#bytes + bytes > MAX_BYTES) {
        this.isComplete = false;
        return;
      }
      this.#bytes += bytes;
    }
    const name = lineOf(key, lease);
    this.keys.set(key, { key, lease, place: name === undefined ? undefined : { name, revision: createRevision } });
  }

  #fail(error: unknown): void {
    this.failure ??= { error };
    this.close();
  }
}
