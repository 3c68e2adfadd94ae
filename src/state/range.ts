import { decode, EMPTY, encode } from "../../proto/codec.ts";
import {
  type RangeRequest,
  RangeRequestSortOrder,
  RangeRequestSortTarget,
  RangeResponse,
  ResponseHeader,
} from "../../proto/generated/etcdserverpb.ts";
import { KeyValue } from "../../proto/generated/mvccpb.ts";
import { must } from "../../raft/assert.ts";
import type { KeyVersion, Mvcc } from "../../storage/mvcc/mvcc.ts";
import { type ApiError, errors } from "../api/errors.ts";
import type { AnswerBytes } from "./answer.ts";
import type { Meter, Sliced } from "./slices.ts";

/** The pairs that a range selected. No value has been read yet, so the caller can read the values in chunks. */
export interface RangeResult {
  readonly kind: "range";
  /**
   * The selected versions, filtered, sorted and cut to the limit. If `byValue` is true, all versions to sort, in key
   * order.
   */
  readonly versions: readonly KeyVersion[];
  /** Whether the caller must read the values, sort by them (valueOrder) and then cut the result (upToLimit). */
  readonly byValue: boolean;
  /** The number of keys in the range, regardless of filters and limit. */
  readonly count: number;
  readonly more: boolean;
  /** The current revision of the store, for the header. It is not the requested revision. */
  readonly revision: number;
}

export type RangeOutcome = RangeResult | { readonly kind: "error"; readonly error: ApiError };

/**
 * Selects the pairs of a range without reading values. `currentRevision` is the revision that the reader sees. Inside
 * an open change that has written something, it is the revision of that change.
 */
export function rangeVersions(
  mvcc: Mvcc,
  request: RangeRequest,
  currentRevision: number = mvcc.currentRevision,
): RangeOutcome {
  const selection = selectRange(mvcc, request, currentRevision);
  if (selection.kind === "error") return selection;
  return must(selection.advance(Number.POSITIVE_INFINITY), "a selection without a bound is not over");
}

/** Starts a selection that is made in slices. The caller must pin the revision until the selection is complete. */
export function selectRange(
  mvcc: Mvcc,
  request: RangeRequest,
  currentRevision: number = mvcc.currentRevision,
): RangeSelection | { readonly kind: "error"; readonly error: ApiError } {
  if (request.revision > currentRevision) return { kind: "error", error: errors.futureRevision };
  const revision = request.revision > 0 ? request.revision : currentRevision;
  if (revision < mvcc.compactRevision) return { kind: "error", error: errors.compacted };
  return new RangeSelection(mvcc, request, revision, currentRevision);
}

/**
 * A range selection in progress. It reads the revision that was chosen at its start, so writes between two slices do
 * not change the result. A compaction that is accepted between two slices deletes nothing that the pinned revision
 * needs.
 */
export class RangeSelection {
  readonly kind = "selection";
  readonly request: RangeRequest;
  readonly revision: number;
  readonly #currentRevision: number;
  readonly #mvcc: Mvcc;
  readonly #filtered: boolean;
  readonly #inOrder: boolean;
  /** The maximum number of versions to select. */
  readonly #most: number;
  readonly #versions: KeyVersion[] = [];
  #from: string;
  /** Whether enough versions are selected, so that the rest of the range is only counted. */
  #isCounting: boolean;
  #count = 0;
  #more = false;

  constructor(mvcc: Mvcc, request: RangeRequest, revision: number, currentRevision: number) {
    mvcc.operations.ranges++;
    this.request = request;
    this.revision = revision;
    this.#currentRevision = currentRevision;
    this.#mvcc = mvcc;
    this.#filtered = hasFilter(request);
    this.#inOrder = isKeyOrder(request);
    const limit = request.limit > 0 ? request.limit : Number.POSITIVE_INFINITY;
    this.#most = this.#inOrder
      ? limit
      : sortsOnlyFirstPairs(request) && !this.#filtered
        ? limit + 1
        : Number.POSITIVE_INFINITY;
    this.#from = request.key;
    this.#isCounting = request.countOnly;
  }

  /** The number of versions selected so far. */
  get selected(): number {
    return this.#versions.length;
  }

