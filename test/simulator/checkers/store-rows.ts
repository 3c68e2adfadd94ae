/**
 * A state store returns the revisions that it was given, and no others: in reads, in snapshots, and after a crash. It then has
 * the rows and the applied index of its last flush, or of the one that was running. A store that has received segment files has
 * the rows of a snapshot of another store. Neither a flush nor a snapshot has rows of an unfinished entry.
 *
 * Other checkers miss a deleted row that returns, because no client can read it.
 */
import type { Backend, BackendSnapshot, KeyRows, KeyWalk } from "../../../storage/backend.ts";
import { crc32c } from "../../../storage/crc32c.ts";
import { closing } from "../../../storage/disk/files.ts";
import { lowerBound } from "../../../storage/mvcc/lower-bound.ts";
import { slices } from "../../../storage/row-slices.ts";
import { CONSISTENT_INDEX, decodeUint64, revisionKey, tombstoneKey } from "../../../storage/schema.ts";
import { hashText } from "../trace.ts";

/** Summaries of what a store may contain after a crash. */
export interface Flushes {
  last: string;
  running: string | undefined;
}

export interface StoreRowsDeps {
  /** One element for each store that the machine has had. They are recognized by content, because directories are renamed. */
  readonly stores: Flushes[];
  /** Summaries of all snapshots of all machines. */
  readonly snapshots: Set<string>;
  readonly isInEntry: () => boolean;
  readonly count: (what: string, count?: number) => void;
  readonly report: (message: string) => void;
}

/** Checks a store that was just opened, and replaces its methods by ones that check their results. */
export async function checkStoreRows(store: Backend, deps: StoreRowsDeps): Promise<void> {
  const model = new Model(deps.isInEntry);
  model.setIndex(store.get("meta", CONSISTENT_INDEX));
  const { snapshot } = store;
  const addStoredRows = (): Promise<void> =>
    closing(snapshot.call(store), async (stored) => {
      for await (const rows of slices(stored, "key", undefined, 1_000)) model.add(rows);
    });
  await addStoredRows();
  checkReads(store, model, deps);
  followWrites(store, model, recognize(model, deps));
  const { loadFiles } = store;
  store.loadFiles = async (input, onValue) => {
    await loadFiles.call(store, input, onValue);
    await addStoredRows();
    const { load } = store;
    store.load = async (source, onSlice) => {
      await load.call(store, source, onSlice);
      if (!deps.snapshots.has(model.summary)) deps.report(`a store has received ${model.summary}, which none has sent`);
    };
  };
}

/** The checksums of the rows of the bucket `key`, in ascending order. */
class Model {
  readonly rows = new Map<string, number>();
  /** Not read from the store, because a read could repair it. */
  appliedIndex = 0;
  /** The rows that were put after the last applied index. */
  newest: string[] = [];
  readonly #isInEntry: () => boolean;
  #sum = 0;

  constructor(isInEntry: () => boolean) {
    this.#isInEntry = isInEntry;
  }

  /** These are the last of `rows`. */
  get unfinished(): readonly string[] {
    return this.#isInEntry() ? this.newest : [];
  }

  setIndex(row: Uint8Array | undefined): void {
    this.appliedIndex = row === undefined ? 0 : decodeUint64(row);
    this.newest = [];
  }

  add(rows: readonly (readonly [string, Uint8Array])[]): void {
    for (const [key, value] of rows) {
      if (this.rows.has(key)) continue;
      this.rows.set(key, crc32c(value));
      this.#toggle(key);
    }
  }

  delete(key: string): void {
    if (this.rows.has(key)) this.#toggle(key);
    this.rows.delete(key);
  }

  #toggle(key: string): void {
    this.#sum ^= this.#hashOf(key);
  }

  #hashOf(key: string): number {
    return Math.imul(hashText(key) | 1, this.rows.get(key) as number);
  }

  get summary(): string {
    const { unfinished } = this;
    const sum = unfinished.reduce((rest, key) => rest ^ this.#hashOf(key), this.#sum);
    return `${this.rows.size - unfinished.length} rows with the hash ${sum >>> 0} at entry ${this.appliedIndex}`;
  }
}

function recognize(model: Model, { stores, count, report }: StoreRowsDeps): Flushes {
  const { summary } = model;
  const known = stores.findLast(({ last, running }) => last === summary || running === summary);
  // The first store of a machine may have been prepared before the run.
  const isNew = stores.length === 0 || (model.rows.size === 0 && model.appliedIndex === 0);
  if (!isNew) count("stores found again");
  if (!isNew && known === undefined) {
    const { last, running = last } = stores.at(-1) as Flushes;
    report(`a store is opened with ${summary}, but the last flush had ${last}, and a running one ${running}`);
  }
  // An earlier element stays, because it may be of another store with the same content.
  if (!isNew && known === stores.at(-1)) stores.pop();
  const flushes = { last: summary, running: undefined };
  stores.push(flushes);
  return flushes;
}

