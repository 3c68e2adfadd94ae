import { decode } from "../../proto/codec.ts";
import type { PutRequest, PutResponse } from "../../proto/generated/etcdserverpb.ts";
import { KeyValue } from "../../proto/generated/mvccpb.ts";
import { rpcs } from "../../proto/generated/services.ts";
import type { CallKind } from "./connection.ts";
import type { Draft } from "./draft.ts";
import { type Expiry, expiryOf, writeExpiring } from "./expiry.ts";
import type { KeyContext } from "./key-context.ts";
import { type Key, type KeyRange, keyText } from "./key-range.ts";
import { checkOptions } from "./known-options.ts";
import {
  DELETE_OPTIONS,
  type DeleteOptions,
  type DeleteResult,
  deleteRequest,
  deleteResult,
  PUT_OPTIONS,
  type PutOptions,
  type PutResult,
  putRequest,
  putResult,
} from "./operations.ts";
import { PAGE_OPTIONS, type PageOptions, Pages, READ_OPTIONS, type ReadOptions } from "./pages.ts";
import { type Pair, pairOf } from "./pair.ts";
import { countWrite } from "./pending-writes.ts";
import { HOLD_OPTIONS, type HoldOptions } from "./recipes/hold-options.ts";
import { LIVE_COPY_OPTIONS, LiveCopy, type LiveCopyOptions } from "./recipes/live-copy.ts";
import { type Registration, register } from "./recipes/registration.ts";
import { transact } from "./transact.ts";
import { Transaction, WRITE_OPTIONS, type WriteOptions } from "./transaction.ts";
import { guardedCodec, type ValueCodec } from "./value-codec.ts";
import { WATCH_OPTIONS, Watch, type WatchOptions } from "./watch.ts";

const PUT_CALL_OPTIONS = { ...PUT_OPTIONS, ...WRITE_OPTIONS };
const DELETE_CALL_OPTIONS = { ...DELETE_OPTIONS, ...WRITE_OPTIONS };

/** The keys of a cluster, with values of one type. */
export class Keys<Value> {
  readonly #context: KeyContext<Value>;
  readonly #putResult = (response: PutResponse): PutResult<Value> => putResult(response, this.#context);

  constructor(context: KeyContext<Value>) {
    this.#context = context;
  }

