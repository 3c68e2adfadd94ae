/** The state stores of one life: the real segment store on the simulated disk, with sizes that a short run exceeds. */

import type { Backend } from "../../storage/backend.ts";
import type { DiskOperation } from "../../storage/disk/memory-disk.ts";
import { isStoreDamage } from "../../storage/store/errors.ts";
import { openMemoryStore } from "../../storage/store/memory-store.ts";
import { checkStoreRows } from "./checkers/store-rows.ts";
import type { Machine } from "./machine.ts";
import type { Random } from "./random.ts";
import type { Interruption } from "./sliced-entries.ts";
import type { StorePlan } from "./swarm.ts";

/**
 * What a store does. Faults aim at each of them. A compaction is a flush with dropped rows. A replacement lasts from the commit of a
 * rewritten segment to the end of the next flush.
 */
export const STORE_ACTIVITIES = ["start", "flush", "compaction", "rewrite", "replacement", "snapshot", "load"] as const;
export type StoreActivity = (typeof STORE_ACTIVITIES)[number];

export interface SimStoreDeps {
  readonly machine: Machine;
  readonly snapshots: Set<string>;
  readonly plan: StorePlan;
  readonly random: Random;
  readonly now: () => number;
  /** Counts the places that a run has reached. */
  readonly count: (what: string, count?: number) => void;
  readonly report: (message: string) => void;
  readonly onBegin: (activity: StoreActivity) => void;
  readonly isInEntry: () => boolean;
  readonly met: (interruption: Interruption) => void;
}

/** Longer than `getMany` blocks the event loop. */
const SLOW_READ_MS = 10;

export class SimStores {
  readonly #deps: SimStoreDeps;
  readonly #running: StoreActivity[] = [];
  #slowReads = 0;
  /** The running calls of `get` and `getMany`, which may end the member if they meet damage. */
  #reads = 0;

  constructor(deps: SimStoreDeps) {
    this.#deps = deps;
  }

  async open(directory: string, onFailed?: (error: unknown) => void, isForRepair = false): Promise<Backend> {
    const { machine, plan, report } = this.#deps;
    const onFailure = (error: Error): void => {
      if (isStoreDamage(error) && this.#reads === 0)
        report(`it ends because a copy of its store has met damage: ${error}`);
      onFailed?.(error);
    };
    const options = { ...plan, disk: machine.disk, directory, now: () => this.#now(), onFailure, isForRepair };
    const store = await this.#during("start", () => openMemoryStore(options));
    // The next start checks the rows that a repair has left.
    if (isForRepair) return store;
    await checkStoreRows(store, { ...this.#deps, stores: machine.stores });
    this.#observe(store);
    return store;
  }

  /** Counts an event once for each activity that it meets. */
  met(event: string): void {
    for (const activity of new Set(this.#running)) this.#deps.count(`${event} during a ${activity}`);
  }

  /** Called before each operation on a file of a store. */
  operated({ kind, path }: DiskOperation): void {
    if (!path.endsWith(".seg")) return;
    if (kind === "create") this.#deps.count("segments created");
    if (kind === "remove") this.#deps.count("segments removed");
  }

  /** Simulated time stands still within an event. So this clock jumps by itself, as if a read had waited for the disk. */
  #now(): number {
    const { plan, random, now } = this.#deps;
    if (random.chance(plan.slowReads)) this.#slowReads++;
    return now() + SLOW_READ_MS * this.#slowReads;
  }

  #observe(store: Backend): void {
    const { count, met } = this.#deps;
    const { delete: remove, flush, defragment, load, loadFiles, snapshot, get, getMany } = store;
    let hasDropped = false;
    store.delete = (bucket, key) => {
      if (bucket === "key") {
        hasDropped = true;
        met("compactions");
        if (this.#running.includes("rewrite")) count("rows dropped during a rewrite");
      }
      remove.call(store, bucket, key);
    };
    store.flush = async () => {
      const isReplacing = this.#running.includes("replacement");
      const activity = hasDropped ? "compaction" : "flush";
      hasDropped = false;
      met("flushes");
      await this.#during(activity, () => flush.call(store));
      if (isReplacing) this.#end("replacement");
    };
    store.defragment = (options) => {
      const onProgress = (part: number): void => {
        count("rewrites");
        if (!this.#running.includes("replacement")) this.#begin("replacement");
        if (store.size().total > store.size().inUse) count("rewrites of segments that are still read");
        options?.onProgress?.(part);
      };
      const work = (): Promise<void> => defragment.call(store, { ...options, onProgress });
      return store.droppedBytes === 0 ? work() : this.#during("rewrite", work);
    };
    store.load = (source, onSlice) => this.#during("load", () => load.call(store, source, onSlice));
    store.loadFiles = async (input, onValue) => {
      await this.#during("load", () => loadFiles.call(store, input, onValue));
      count("segment files received");
    };
    store.snapshot = () => {
      met("snapshots of the store");
      const rows = snapshot.call(store);
      const { range } = rows;
      rows.range = (...request) => this.#during("snapshot", () => range.apply(rows, request));
      return rows;
    };
    store.get = (bucket, key) => {
      this.#reads++;
      try {
        return get.call(store, bucket, key);
      } finally {
        this.#reads--;
      }
    };
    store.getMany = async (bucket, keys) => {
      const before = this.#deps.now();
      this.#reads++;
      const values = await getMany.call(store, bucket, keys).finally(() => this.#reads--);
      if (this.#deps.now() > before) count("reads that waited for the disk");
      return values;
    };
  }

  async #during<T>(activity: StoreActivity, work: () => Promise<T>): Promise<T> {
    this.#begin(activity);
    try {
      return await work();
    } finally {
      this.#end(activity);
    }
  }

  #begin(activity: StoreActivity): void {
    this.#running.push(activity);
    this.#deps.onBegin(activity);
  }

  #end(activity: StoreActivity): void {
    this.#running.splice(this.#running.indexOf(activity), 1);
  }
}