function followWrites(store: Backend, model: Model, flushes: Flushes): void {
  const { put, putAppliedIndex, delete: remove, flush, load } = store;
  store.put = (bucket, key, value) => {
    if (bucket === "key") {
      model.add([[key, value]]);
      model.newest.push(key);
    }
    if (bucket === "meta" && key === CONSISTENT_INDEX) model.setIndex(value);
    put.call(store, bucket, key, value);
  };
  store.putAppliedIndex = (index) => {
    model.appliedIndex = index;
    model.newest = [];
    putAppliedIndex.call(store, index);
  };
  store.delete = (bucket, key) => {
    if (bucket === "key") model.delete(key);
    remove.call(store, bucket, key);
  };
  store.flush = async () => {
    const { summary } = model;
    flushes.running = summary;
    await flush.call(store);
    flushes.last = summary;
    flushes.running = undefined;
  };
  store.load = async (source, onSlice) => {
    await load.call(store, source, (rows, bucket) => {
      onSlice(rows, bucket);
      if (bucket === "key") model.add(rows);
    });
    model.setIndex(store.get("meta", CONSISTENT_INDEX));
    flushes.last = model.summary;
  };
}

function checkReads(store: Backend, model: Model, deps: StoreRowsDeps): void {
  const { get, getMany, snapshot } = store;
  store.get = (bucket, key) => {
    const value = get.call(store, bucket, key);
    if (bucket === "key") compare(key, value && crc32c(value), model.rows.get(key), deps);
    return value;
  };
  store.getMany = async (bucket, keys) => {
    const expected = keys.map((key) => model.rows.get(key));
    const values = await getMany.call(store, bucket, keys);
    if (bucket !== "key") return values;
    for (const [i, key] of keys.entries()) compare(key, values[i] && crc32c(values[i]), expected[i], deps);
    return values;
  };
  store.snapshot = () => checkRanges(snapshot.call(store), model, deps);
}

function checkRanges(snapshot: BackendSnapshot, model: Model, deps: StoreRowsDeps): BackendSnapshot {
  const keys = [...model.rows.keys()].slice(0, model.rows.size - model.unfinished.length);
  const checksums = [...model.rows.values()];
  deps.snapshots.add(model.summary);
  const endOf = (to: string | undefined): number => (to === undefined ? keys.length : lowerBound(keys, to));
  const checkRow = (at: number, end: number, key: string, checksum: number): void => {
    const expected = at < end ? keys[at] : undefined;
    if (key === expected) compare(key, checksum, checksums[at], deps);
    else deps.report(`a snapshot has the row ${hexOf(key)} in the place of ${hexOf(expected)}`);
  };
  const checkEnd = (at: number, end: number): void => {
    if (at < end) deps.report(`a snapshot lacks the row ${hexOf(keys[at])}`);
  };
  const { range, wholeRows, keyRows } = snapshot;
  snapshot.range = async (bucket, from, to, limit) => {
    const rows = await range.call(snapshot, bucket, from, to, limit);
    if (bucket !== "key") return rows;
    const [first, end] = [lowerBound(keys, from), endOf(to)];
    if (rows.length === 0) checkEnd(first, end);
    for (const [i, [key, value]] of rows.entries()) checkRow(first + i, end, key, crc32c(value));
    return rows;
  };
  const checked = <Slice extends KeyRows>(walk: KeyWalk<Slice>): KeyWalk<Slice> =>
    async function* (to, ...settings) {
      const end = endOf(to);
      let at = 0;
      for await (const slice of walk(to, ...settings)) {
        for (const row of slice as KeyRows) {
          if (!("main" in row)) checkRow(at++, end, row[0], crc32c(row[1]));
          else checkRow(at++, end, (row.isTombstone ? tombstoneKey : revisionKey)(row.main, row.sub), row.checksum);
        }
        yield slice;
      }
      checkEnd(at, end);
    };
  return Object.assign(snapshot, { wholeRows: wholeRows && checked(wholeRows), keyRows: keyRows && checked(keyRows) });
}

function compare(key: string, checksum: number | undefined, expected: number | undefined, deps: StoreRowsDeps): void {
  deps.count("rows read");
  if (checksum === expected) return;
  const what =
    checksum === undefined ? "is missing" : expected === undefined ? "should not exist" : "has another value";
  deps.report(`the row ${hexOf(key)} ${what}`);
}

function hexOf(key: string | undefined): string {
  return key === undefined ? "none" : Buffer.from(key, "latin1").toString("hex");
}
