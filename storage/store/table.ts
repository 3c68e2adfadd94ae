import type { Rows } from "../backend.ts";
import { writeOnce } from "../disk/disk.ts";
import { lowerBound } from "../mvcc/lower-bound.ts";
import { latin1 } from "../schema.ts";
import { DamageError } from "./errors.ts";

/** New values by their keys, both as latin1 strings. Null means that the row is deleted. */
export type Changes = Map<string, string | null>;

/** Resolves when long work of this kind may go on for about a millisecond. */
export type NextSlice = (kind: "walks" | "flushes") => Promise<void>;

/** Where a table is stored. It is only read when it is opened. */
export interface TableFile {
  /** The table owns the map from now on. */
  readonly rows: Map<string, string>;
  /**
   * Makes all of the changes durable or none. `rows` already has them. Only one write runs at a time. If the disk is full, it may be
   * repeated with the same changes.
   */
  write(changes: Changes): Promise<void>;
  close(): Promise<void>;
  /** Without it, long work does not pause. */
  readonly nextSlice?: NextSlice;
}

/**
 * The row with the sum of the checksums of all others. It detects a row that is changed, lost or outdated.
 *
 * It is the last row, and each write has it. LevelDB 1.20 needs that: it aborts the process if a write falls into a gap between
 * the rows of a running compaction.
 */
export const SEAL = "~seal";

/**
 * The rows of a store that can change: all buckets except `key`, and the list of segments. A write of the table is the commit of
 * the store. All rows are in memory, as strings, which take a third of the space of buffers.
 */
export class Table {
  readonly #file: TableFile;
  readonly #rows: Map<string, string>;
  #staged: Changes = new Map();
  /** The changes of a flush that waits for its segments. */
  #flushing: Changes = new Map();
  #sum = 0;
  /**
   * The size of the values that are written. Keys do not count: LevelDB only stores how each differs from the one before it. The
   * seal counts as its 32 bits, so that no store has the size 0. etcdctl divides by the size.
   */
  bytes = 4;
  readonly isNew: boolean;

  /** Throws DamageError. */
  constructor(file: TableFile) {
    this.#file = file;
    this.#rows = file.rows;
    this.isNew = file.rows.size === 0;
    for (const [key, value] of file.rows) if (key !== SEAL) this.#count(key, value, 1);
    if (!this.isNew && file.rows.get(SEAL) !== String(this.#sum)) {
      throw new DamageError("the rows of its table are not those that were written");
    }
  }

  get(key: string): Buffer | undefined {
    let value = this.#staged.get(key);
    if (value === undefined) value = this.#flushing.get(key);
    if (value === undefined) value = this.#rows.get(key);
    return typeof value === "string" ? Buffer.from(value, "latin1") : undefined;
  }

  stage(key: string, value: Uint8Array | null): void {
    this.#staged.set(key, value && latin1(value));
  }

  /** Returns the staged changes, for `write`. The caller may add others. */
  beginFlush(): Changes {
    this.#flushing = this.#staged;
    this.#staged = new Map();
    return this.#flushing;
  }

  async write(changes: Changes, repeatWrite = writeOnce): Promise<void> {
    for (const [key, value] of changes) {
      const before = this.#rows.get(key);
      if (before !== undefined) this.#count(key, before, -1);
      if (value === null) this.#rows.delete(key);
      else this.#rows.set(key, this.#count(key, value, 1));
    }
    if (changes === this.#flushing) this.#flushing = new Map();
    this.#rows.set(SEAL, String(this.#sum));
    changes.set(SEAL, String(this.#sum));
    await repeatWrite(() => this.#file.write(changes));
  }

  #count(key: string, value: string, sign: number): string {
    this.#sum = (this.#sum + sign * hashOf(value, hashOf(key, key.length))) >>> 0;
    this.bytes += sign * value.length;
    return value;
  }

  /** Returns the rows with the staged changes, as they are now. */
  copy(): TableCopy {
    return new TableCopy(this.#file, new Map([...this.#flushing, ...this.#staged]));
  }

  close(): Promise<void> {
    return this.#file.close();
  }
}

/** Rows that a copy sorts or merges in one slice. */
const SORTED_ROWS = 2_000;

/** Sorts its rows at the first read, because some snapshots only read the bucket `key`. */
export class TableCopy {
  #keys: readonly string[];
  #values: readonly (string | null)[];
  readonly #changes: Changes;
  readonly #nextSlice: TableFile["nextSlice"];
  #sorting: Promise<void> | undefined;

  constructor({ rows, nextSlice }: TableFile, changes: Changes) {
    this.#keys = [...rows.keys()];
    this.#values = [...rows.values()];
    this.#changes = changes;
    this.#nextSlice = nextSlice;
  }

  /** Like BackendSnapshot.range, for the rows whose keys begin with `prefix`. The keys of the result do not have it. */
  async range(prefix: string, from: string, to: string | undefined, limit: number): Promise<Rows> {
    this.#sorting ??= this.#sort();
    await this.#sorting;
    if (this.#keys.length > SORTED_ROWS) await this.#nextSlice?.("walks");
    const first = lowerBound(this.#keys, prefix + from);
    const end = Math.min(first + limit, lowerBound(this.#keys, prefix + (to ?? "\u0100")));
    const keys = this.#keys.slice(first, end);
    return keys.map((key, i) => [key.slice(prefix.length), Buffer.from(this.#values[first + i] as string, "latin1")]);
  }

  async #sort(): Promise<void> {
    const written = this.#keys.length;
    const keys = this.#keys.concat([...this.#changes.keys()]);
    const values = this.#values.concat([...this.#changes.values()]);
    const isBefore = (a: number, b: number): boolean => (keys[a] as string) < (keys[b] as string);
    const exists = (row: number): boolean =>
      row < written ? !this.#changes.has(keys[row] as string) : values[row] !== null;
    // A merge sort, because it can pause. Clients may choose random ids for a million leases.
    const sorted = async (from: number, to: number): Promise<number[]> => {
      if (to - from <= SORTED_ROWS) {
        const rows = Array.from({ length: to - from }, (_, i) => from + i);
        return rows.filter(exists).sort((a, b) => (isBefore(a, b) ? -1 : 1));
      }
      const [a, b] = [await sorted(from, (from + to) >>> 1), await sorted((from + to) >>> 1, to)];
      const rows: number[] = [];
      for (let i = 0, j = 0; i + j < a.length + b.length; ) {
        if ((i + j) % SORTED_ROWS === 0) await this.#nextSlice?.("walks");
        const isFromA = j === b.length || (i < a.length && isBefore(a[i] as number, b[j] as number));
        rows.push((isFromA ? a[i++] : b[j++]) as number);
      }
      return rows;
    };
    const rows = await sorted(0, keys.length);
    this.#keys = rows.map((row) => keys[row] as string);
    this.#values = rows.map((row) => values[row] as string);
  }
}

/** FNV-1a. */
function hashOf(text: string, seed: number): number {
  let hash = seed ^ 0x811c9dc5;
  for (let i = 0; i < text.length; i++) hash = Math.imul(hash ^ text.charCodeAt(i), 0x01000193);
  return hash;
}
