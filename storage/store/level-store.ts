import { assert } from "../../raft/assert.ts";
import type { Backend, BackendSize, BackendSnapshot, Bucket, LoadOptions, OnSlice, RowSource } from "../backend.ts";
import { revisionKey } from "../schema.ts";
import { ChangedRows } from "./changed-rows.ts";
import { BackendError, codeOf, damagedError, misread, openError, operationError, rootCause } from "./level-errors.ts";
import { bucketKeyAt, LevelLayout, NEWEST_FORMAT } from "./level-layout.ts";
import { loadTables } from "./level-load.ts";
import { damageInUse } from "./level-manifest.ts";
import { NO_ROW, unsealed } from "./level-rows.ts";
import { LevelSize } from "./level-size.ts";
import { LevelSnapshot } from "./level-snapshot.ts";
import { type Level, LevelWriter } from "./level-writer.ts";
import { ListedRows } from "./listed-rows.ts";
import { Overlay } from "./overlay.ts";
import { RowCache } from "./row-cache.ts";
import { SnapshotGate } from "./snapshot-gate.ts";

/** Clients read some pairs again and again, and a read of LevelDB takes 2 to 5 us. */
const CACHE_BYTES = 16 << 20;
/** A compaction processes the store in steps of about this size, so that `close` waits for a single step at most. */
const COMPACTION_STEP_BYTES = 64 * 1024 * 1024;

/** See LevelBackendOptions. */
export interface LevelStoreOptions {
  readonly onFailure?: (error: BackendError) => void;
  readonly onCompacted?: (part: number) => void;
}

/** The state store in LevelDB. LevelLayout maps the rows to LevelDB's keys. */
export class LevelStore implements Backend {
  readonly #db: Level;
  readonly #path: string;
  readonly #layout = new LevelLayout(NEWEST_FORMAT);
  readonly #gate = new SnapshotGate();
  readonly #writer: LevelWriter;
  readonly #size: LevelSize;
  readonly #overlay = new Overlay();
  readonly #changed = new ChangedRows();
  /** No key of the bucket `key` is above it, staged or durable. */
  #lastKey = "";
  /** Pairs by revision. */
  readonly #cache = new RowCache(CACHE_BYTES);
  readonly #listed = new ListedRows();
  #flush: Promise<void> | undefined;
  /** Deletes since the store was opened: all, the durable ones, and those that a compaction has seen. */
  readonly #deletes = { staged: 0, flushed: 0, compacted: 0 };
  #compaction: Promise<void> | undefined;
  /** The compaction for calls that are made while another one runs. */
  #nextCompaction: Promise<void> | undefined;
  /** The error of a flush or of a measurement. No later flush is attempted. */
  #failure: BackendError | undefined;
  readonly #options: LevelStoreOptions;
  #isFailureReported = false;
  #verifying: Promise<void> | undefined;
  #isClosed = false;

  constructor(db: Level, path: string, options: LevelStoreOptions) {
    this.#db = db;
    this.#path = path;
    this.#writer = new LevelWriter(db, this.#layout, this.#gate);
    this.#size = new LevelSize(db, path, this.#layout.end);
    this.#options = options;
  }

