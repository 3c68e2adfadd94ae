import { assert } from "../../raft/assert.ts";
import type { Backend, BackendSize, BackendSnapshot, Bucket, OnSlice, RowSource } from "../backend.ts";
import { isError } from "../is-error.ts";
import { lowerBound } from "../mvcc/lower-bound.ts";
import { slices } from "../row-slices.ts";
import { BUCKETS } from "../schema.ts";
import { type Layer, LayeredView, Overlay, type Rows } from "./overlay.ts";

/**
 * A state store without a disk, for tests. After `crash`, flushed data still exists and staged data does not.
 */
export interface MemoryBackendOptions {
  /** A flush awaits this before its batch becomes durable. If it rejects, nothing becomes durable. */
  readonly beforeDurable?: () => Promise<void>;
  /**
   * A flush awaits this after its batch became durable. If the process crashes meanwhile, the batch is durable although
   * the flush never resolved.
   */
  readonly afterDurable?: () => Promise<void>;
}

export interface MemoryBackend extends Backend {
  /**
   * Simulates the end of the process. Returns a new backend with the durable data. This one must not be used any more.
   */
  crash(options?: MemoryBackendOptions): MemoryBackend;
}

export function createMemoryBackend(options: MemoryBackendOptions = {}): MemoryBackend {
  return new MemoryStore(options, new Map());
}

/** The durable rows of each bucket. */
type Durable = Map<Bucket, DurableBucket>;

interface DurableBucket {
  readonly rows: Map<string, Uint8Array>;
  /** The size of all keys and values. */
  readonly bytes: number;
  /** Sorted when they are first needed. */
  keys: readonly string[] | undefined;
  /** Whether a snapshot reads this object. A flush then creates a new one instead of changing it. */
  shared: boolean;
}

const RANGE_BYTES = 1024 * 1024;
/** Few, so that a simulated crash can happen between any two rows that a `load` copies. */
const LOADED_ROWS = 20;

class MemoryStore implements MemoryBackend {
  readonly #options: MemoryBackendOptions;
  readonly #overlay = new Overlay();
  readonly #durable: Durable;
  #state: "open" | "crashed" | "closed" = "open";
  #failure: Error | undefined;
  #deletedRows = 0;
  #snapshots = 0;

  constructor(options: MemoryBackendOptions, durable: Durable) {
    this.#options = options;
    this.#durable = durable;
  }

  get(bucket: Bucket, key: string): Uint8Array | undefined {
    this.#checkOpen();
    const staged = this.#overlay.get(bucket, key);
    if (staged !== undefined) return staged ?? undefined;
    return this.#durable.get(bucket)?.rows.get(key);
  }

  async getMany(bucket: Bucket, keys: readonly string[]): Promise<readonly (Uint8Array | undefined)[]> {
    return keys.map((key) => this.get(bucket, key));
  }

  put(bucket: Bucket, key: string, value: Uint8Array): void {
    this.#checkOpen();
    this.#overlay.set(bucket, key, value);
  }

  putAppliedIndex(index: number): void {
    this.#checkOpen();
    this.#overlay.setAppliedIndex(index);
  }

  delete(bucket: Bucket, key: string): void {
    this.#checkOpen();
    this.#overlay.set(bucket, key, null);
    this.#deletedRows++;
  }

  get stagedBytes(): number {
    return this.#overlay.bytes;
  }