  /** The same keys with values of another type. */
  as<Other>(codec: ValueCodec<Other>): Keys<Other> {
    return new Keys({ ...this.#context, codec: guardedCodec(codec) });
  }

  /** The keys that begin with this prefix. Requests add the prefix to every key, and results come without it. */
  namespace(prefix: Key): Keys<Value> {
    return new Keys({ ...this.#context, prefix: this.#context.prefix.nested(prefix) });
  }

  /** Returns undefined if the key does not exist. */
  async get(key: Key, options: ReadOptions = {}): Promise<Pair<Value> | undefined> {
    checkOptions("get()", options, READ_OPTIONS);
    const { revision = 0, mayBeStale = false } = options;
    const { kvs } = await this.#context.connection.call(
      rpcs.KVRange,
      { key: this.#context.prefix.key(key), revision, serializable: mayBeStale },
      { ...options, isRepeatable: true, needsNoLeader: mayBeStale },
    );
    return kvs[0] && pairOf(kvs[0], this.#context);
  }

  /** Returns the pairs one after the other, in the order of their keys, as they were at one revision. */
  list(range: KeyRange, options: PageOptions = {}): AsyncIterable<Pair<Value>> {
    checkOptions("list()", options, PAGE_OPTIONS);
    return this.#pages(range, options).items((encoded) => pairOf(encoded, this.#context));
  }

  /** Like `list`, without the values. */
  names(range: KeyRange, options: PageOptions = {}): AsyncIterable<string> {
    checkOptions("names()", options, PAGE_OPTIONS);
    return this.#pages(range, options, true).items((encoded) =>
      keyText(this.#context.prefix.strip(decode(KeyValue, encoded).key)),
    );
  }

  /** Returns all pairs, and their revision. A watch after this revision returns every later change. */
  async getAll(range: KeyRange, options: PageOptions = {}): Promise<{ revision: number; pairs: Pair<Value>[] }> {
    checkOptions("getAll()", options, PAGE_OPTIONS);
    const pages = this.#pages(range, options);
    const pairs: Pair<Value>[] = [];
    for await (const pair of pages.items((encoded) => pairOf(encoded, this.#context))) pairs.push(pair);
    return { revision: pages.revision, pairs };
  }

  async count(range: KeyRange, options: ReadOptions = {}): Promise<number> {
    checkOptions("count()", options, READ_OPTIONS);
    const { revision = 0, mayBeStale = false } = options;
    const { count } = await this.#context.connection.call(
      rpcs.KVRange,
      { ...this.#context.prefix.range(range), revision, serializable: mayBeStale, countOnly: true },
      { ...options, isRepeatable: true, needsNoLeader: mayBeStale },
    );
    return count;
  }

  put(key: Key, value: Value, options: PutOptions & WriteOptions = {}): Promise<PutResult<Value>> {
    // Not an async function, whose frame would double the memory of each put that waits in the queue.
    try {
      checkOptions("put()", options, PUT_CALL_OPTIONS);
      const request = putRequest({ key, value, options }, this.#context);
      const kind = { signal: options.signal, timeoutMs: options.timeoutMs, isRepeatable: options.repeat === true };
      const { connection } = this.#context;
      const expiry = expiryOf(options);
      const write =
        expiry === undefined ? connection.call(rpcs.KVPut, request, kind) : this.#putExpiring(request, expiry, kind);
      return countWrite(connection, write).then(this.#putResult);
    } catch (error) {
      return Promise.reject(error);
    }
  }

  /** Deletes a key, or all keys of a range. */
  async delete(range: Key | KeyRange, options: DeleteOptions & WriteOptions = {}): Promise<DeleteResult<Value>> {
    checkOptions("delete()", options, DELETE_CALL_OPTIONS);
    const request = deleteRequest({ range, options }, this.#context);
    const kind = { signal: options.signal, timeoutMs: options.timeoutMs, isRepeatable: options.repeat === true };
    const { connection } = this.#context;
    return deleteResult(
      await countWrite(connection, connection.call(rpcs.KVDeleteRange, request, kind)),
      this.#context,
    );
  }

  /** Begins a transaction: `db.transaction().if(isMissing("a")).do(put("a", "1")).commit()`. */
  transaction(): Transaction<Value> {
    return new Transaction(this.#context, { conditions: [], onSuccess: [], onFailure: [] });
  }

  /**
   * Calls the function, and then makes all its writes together. The function runs again if another client has changed a
   * key that the function read. So the function should do nothing but read and write keys. Returns what the function
   * returns. With `repeat`, the function can also run again after its writes were applied. The signal ends the call even
   * while the function is pending.
   */
  async transact<Result>(run: (draft: Draft<Value>) => Promise<Result>, options: WriteOptions = {}): Promise<Result> {
    checkOptions("transact()", options, WRITE_OPTIONS);
    return await transact(this.#context, run, options);
  }

  /** Watches a key or a range. Resolves when no later change can be missed. */
  async watch(range: Key | KeyRange, options: WatchOptions = {}): Promise<Watch<Value>> {
    checkOptions("watch()", options, WATCH_OPTIONS);
    return await Watch.open(this.#context, range, options);
  }

  /** Keeps a copy of a key or a range in memory, through outages, compactions and restores. Resolves when the copy is loaded. */
  async liveCopy(range: Key | KeyRange, options: LiveCopyOptions<Value> = {}): Promise<LiveCopy<Value>> {
    checkOptions("liveCopy()", options, LIVE_COPY_OPTIONS);
    return await LiveCopy.open(this.#context, range, options);
  }

  /** Keeps a key in the cluster while this program lives, and writes it again if it disappears. Resolves when it is written. */
  async register(key: Key, value: Value, options: HoldOptions = {}): Promise<Registration<Value>> {
    checkOptions("register()", options, HOLD_OPTIONS);
    return await register(this.#context, key, value, options);
  }

  #putExpiring(request: Partial<PutRequest>, expiry: Expiry, kind: CallKind): Promise<PutResponse> {
    const { connection } = this.#context;
    const send = (given: CallKind) => connection.call(rpcs.KVPut, { ...request, lease: expiry.lease }, given);
    return writeExpiring(connection, { expiries: [expiry], send, usedBy: () => [expiry] }, kind);
  }

  #pages(range: KeyRange, options: PageOptions, keysOnly = false): Pages {
    return new Pages(this.#context.connection, this.#context.prefix.range(range), { ...options, keysOnly });
  }
}