  /** Must be called before all other methods. */
  async start(): Promise<void> {
    if (!(await this.#writer.start())) {
      // No crash can leave a store of this format without a mark.
      throw damagedError(this.#path, new Error("its last row does not say which entry it is at"));
    }
    this.#lastKey = this.#writer.lastKey;
    await this.measure();
  }

  get(bucket: Bucket, key: string): Uint8Array | undefined {
    const staged = this.#overlay.get(bucket, key);
    if (staged !== undefined) return staged ?? undefined;
    if (bucket === "meta") return this.#writer.meta.get(key);
    const cached = bucket === "key" ? this.#cache.get(key) : undefined;
    if (cached !== undefined) return cached;
    try {
      const at = this.#layout.scratchKeyOf(bucket, key);
      const stored = this.#db.getSync(at);
      const value = stored && this.#unseal(at, stored);
      if (value !== undefined && bucket === "key") this.#cache.set(key, value);
      return value;
    } catch (error) {
      throw this.#fault(error);
    }
  }

  /**
   * Searches the staged changes first. A staged row is only removed from memory after its batch is durable, so a row that
   * is not staged is in LevelDB or does not exist. LevelDB takes its snapshot in the same turn, or after the current flush,
   * which has none of these rows. Changes that are staged later are flushed after the read. LevelDB waits for running reads
   * before it closes.
   *
   * Adds to a cache of its own, because a large range would replace the pairs that are read often.
   */
  async getMany(bucket: Bucket, keys: readonly string[]): Promise<readonly (Uint8Array | undefined)[]> {
    const values: (Uint8Array | undefined)[] = [];
    const missing: number[] = [];
    const levelKeys: Buffer[] = [];
    const addListed = bucket === "key" ? this.#listed.use() : undefined;
    for (const key of keys) {
      const staged = this.#overlay.get(bucket, key);
      const known = staged === undefined ? this.#known(bucket, key) : staged;
      if (known === undefined) {
        missing.push(values.length);
        levelKeys.push(this.#layout.keyOf(bucket, key));
      }
      values.push(known ?? undefined);
    }
    if (missing.length === 0) return values;
    try {
      const stored = await this.#gate.read(() => this.#db.getMany(levelKeys));
      for (const [i, at] of missing.entries()) {
        const row = stored[i];
        const value = row && this.#unseal(levelKeys[i] as Buffer, row);
        if (value !== undefined) addListed?.(keys[at] as string, value);
        values[at] = value;
      }
    } catch (error) {
      throw this.#fault(error);
    }
    return values;
  }

  /** Returns a durable row that is in memory. Null means that the row does not exist, undefined that it is not in memory. */
  #known(bucket: Bucket, key: string): Uint8Array | null | undefined {
    if (bucket === "key") return this.#cache.get(key) ?? this.#listed.get(key);
    return bucket === "meta" ? (this.#writer.meta.get(key) ?? null) : undefined;
  }

  /** Returns undefined if there is a mark but no row. */
  #unseal(key: Buffer, stored: Buffer): Buffer | undefined {
    const value = unsealed(key, stored);
    if (value === NO_ROW) {
      this.#writer.foundMark(bucketKeyAt(key));
      return undefined;
    }
    if (value !== undefined) return value;
    const bucket = this.#layout.bucketAt(key);
    throw damagedError(
      this.#path,
      new Error(`the row ${key.toString("hex", 1)} of the bucket ${bucket} is not what was written`),
    );
  }

  put(bucket: Bucket, key: string, value: Uint8Array): void {
    if (this.#changed.hasSnapshots) this.#saveForSnapshots(bucket, key);
    if (bucket === "key") {
      this.#cache.delete(key);
      if (key > this.#lastKey) this.#lastKey = key;
      else this.#listed.delete(key);
    }
    this.#overlay.set(bucket, key, value);
  }

  #saveForSnapshots(bucket: Bucket, key: string): void {
    this.#changed.keep(bucket, key, () => this.get(bucket, key));
  }

  putAppliedIndex(index: number): void {
    this.#overlay.setAppliedIndex(index);
  }

  delete(bucket: Bucket, key: string): void {
    if (this.#changed.hasSnapshots) this.#saveForSnapshots(bucket, key);
    if (bucket === "key") {
      this.#cache.delete(key);
      this.#listed.delete(key);
    }
    this.#overlay.set(bucket, key, null);
    this.#deletes.staged++;
  }

  get stagedBytes(): number {
    return this.#overlay.bytes;
  }

  async flush(): Promise<void> {
    if (this.#failure !== undefined) throw this.#failure;
    assert(this.#flush === undefined, "a flush was started while another one runs");
    const layers = this.#overlay.beginFlush();
    if (layers.length === 0) return;
    const deletes = this.#deletes.staged;
    this.#flush = this.#writer.write(layers);
    try {
      await this.#flush;
    } catch (error) {
      this.#failure = this.#fault(error);
      throw this.#failure;
    } finally {
      this.#flush = undefined;
    }
    for (const layer of layers) this.#size.flushed(layer.bytes);
    this.#overlay.flushed();
    this.#deletes.flushed = deletes;
    this.#measureIfDue();
  }

  /** LevelDB is closed meanwhile, because only it may change the files of an open store. */
  async load(source: RowSource, onSlice: OnSlice, options?: LoadOptions): Promise<void> {
    assert(this.#lastKey === "" && this.#overlay.bytes === 0, "the store is not empty");
    await this.#size.idle();
    await this.#db.close();
    try {
      await loadTables(this.#path, source, onSlice, options);
      await this.#db.open().catch((error: unknown) => {
        throw openError(error, this.#path);
      });
    } catch (error) {
      if (error instanceof BackendError) this.#failure = this.#report(error);
      throw error;
    }
    await this.start();
  }

  /** Returns the error to throw, and reports it if it is the first. */
  #fault(error: unknown): BackendError {
    if (error instanceof BackendError) return this.#report(error);
    const cause = rootCause(error);
    // A call after `close` does not mean that the disk has failed.
    if (this.#isClosed && String(codeOf(cause)).endsWith("_NOT_OPEN")) {
      return new BackendError(`the state store ${this.#path} is closed`, { cause });
    }
    return this.#report(operationError(error, this.#path));
  }

  #report(fault: BackendError): BackendError {
    if (!this.#isFailureReported) {
      this.#isFailureReported = true;
      this.#options.onFailure?.(fault);
    }
    return fault;
  }

  async verify(signal?: AbortSignal): Promise<void> {
    signal?.throwIfAborted();
    this.#verifying ??= this.#verify().finally(() => {
      this.#verifying = undefined;
    });
    // Other callers may wait for the same check, so an aborted signal only ends the wait.
    await (signal === undefined ? this.#verifying : unlessAborted(this.#verifying, signal));
  }

  async #verify(): Promise<void> {
    const damage = await damageInUse(this.#path, () => !this.#isClosed);
    if (damage === undefined || this.#isClosed) return;
    throw this.#report(damagedError(this.#path, misread(damage)));
  }

  snapshot(): BackendSnapshot {
    return new LevelSnapshot({
      db: this.#db,
      layout: this.#layout,
      layers: this.#overlay.freeze(),
      meta: this.#writer.meta,
      changed: this.#changed.open(this.#lastKey),
      read: (read) =>
        this.#gate.read(read).catch((error: unknown) => {
          throw this.#fault(error);
        }),
      unseal: (key, stored) => this.#unseal(key, stored),
    });
  }

  get hasSnapshots(): boolean {
    return this.#changed.hasSnapshots;
  }

  size(): BackendSize {
    this.#measureIfDue();
    return this.#size.current;
  }

  get inUseBytes(): number {
    return this.#size.inUse;
  }

  measure(): Promise<BackendSize> {
    return this.#size.measure();
  }

  #measureIfDue(): void {
    if (this.#isClosed || !this.#size.isDue) return;
    this.measure().catch((error: unknown) => {
      this.#failure = this.#fault(error);
    });
  }

  get deletedRows(): number {
    return this.#deletes.staged - this.#deletes.compacted;
  }

  compact(): Promise<void> {
    if (this.#compaction === undefined) return this.#startCompaction();
    this.#nextCompaction ??= this.#compaction
      .catch(() => undefined)
      .then(() => {
        this.#nextCompaction = undefined;
        return this.#startCompaction();
      });
    return this.#nextCompaction;
  }

  #startCompaction(): Promise<void> {
    this.#deletes.compacted = this.#deletes.flushed;
    this.#compaction = this.#compactAll()
      .catch((error: unknown) => {
        throw this.#fault(error);
      })
      .finally(() => {
        this.#compaction = undefined;
      });
    return this.#compaction;
  }

  /** LevelDB compacts in its own thread. */
  async #compactAll(): Promise<void> {
    // A compaction does not detect damaged data, and writes it to new tables with correct checksums.
    await this.#verify();
    let from: Buffer = Buffer.from([0]);
    const ends = await this.#compactionSteps();
    for (const [i, to] of ends.entries()) {
      if (this.#isClosed) return;
      await this.#db.compactRange(from, to);
      from = to;
      this.#options.onCompacted?.((i + 1) / ends.length);
    }
    if (!this.#isClosed) await this.measure();
  }

  /** Returns the ends of the steps in ascending order. Assumes that revisions are distributed evenly in the bucket `key`. */
  async #compactionSteps(): Promise<Buffer[]> {
    const { end } = this.#layout;
    const steps = Math.ceil(this.#size.inUse / COMPACTION_STEP_BYTES);
    // Without marks before the first row.
    const bucket = { gte: this.#layout.keyOf("key", revisionKey(1, 0)), lt: this.#layout.endOfRevisions, limit: 1 };
    const [[first], [last]] = await this.#gate.read(() =>
      Promise.all([this.#db.keys(bucket).all(), this.#db.keys({ ...bucket, reverse: true }).all()]),
    );
    if (first === undefined || last === undefined || first.length < 9 || last.length < 9) return [end];
    const low = Number(first.readBigUInt64BE(1));
    const width = Number(last.readBigUInt64BE(1)) - low;
    const ends = Array.from({ length: Math.max(0, steps - 1) }, (_, i) =>
      this.#layout.keyOf("key", revisionKey(low + Math.floor((width * (i + 1)) / steps), 0)),
    );
    return [...ends, end];
  }

  /** Changes that were not flushed are lost. The log has their entries. */
  async close(): Promise<void> {
    this.#isClosed = true;
    this.#listed.clear();
    await Promise.allSettled([this.#flush, this.#size.idle(), this.#compaction, this.#verifying]);
    await this.#db.close();
  }
}

async function unlessAborted(work: Promise<void>, signal: AbortSignal): Promise<void> {
  let onAbort = (): void => undefined;
  const aborted = new Promise<never>((_, reject) => {
    onAbort = () => reject(signal.reason);
    signal.addEventListener("abort", onAbort);
  });
  try {
    await Promise.race([work, aborted]);
  } finally {
    signal.removeEventListener("abort", onAbort);
  }
}