  get isCounting(): boolean {
    return this.#isCounting;
  }

  /** Visits about `maxEntries` more keys of the index. Returns undefined if the range has more keys. */
  advance(maxEntries: number): RangeResult | undefined {
    if (!this.#isCounting && !this.#select(maxEntries)) return undefined;
    if (this.#isCounting && !this.#countRest(maxEntries)) return undefined;
    return this.#result();
  }

  #select(maxEntries: number): boolean {
    const { request, revision } = this;
    let last = "";
    const next = this.#mvcc.visit(
      this.#from,
      request.rangeEnd,
      revision,
      (version) => {
        this.#count++;
        if (this.#filtered && !passes(request, version)) return true;
        if (this.#versions.length === this.#most) {
          this.#more = true;
          last = version.key;
          // With filters, every key must be visited anyway, which also counts it. Without filters, counting is cheaper
          // than visiting.
          return this.#filtered;
        }
        this.#versions.push(version);
        return true;
      },
      maxEntries,
    );
    if (next !== undefined) {
      this.#from = next;
      this.#dropBeyondLimit();
      return false;
    }
    if (this.#more && !this.#filtered) {
      this.#isCounting = true;
      this.#from = `${last}\0`;
    }
    return true;
  }

  /** A search for the newest key need not hold all keys. One more than the limit stays, for `more`. */
  #dropBeyondLimit(): void {
    const { limit, sortTarget } = this.request;
    const versions = this.#versions;
    if (limit <= 0 || versions.length <= 2 * (limit + 1) || sortTarget === RangeRequestSortTarget.VALUE) return;
    if (sortTarget === RangeRequestSortTarget.KEY) versions.splice(0, versions.length - limit - 1);
    else sortByNumber(this.request, versions).length = limit + 1;
  }

  /** Frees the selected versions, also those of the result. */
  discard(): void {
    this.#versions.length = 0;
  }

  #countRest(maxEntries: number): boolean {
    const { count, next } = this.#mvcc.countSlice(this.#from, this.request.rangeEnd, this.revision, maxEntries);
    this.#count += count;
    if (next === undefined) return true;
    this.#from = next;
    return false;
  }

  #result(): RangeResult {
    const { request } = this;
    const versions = this.#versions;
    if (this.#inOrder || request.countOnly) return this.#done(versions, this.#more, false);
    if (request.sortTarget === RangeRequestSortTarget.VALUE) return this.#done(versions, this.#more, true);
    const { kept, more: isCut } = upToLimit(request, sortByNumber(request, versions));
    return this.#done(kept, isCut, false);
  }

  #done(versions: readonly KeyVersion[], more: boolean, byValue: boolean): RangeResult {
    return { kind: "range", versions, byValue, count: this.#count, more, revision: this.#currentRevision };
  }
}

/** Builds the whole response of a range. Returns undefined if it grew too large. */
export function* rangeResponse(
  mvcc: Mvcc,
  request: RangeRequest,
  currentRevision: number,
  answer: AnswerBytes,
  meter: Meter,
): Sliced<RangeResponse | ApiError | undefined> {
  const outcome = rangeVersions(mvcc, request, currentRevision);
  if (outcome.kind === "error") return outcome.error;
  const { count, revision } = outcome;
  if (!answer.addVisits(count)) return undefined;
  const found = outcome.byValue ? sortedByValue(mvcc, request, outcome.versions, answer) : outcome;
  if (found === undefined) return undefined;
  const kvs: Uint8Array[] = [];
  for (const version of found.versions) {
    const kv = rangeValue(mvcc, request, version);
    if (!answer.addPair(kv)) return undefined;
    kvs.push(kv);
    meter.read(kv.length);
    if (meter.isSpent) yield;
  }
  const header = ResponseHeader.create({ revision });
  return RangeResponse.create({ header, kvs, more: found.more, count });
}