  async flush(): Promise<void> {
    this.#checkOpen();
    if (this.#failure !== undefined) throw this.#failure;
    assert(!this.#overlay.isFlushing, "a flush was started while another one runs");
    const layers = this.#overlay.beginFlush();
    if (layers.length === 0) return;
    try {
      await this.#options.beforeDurable?.();
      // After a simulated crash, this flush must neither resolve nor change the data of the new backend.
      if (this.#state === "crashed") return await new Promise<never>(() => undefined);
      apply(layers, this.#durable);
      await this.#options.afterDurable?.();
    } catch (error) {
      this.#failure = isError(error) ? error : new Error(String(error));
      throw this.#failure;
    }
    this.#overlay.flushed();
  }

  async load(source: RowSource, onSlice: OnSlice): Promise<void> {
    for (const bucket of BUCKETS) {
      for await (const rows of slices(source, bucket, undefined, LOADED_ROWS)) {
        onSlice(rows, bucket);
        for (const [key, value] of rows) this.put(bucket, key, value);
        await this.flush();
      }
    }
  }

  snapshot(): BackendSnapshot {
    this.#checkOpen();
    for (const bucket of this.#durable.values()) bucket.shared = true;
    this.#snapshots++;
    return new MemorySnapshot(new Map(this.#durable), this.#overlay.freeze(), () => this.#snapshots--);
  }

  get hasSnapshots(): boolean {
    return this.#snapshots > 0;
  }

  size(): BackendSize {
    let total = 0;
    for (const { bytes } of this.#durable.values()) total += bytes;
    return { total, inUse: total };
  }

  get inUseBytes(): number {
    return this.size().inUse;
  }

  async measure(): Promise<BackendSize> {
    return this.size();
  }

  get deletedRows(): number {
    return this.#deletedRows;
  }

  /** Deleted rows take no space, so there is nothing to reclaim. */
  async compact(): Promise<void> {
    this.#checkOpen();
    this.#deletedRows = 0;
  }

  async verify(signal?: AbortSignal): Promise<void> {
    signal?.throwIfAborted();
    this.#checkOpen();
  }

  async close(): Promise<void> {
    this.#state = "closed";
  }

  crash(options: MemoryBackendOptions = this.#options): MemoryBackend {
    this.#state = "crashed";
    return new MemoryStore(options, this.#durable);
  }

  #checkOpen(): void {
    assert(this.#state === "open", `the memory backend is ${this.#state}`);
  }
}

function apply(layers: readonly Layer[], durable: Durable): void {
  for (const bucket of BUCKETS) {
    if (layers.every((layer) => layer.rows[bucket].size === 0)) continue;
    const before = durable.get(bucket);
    const rows = before === undefined || before.shared ? new Map(before?.rows) : before.rows;
    let bytes = before?.bytes ?? 0;
    for (const layer of layers) {
      for (const [key, value] of layer.rows[bucket].entries()) {
        const replaced = rows.get(key);
        if (replaced !== undefined) bytes -= key.length + replaced.length;
        if (value === null) {
          rows.delete(key);
          continue;
        }
        rows.set(key, value);
        bytes += key.length + value.length;
      }
    }
    durable.set(bucket, { rows, bytes, keys: undefined, shared: false });
  }
}

class MemorySnapshot implements BackendSnapshot {
  readonly #durable: Durable;
  readonly #view: LayeredView;
  readonly #onClosed: () => void;
  #closed = false;

  /** `durable` must not change any more. */
  constructor(durable: Durable, layers: readonly Layer[], onClosed: () => void) {
    this.#onClosed = onClosed;
    this.#durable = durable;
    this.#view = new LayeredView(layers, async (bucket, from, to, limit) => this.#rows(bucket, from, to, limit));
  }

  async range(bucket: Bucket, from: string, to: string | undefined, limit: number): Promise<Rows> {
    assert(!this.#closed, "a closed snapshot was read");
    return this.#view.range(bucket, from, to, limit);
  }

  #rows(bucket: Bucket, from: string, to: string | undefined, limit: number): Rows {
    const durable = this.#durable.get(bucket);
    if (durable === undefined) return [];
    durable.keys ??= [...durable.rows.keys()].sort((a, b) => (a < b ? -1 : 1));
    const rows: (readonly [string, Uint8Array])[] = [];
    let bytes = 0;
    for (let at = lowerBound(durable.keys, from); at < durable.keys.length && rows.length < limit; at++) {
      const key = durable.keys[at] as string;
      if (bytes > RANGE_BYTES || (to !== undefined && key >= to)) break;
      const value = durable.rows.get(key) as Uint8Array;
      bytes += key.length + value.length;
      rows.push([key, value]);
    }
    return rows;
  }

  async close(): Promise<void> {
    if (this.#closed) return;
    this.#closed = true;
    this.#onClosed();
  }
}
