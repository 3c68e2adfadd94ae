import { assert } from "../../raft/assert.ts";
import type { Backend, BackendSize, BackendSnapshot, Bucket, OnSlice, RowSource } from "../../storage/backend.ts";
import { lowerBound } from "../../storage/mvcc/lower-bound.ts";
import { slices } from "../../storage/row-slices.ts";
import { BUCKETS, CONSISTENT_INDEX, encodeUint64, revisionKey } from "../../storage/schema.ts";
import { scratchStore } from "../../storage/store/memory-store.ts";

export interface MemoryBackendOptions {
  /** A flush awaits this before its batch becomes durable. If it rejects, nothing becomes durable. */
  readonly beforeDurable?: () => Promise<void>;
}

type Buckets = Record<Bucket, Map<string, Uint8Array>>;
type Change = readonly [bucket: Bucket, key: string, value: Uint8Array | undefined];

/** The simplest state store: maps. It is the model for the real one, and takes any keys in any order. */
export function createMemoryBackend(options: MemoryBackendOptions = {}): MemoryBackend {
  return new MemoryBackend(options, copyOf(undefined));
}

function copyOf(buckets: Buckets | undefined): Buckets {
  return Object.fromEntries(BUCKETS.map((bucket) => [bucket, new Map(buckets?.[bucket])])) as Buckets;
}

function apply(buckets: Buckets, [bucket, key, value]: Change): void {
  if (value === undefined) buckets[bucket].delete(key);
  else buckets[bucket].set(key, value);
}

function sizeOf(key: string, value: Uint8Array | undefined): number {
  return value === undefined ? 0 : key.length + value.length;
}

export class MemoryBackend implements Backend {
  readonly integrity = scratchStore().integrity;
  readonly #options: MemoryBackendOptions;
  readonly #durable: Buckets;
  readonly #rows: Buckets;
  #staged: Change[] = [];
  #state: "open" | "crashed" | "closed" = "open";
  #flush: Promise<void> | undefined;
  #snapshots = 0;
  unfinishedRevision: number | undefined;
  stagedBytes = 0;
  inUseBytes = 0;
  /** Deleted rows take no space. */
  readonly droppedBytes = 0;

  constructor(options: MemoryBackendOptions, durable: Buckets) {
    this.#options = options;
    this.#durable = durable;
    this.#rows = copyOf(durable);
    for (const bucket of BUCKETS) for (const [key, value] of durable[bucket]) this.inUseBytes += sizeOf(key, value);
  }

  get(bucket: Bucket, key: string): Uint8Array | undefined {
    this.#checkOpen();
    return this.#rows[bucket].get(key);
  }

  async getMany(bucket: Bucket, keys: readonly string[]): Promise<readonly (Uint8Array | undefined)[]> {
    return keys.map((key) => this.get(bucket, key));
  }

  put(bucket: Bucket, key: string, value: Uint8Array): void {
    this.#stage([bucket, key, value]);
  }

  putAppliedIndex(index: number): void {
    this.put("meta", CONSISTENT_INDEX, encodeUint64(index));
  }

  delete(bucket: Bucket, key: string): void {
    this.#stage([bucket, key, undefined]);
  }

  #stage(change: Change): void {
    this.#checkOpen();
    apply(this.#rows, change);
    this.#staged.push(change);
    this.stagedBytes += 1 + change[1].length + (change[2]?.length ?? 0);
  }

  /** After a failure, all later flushes fail too. */
  async flush(): Promise<void> {
    this.#checkOpen();
    assert(this.#flush === undefined, "a flush was started while another one runs, or after one has failed");
    if (this.stagedBytes === 0) return;
    const finished = this.#staged.filter(([bucket, key]) => !this.#isUnfinished(bucket, key));
    this.#staged = this.#staged.filter(([bucket, key]) => this.#isUnfinished(bucket, key));
    this.#flush = this.#write(finished, this.stagedBytes);
    await this.#flush;
    this.#flush = undefined;
  }

  #isUnfinished(bucket: Bucket, key: string): boolean {
    return bucket === "key" && this.unfinishedRevision !== undefined && key >= revisionKey(this.unfinishedRevision, 0);
  }

  async #write(changes: readonly Change[], bytes: number): Promise<void> {
    await this.#options.beforeDurable?.();
    // After a simulated crash, this flush must neither resolve nor change the data of the new backend.
    if (this.#state === "crashed") await new Promise<never>(() => undefined);
    for (const change of changes) {
      const [bucket, key, value] = change;
      this.inUseBytes += sizeOf(key, value) - sizeOf(key, this.#durable[bucket].get(key));
      apply(this.#durable, change);
    }
    this.stagedBytes -= bytes;
  }

  async load(source: RowSource, onSlice: OnSlice): Promise<void> {
    for (const bucket of BUCKETS) {
      for await (const rows of slices(source, bucket, undefined, 20)) {
        onSlice(rows, bucket);
        for (const [key, value] of rows) this.put(bucket, key, value);
        await this.flush();
      }
    }
  }

  async loadFiles(): Promise<void> {
    throw new Error("the model has no files");
  }

  snapshot(): BackendSnapshot {
    this.#checkOpen();
    let rows: Buckets | undefined = copyOf(this.#rows);
    for (const key of rows.key.keys()) if (this.#isUnfinished("key", key)) rows.key.delete(key);
    const sorted: Partial<Record<Bucket, string[]>> = {};
    this.#snapshots++;
    return {
      range: async (bucket, from, to, limit) => {
        assert(rows !== undefined, "a closed snapshot was read");
        const values = rows[bucket];
        sorted[bucket] ??= [...values.keys()].sort();
        const keys = sorted[bucket];
        const first = lowerBound(keys, from);
        const end = Math.min(first + limit, to === undefined ? keys.length : lowerBound(keys, to));
        return keys.slice(first, end).map((key) => [key, values.get(key) as Uint8Array]);
      },
      close: async () => {
        if (rows !== undefined) this.#snapshots--;
        rows = undefined;
      },
    };
  }

  get hasSnapshots(): boolean {
    return this.#snapshots > 0;
  }

  size(): BackendSize {
    return { total: this.inUseBytes, inUse: this.inUseBytes };
  }

  async defragment(): Promise<void> {
    this.#checkOpen();
  }

  async close(): Promise<void> {
    this.#state = "closed";
  }

  /** Simulates the end of the process. Returns a new backend with the durable data. */
  crash(): MemoryBackend {
    this.#state = "crashed";
    return new MemoryBackend(this.#options, this.#durable);
  }

  #checkOpen(): void {
    assert(this.#state === "open", `the memory backend is ${this.#state}`);
  }
}
