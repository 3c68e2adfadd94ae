import { append, countBefore } from "../collections.ts";
import type { Compare, KeyValue, RangeRequest, RangeResponse } from "../history.ts";

/** A simple model of a multi-version store, which keeps every version of every key. Nothing is compacted. */
export interface Version {
  readonly kv: KeyValue;
  readonly isDelete: boolean;
}

/** ranges are half-open. An empty end means a single key, and "\0" means no end. */
export function inRange(key: string, from: string, end: string): boolean {
  if (end === "") return key === from;
  return key >= from && (end === "\0" || key < end);
}

export class ModelStore {
  /** Every key that ever existed, ascending. */
  readonly #keys: string[] = [];
  readonly #versions = new Map<string, Version[]>();

  /** Returns the pair at `revision`. Infinity means the current state, including an unfinished change. */
  get(key: string, revision: number): KeyValue | undefined {
    const versions = this.#versions.get(key) ?? [];
    const found = versions[countBefore(versions, ({ kv }) => kv.modRevision <= revision) - 1];
    return found === undefined || found.isDelete ? undefined : found.kv;
  }

  /** Existing pairs in the order of their keys. */
  pairs(from: string, end: string, revision: number): KeyValue[] {
    if (end === "") {
      const kv = this.get(from, revision);
      return kv === undefined ? [] : [kv];
    }
    const found: KeyValue[] = [];
    for (let at = this.#position(from); at < this.#keys.length; at++) {
      const key = this.#keys[at] as string;
      if (end !== "\0" && key >= end) break;
      const kv = this.get(key, revision);
      if (kv !== undefined) found.push(kv);
    }
    return found;
  }

  put(key: string, value: string, lease: bigint, revision: number): KeyValue {
    const before = this.get(key, Infinity);
    const kv: KeyValue = {
      key,
      value,
      createRevision: before?.createRevision ?? revision,
      modRevision: revision,
      version: (before?.version ?? 0) + 1,
      lease,
    };
    this.#append(kv, false);
    return kv;
  }

  delete(key: string, revision: number): KeyValue {
    const kv: KeyValue = { key, value: "", createRevision: 0, modRevision: revision, version: 0, lease: 0n };
    this.#append(kv, true);
    return kv;
  }

  #append(kv: KeyValue, isDelete: boolean): void {
    if (!this.#versions.has(kv.key)) this.#keys.splice(this.#position(kv.key), 0, kv.key);
    append(this.#versions, kv.key, { kv, isDelete });
  }

  /** The position of `key`, or where it would be inserted. */
  #position(key: string): number {
    return countBefore(this.#keys, (other) => other < key);
  }
}

/** The fields that sort_target selects. */
const SORT_TARGETS = ["key", "version", "createRevision", "modRevision", "value"] as const;

function sortValue(kv: KeyValue, target: number): string | number {
  return kv[SORT_TARGETS[target] ?? "key"];
}

export function hasRevisionFilter(request: RangeRequest): boolean {
  return Boolean(
    request.minModRevision || request.maxModRevision || request.minCreateRevision || request.maxCreateRevision,
  );
}

/**
 * Reads a range at `revision`. `header` is the current revision in the response. Pairs with equal sort
 * values stay in the order of their keys.
 */
export function range(store: ModelStore, request: RangeRequest, revision: number, header: number): RangeResponse {
  const all = store.pairs(request.key, request.rangeEnd, revision);
  const count = all.length;
  if (request.countOnly) return { kind: "range", revision: header, kvs: [], more: false, count };
  const { minModRevision, maxModRevision, minCreateRevision, maxCreateRevision, sortTarget, limit } = request;
  const isFiltered = hasRevisionFilter(request);
  // With a target but without an order, only the first pairs are sorted: one more than the limit.
  const sorted = request.sortOrder === 0 && !isFiltered && limit > 0 ? all.slice(0, limit + 1) : all;
  const kept = sorted.filter(
    (kv) =>
      (minModRevision === 0 || kv.modRevision >= minModRevision) &&
      (maxModRevision === 0 || kv.modRevision <= maxModRevision) &&
      (minCreateRevision === 0 || kv.createRevision >= minCreateRevision) &&
      (maxCreateRevision === 0 || kv.createRevision <= maxCreateRevision),
  );
  // The order is 0 for none, 1 for ascending, 2 for descending.
  const sign = request.sortOrder === 2 ? -1 : 1;
  if (sortTarget !== 0 || sign === -1) {
    kept.sort((a, b) => {
      const [x, y] = [sortValue(a, sortTarget), sortValue(b, sortTarget)];
      return x < y ? -sign : x > y ? sign : 0;
    });
  }
  const more = limit > 0 && kept.length > limit;
  const cut = more ? kept.slice(0, limit) : kept;
  const kvs = request.keysOnly ? cut.map((kv) => ({ ...kv, value: "" })) : cut;
  return { kind: "range", revision: header, kvs, more, count };
}

/**
 * Whether `got` is correct if `right` is. The order of pairs with equal sort values is not defined. So if the
 * sort target is not the key, such pairs may be in another order, and a limit may select others of those that are equal
 * to the last one.
 */
export function isSameRange(request: RangeRequest, right: RangeResponse, got: RangeResponse): boolean {
  if (got.revision !== right.revision || got.more !== right.more || got.count !== right.count) return false;
  if (got.kvs.length !== right.kvs.length) return false;
  const { sortTarget } = request;
  if (sortTarget === 0) return right.kvs.every((kv, at) => isSamePair(kv, got.kvs[at] as KeyValue));
  const expected = new Map(right.kvs.map((kv) => [kv.key, kv]));
  if (new Set(got.kvs.map(({ key }) => key)).size !== got.kvs.length) return false;
  const isHidden = request.keysOnly && sortTarget === 4;
  const last = right.kvs.at(-1);
  return got.kvs.every((kv, at) => {
    const sorts = sortValue(kv, sortTarget);
    if (!isHidden && sorts !== sortValue(right.kvs[at] as KeyValue, sortTarget)) return false;
    const same = expected.get(kv.key);
    if (same !== undefined) return isSamePair(same, kv);
    return right.more && last !== undefined && (isHidden || sorts === sortValue(last, sortTarget));
  });
}

export function isSamePair(a: KeyValue, b: KeyValue): boolean {
  return (
    a.key === b.key &&
    a.value === b.value &&
    a.modRevision === b.modRevision &&
    a.createRevision === b.createRevision &&
    a.version === b.version &&
    a.lease === b.lease
  );
}

const NOTHING: KeyValue = { key: "", value: "", createRevision: 0, modRevision: 0, version: 0, lease: 0n };

/** Evaluates a comparison (TX-3, TX-4). */
export function holds(store: ModelStore, compare: Compare, revision: number): boolean {
  const pairs = store.pairs(compare.key, compare.rangeEnd, revision);
  if (pairs.length === 0) return compare.target.kind !== "value" && holdsFor(compare, NOTHING);
  return pairs.every((kv) => holdsFor(compare, kv));
}

function holdsFor({ target, result }: Compare, kv: KeyValue): boolean {
  const actual = kv[target.kind];
  const wanted = target.value;
  switch (result) {
    case "equal":
      return actual === wanted;
    case "notEqual":
      return actual !== wanted;
    case "greater":
      return actual > wanted;
    case "less":
      return actual < wanted;
  }
}
