import { expect, test } from "vitest";
import { MemoryDisk } from "../../storage/disk/memory-disk.ts";
import { revisionKey } from "../../storage/schema.ts";
import { SegmentStore } from "../../storage/store/segment-store.ts";
import { createRandom } from "../support/random.ts";
import { noise } from "./store-fixtures.ts";

/** The first row can be compressed, and the other two cannot. `onCommit` runs while the table is being written. */
async function storeOfThreeRows(onCommit = (): unknown => undefined): Promise<SegmentStore> {
  const disk = new MemoryDisk();
  await disk.makeDirectory("/state");
  const table = { rows: new Map(), write: async () => void onCommit(), close: async () => undefined };
  const store = new SegmentStore({ disk, directory: "/state" }, table);
  const random = createRandom(1);
  for (const [i, value] of [Buffer.alloc(100_000), noise(random, 100_000), noise(random, 100_000)].entries()) {
    store.put("key", revisionKey(2 + i, 0), value);
  }
  await store.flush();
  return store;
}

test("a row counts with its compressed size", async () => {
  const store = await storeOfThreeRows();
  expect(store.diskBytesOf(revisionKey(2, 0))).toBeLessThan(10_000);
  expect(store.diskBytesOf(revisionKey(3, 0))).toBeGreaterThan(100_000);
  expect(store.diskBytesOf(revisionKey(5, 0))).toBeUndefined();
  await store.close();
});

test("deleted rows count as dropped until their rewrite is committed", async () => {
  const needed: number[] = [];
  let measure = (): unknown => undefined;
  const store = await storeOfThreeRows(() => measure());
  store.delete("key", revisionKey(3, 0));
  await store.flush();
  measure = () => needed.push(store.inUseBytes - store.droppedBytes);
  await store.defragment();
  expect((needed.at(-1) ?? 0) / store.inUseBytes).toBeCloseTo(1, 1);
  await store.close();
});
