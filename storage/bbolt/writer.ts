import { isDeepStrictEqual } from "node:util";
import { assert } from "../../raft/assert.ts";
import type { Bucket, RowSource } from "../backend.ts";
import { PackedRows } from "../packed-rows.ts";
import { slices } from "../row-slices.ts";
import { BUCKETS } from "../schema.ts";
import { FREELIST_PAGE, metaPage, writeHeader } from "./format.ts";
import { PageWriter } from "./page-writer.ts";
import { PAGE_BYTES, TreeLayout, type TreePlan } from "./tree-layout.ts";

/**
 * Writes the rows of a source as a bbolt file. The file is generated as a stream in bounded memory, without a temporary
 * file:
 *
 *   0, 1: metas   2: freelist (empty)   3: the buckets   4...: the tree of each bucket, in the order of BUCKETS
 *
 * The first pages contain the roots and the length of the file, so there are two passes. `planBolt` computes the
 * layout from the sizes of the rows, and only keeps a few numbers per bucket. `writeBolt` computes the same layout again and writes the pages. The
 * source must not change in between.
 */
const FREELIST_ID = 2;
const BUCKETS_ID = 3;
const FIRST_TREE_ID = 4;

const SLICE_ROWS = 500;

export interface BoltPlan {
  /** The size of the file. It is a multiple of 4096. */
  readonly bytes: number;
  readonly buckets: readonly (TreePlan & { readonly name: Bucket })[];
}

/**
 * Reads the source in slices of limited size. Rejects with the signal's reason, with errors of the source, and with
 * BoltError if bbolt does not support the size of a key or value.
 */
export async function planBolt(source: RowSource, signal?: AbortSignal): Promise<BoltPlan> {
  const buckets: BoltPlan["buckets"][number][] = [];
  let end = FIRST_TREE_ID;
  for (const name of BUCKETS) {
    const tree = new TreeLayout(name, end);
    if (name === "key" && source.keySizes !== undefined) {
      for await (const sizes of source.keySizes("")) {
        signal?.throwIfAborted();
        tree.addSizes(sizes);
        tree.takePages();
      }
    } else {
      for await (const rows of slices(source, name, undefined, SLICE_ROWS)) {
        signal?.throwIfAborted();
        tree.add(rows);
        tree.takePages();
      }
    }
    const plan = tree.finish();
    buckets.push({ name, ...plan });
    end = plan.end;
  }
  return { bytes: end * PAGE_BYTES, buckets };
}

/**
 * Yields the file in chunks of at most 1 MiB. Chunks may share memory with large values of the source, so they must not
 * be changed. Rejects with errors of the source. Asserts that the source returns rows of the same sizes as during
 * `planBolt`.
 */
export async function* writeBolt(plan: BoltPlan, source: RowSource): AsyncGenerator<Buffer, void, undefined> {
  const writer = new PageWriter();
  writeFront(writer, plan);
  let start = FIRST_TREE_ID;
  for (const { name, ...planned } of plan.buckets) {
    const changed = `the rows of bucket ${name} changed between planning and writing`;
    const tree = new TreeLayout(name, start);
    const writePages = (): void => {
      for (const page of tree.takePages()) {
        assert(page.id + page.pages <= planned.end, changed);
        writer.page(page);
      }
    };
    const walk = name === "key" ? source.wholeRows : undefined;
    for await (const rows of walk?.(undefined, SLICE_ROWS, true) ?? slices(source, name, undefined, SLICE_ROWS)) {
      if (rows instanceof PackedRows) tree.addPacked(rows);
      else tree.add(rows);
      writePages();
      yield* writer.takeChunks(false);
    }
    assert(isDeepStrictEqual(tree.finish(), planned), changed);
    writePages();
    start = planned.end;
  }
  yield* writer.takeChunks(true);
}

function writeFront(writer: PageWriter, { bytes, buckets }: BoltPlan): void {
  const meta = { pageBytes: PAGE_BYTES, root: BUCKETS_ID, freelist: FREELIST_ID, highWater: bytes / PAGE_BYTES };
  // The meta of a transaction is on the page with its number modulo 2. The next transaction overwrites the older one,
  // which is on page 1.
  writer.bytes(metaPage(0, { ...meta, transaction: 2 }));
  writer.bytes(metaPage(1, { ...meta, transaction: 1 }));
  const freelist = Buffer.alloc(PAGE_BYTES);
  writeHeader(freelist, 0, { id: FREELIST_ID, flags: FREELIST_PAGE, count: 0, overflow: 0 });
  writer.bytes(freelist);
  writer.buckets(BUCKETS_ID, buckets);
}
