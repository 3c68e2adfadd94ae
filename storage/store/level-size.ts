import { readdir, stat } from "node:fs/promises";
import { join } from "node:path";
import { performance } from "node:perf_hooks";
import type { BackendSize } from "../backend.ts";
import { isError } from "../is-error.ts";
import { codeOf } from "./level-errors.ts";
import type { Level } from "./level-writer.ts";

/** The directory is measured at most this often. In between, the flushed bytes are added. */
const MEASURE_INTERVAL_MS = 1_000;

/**
 * The size of a store on disk. `inUse` is the size of the tables and of LevelDB's log. LevelDB does not know how much of a
 * table is overwritten or deleted, so this size only falls after a compaction. Data that was flushed since the last
 * measurement counts uncompressed.
 */
export class LevelSize {
  readonly #db: Level;
  readonly #path: string;
  /** A key after all rows. */
  readonly #end: Buffer;
  #measuring: Promise<BackendSize> | undefined;
  #measuredAtMs = 0;
  #total = 0;
  #inUse = 0;
  #flushedSinceMeasured = 0;

  constructor(db: Level, path: string, end: Buffer) {
    this.#db = db;
    this.#path = path;
    this.#end = end;
  }

  get current(): BackendSize {
    return { total: this.#total + this.#flushedSinceMeasured, inUse: this.inUse };
  }

  get inUse(): number {
    return this.#inUse + this.#flushedSinceMeasured;
  }

  flushed(bytes: number): void {
    this.#flushedSinceMeasured += bytes;
  }

  get isDue(): boolean {
    return this.#measuring === undefined && performance.now() - this.#measuredAtMs >= MEASURE_INTERVAL_MS;
  }

  async measure(): Promise<BackendSize> {
    while (this.#measuring !== undefined) await this.#measuring;
    this.#measuring = this.#measure().finally(() => {
      this.#measuring = undefined;
    });
    return this.#measuring;
  }

  async #measure(): Promise<BackendSize> {
    this.#measuredAtMs = performance.now();
    const before = this.#flushedSinceMeasured;
    let total = 0;
    let logs = 0;
    for (const name of await readdir(this.#path)) {
      // The saved index of the keys is not a part of the store (src/datadir/saved-index.ts).
      if (name.startsWith("index")) continue;
      const bytes = await sizeOf(join(this.#path, name));
      total += bytes;
      if (name.endsWith(".log")) logs += bytes;
    }
    const tables = await this.#db.approximateSize(Buffer.from([0]), this.#end);
    this.#total = total;
    this.#inUse = Math.min(total, tables + logs);
    this.#flushedSinceMeasured -= before;
    return this.current;
  }

  /** Resolves when no measurement is running. */
  async idle(): Promise<void> {
    await Promise.allSettled([this.#measuring]);
  }
}

/** LevelDB may delete the file during a compaction. Windows reports EPERM while it deletes a file. */
async function sizeOf(file: string): Promise<number> {
  try {
    return (await stat(file)).size;
  } catch (error) {
    const code = isError(error) ? codeOf(error) : undefined;
    if (code === "ENOENT" || (code === "EPERM" && process.platform === "win32")) return 0;
    throw error;
  }
}
