import { decode, EMPTY, encode } from "../../../proto/codec.ts";
import {
  type RangeRequest,
  RangeRequestSortOrder,
  RangeRequestSortTarget,
  RangeResponse,
  ResponseHeader,
} from "../../../proto/generated/etcdserverpb.ts";
import { KeyValue } from "../../../proto/generated/mvccpb.ts";
import type { KeyVersion, Mvcc } from "../../../storage/mvcc/mvcc.ts";
import { type ApiError, errors } from "../../api/errors.ts";
import { Meter, type Sliced } from "../../platform/scheduling/meter.ts";
import type { AnswerBytes } from "./answer.ts";
import { KeyCursor } from "./key-cursor.ts";
import { readValue, sortInSlices } from "./slices.ts";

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

/** A slice may sort for longer than it visits keys, because a large sort would otherwise need too many turns. */
const SORT_SHARE = 8;

/**
 * Starts a selection that is made in slices. The caller must pin the revision until the selection is complete.
 * `currentRevision` is the revision that the reader sees. Inside an open change that has written something, it is the revision of
 * that change.
 */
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
  readonly #cursor: KeyCursor;
  #versions: KeyVersion[] = [];
  #sorting: Sliced<KeyVersion[]> | undefined;
  /** Whether enough versions are selected, so that the rest of the range is only counted. */
  #isCounting: boolean;
  #count = 0;
  #more = false;
  readonly #meter = new Meter();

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
    this.#cursor = cursorOf(mvcc, request, revision);
    this.#isCounting = request.countOnly;
  }

  /** The number of versions selected so far. */
  get selected(): number {
    return this.#versions.length;
  }

  /** Whether the next slice can select more versions. */
  get mayGrow(): boolean {
    return !this.#isCounting && this.#sorting === undefined;
  }

  /** The work of all slices so far. */
  get work(): number {
    return this.#meter.total;
  }

  /** Visits about `maxEntries` more keys of the index, and continues to sort. Returns undefined if work remains. */
  advance(maxEntries: number): RangeResult | undefined {
    this.#meter.refill(maxEntries * SORT_SHARE);
    if (this.#sorting === undefined) this.#walk(maxEntries);
    if (this.#sorting !== undefined && !this.#sort(this.#sorting)) return undefined;
    if (!this.#cursor.isDone) return undefined;
    const byValue = !this.#inOrder && this.request.sortTarget === RangeRequestSortTarget.VALUE;
    const revision = this.#currentRevision;
    return { kind: "range", versions: this.#versions, byValue, count: this.#count, more: this.#more, revision };
  }

  /** Frees the selected versions, also those of the result. */
  discard(): void {
    this.#versions.length = 0;
  }

  #walk(maxEntries: number): void {
    const { request } = this;
    const cursor = this.#cursor;
    const { visitedKeys } = this.#mvcc;
    if (!this.#isCounting) cursor.visit(maxEntries, (version) => this.#select(version));
    if (this.#isCounting && !cursor.isDone) this.#count += cursor.count(maxEntries);
    this.#meter.visited(this.#mvcc.visitedKeys - visitedKeys);
    if (this.#inOrder || request.sortTarget === RangeRequestSortTarget.VALUE || this.selected < 2) return;
    // A search for the newest key need not hold all keys.
    const hasSurplus = request.limit > 0 && this.selected > 2 * request.limit;
    if (cursor.isDone || hasSurplus) this.#sorting = sortInSlices(this.#versions, numberOrder(request), this.#meter);
  }

  #select(version: KeyVersion): boolean {
    this.#count++;
    if (this.#filtered && !passes(this.request, version)) return true;
    if (this.#versions.length === this.#most) {
      this.#more = true;
      this.#isCounting = true;
      return false;
    }
    this.#versions.push(version);
    return true;
  }

  /** Returns true when the versions are sorted and cut to the limit. */
  #sort(sorting: Sliced<KeyVersion[]>): boolean {
    const { done, value: sorted } = sorting.next();
    if (!done) return false;
    const { kept, more } = upToLimit(this.request, sorted);
    this.#versions = kept;
    this.#more ||= more;
    this.#sorting = undefined;
    return true;
  }
}

/** A descending range by key walks the index backwards. */
export function cursorOf(mvcc: Mvcc, request: RangeRequest, revision: number): KeyCursor {
  const isBackwards = request.sortTarget === RangeRequestSortTarget.KEY && signOf(request) < 0;
  return new KeyCursor(mvcc, request, revision, isBackwards);
}

/** Builds the whole response of a range. Returns undefined if it grew too large. */
export function* rangeResponse(
  mvcc: Mvcc,
  request: RangeRequest,
  currentRevision: number,
  answer: AnswerBytes,
  meter: Meter,
): Sliced<RangeResponse | ApiError | undefined> {
  const selection = selectRange(mvcc, request, currentRevision);
  if (selection.kind === "error") return selection.error;
  const isCut = request.limit > 0 && request.sortTarget !== RangeRequestSortTarget.VALUE;
  let result: RangeResult | undefined;
  while (result === undefined) {
    if (meter.isSpent) yield;
    const { work } = selection;
    result = selection.advance(meter.keysLeft);
    meter.visited(selection.work - work);
    if (!answer.expectPairs(isCut ? Math.min(request.limit, selection.selected) : selection.selected)) return undefined;
  }
  const { count, revision } = result;
  if (!answer.addVisits(count)) return undefined;
  const found = result.byValue ? yield* sortedByValue(mvcc, request, result.versions, answer, meter) : result;
  if (found === undefined) return undefined;
  const kvs: Uint8Array[] = [];
  for (const version of found.versions) {
    if (meter.isSpent) yield;
    const stored = readValue(mvcc, version, meter);
    const kv = request.keysOnly ? withoutValue(stored) : stored;
    if (!answer.addPair(kv)) return undefined;
    kvs.push(kv);
  }
  const header = ResponseHeader.create({ revision });
  return RangeResponse.create({ header, kvs, more: found.more, count });
}

function* sortedByValue(
  mvcc: Mvcc,
  request: RangeRequest,
  versions: readonly KeyVersion[],
  answer: AnswerBytes,
  meter: Meter,
): Sliced<{ readonly versions: readonly KeyVersion[]; readonly more: boolean } | undefined> {
  const valued: { readonly version: KeyVersion; readonly value: Uint8Array }[] = [];
  for (const version of versions) {
    if (meter.isSpent) yield;
    const { value } = decode(KeyValue, readValue(mvcc, version, meter));
    // The value counts even if the limit drops its pair, because the next range of the transaction reads as much again.
    if (!answer.addPair(value)) return undefined;
    valued.push({ version, value });
  }
  const { kept, more } = upToLimit(request, yield* sortInSlices(valued, valueOrder(request), meter));
  return { versions: kept.map(({ version }) => version), more };
}

/** Compares pairs by value in the requested order. The sort must be stable: see numberOrder. */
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
  sorted: Item[],
): { readonly kept: Item[]; readonly more: boolean } {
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

/** Whether the requested order is that of the index, or its reverse. Unknown enum numbers mean no sorting. */
export function isKeyOrder({ sortOrder, sortTarget }: RangeRequest): boolean {
  if (sortOrder < RangeRequestSortOrder.NONE || sortOrder > RangeRequestSortOrder.DESCEND) return true;
  if (sortTarget < RangeRequestSortTarget.KEY || sortTarget > RangeRequestSortTarget.VALUE) return true;
  return sortTarget === RangeRequestSortTarget.KEY;
}

/**
 * Ascends unless the request says DESCEND. Pairs that compare as equal stay in key order, as in etcd for up to twelve pairs,
 * where its sort is stable.
 */
function numberOrder(request: RangeRequest): (a: KeyVersion, b: KeyVersion) => number {
  const sign = signOf(request);
  if (request.sortTarget === RangeRequestSortTarget.VERSION) return (a, b) => sign * (a.version - b.version);
  if (request.sortTarget === RangeRequestSortTarget.MOD) return (a, b) => sign * (a.mod.main - b.mod.main);
  return (a, b) => sign * (a.createRevision - b.createRevision);
}