function sortedByValue(
  mvcc: Mvcc,
  request: RangeRequest,
  versions: readonly KeyVersion[],
  answer: AnswerBytes,
): { readonly versions: readonly KeyVersion[]; readonly more: boolean } | undefined {
  const valued: { readonly version: KeyVersion; readonly value: Uint8Array }[] = [];
  for (const version of versions) {
    const { value } = decode(KeyValue, mvcc.value(version));
    // The value counts even if the limit drops its pair, because the next range of the transaction reads as much again.
    if (!answer.addPair(value)) return undefined;
    valued.push({ version, value });
  }
  const { kept, more } = upToLimit(request, valued.sort(valueOrder(request)));
  return { versions: kept.map(({ version }) => version), more };
}

/** Compares pairs by value in the requested order. The sort must be stable: see sortByNumber. */
export function valueOrder(
  request: RangeRequest,
): (a: { readonly value: Uint8Array }, b: { readonly value: Uint8Array }) => number {
  const sign = signOf(request);
  return (a, b) => sign * Buffer.compare(a.value, b.value);
}

function signOf({ sortOrder }: RangeRequest): 1 | -1 {
  return sortOrder === RangeRequestSortOrder.DESCEND ? -1 : 1;
}

/** Applies the limit, which comes after sorting. */
export function upToLimit<Item>(
  { limit }: RangeRequest,
  sorted: readonly Item[],
): { readonly kept: readonly Item[]; readonly more: boolean } {
  return limit > 0 && sorted.length > limit
    ? { kept: sorted.slice(0, limit), more: true }
    : { kept: sorted, more: false };
}

/** Returns the encoded KeyValue of a selected version, without the value if the request asks for keys only. */
export function rangeValue(mvcc: Mvcc, request: RangeRequest, version: KeyVersion): Uint8Array {
  const kv = mvcc.value(version);
  return request.keysOnly ? withoutValue(kv) : kv;
}

export function withoutValue(kv: Uint8Array): Uint8Array {
  return encode(KeyValue, { ...decode(KeyValue, kv), value: EMPTY });
}

export function hasFilter(request: RangeRequest): boolean {
  return (
    request.minModRevision !== 0 ||
    request.maxModRevision !== 0 ||
    request.minCreateRevision !== 0 ||
    request.maxCreateRevision !== 0
  );
}

export function passes(request: RangeRequest, { mod, createRevision }: KeyVersion): boolean {
  if (request.minModRevision !== 0 && mod.main < request.minModRevision) return false;
  if (request.maxModRevision !== 0 && mod.main > request.maxModRevision) return false;
  if (request.minCreateRevision !== 0 && createRevision < request.minCreateRevision) return false;
  return request.maxCreateRevision === 0 || createRevision <= request.maxCreateRevision;
}

/**
 * Whether the request has a sort target but no sort order. etcd then sorts only the first pairs, one more than the
 * limit, unless there is a filter. Clients of etcd expect the same result here.
 */
function sortsOnlyFirstPairs({ sortOrder }: RangeRequest): boolean {
  return sortOrder === RangeRequestSortOrder.NONE;
}

/** Whether the requested order is the order of the index. Unknown enum numbers mean no sorting. */
export function isKeyOrder({ sortOrder, sortTarget }: RangeRequest): boolean {
  if (sortOrder < RangeRequestSortOrder.NONE || sortOrder > RangeRequestSortOrder.DESCEND) return true;
  if (sortTarget < RangeRequestSortTarget.KEY || sortTarget > RangeRequestSortTarget.VALUE) return true;
  return sortTarget === RangeRequestSortTarget.KEY && sortOrder !== RangeRequestSortOrder.DESCEND;
}

/**
 * Sorts in ascending order unless the request says DESCEND. The target KEY gets here only with DESCEND. Pairs that
 * compare as equal stay in key order, as in etcd for up to twelve pairs, where its sort is stable.
 */
function sortByNumber(request: RangeRequest, versions: KeyVersion[]): KeyVersion[] {
  const sign = signOf(request);
  switch (request.sortTarget) {
    case RangeRequestSortTarget.VERSION:
      return versions.sort((a, b) => sign * (a.version - b.version));
    case RangeRequestSortTarget.CREATE:
      return versions.sort((a, b) => sign * (a.createRevision - b.createRevision));
    case RangeRequestSortTarget.MOD:
      return versions.sort((a, b) => sign * (a.mod.main - b.mod.main));
    default:
      return versions.reverse();
  }
}
