import { expect, test } from "vitest";
import { MemoryDisk } from "../../storage/disk/memory-disk.ts";
import { revisionKey } from "../../storage/schema.ts";
import { openMemoryStore } from "../../storage/store/memory-store.ts";
import { createRandom, type Random } from "../support/random.ts";
import { noise } from "./store-fixtures.ts";

const open = (settings = {}) => openMemoryStore({ disk: new MemoryDisk(), directory: "/state", ...settings });

test("a new store has a size above 0", async () => {
  expect((await open()).size().total).toBeGreaterThan(0);
});

test.each<[string, (random: Random, row: number) => Uint8Array]>([
  ["texts between encrypted values", (random, row) => (row % 101 === 0 ? Buffer.alloc(200_000) : noise(random, 2_000))],
  ["values that compress a little", (random) => Buffer.concat([Buffer.alloc(400), noise(random, 4_000)])],
])("a loaded store is no larger than a fully compressed original: %s", async (_, valueAt) => {
  const [original, copy, random] = [await open({ minSaving: 0 }), await open(), createRandom(1)];
  for (let row = 1; row <= 500; row++) original.put("key", revisionKey(row, 0), valueAt(random, row));
  await original.flush();
  await copy.load(original.snapshot(), () => undefined);
  expect(copy.inUseBytes).toBeLessThanOrEqual(original.inUseBytes);
});

test("a large text is compressed after any number of encrypted values", async () => {
  const [store, random] = [await open(), createRandom(1)];
  let row = 0;
  for (const run of [1, 5, 20]) {
    for (let i = 0; i < run; i++) store.put("key", revisionKey(++row, 0), noise(random, 100_000));
    store.put("key", revisionKey(++row, 0), Buffer.alloc(100_000, "text"));
    await store.flush();
    expect(store.diskBytesOf?.(revisionKey(row, 0))).toBeLessThan(10_000);
  }
});
