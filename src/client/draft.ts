import { rpcs } from "../../proto/generated/services.ts";
import { type Condition, compare } from "./conditions.ts";
import type { CallOptions } from "./connection.ts";
import type { KeyContext } from "./key-context.ts";
import { type Key, keyBytes, wireKey } from "./key-range.ts";
import { checkNoOptions, checkOptions } from "./known-options.ts";
import { type Operation, put, remove } from "./operations.ts";
import { pairOf } from "./pair.ts";
import { RequestError } from "./request-error.ts";

/** The reads and writes of a function passed to `transact`. The writes are buffered until the function returns. */
export class Draft<Value> {
  readonly #context: KeyContext<Value>;
  readonly #options: CallOptions;
  /** Can delay the first read. */
  readonly #beforeReading: (key: string) => Promise<void>;
  /** All reads see the keys as they were at one revision, that of the first. */
  #revision = 0;
  #firstRead: Promise<Uint8Array | undefined> | undefined;
  #isOutdated = false;
  readonly #read = new Map<string, { readonly value: Value | undefined; readonly modRevision: number }>();
  readonly #written = new Map<string, { readonly value: Value } | undefined>();

  constructor(context: KeyContext<Value>, options: CallOptions, beforeReading: (key: string) => Promise<void>) {
    this.#beforeReading = beforeReading;
    this.#context = context;
    this.#options = options;
  }

  /** Returns the value that this function has written, or else that of the cluster. */
  get(key: Key): Promise<Value | undefined>;
  async get(key: Key, surplus?: unknown): Promise<Value | undefined> {
    checkNoOptions("draft.get()", surplus);
    const wire = wireKey(key);
    if (this.#written.has(wire)) return this.#written.get(wire)?.value;
    const known = this.#read.get(wire);
    if (known !== undefined) return known.value;
    const encoded = await this.#fetch(this.#context.prefix.key(key));
    const pair = encoded && pairOf(encoded, this.#context);
    this.#read.set(wire, { value: pair?.value, modRevision: pair?.modRevision ?? 0 });
    return pair?.value;
  }

  put(key: Key, value: Value): void;
  put(key: Key, value: Value, options?: unknown): void {
    checkOptions("draft.put()", options, {});
    this.#written.set(wireKey(key), { value });
  }

  delete(key: Key): void;
  delete(key: Key, surplus?: unknown): void {
    checkNoOptions("draft.delete()", surplus);
    this.#written.set(wireKey(key), undefined);
  }

  /** @internal Whether the revision was compacted before the function had read everything. */
  get isOutdated(): boolean {
    return this.#isOutdated;
  }

  /** @internal The conditions that hold if no key has changed since it was read. */
  get conditions(): readonly Condition<Value>[] {
    return Array.from(this.#read, ([wire, { modRevision }]) =>
      compare(keyBytes(wire), "modRevision", "=", modRevision),
    );
  }

  /** @internal */
  get operations(): readonly Operation<Value>[] {
    return Array.from(this.#written, ([wire, written]) =>
      written === undefined ? remove(keyBytes(wire)) : put(keyBytes(wire), written.value),
    );
  }

  /** @internal The keys that were both read and written, as the cluster stores them. */
  get updatedKeys(): readonly string[] {
    const updated = [...this.#written.keys()].filter((wire) => this.#read.has(wire));
    return updated.map((wire) => this.#context.prefix.key(keyBytes(wire)));
  }

  /** Concurrent reads wait for the first, which sets the revision. They fail if it fails. */
  #fetch(key: string): Promise<Uint8Array | undefined> {
    if (this.#revision !== 0) return this.#range(key);
    if (this.#firstRead !== undefined) return this.#firstRead.then(() => this.#range(key));
    this.#firstRead = this.#beforeReading(key)
      .then(() => this.#range(key))
      .finally(() => {
        this.#firstRead = undefined;
      });
    return this.#firstRead;
  }

  async #range(key: string): Promise<Uint8Array | undefined> {
    const { header, kvs } = await this.#context.connection
      .call(rpcs.KVRange, { key, revision: this.#revision }, { ...this.#options, isRepeatable: true })
      .catch((error: unknown) => {
        this.#isOutdated ||= error instanceof RequestError && error.reason === "compacted";
        throw error;
      });
    if (this.#revision === 0) this.#revision = header?.revision ?? 0;
    return kvs[0];
  }
}
