import { assert } from "../../raft/assert.ts";
import type {
  Backend,
  BackendSize,
  BackendSnapshot,
  Bucket,
  DefragmentOptions,
  OnSlice,
  ReceivedFile,
  RowSource,
  SlowReads,
} from "../backend.ts";
import type { ChunkReader } from "../chunk-reader.ts";
import { type WriteRepeater, writeOnce } from "../disk/disk.ts";
import { slices } from "../row-slices.ts";
import { BUCKETS, CONSISTENT_INDEX, encodeUint64, isRevisionKey, mainOf } from "../schema.ts";
import { BackendError, DamageError, isDiskFull, noRoomError, openError, operationError } from "./errors.ts";
import { ReadDelays } from "./read-delays.ts";
import { LOG_ROOM_BYTES, oneByOne, roomToRewrite } from "./rewrite-room.ts";
import { RowCache } from "./row-cache.ts";
import { changeOf } from "./row-index.ts";
import { before, type Segment, type SegmentState } from "./segment.ts";
import { SegmentIntegrity } from "./segment-integrity.ts";
import { SegmentSet, type SegmentSettings } from "./segment-set.ts";
import { keyRowsOf, rangeOf, sizesOf, wholeRowsOf } from "./segment-walk.ts";
import { Table, type TableFile } from "./table.ts";
import { filesOf, receiveFiles } from "./transfer.ts";

export interface StoreSettings extends SegmentSettings {
  /** The size of the cache of rows, and its size while programs list many keys. */
  readonly cacheBytes: number;
  readonly listCacheBytes: number;
  /** `load` flushes after this many bytes. */
  readonly loadBytes: number;
  /** The free space of the disk, if it is known. */
  readonly freeBytes?: () => Promise<number>;
  /** Opens the store even if it has lost rows, so that it can be repaired. */
  readonly isForRepair?: boolean | undefined;
  /** New rows go into new segments, so that the existing files stay as they are. */
  readonly isSealed?: boolean;
  /** Called whenever `get` and `put` have handled REPORT_BYTES more. Copies of values can pile up faster than a timer notices. */
  readonly onMuchCopied?: () => void;
  /** In milliseconds. */
  readonly now: () => number;
  /** Called once, with the first error of the open store. The operation itself also fails. The member must then stop. */
  readonly onFailure?: ((error: BackendError) => void) | undefined;
}

export type StoreOptions = Pick<StoreSettings, "disk" | "directory"> & Partial<StoreSettings>;

const DEFAULTS: Omit<StoreSettings, "disk" | "directory"> = {
  blockBytes: 4 << 10,
  writeBytes: 256 << 10,
  minSaving: 1 / 8,
  segmentBytes: 16 << 20,
  keyFileRowBytes: 1 << 10,
  largeBytes: Number.POSITIVE_INFINITY,
  cacheBytes: 16 << 20,
  listCacheBytes: 0,
  loadBytes: 8 << 20,
  now: () => performance.now(),
};

const REPORT_BYTES = 2 << 20;
const LOADED_ROWS = 1_000;
/** The memory of a staged row of the table besides its bytes: a string, a buffer and a place in a map. */
const ROW_OVERHEAD_BYTES = 200;
/** Synchronous reads are fastest for blocks in the page cache. `getMany` reads asynchronously after this time. */
const BLOCKING_MS = 4;
/** The number of its asynchronous reads at a time. Each takes a thread of the pool that also writes the log. */
const SLOW_READS = 4;
const INDEX_ROW = rowOf("meta", CONSISTENT_INDEX);

/** The state store: the bucket `key` in segments, and all others in a table. README.md describes it. */
export class SegmentStore implements Backend {
  readonly integrity: SegmentIntegrity;
  unfinishedRevision: number | undefined;
  readonly #settings: StoreSettings & { minSaving: number };
  readonly #table: Table;
  readonly #files: SegmentSet;
  readonly #cache: RowCache;
  readonly #delays: ReadDelays;
  readonly #nextSlice: TableFile["nextSlice"];
  /** Each entry sets it, so it is only added to the table when it is needed there. */
  #appliedIndex: number | undefined;
  #copiedBytes = 0;
  #stagedBytes = 0;
  #flushingBytes = 0;
  #flush: Promise<void> | undefined;
  /** The last commit that was started. Each waits for the one before it, and fails if that has failed. */
  #commit: Promise<void> = Promise.resolve();
  #defragmentation: Promise<unknown> = Promise.resolve();
  #completingKeyFiles: Promise<unknown> | undefined;
  #snapshots = 0;
  #hasFailed = false;
  #closing: Promise<void> | undefined;

