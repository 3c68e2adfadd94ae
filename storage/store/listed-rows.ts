import { getHeapStatistics } from "node:v8";
import { RowCache } from "./row-cache.ts";

/** Lists of 10,000 objects of 2 KB, or of 100,000 small ones, fit into half of it. */
const MAX_BYTES = 128 << 20;
/** Of the heap limit, which src/platform/engine-flags.ts derives from the memory of the machine. */
const HEAP_SHARE = 1 / 32;
const KEPT_MS = 60_000;

/**
 * Caches the pairs that large ranges have read, for as long as somebody reads large ranges. Programs that watch many keys
 * list them first, in pages, and often several programs do so at the same time.
 */
export class ListedRows {
  readonly #rows = new RowCache(Math.min(MAX_BYTES, getHeapStatistics().heap_size_limit * HEAP_SHARE));
  #deletions = 0;
  #timer: NodeJS.Timeout | undefined;

  get(key: string): Uint8Array | undefined {
    return this.#rows.get(key);
  }

  delete(key: string): void {
    this.#deletions++;
    this.#rows.delete(key);
  }

  /** Called for each large range. Returns a function that adds a row, unless one was deleted since this call. */
  use(): (key: string, row: Uint8Array) => void {
    const before = this.#deletions;
    if (this.#timer === undefined) this.#timer = setTimeout(() => this.clear(), KEPT_MS).unref();
    else this.#timer.refresh();
    return (key, row) => {
      if (this.#deletions === before) this.#rows.set(key, row);
    };
  }

  clear(): void {
    clearTimeout(this.#timer);
    this.#timer = undefined;
    this.#rows.clear();
  }
}
