import { decode, EMPTY, encode } from "../../proto/codec.ts";
import { type RangeRequest, RangeResponse, ResponseHeader } from "../../proto/generated/etcdserverpb.ts";
import { KeyValue } from "../../proto/generated/mvccpb.ts";
import type { KeyVersion, Mvcc } from "../../storage/mvcc/mvcc.ts";
import type { CallContext, EncodedResponse } from "../api/rpc.ts";
import type { Env } from "../platform/env.ts";
import { PAIR_CHARGE_BYTES } from "../state/answer.ts";
import type { Leases, StateMachine } from "../state/machine.ts";
import {
  type RangeResult,
  type RangeSelection,
  rangeValue,
  upToLimit,
  valueOrder,
  withoutValue,
} from "../state/range.ts";
import { PairSlices } from "./pair-slices.ts";
import type { ReadBudget, ReadShare } from "./read-budget.ts";
import { Pace, type ReadSlice, sortInSlices, Turns } from "./read-pace.ts";

/** Rows whose size is looked up before the first fetch. Fetches assume that all rows are as large as the largest so far. */
const SAMPLE_KEYS = 4;
const MAX_FETCH_KEYS = 256;
/** So many are read directly, which is faster than a fetch. */
const FEW_KEYS = 16;
/** Concurrent fetches of all reads. On a slow disk, they use threads of the pool that the log also needs for its writes. */
const FETCHES = 2;
/** Fetches of one read that run, wait, or are done before their rows are needed. */
const FETCHES_AHEAD = 3;

/** Keys that can be selected in the index in the time of reading one pair. */
const SELECTED_PER_KEY = 4;

export interface SelectedRange {
  readonly request: RangeRequest;
  readonly result: RangeResult;
}

const NO_PAIRS: readonly Uint8Array[] = [];

export type FetchValues = (versions: readonly KeyVersion[]) => Promise<readonly Uint8Array[]>;

/** The read continues when the promise, if there is one, is resolved. */
type TakeRows = (rows: readonly Uint8Array[], at: number) => void | Promise<void>;

/** The size of the largest row that a read has fetched. */
interface LargestRow {
  bytes: number;
}

interface Valued {
  readonly version: KeyVersion;
  readonly value: Uint8Array;
  readonly rowBytes: number;
}

/**
 * Reads the pairs that ranges select, in slices. All reads together process one slice per turn of the event loop.
 *
 * A selection consists of versions, which never change, and a pin protects them from compaction. So a response shows
 * the store at a single revision, however long the read takes. All reads share a budget, which limits their memory.
 */
export class SlicedReader {
  readonly #mvcc: Mvcc;
  readonly #leases: Pick<Leases, "ofKey" | "knowsEveryKey">;
  readonly #fetchValues: FetchValues;
  readonly #slice: ReadSlice;
  readonly #budget: ReadBudget;
  readonly #turns: Turns;
  readonly #fetches = new Slots(FETCHES);

  constructor(
    { mvcc, leases }: Pick<StateMachine, "mvcc" | "leases">,
    fetchValues: FetchValues,
    env: Env,
    slice: ReadSlice,
    budget: ReadBudget,
  ) {
    this.#mvcc = mvcc;
    this.#leases = leases;
    this.#fetchValues = fetchValues;
    this.#slice = slice;
    this.#budget = budget;
    this.#turns = new Turns(env);
  }

  /** Processes the first slice of a selection. Returns undefined if the selection needs more slices, which is rare. */
  selectNow(selection: RangeSelection): RangeResult | undefined {
    return selection.advance(this.#selectedKeys);
  }

  get #selectedKeys(): number {
    return this.#slice.keys * SELECTED_PER_KEY;
  }

