import { randomBytes } from "node:crypto";
import { decode } from "../../proto/codec.ts";
import type { RangeRequest, RangeResponse } from "../../proto/generated/etcdserverpb.ts";
import { KeyValue } from "../../proto/generated/mvccpb.ts";
import { rpcs } from "../../proto/generated/services.ts";
import { abortable, pause, settledWithin } from "../platform/abortable.ts";
import { type Condition, compare, isMissing } from "./conditions.ts";
import { Denials, isDenial, outlastDenials } from "./denials.ts";
import type { KeyContext } from "./key-context.ts";
import { type Key, keyBytes, keyText } from "./key-range.ts";
import { Keys } from "./keys.ts";
import { type Lease, LeaseLostError } from "./lease.ts";
import { get, put } from "./operations.ts";
import { BlockedQueueError, warnUnlessCandidate } from "./queue-warnings.ts";
import { CompactedError, RequestError, throwBusyAsUnavailable } from "./request-error.ts";

/** A program's place in the queue for a name. The first program holds the lock, or leads. */
export interface Place<Name extends Key = string> {
  readonly key: Name;
  /** The revision in which the key was created. It orders the queue. */
  readonly revision: number;
}

const BY_CREATION = 2;
const ASCENDING = 1;
const DESCENDING = 2;
/** A key without a lease never leaves, so it ends up among the first keys of its queue. */
const CHECKED_KEYS = 100;
const RETRY_MS = 500;
/**
 * How long a caller that cancels waits for the deletion of its key. Without the wait, a program that exits at once would
 * leave a key that blocks the queue. After this time, the key is deleted in the background, or expires with its lease.
 */
export const LEAVE_TIMEOUT_MS = 1_000;

/**
 * The programs that wait for a lock or an election. Each has a key, and the key that was created first wins. The keys have
 * the layout of etcd's own clients and of its lock and election services, so all of them can share one queue.
 */
export class WaitQueue<Value> {
  readonly #keys: Keys<Value>;
  readonly #context: KeyContext<Value>;
  readonly #name: string;

  constructor(context: KeyContext<Value>, name: string) {
    this.#keys = new Keys(context);
    this.#context = context;
    this.#name = name;
  }

