import { EMPTY, encode } from "../../../../proto/codec.ts";
import { type RangeRequest, RangeResponse, ResponseHeader } from "../../../../proto/generated/etcdserverpb.ts";
import { KeyValue } from "../../../../proto/generated/mvccpb.ts";
import type { KeyVersion, Mvcc } from "../../../../storage/mvcc/mvcc.ts";
import { ApiError, Code } from "../../../api/errors.ts";
import { claimBudget, SMALL_RESPONSE_BYTES } from "../../../api/response-budget.ts";
import type { CallContext, EncodedResponse } from "../../../api/rpc.ts";
import type { Env } from "../../../platform/env.ts";
import { firstSliceWork, Job } from "../../../platform/scheduling/job.ts";
import { ITEM_WORK } from "../../../platform/scheduling/meter.ts";
import type { Lane } from "../../../platform/scheduling/scheduler.ts";
import type { Server } from "../../member/server.ts";
import { PAIR_CHARGE_BYTES } from "../../state/answer.ts";
import { KeyCursor } from "../../state/key-cursor.ts";
import type { Leases } from "../../state/machine.ts";
import { isKeyOrder, type RangeResult, type RangeSelection, rangeValue, withoutValue } from "../../state/range.ts";
import { KeySlice } from "./key-slice.ts";
import { NO_PAIRS, PairSlices } from "./pair-slices.ts";
import { type PartSource, sendInParts, type Walk, walkByKey, walkSorted } from "./range-parts.ts";
import type { ReadBudget, ReadShare } from "./read-budget.ts";
import { batchLimits } from "./read-jobs.ts";
import { bytesOf, RowFetcher } from "./row-fetcher.ts";
import { ValueSorter } from "./value-sorter.ts";

/** Up to this many rows are read synchronously, which is faster than a fetch. */
const FEW_KEYS = 16;
/** Selecting a key also creates its version. */
const SELECT_WORK = 4;

export interface SelectedRange {
  readonly request: RangeRequest;
  readonly result: RangeResult;
}

/** Receives the rows of one slice, which begin at the index `at`. The read waits for a returned promise. */
type OnSlice = (rows: readonly Uint8Array[], at: number) => void | Promise<void>;
type OnKeys = (keys: KeySlice, at: number) => void | Promise<void>;

interface RangeRead {
  readonly selection: RangeSelection;
  readonly header: ResponseHeader;
  readonly context: CallContext;
  readonly send: PartSource["send"] | undefined;
}

/**
 * Reads the pairs that ranges select, in slices.
 *
 * A selection consists of versions, which never change, and a pin protects them from compaction. So a response shows
 * the store at a single revision, however long the read takes. All reads share a budget, which limits their memory.
 */
export class SlicedReader {
  readonly #server: Server;
  readonly #mvcc: Mvcc;
  readonly #leases: Pick<Leases, "size" | "ofKey" | "knowsEveryKey">;
  readonly #sliceWork: number;
  readonly #budget: ReadBudget;
  readonly #lane: Lane;
  readonly #fetcher: RowFetcher;
  /** Then `readNow` looks up the size first. Otherwise a flood of reads would copy each large value in one turn, in vain. */
  #wasOverBudget = false;

  constructor(server: Server, env: Env, sliceWork: number, budget: ReadBudget) {
    this.#server = server;
    this.#mvcc = server.state.mvcc;
    this.#leases = server.state.leases;
    this.#lane = env.scheduler.lanes.reads;
    this.#fetcher = new RowFetcher(server, env.scheduler.lanes.fetches, batchLimits(sliceWork));
    this.#sliceWork = sliceWork;
    this.#budget = budget;
  }

  /** Processes the first slice of a selection. Returns undefined if the selection needs more slices, which is rare. */
  selectNow(selection: RangeSelection, payer: Lane | Job = this.#lane): RangeResult | undefined {
    const isBusy = this.#budget.heldBytes > this.#budget.sharedBytes;
    const keys = firstSliceWork(this.#lane, this.#sliceWork) / SELECT_WORK;
    const result = selection.advance(isBusy ? Math.min(FEW_KEYS, keys) : keys);
    payer.charge(selection.work + SELECT_WORK * selection.selected);
    return result;
  }

  get #selectedKeys(): number {
    return this.#sliceWork / SELECT_WORK;
  }