  /** Returns the response if it has at most one pair, as most responses have. Returns undefined otherwise. */
  readNow({ request, result }: SelectedRange, header: ResponseHeader): RangeResponse | undefined {
    const { versions, more, count, byValue } = result;
    const [version] = versions;
    if (versions.length > 1 || (byValue && version !== undefined)) return undefined;
    const kvs = version === undefined ? NO_PAIRS : [rangeValue(this.#mvcc, request, version)];
    return { header, kvs, more, count };
  }

  /**
   * Reads one range. Must be called in the same turn as `selectNow`, with its result as `first`. A response of more
   * than one slice is returned encoded.
   */
  readRange(
    selection: RangeSelection,
    first: RangeResult | undefined,
    header: ResponseHeader,
    context: CallContext,
  ): Promise<RangeResponse | EncodedResponse> {
    return this.#pinned(selection.revision, context, async (pace, share) => {
      const result = first ?? (await this.#select(selection, pace, share));
      if (first !== undefined) share.take(first.versions.length * PAIR_CHARGE_BYTES);
      const pairs = new PairSlices();
      const { more } = await this.#readOne({ request: selection.request, result }, pace, share, (kvs) =>
        pairs.add(kvs),
      );
      return pairs.response({ header, more, count: result.count });
    });
  }

