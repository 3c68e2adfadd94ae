import { assert } from "../../raft/assert.ts";
import type { RowSource, Rows } from "../backend.ts";
import { lowerBound } from "../mvcc/lower-bound.ts";
import { successor } from "../schema.ts";
import { type BoltFile, PageFile } from "./page-file.ts";
import { newestMeta, openTrees } from "./tree-reader.ts";

/** A range returns about this much at a time, even if its limit allows more. */
const RANGE_BYTES = 1024 * 1024;

/**
 * A database file at its last transaction, for reading. Nothing may write to the file meanwhile. The caller must close
 * the file.
 */
export interface BoltReader extends RowSource {
  /** The names of the buckets as latin1 strings, in ascending order. */
  readonly buckets: readonly string[];
  /**
   * Like BackendSnapshot.range. A bucket that is not in the file has no rows. The values of adjacent rows may share
   * memory. Rejects with BoltError if the data is damaged, and with errors of the file.
   */
  range(bucket: string, from: string, to: string | undefined, limit: number): Promise<Rows<Buffer>>;
  get(bucket: string, key: string): Promise<Buffer | undefined>;
}

/** Returns the size of the database, which may be larger than an incomplete file. Rejects with BoltError. */
export async function boltBytes(file: BoltFile): Promise<number> {
  const { highWater, pageBytes } = await newestMeta(new PageFile(file, await file.size()));
  return highWater * pageBytes;
}

/**
 * Reads the metas and the names of the buckets. Other pages are read and checked when a range needs them. Memory is
 * limited to a few MiB and the largest value, even if the file is damaged. Rejects with BoltError.
 */
export async function openBolt(file: BoltFile): Promise<BoltReader> {
  const trees = await openTrees(file);
  const roots = await trees.buckets();
  const reader: BoltReader = {
    buckets: [...roots.keys()],
    get: async (bucket, key) => (await reader.range(bucket, key, successor(key), 1))[0]?.[1],

    async range(bucket, from, to, limit) {
      assert(limit > 0, "a range of no rows was asked for");
      const rows: (readonly [string, Buffer])[] = [];
      const root = roots.get(bucket);
      if (root === undefined) return rows;
      let bytes = 0;
      let next: string | undefined = from;
      while (next !== undefined && (to === undefined || next < to) && rows.length < limit && bytes < RANGE_BYTES) {
        const { leaf, bounds } = await trees.leafFor(root, next, "rows");
        const first = lowerBound(leaf.keys, next);
        const end = to === undefined ? leaf.keys.length : lowerBound(leaf.keys, to);
        const until = Math.min(end, first + limit - rows.length);
        let at = first;
        while (at < until && bytes < RANGE_BYTES) {
          const values = await trees.values(leaf, at, until);
          // Count the memory that the result keeps, which may be more than the size of the values.
          const last = values.at(-1) as Buffer;
          bytes += last.byteOffset + last.length - (values[0] as Buffer).byteOffset;
          for (const value of values) rows.push([leaf.keys[at++] as string, value]);
        }
        next = leaf.keys[at] ?? bounds.high;
      }
      return rows;
    },
  };
  return reader;
}
