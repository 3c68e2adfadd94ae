import { randomBytes } from "node:crypto";
import { decode } from "../../proto/codec.ts";
import { KeyValue } from "../../proto/generated/mvccpb.ts";
import { rpcs } from "../../proto/generated/services.ts";
import { abortable, pause, settledWithin } from "./abortable.ts";
import { isMissing } from "./conditions.ts";
import type { Connection } from "./connection.ts";
import type { Format } from "./format.ts";
import type { KeyPrefix } from "./key-prefix.ts";
import { type Key, keyBytes } from "./key-range.ts";
import { Keys } from "./keys.ts";
import { type Lease, LeaseLostError } from "./lease.ts";
import { get, put } from "./operations.ts";
import { CompactedError, RequestError } from "./request-error.ts";

/** A place in the line for a name. The first in line has the lock, or leads. */
export interface Place<Name extends Key = string> {
  readonly key: Name;
  /** The revision in which the place was taken. Those who come later have higher ones. */
  readonly revision: number;
}

const BY_CREATION = 2;
const DESCENDING = 2;
const RETRY_MS = 500;
/**
 * Whoever gives up waits so long for the end of its place. Otherwise a program that ends at once would leave it to those who
 * come later. During an outage, the place is deleted in the background, or ends with its lease.
 */
export const LEAVING_MS = 1_000;

/**
 * The programs that wait for a name. Each has a key, and the one that was created first has its turn. The keys are like those
 * of etcd's own clients and of its lock and election services, so all of them can wait in the same line.
 */
export class Line<Value> {
  readonly #connection: Connection;
  readonly #keys: Keys<Value>;
  readonly #prefix: KeyPrefix;
  readonly #name: string;

  constructor(connection: Connection, format: Format<Value>, name: string) {
    this.#connection = connection;
    this.#keys = new Keys(connection, format);
    this.#prefix = format.prefix;
    this.#name = name;
  }

  /** Takes the last place. If the signal is aborted, the place is given up. `isShared`: whether the lease has other uses. */
  async join(value: Value, lease: Lease, isShared: boolean, signal: AbortSignal): Promise<Place> {
    signal.throwIfAborted();
    // Only this call knows the key, so a repeated request finds its own place.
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
      const leaving = joining.catch(() => undefined).then(() => this.leave(key, lease));
      await settledWithin(LEAVING_MS, leaving);
      throw error;
    }
  }

  /** Resolves when all who came before have left, unless the place is lost meanwhile. */
  async wait({ key, revision }: Place, signal: AbortSignal): Promise<void> {
    for (;;) {
      const before = await this.#placeBefore(revision, signal);
      if (before === undefined) break;
      await this.untilGone(before, signal);
    }
    const own = await persist(() => this.#keys.get(key, { signal }), signal);
    if (own?.createRevision !== revision) throw deletedError(key);
  }

  async isFirst({ revision }: Place, signal: AbortSignal): Promise<boolean> {
    return (await this.#placeBefore(revision, signal)) === undefined;
  }

  /** Resolves when the key of a place was deleted. */
  async untilGone({ key, revision }: Place<Key>, signal: AbortSignal): Promise<void> {
    for (;;) {
      const request = { key: this.#prefix.key(key), keysOnly: true };
      const read = () => this.#connection.call(rpcs.KVRange, request, { signal, isRepeatable: true, isUrgent: true });
      const { kvs, header } = await persist(read, signal);
      if (kvs[0] === undefined || decode(KeyValue, kvs[0]).createRevision !== revision) return;
      try {
        await using watch = await this.#keys.watch(key, { after: header?.revision ?? 0, only: "delete", signal });
        for await (const _ of watch) return;
      } catch (error) {
        signal.throwIfAborted();
        if (!(error instanceof CompactedError) && !isPassing(error)) throw error;
      }
    }
  }

  /** Never rejects. If the cluster cannot be reached, the place ends with its lease. */
  async leave(key: string, lease: Lease): Promise<void> {
    await persist(() => this.#keys.delete(key, { repeat: true }), lease.signal).catch(() => undefined);
  }

  async #placeBefore(revision: number, signal: AbortSignal): Promise<Place<Key> | undefined> {
    const request = {
      ...this.#prefix.range({ prefix: `${this.#name}/` }),
      maxCreateRevision: revision - 1,
      sortTarget: BY_CREATION,
      sortOrder: DESCENDING,
      limit: 1,
      keysOnly: true,
    };
    const read = () => this.#connection.call(rpcs.KVRange, request, { signal, isRepeatable: true, isUrgent: true });
    const { kvs } = await persist(read, signal);
    if (kvs[0] === undefined) return undefined;
    const { key, createRevision } = decode(KeyValue, kvs[0]);
    return { key: keyBytes(this.#prefix.strip(key)), revision: createRevision };
  }
}

export function deletedError(key: string): LeaseLostError {
  return new LeaseLostError(`the key ${key} was deleted, by another client or with its lease`);
}

/** Repeats a request as long as the cluster cannot be reached. */
export async function persist<Result>(
  request: () => Promise<Result>,
  signal: AbortSignal | undefined,
): Promise<Result> {
  for (;;) {
    try {
      return await request();
    } catch (error) {
      signal?.throwIfAborted();
      if (!isPassing(error)) throw error;
    }
    await pause(RETRY_MS, signal);
  }
}

function isPassing(error: unknown): boolean {
  return error instanceof RequestError && (error.code === "Unavailable" || error.code === "DeadlineExceeded");
}