  /**
   * Reads one range by key, and passes it on in several responses. Waits for `send` before it continues, and holds only a
   * few pairs meanwhile. Only the last response has a header, `more` and the count. Must be called in the turn in which
   * the revision was chosen.
   */
  streamRange(
    request: RangeRequest,
    revision: number,
    header: ResponseHeader,
    context: CallContext,
    send: (response: RangeResponse) => Promise<void>,
  ): Promise<void> {
    const read = async (pace: Pace, share: ReadShare): Promise<void> => {
      let last = NO_PAIRS;
      const take = async (kvs: readonly Uint8Array[]): Promise<void> => {
        const before = last;
        last = kvs;
        if (before.length === 0) return;
        await send(RangeResponse.create({ kvs: before }));
        share.give(before.reduce((sum, { length }) => sum + length, 0));
      };
      let room = request.countOnly ? 0 : request.limit > 0 ? request.limit : Number.POSITIVE_INFINITY;
      let count = 0;
      let from: string | undefined = request.key;
      while (from !== undefined && room > 0) {
        await pace.nextTurn();
        const versions: KeyVersion[] = [];
        const most = Math.min(room, this.#selectedKeys);
        const select = (version: KeyVersion): boolean => versions.push(version) < most;
        const next = this.#mvcc.visit(from, request.rangeEnd, revision, select, this.#selectedKeys);
        const charge = versions.length * PAIR_CHARGE_BYTES;
        share.take(charge);
        const result = { kind: "range", versions, byValue: false, count: 0, more: false, revision } as const;
        await this.#readOne({ request, result }, pace, share, take);
        share.give(charge);
        count += versions.length;
        room -= versions.length;
        from = versions.length < most ? next : keyAfter(versions.at(-1)?.key, request);
      }
      const sent = count;
      while (from !== undefined) {
        await pace.nextTurn();
        const counted = this.#mvcc.countSlice(from, request.rangeEnd, revision, this.#selectedKeys);
        count += counted.count;
        from = counted.next;
      }
      await send({ header, kvs: last, more: !request.countOnly && count > sent, count });
    };
    return this.#pinned(revision, context, read, false);
  }

  /** Reads the ranges of a transaction. The headers of their responses contain only the revision (G-5). */
  read(ranges: readonly SelectedRange[], context: CallContext): Promise<RangeResponse[]> {
    const revisions = ranges.map(({ request, result }) => (request.revision > 0 ? request.revision : result.revision));
    return this.#pinned(Math.min(...revisions), context, async (pace, share) => {
      for (const { result } of ranges) share.take(result.versions.length * PAIR_CHARGE_BYTES);
      const responses: RangeResponse[] = [];
      for (const range of ranges) {
        const kvs: Uint8Array[] = [];
        const { more } = await this.#readOne(range, pace, share, (slice) => {
          for (const kv of slice) kvs.push(kv);
        });
        const { revision, count } = range.result;
        responses.push({ header: ResponseHeader.create({ revision }), kvs, more, count });
      }
      return responses;
    });
  }

  /**
   * Runs `read` while its revision is pinned. Its share of the budget is released when the last response goes to the
   * transport, which counts its own memory.
   */
  async #pinned<T>(
    revision: number,
    context: CallContext,
    read: (pace: Pace, share: ReadShare) => Promise<T>,
    isPatient = true,
  ): Promise<T> {
    const pin = this.#mvcc.pin(revision);
    const share = this.#budget.open(isPatient);
    try {
      return await read(new Pace(this.#turns, this.#slice, context), share);
    } finally {
      share.close();
      pin.release();
    }
  }

  async #select(selection: RangeSelection, pace: Pace, share: ReadShare): Promise<RangeResult> {
    let counted = 0;
    for (;;) {
      share.take((selection.selected - counted) * PAIR_CHARGE_BYTES);
      counted = selection.selected;
      await pace.nextTurn();
      const result = selection.advance(this.#selectedKeys);
      if (result === undefined) continue;
      share.take((selection.selected - counted) * PAIR_CHARGE_BYTES);
      pace.spent(this.#slice.keys, 0);
      return result;
    }
  }

  async #readOne(
    { request, result }: SelectedRange,
    pace: Pace,
    share: ReadShare,
    take: (kvs: readonly Uint8Array[]) => void | Promise<void>,
  ): Promise<{ readonly more: boolean }> {
    let { versions, more } = result;
    if (result.byValue) {
      const values: Valued[] = [];
      await this.#eachSlice(versions, pace, share, (rows, at) => {
        for (const [i, row] of rows.entries()) {
          const version = versions[at + i] as KeyVersion;
          values.push({ version, value: decode(KeyValue, row).value, rowBytes: row.length });
        }
      });
      const sorted = await sortInSlices(values, valueOrder(request), this.#slice.keys, pace);
      const { kept, more: isCut } = upToLimit(request, sorted);
      versions = kept.map(({ version }) => version);
      more = isCut;
      for (const { rowBytes } of values) share.give(rowBytes);
    }
    await (request.keysOnly
      ? this.#eachSliceOfKeys(versions, request.revision > 0 ? request.revision : result.revision, pace, share, take)
      : this.#eachSlice(versions, pace, share, take));
    return { more };
  }

  /** Passes the pairs as of `revision` without their values to `take`. */
  async #eachSliceOfKeys(
    versions: readonly KeyVersion[],
    revision: number,
    pace: Pace,
    share: ReadShare,
    take: TakeRows,
  ): Promise<void> {
    for (let at = 0; at < versions.length; ) {
      if (pace.isOver) await pace.nextTurn();
      const kvs: Uint8Array[] = [];
      while (at + kvs.length < versions.length && !pace.isOver) {
        const version = versions[at + kvs.length] as KeyVersion;
        const known = this.#knownWithoutValue(version, revision);
        const row = known ?? this.#mvcc.value(version);
        const kv = known ?? withoutValue(row);
        share.take(kv.length);
        pace.spent(1, row.length);
        kvs.push(kv);
      }
      await take(kvs, at);
      at += kvs.length;
    }
  }

  /** For the newest version of a key, the index and the leases have everything but the value. */
  #knownWithoutValue({ key, mod, createRevision, version }: KeyVersion, revision: number): Uint8Array | undefined {
    if (!this.#leases.knowsEveryKey) return undefined;
    const { currentRevision } = this.#mvcc;
    if (revision !== currentRevision) {
      const newest = this.#mvcc.get(key, currentRevision);
      if (newest?.mod.main !== mod.main || newest.mod.sub !== mod.sub) return undefined;
    }
    const lease = this.#leases.ofKey(key);
    return encode(KeyValue, { key, createRevision, modRevision: mod.main, version, value: EMPTY, lease });
  }

  /** Passes the rows of the versions to `take`, in order. Their bytes stay counted until `take` releases them. */
  async #eachSlice(versions: readonly KeyVersion[], pace: Pace, share: ReadShare, take: TakeRows): Promise<void> {
    if (versions.length > Math.min(FEW_KEYS, this.#slice.keys)) return this.#fetchSlices(versions, pace, share, take);
    let rows: Uint8Array[] = [];
    let at = 0;
    for (const version of versions) {
      if (pace.isOver) {
        if (rows.length > 0) await take(rows, at);
        at += rows.length;
        rows = [];
        await pace.nextTurn();
      }
      const row = this.#mvcc.value(version);
      share.take(row.length);
      pace.spent(1, row.length);
      rows.push(row);
    }
    if (rows.length > 0) await take(rows, at);
  }

  /** Fetches the next rows while `take` processes the current ones. */
  async #fetchSlices(versions: readonly KeyVersion[], pace: Pace, share: ReadShare, take: TakeRows): Promise<void> {
    if (pace.isOver) await pace.nextTurn();
    // The state store keeps these rows in memory for the first fetch.
    const sizes = versions.slice(0, SAMPLE_KEYS).map((version) => this.#mvcc.value(version).length);
    const largest: LargestRow = { bytes: Math.max(...sizes) };
    const ahead: Promise<readonly Uint8Array[]>[] = [];
    let requested = 0;
    const fetchAhead = (): void => {
      while (requested < versions.length && ahead.length < FETCHES_AHEAD) {
        const fitting = Math.ceil(this.#slice.bytes / 2 / largest.bytes);
        const end = requested + Math.min(MAX_FETCH_KEYS, this.#slice.keys, fitting);
        const fetch = this.#fetch(versions.slice(requested, end), pace, share, largest);
        fetch.catch(ignore);
        ahead.push(fetch);
        requested = end;
      }
    };
    fetchAhead();
    try {
      for (let at = 0; at < versions.length; ) {
        const rows = (await ahead[0]) as readonly Uint8Array[];
        ahead.shift();
        if (pace.isOver) await pace.nextTurn();
        fetchAhead();
        await take(rows, at);
        pace.spent(rows.length, bytesOf(rows));
        at += rows.length;
      }
    } finally {
      // The fetches must end before the share is closed.
      await Promise.allSettled(ahead);
    }
  }

  async #fetch(
    wanted: readonly KeyVersion[],
    pace: Pace,
    share: ReadShare,
    largest: LargestRow,
  ): Promise<readonly Uint8Array[]> {
    // An estimate is counted before the fetch, and corrected afterwards.
    const expected = wanted.length * largest.bytes;
    await share.reserve(expected, () => pace.signal);
    await this.#fetches.acquire();
    try {
      pace.throwIfAborted();
      const rows = await this.#fetchValues(wanted);
      const held = bytesOf(rows);
      for (const row of rows) largest.bytes = Math.max(largest.bytes, row.length);
      if (held > expected) share.take(held - expected);
      else share.give(expected - held);
      return rows;
    } finally {
      this.#fetches.release();
    }
  }
}

/** Where a range goes on behind this key. Undefined if it has only one key. */
function keyAfter(key: string | undefined, { rangeEnd }: RangeRequest): string | undefined {
  return key === undefined || rangeEnd === "" ? undefined : `${key}\0`;
}

function bytesOf(rows: readonly Uint8Array[]): number {
  let bytes = 0;
  for (const { length } of rows) bytes += length;
  return bytes;
}

function ignore(): void {
  // The error is handled where the fetch is awaited.
}

/** Limits the number of concurrent tasks. Further tasks wait in order. */
class Slots {
  #free: number;
  readonly #waiting: (() => void)[] = [];

  constructor(count: number) {
    this.#free = count;
  }

  async acquire(): Promise<void> {
    if (this.#free > 0) this.#free--;
    else await new Promise<void>((resolve) => this.#waiting.push(resolve));
  }

  release(): void {
    const next = this.#waiting.shift();
    if (next === undefined) this.#free++;
    else next();
  }
}