  /** For a new store. An existing one needs `open`. */
  constructor(options: StoreOptions, file: TableFile) {
    const onDamage = (description: string) => this.integrity.onDamage?.(description);
    const repeatWrite: WriteRepeater = (write) =>
      (options.repeatWrite ?? writeOnce)(() => this.#files.writeBeforeCopy(write));
    this.#settings = { ...DEFAULTS, ...options, onDamage, repeatWrite };
    this.#table = new Table(file);
    this.#nextSlice = file.nextSlice;
    this.#files = new SegmentSet(this.#settings, this.#table);
    this.integrity = new SegmentIntegrity(this.#files);
    this.#cache = new RowCache(this.#settings.cacheBytes, this.#settings.listCacheBytes);
    this.#delays = new ReadDelays(this.#settings.now);
  }

  /** Reads and checks the files. Only writes if the store is new. Closes the table and rejects with BackendError if it fails. */
  static async open(options: StoreOptions, file: TableFile): Promise<SegmentStore> {
    let store: SegmentStore | undefined;
    try {
      store = new SegmentStore(options, file);
      await store.#files.open();
      if (options.isSealed) store.#files.segments.all.at(-1)?.seal();
      const [lost] = options.isForRepair ? [] : store.integrity.lost();
      if (lost !== undefined) throw new DamageError(lost.description);
      if (store.#table.isNew) await store.#table.write(new Map());
      return store;
    } catch (error) {
      await Promise.allSettled([(store ?? file).close()]);
      throw openError(error, options.directory);
    }
  }

  /** Finds a revision in memory: its segment, its row in the RowIndex, and its block. Then SegmentFile reads only that block. */
  get(bucket: Bucket, key: string): Uint8Array | undefined {
    if (bucket !== "key") return this.#currentTable().get(rowOf(bucket, key));
    if (!isRevisionKey(key)) return undefined;
    const main = mainOf(key);
    const change = changeOf(key);
    const cached = this.#cache.get(main, change);
    this.#reportCopies();
    if (cached !== undefined) {
      this.#copiedBytes += cached.length;
      return cached;
    }
    const { segments } = this.#files;
    const segment = segments.find(main, change);
    if (segment === undefined) return undefined;
    const row = segments.foundRow;
    try {
      const value = this.#files.isLarge ? this.#delays.timed(() => segment.valueNow(row)) : segment.valueNow(row);
      this.#copiedBytes += value.length;
      return this.#cache.add(main, change, value);
    } catch (error) {
      throw this.#failed(error);
    }
  }

  #reportCopies(): void {
    if (this.#copiedBytes < REPORT_BYTES) return;
    this.#copiedBytes = 0;
    this.#settings.onMuchCopied?.();
  }

  get slowReads(): SlowReads | undefined {
    return this.#delays.areLong ? this.#slowReads : undefined;
  }

  readonly #slowReads: SlowReads = {
    wouldWait: (key) => {
      const { segments } = this.#files;
      const segment = segments.find(mainOf(key), changeOf(key));
      const isInFile = segment !== undefined && segments.foundRow < segment.file.rows;
      return isInFile && this.#cache.get(mainOf(key), changeOf(key)) === undefined;
    },
    fetch: (keys) =>
      this.#getSlowly(keys).then(
        () => undefined,
        (error: unknown) => (error instanceof DamageError ? undefined : Promise.reject(this.#failed(error))),
      ),
  };

  lengthOf(key: string): number | undefined {
    const { segments } = this.#files;
    return segments.find(mainOf(key), changeOf(key))?.index.length(segments.foundRow);
  }

  diskBytesOf(key: string): number | undefined {
    const { segments } = this.#files;
    return segments.find(mainOf(key), changeOf(key))?.diskBytes(segments.foundRow);
  }

  keepCache(isKept: boolean): void {
    this.#cache.keep(isKept);
  }

  async getMany(bucket: Bucket, keys: readonly string[]): Promise<readonly (Uint8Array | undefined)[]> {
    const { now } = this.#settings;
    const deadline = now() + BLOCKING_MS;
    const values: (Uint8Array | undefined)[] = [];
    this.#cache.enlarge();
    for (const key of keys) {
      if (bucket === "key" && (this.#delays.areLong || (values.length % 8 === 1 && now() > deadline))) {
        return values.concat(await this.#guarded(this.#getSlowly(keys.slice(values.length))));
      }
      values.push(this.get(bucket, key));
    }
    return values;
  }

  /** Finds all rows before the first read, because they may be dropped meanwhile. */
  async #getSlowly(keys: readonly string[]): Promise<(Uint8Array | undefined)[]> {
    const { segments } = this.#files;
    const used = [...segments.all];
    this.#files.retain(used);
    const reads = keys.map((key) => {
      const segment = isRevisionKey(key) ? segments.find(mainOf(key), changeOf(key)) : undefined;
      const row = segments.foundRow;
      return async () => segment && (this.#cache.get(mainOf(key), changeOf(key)) ?? (await this.#fetch(segment, row)));
    });
    const started: Promise<Uint8Array | undefined>[] = [];
    while (started.length < reads.length) {
      const batch = reads.slice(started.length, started.length + SLOW_READS).map((read) => read());
      started.push(...batch);
      await Promise.allSettled(batch);
    }
    return await Promise.all(started).finally(() => this.#files.release(used));
  }

  async #fetch(segment: Segment, row: number): Promise<Buffer> {
    const [value] = (await segment.values([row])) as [Buffer];
    const [main, change] = [segment.index.main(row), segment.index.change(row)];
    const isCached = this.#files.isLarge && this.#files.segments.find(main, change) !== undefined;
    return isCached ? this.#cache.add(main, change, value) : value;
  }

  put(bucket: Bucket, key: string, value: Uint8Array): void {
    if (bucket === "key") this.#files.segments.append(key, value);
    else this.#currentTable().stage(rowOf(bucket, key), value);
    this.#stagedBytes += key.length + value.length + (bucket === "key" ? 1 : ROW_OVERHEAD_BYTES);
    this.#copiedBytes += value.length;
    this.#reportCopies();
  }

  putAppliedIndex(index: number): void {
    if (this.#stagedBytes === 0) this.#stagedBytes = INDEX_ROW.length;
    this.#appliedIndex = index;
  }

  #currentTable(): Table {
    if (this.#appliedIndex !== undefined) this.#table.stage(INDEX_ROW, encodeUint64(this.#appliedIndex));
    this.#appliedIndex = undefined;
    return this.#table;
  }

  delete(bucket: Bucket, key: string): void {
    this.#stagedBytes += bucket === "key" ? 1 : key.length + ROW_OVERHEAD_BYTES;
    if (bucket !== "key") {
      this.#currentTable().stage(rowOf(bucket, key), null);
    } else if (isRevisionKey(key)) {
      this.#cache.delete(mainOf(key), changeOf(key));
      this.#files.segments.drop(mainOf(key), changeOf(key));
    }
  }

  get stagedBytes(): number {
    return this.#stagedBytes + this.#flushingBytes;
  }

  async flush(): Promise<void> {
    assert(this.#flush === undefined, "a flush was started while another one runs");
    if (this.stagedBytes === 0) return;
    if (this.#closing !== undefined) throw this.#failed(undefined);
    const changes = this.#currentTable().beginFlush();
    const written = this.#files.segments.changes();
    const committed = before(this.unfinishedRevision, written);
    this.#flushingBytes += this.#stagedBytes;
    this.#stagedBytes = 0;
    this.#commit = this.#guarded(this.#commit.then(() => this.#files.commit(committed, changes, written)));
    this.#flush = this.#commit.finally(() => {
      this.#flush = undefined;
    });
    await this.#flush;
    this.#flushingBytes = 0;
    this.#completingKeyFiles ??= this.#files
      .completeKeyFiles(async () => (await this.#freeBytes()) > LOG_ROOM_BYTES && !this.#closing && !this.#hasFailed)
      .catch((error: unknown) => this.#failed(error))
      .finally(() => {
        this.#completingKeyFiles = undefined;
      });
  }

  async #freeBytes(): Promise<number> {
    return (await this.#settings.freeBytes?.()) ?? Number.POSITIVE_INFINITY;
  }

  /** Takes every saving, as a rewrite does, so that a copy needs no more of the quota than its original. */
  async load(source: RowSource, onSlice: OnSlice): Promise<void> {
    const { minSaving } = this.#settings;
    if (minSaving < 1) this.#settings.minSaving = 0;
    try {
      await this.#load(source, onSlice);
    } finally {
      this.#settings.minSaving = minSaving;
    }
  }

  async #load(source: RowSource, onSlice: OnSlice): Promise<void> {
    let flushing = Promise.resolve();
    for (const bucket of BUCKETS) {
      for await (const rows of slices(source, bucket, undefined, LOADED_ROWS)) {
        onSlice(rows, bucket);
        for (const [key, value] of rows) {
          this.put(bucket, key, value);
          if (this.#stagedBytes < this.#settings.loadBytes) continue;
          await flushing;
          flushing = this.flush();
          // The next `await flushing` reports an error.
          flushing.catch(() => undefined);
        }
      }
    }
    await flushing;
    await this.flush();
  }

  async loadFiles(input: ChunkReader, onValue: (value: Uint8Array) => void): Promise<void> {
    await receiveFiles(input, this.#files, onValue);
    // Makes the next flush commit the files, even if no row is staged.
    this.#stagedBytes++;
  }

  get receivedFiles(): ReceivedFile[] {
    const files = [...this.#files.segments.all, ...this.#files.interrupted].map(({ file }) => file);
    return files.filter(({ bytes }) => bytes > 0).map(({ id, bytes, checksum }) => ({ id, bytes, checksum }));
  }

  snapshot(): BackendSnapshot {
    const table = this.#currentTable().copy();
    let segments: readonly Segment[] | undefined = [...this.#files.segments.all];
    const states = before(
      this.unfinishedRevision,
      segments.map(({ state }) => state),
    );
    this.#files.retain(segments);
    this.#snapshots++;
    return {
      range: async (bucket, from, to, limit) => {
        assert(segments !== undefined, "a closed snapshot was read");
        assert(limit > 0, "a range of no rows was asked for");
        if (bucket !== "key") return table.range(rowOf(bucket, ""), from, to, limit);
        await this.#nextSlice?.("walks");
        return await rangeOf(states, from, to, limit).catch((error: unknown) => {
          throw this.#copyFailed(error);
        });
      },
      keySizes: (from) => sizesOf(states, from, this.#nextSlice),
      wholeRows: (...walk) => this.#walk(states, (state) => wholeRowsOf(state, ...walk)),
      keyRows: this.#files.isLarge
        ? (to, rows, mayPack) => this.#walk(states, (state) => keyRowsOf(state, to, rows, mayPack))
        : undefined,
      files: filesOf(states, (error) => this.#copyFailed(error)),
      close: async () => {
        const used = segments;
        if (used === undefined) return;
        segments = undefined;
        this.#snapshots--;
        await this.#guarded(this.#files.release(used));
      },
    };
  }

  async *#walk<T>(states: readonly SegmentState[], of: (state: SegmentState) => AsyncIterable<T>): AsyncIterable<T> {
    try {
      for (const state of states) {
        for await (const slice of of(state)) {
          await this.#nextSlice?.("walks");
          yield slice;
        }
      }
    } catch (error) {
      throw this.#copyFailed(error);
    }
  }

  get hasSnapshots(): boolean {
    return this.#snapshots > 0;
  }

  size(): BackendSize {
    return { total: this.inUseBytes + this.#files.retiredBytes, inUse: this.inUseBytes };
  }

  get inUseBytes(): number {
    return this.#files.bytes + this.#table.bytes;
  }

  get droppedBytes(): number {
    return this.#files.droppedBytes;
  }

  defragment(options: DefragmentOptions = {}): Promise<void> {
    const defragmentation = this.#defragmentation.then(() => this.#defragment(options));
    // Only its caller gets the error.
    this.#defragmentation = defragmentation.catch(() => undefined);
    return defragmentation;
  }

  async #defragment({ minShare = 0, flushed = () => this.flush(), onProgress }: DefragmentOptions): Promise<void> {
    const groups = this.#files.sealGroups(minShare);
    if (groups.length > 0) await flushed();
    const skipped: Segment[][] = [];
    for (const [done, group] of groups.entries()) {
      if (await this.#rewrite(group)) onProgress?.((done + 1) / groups.length);
      else skipped.push(group);
    }
    let isDiskTooFull = false;
    for (const single of oneByOne(skipped)) if (!(await this.#rewrite(single))) isDiskTooFull = true;
    if (isDiskTooFull) throw noRoomError(this.#settings.directory);
  }

  /** Resolves with false if the disk has no room for the copy. The store is then as it was. */
  async #rewrite(group: readonly Segment[]): Promise<boolean> {
    const beforeSlice = async (): Promise<void> => {
      await this.#nextSlice?.("walks");
      if (this.#closing !== undefined) throw new Error("the store was closed");
    };
    const freeBytes = this.#settings.freeBytes ? await this.#settings.freeBytes() : Number.POSITIVE_INFINITY;
    const fits = (): boolean => roomToRewrite(group, this.hasSnapshots) <= freeBytes;
    if (!fits()) return false;
    // A member that stops does not flush any more.
    if (group.some(({ committed, index }) => committed.rows < index.count)) return true;
    const rewritten = await this.#files.rewrite(group, beforeSlice).catch((error: unknown) => {
      if (!isDiskFull(error)) throw this.#copyFailed(error);
    });
    if (rewritten === undefined) return false;
    // A running flush refers to the old segments. This loop resumes before the caller of that flush can start another.
    while (this.#flush !== undefined) await this.#commit.catch(() => undefined);
    if (this.#hasFailed) {
      await Promise.allSettled(rewritten.copy.all.map(({ file }) => file.close()));
      return await this.#commit.then(() => true);
    }
    // A flush may have needed the room of the copy, or a snapshot may have begun during the rewrite.
    if (!this.#files.hasCopy || !fits()) {
      await this.#guarded(this.#files.removeCopy());
      return false;
    }
    this.#commit = this.#guarded(this.#files.replace(rewritten));
    await this.#commit;
    return true;
  }

  #guarded<T>(work: Promise<T>): Promise<T> {
    return work.catch((error: unknown) => {
      throw this.#failed(error);
    });
  }

  /** Damage that a copy meets does not stop the member. The copy may be for a peer that is down, so the majority needs this one. */
  #copyFailed(cause: unknown): BackendError {
    return cause instanceof DamageError ? operationError(cause, this.#settings.directory) : this.#failed(cause);
  }

  /** Returns the error to throw, and reports it if it is the first. Nothing is committed after it. */
  #failed(cause: unknown): BackendError {
    const { directory, onFailure } = this.#settings;
    const isClosed = this.#closing !== undefined;
    const error = isClosed
      ? new BackendError(`the state store ${directory} is closed`, { cause })
      : operationError(cause, directory);
    if (this.#hasFailed) return error;
    this.#hasFailed = true;
    this.#commit = this.#commit.then(() => Promise.reject(error));
    this.#commit.catch(() => undefined);
    // A call after `close` does not mean that the disk has failed.
    if (!isClosed) onFailure?.(error);
    return error;
  }

  /** Changes that were not flushed are lost. The log has their entries. */
  close(): Promise<void> {
    this.#closing ??= this.#close();
    return this.#closing;
  }

  async #close(): Promise<void> {
    this.#cache.shrink();
    await this.#defragmentation;
    await Promise.allSettled([this.#commit, this.#completingKeyFiles]);
    await this.#files.close().finally(() => this.#table.close());
  }
}

function rowOf(bucket: Bucket, key: string): string {
  return `${bucket}/${key}`;
}