  /** Creates a key at the end of the queue, and deletes it if the signal is aborted. `isShared`: whether the lease has other uses. */
  async join(value: Value, lease: Lease, isShared: boolean, signal: AbortSignal): Promise<Place> {
    signal.throwIfAborted();
    // Only this call knows the key, so a repeated request finds its own key.
    const key = `${this.#name}/${lease.id.toString(16)}${isShared ? `-${randomBytes(4).toString("hex")}` : ""}`;
    const joining = this.#keys
      .transaction()
      .if(isMissing(key))
      .do(put(key, value, { lease: lease.id }))
      .else(get(key))
      .commit({ repeat: true });
    try {
      const { succeeded, revision, results } = await abortable(joining, signal);
      return { key, revision: succeeded ? revision : (results[0]?.createRevision ?? 0) };
    } catch (error) {
      const remove = () => retryWhileUnavailable(() => this.#keys.delete(key, { repeat: true }), lease.signal);
      // If the deletion fails, the key was never written, or expires with its lease.
      const leaving = joining.then(remove, remove).catch(() => undefined);
      await settledWithin(LEAVE_TIMEOUT_MS, leaving);
      throw error;
    }
  }

  /** Resolves when all earlier keys are deleted. Rejects if one has no lease, or if the key of this place was deleted meanwhile. */
  async wait({ key, revision }: Place, signal: AbortSignal): Promise<void> {
    for (;;) {
      const before = await this.#predecessor(revision, signal);
      if (before === undefined) break;
      await this.untilDeleted(before, signal);
    }
    const own = await this.#retry(() => this.#keys.get(key, { signal }), signal);
    if (own?.createRevision !== revision) throw deletedError(key);
  }

  /** Only a read after the time limit gives the result false, so an outage never looks like an earlier key. */
  async isFirstWithin(ms: number, place: Place, signal: AbortSignal): Promise<boolean> {
    if (ms > 0) {
      const late = AbortSignal.timeout(ms);
      await this.wait(place, AbortSignal.any([signal, late])).catch((error: unknown) => {
        if (!late.aborted) throw error;
      });
    }
    return (await this.#predecessor(place.revision, signal)) === undefined;
  }

  /** The conditions that a place is the first. Its key alone does not prove that, because a restore can bring back earlier keys. */
  guardOf({ key, revision }: Place): readonly Condition<never>[] {
    return [
      compare(key, "createRevision", "=", revision),
      compare({ prefix: `${this.#name}/` }, "createRevision", ">", revision - 1),
    ].map((condition) => ({ ...condition, stored: this.#context.prefix.range(condition.range) }));
  }

  /** Resolves when the key of a place was deleted. */
  async untilDeleted({ key, revision }: Place<Key>, signal: AbortSignal): Promise<void> {
    for (;;) {
      const { kvs, header } = await this.#read({ key: this.#context.prefix.key(key) }, signal);
      if (kvs[0] === undefined || decode(KeyValue, kvs[0]).createRevision !== revision) return;
      try {
        const after = { revision: header?.revision ?? 0, changes: 0 };
        await using watch = await this.#retry(() => this.#keys.watch(key, { after, only: "delete", signal }), signal);
        for await (const _ of watch) return;
      } catch (error) {
        signal.throwIfAborted();
        if (!(error instanceof CompactedError) && !isTransient(error)) throw error;
      }
    }
  }

  /** Never rejects. After a denial, it goes on in the background. If that fails too, the key expires with its lease. */
  async leave(key: string, { signal }: Lease): Promise<void> {
    const remove = () => this.#keys.delete(key, { repeat: true });
    await retryWhileUnavailable(remove, signal).catch((error: unknown) => {
      if (isDenial(error)) this.#retry(remove, signal).catch(() => undefined);
    });
  }

  async #predecessor(revision: number, signal: AbortSignal): Promise<Place<Key> | undefined> {
    const request = {
      ...this.#context.prefix.range({ prefix: `${this.#name}/` }),
      maxCreateRevision: revision - 1,
      sortTarget: BY_CREATION,
      // etcd 3.7 would leave out the lease too.
      keysOnly: false,
    };
    const { kvs, more } = await this.#read({ ...request, sortOrder: DESCENDING, limit: 1 }, signal);
    if (kvs[0] === undefined) return undefined;
    this.#requireLeases(kvs);
    // The predecessor may be a client of etcd, which waits behind such a key without end.
    if (more) {
      const first = await this.#read({ ...request, sortOrder: ASCENDING, limit: CHECKED_KEYS }, signal);
      this.#requireLeases(first.kvs);
    }
    const { key, createRevision, lease } = decode(KeyValue, kvs[0]);
    const wire = this.#context.prefix.strip(key);
    warnUnlessCandidate(this.#name, keyText(wire), lease);
    return { key: keyBytes(wire), revision: createRevision };
  }

  #requireLeases(rows: RangeResponse["kvs"]): void {
    for (const row of rows) {
      const { key, lease } = decode(KeyValue, row);
      if (lease === 0n) throw new BlockedQueueError(keyText(this.#context.prefix.strip(key)));
    }
  }

  #read(request: Partial<RangeRequest>, signal: AbortSignal): Promise<RangeResponse> {
    const options = { signal, isRepeatable: true, isUrgent: true };
    const read = () => this.#context.connection.call(rpcs.KVRange, { keysOnly: true, ...request }, options);
    return this.#retry(() => read().catch(throwBusyAsUnavailable), signal);
  }

  /** For the steps after `join`, which has shown that the user may use the queue. */
  #retry<Result>(step: () => Promise<Result>, signal: AbortSignal): Promise<Result> {
    const attempt = () => retryWhileUnavailable(step, signal);
    const { connection, denialPatienceMs } = this.#context;
    return outlastDenials(connection, "a lock or an election", attempt, signal, new Denials(denialPatienceMs));
  }
}

export function deletedError(key: string): LeaseLostError {
  return new LeaseLostError(`the key ${key} was deleted, by another client or with its lease`);
}

/** Retries a request as long as the cluster cannot be reached. */
export async function retryWhileUnavailable<Result>(
  request: () => Promise<Result>,
  signal: AbortSignal | undefined,
): Promise<Result> {
  for (;;) {
    try {
      return await request();
    } catch (error) {
      signal?.throwIfAborted();
      if (!isTransient(error)) throw error;
    }
    await pause(RETRY_MS, signal);
  }
}

function isTransient(error: unknown): boolean {
  return error instanceof RequestError && (error.code === "Unavailable" || error.code === "DeadlineExceeded");
}