  /** Returns the response if it has at most one pair, as most have, if that is at hand, and if the client has room for it. */
  readNow(
    { request, result }: SelectedRange,
    header: ResponseHeader,
    { budget }: CallContext,
  ): RangeResponse | undefined {
    const { versions, more, count, byValue } = result;
    const [version] = versions;
    if (versions.length > 1 || (byValue && version !== undefined)) return undefined;
    if (version === undefined) return { header, kvs: NO_PAIRS, more, count };
    if (this.#server.wouldWait(version)) return undefined;
    const known = this.#wasOverBudget && !request.keysOnly ? undefined : rangeValue(this.#mvcc, request, version);
    this.#wasOverBudget = budget?.claim(known?.length ?? this.#mvcc.valueBytes(version)) === false;
    return this.#wasOverBudget ? undefined : { header, kvs: [known ?? this.#mvcc.value(version)], more, count };
  }

  /**
   * Reads one range. Must be called in the same turn as `selectNow`, with its result as `first`. A response of more
   * than one slice is returned encoded. One for which there is no memory is sent in parts, if there is a `send`.
   */
  readRange(read: RangeRead, first: RangeResult | undefined): Promise<RangeResponse | EncodedResponse> {
    const { selection, context, send } = read;
    const { request, revision } = selection;
    return this.#pinned(revision, context, async (job, share) => {
      if (send !== undefined && isKeyOrder(request) && !request.countOnly) {
        try {
          const result = await this.#select(selection, first, job, share);
          const whole = await this.#readWithinBudget(read, result, job, share);
          if (whole !== undefined) return whole;
        } catch (error) {
          if (!(error instanceof ApiError && error.code === Code.ResourceExhausted)) throw error;
        }
        selection.discard();
        share.close();
        return await this.#sendParts(read, send, () => walkByKey(this.#mvcc, request, revision), job);
      }
      const result = await this.#select(selection, first, job, share);
      if (send !== undefined && !result.byValue && this.#isLarge(request, result)) {
        share.dequeue();
        return await this.#sendParts(read, send, () => walkSorted(result), job);
      }
      const { response, bytes } = await this.#readWhole(read, result, job, share);
      share.dequeue();
      await claimBudget(context, bytes);
      return response;
    });
  }

  /** Guesses from a few pairs. */
  #isLarge({ keysOnly }: RangeRequest, { versions }: RangeResult): boolean {
    if (keysOnly) return false;
    const step = Math.ceil(versions.length / FEW_KEYS);
    let bytes = 0;
    for (let at = 0; at < versions.length; at += step)
      bytes += step * this.#mvcc.valueBytes(versions[at] as KeyVersion);
    return bytes > this.#budget.sharedBytes;
  }

  async #readWithinBudget(read: RangeRead, result: RangeResult, job: Job, share: ReadShare) {
    if (this.#isLarge(read.selection.request, result)) return undefined;
    const { response, bytes } = await this.#readWhole(read, result, job, share);
    return read.context.budget?.claim(bytes) === false ? undefined : response;
  }

  async #readWhole({ selection: { request }, header }: RangeRead, result: RangeResult, job: Job, share: ReadShare) {
    const pairs = new PairSlices();
    let bytes = 0;
    const onSlice: OnSlice = (kvs) => {
      bytes += bytesOf(kvs);
      pairs.add(kvs);
    };
    const onKeys: OnKeys = (keys) => {
      bytes += keys.bytes;
      if (keys.count === result.versions.length) pairs.add(keys.pairs());
      else pairs.addEncoded(keys.encoded());
    };
    const more = await this.#readOne({ request, result }, job, share, onSlice, onKeys);
    return { response: pairs.response({ header, more, count: result.count }), bytes };
  }

  #sendParts({ selection, header, context }: RangeRead, send: PartSource["send"], walk: () => Walk, job: Job) {
    const { keysOnly } = selection.request;
    const keyOf = (version: KeyVersion): Uint8Array =>
      this.#knownWithoutValue(version, selection.revision) ?? withoutValue(this.#mvcc.value(version));
    const batch = batchLimits(this.#sliceWork);
    const source: PartSource = {
      walk,
      send,
      bytesOf: (version) => (keysOnly ? keyOf(version).length : this.#mvcc.valueBytes(version)),
      read: (select) =>
        this.#fetcher.withinBudget(context, batch.bytes, () =>
          keysOnly ? select().map(keyOf) : this.#server.values(select()),
        ),
    };
    return sendInParts(source, header, batch, job);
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
    const read = async (job: Job, share: ReadShare): Promise<void> => {
      // Each slice is sent when the next one is ready, because the last response is different.
      let last = NO_PAIRS;
      const onSlice = async (kvs: readonly Uint8Array[]): Promise<void> => {
        const before = last;
        last = kvs;
        if (before.length === 0) return;
        await send(RangeResponse.create({ kvs: before }));
        share.release(bytesOf(before));
      };
      let room = request.countOnly ? 0 : request.limit > 0 ? request.limit : Number.POSITIVE_INFINITY;
      let count = 0;
      const cursor = new KeyCursor(this.#mvcc, request, revision);
      while (!cursor.isDone && room > 0) {
        await job.nextSlice();
        const versions: KeyVersion[] = [];
        const most = Math.min(room, this.#selectedKeys);
        cursor.visit(this.#selectedKeys, (version) => versions.push(version) < most);
        const charge = versions.length * PAIR_CHARGE_BYTES;
        share.charge(charge);
        const result = { kind: "range", versions, byValue: false, count: 0, more: false, revision } as const;
        await this.#readOne({ request, result }, job, share, onSlice);
        share.release(charge);
        count += versions.length;
        room -= versions.length;
      }
      const sent = count;
      while (!cursor.isDone) {
        await job.nextSlice();
        count += cursor.count(this.#selectedKeys);
      }
      await send({ header, kvs: last, more: !request.countOnly && count > sent, count });
    };
    return this.#pinned(revision, context, read, false);
  }

  /** Reads the ranges of a transaction, none older than `oldest`. The headers of their responses contain only the revision (G-5). */
  read(selections: Iterable<RangeSelection>, oldest: number, context: CallContext): Promise<RangeResponse[]> {
    return this.#pinned(oldest, context, async (job, share) => {
      const responses: RangeResponse[] = [];
      for (const selection of selections) {
        if (job.isSpent) await job.nextSlice();
        const first = this.selectNow(selection, job);
        const range = { request: selection.request, result: await this.#select(selection, first, job, share) };
        const kvs: Uint8Array[] = [];
        const more = await this.#readOne(range, job, share, (slice) => {
          for (const kv of slice) kvs.push(kv);
        });
        const { revision, count } = range.result;
        responses.push({ header: ResponseHeader.create({ revision }), kvs, more, count });
      }
      share.dequeue();
      await claimBudget(
        context,
        responses.reduce((sum, { kvs }) => sum + bytesOf(kvs), 0),
      );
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
    read: (job: Job, share: ReadShare) => Promise<T>,
    isQueued = true,
  ): Promise<T> {
    const pin = this.#mvcc.pin(revision);
    const share = this.#budget.open(isQueued);
    try {
      return await read(new Job(this.#lane, context, this.#sliceWork), share);
    } finally {
      share.close();
      pin.release();
    }
  }

  /** Completes a selection, and counts its versions. */
  async #select(
    selection: RangeSelection,
    first: RangeResult | undefined,
    job: Job,
    share: ReadShare,
  ): Promise<RangeResult> {
    share.charge(selection.selected * PAIR_CHARGE_BYTES);
    let result = first;
    while (result === undefined) {
      await job.nextSlice();
      const before = selection.selected;
      if (selection.mayGrow) await share.reserve(this.#selectedKeys * PAIR_CHARGE_BYTES, () => job.signal);
      const reserved = selection.mayGrow ? this.#selectedKeys : 0;
      result = selection.advance(this.#selectedKeys);
      const unused = (before + reserved - selection.selected) * PAIR_CHARGE_BYTES;
      if (unused > 0) share.release(unused);
      else share.charge(-unused);
      job.charge(this.#sliceWork);
    }
    return result;
  }

  /** Resolves with `more` of the response. */
  async #readOne(
    range: SelectedRange,
    job: Job,
    share: ReadShare,
    onSlice: OnSlice,
    onKeys: OnKeys = (keys, at) => onSlice(keys.pairs(), at),
  ): Promise<boolean> {
    const { request, result } = range;
    let { versions, more } = result;
    if (result.byValue) {
      const sorter = new ValueSorter(request, job, share);
      await this.#eachSlice(versions, job, share, (rows, at) => sorter.add(versions.slice(at, at + rows.length), rows));
      ({ versions, more } = await sorter.finish());
    }
    await (request.keysOnly
      ? this.#eachSliceOfKeys(versions, revisionOf(range), job, share, onKeys)
      : this.#eachSlice(versions, job, share, onSlice));
    return more;
  }

  /** Passes the pairs as of `revision` without their values to `onKeys`. */
  async #eachSliceOfKeys(
    versions: readonly KeyVersion[],
    revision: number,
    job: Job,
    share: ReadShare,
    onKeys: OnKeys,
  ): Promise<void> {
    for (let at = 0; at < versions.length; ) {
      if (job.isSpent) await job.nextSlice();
      const keys = this.#sliceOfKeys(versions, at, revision, job);
      share.charge(keys.bytes);
      await onKeys(keys, at);
      at += keys.count;
    }
  }

  #sliceOfKeys(versions: readonly KeyVersion[], from: number, revision: number, job: Job): KeySlice {
    const keys = new KeySlice();
    for (let at = from; at < versions.length && !job.isSpent; at++) {
      const version = versions[at] as KeyVersion;
      const lease = this.#knownLease(version, revision);
      if (lease !== undefined) {
        job.passed(1, keys.add(version, lease));
        continue;
      }
      const row = this.#mvcc.value(version);
      keys.addEncoded(withoutValue(row));
      job.passed(1, row.length);
    }
    return keys;
  }

  /** For the newest version of a key, the index and the leases have everything but the value. Others return undefined. */
  #knownLease(version: KeyVersion, revision: number): bigint | undefined {
    const leases = this.#leases;
    if (!leases.knowsEveryKey) return undefined;
    const { currentRevision } = this.#mvcc;
    if (revision === currentRevision) return leases.size === 0 ? 0n : leases.ofKey(version.key);
    const { key, mod } = version;
    const newest = this.#mvcc.get(key, currentRevision);
    return newest?.mod.main === mod.main && newest.mod.sub === mod.sub ? leases.ofKey(key) : undefined;
  }

  #knownWithoutValue(found: KeyVersion, revision: number): Uint8Array | undefined {
    const lease = this.#knownLease(found, revision);
    if (lease === undefined) return undefined;
    const { key, mod, createRevision, version } = found;
    return encode(KeyValue, { key, createRevision, modRevision: mod.main, version, value: EMPTY, lease });
  }

  /** Passes the rows of the versions to `onSlice`, in order. Their bytes stay counted until `onSlice` releases them. */
  async #eachSlice(versions: readonly KeyVersion[], job: Job, share: ReadShare, onSlice: OnSlice): Promise<void> {
    const isFew = versions.length <= Math.min(FEW_KEYS, this.#sliceWork / ITEM_WORK);
    if (!isFew || versions.some((version) => this.#server.wouldWait(version))) {
      return this.#fetchSlices(versions, job, share, onSlice);
    }
    let rows: Uint8Array[] = [];
    let at = 0;
    for (const version of versions) {
      if (job.isSpent) {
        if (rows.length > 0) await onSlice(rows, at);
        at += rows.length;
        rows = [];
        await job.nextSlice();
      }
      const bytes = this.#mvcc.valueBytes(version);
      if (bytes > SMALL_RESPONSE_BYTES) await share.reserve(bytes, () => job.signal);
      else share.charge(bytes);
      const row = this.#mvcc.value(version);
      job.passed(1, row.length);
      rows.push(row);
    }
    if (rows.length > 0) await onSlice(rows, at);
  }

  /** Each fetched batch is one slice. The next batches are fetched while `onSlice` processes the current one. */
  async #fetchSlices(versions: readonly KeyVersion[], job: Job, share: ReadShare, onSlice: OnSlice): Promise<void> {
    if (job.isSpent) await job.nextSlice();
    const batches = this.#fetcher.start(versions, job, share);
    try {
      for (let at = 0; at < versions.length; ) {
        const rows = await batches.next();
        if (job.isSpent) await job.nextSlice();
        batches.refill();
        await onSlice(rows, at);
        job.passed(rows.length, bytesOf(rows));
        at += rows.length;
      }
    } finally {
      // The fetches must end before the share is closed.
      await batches.settled();
    }
  }
}

function revisionOf({ request, result }: SelectedRange): number {
  return request.revision > 0 ? request.revision : result.revision;
}
