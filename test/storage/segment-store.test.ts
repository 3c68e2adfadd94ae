import { setImmediate } from "node:timers/promises";
import { describe, expect, test } from "vitest";
import type { Backend, BackendSnapshot } from "../../storage/backend.ts";
import { MemoryDisk } from "../../storage/disk/memory-disk.ts";
import { revisionKey, tombstoneKey } from "../../storage/schema.ts";
import { openLevelBackend } from "../../storage/store/level-backend.ts";
import { openMemoryStore } from "../../storage/store/memory-store.ts";
import type { StoreOptions } from "../../storage/store/segment-store.ts";
import { agree } from "../support/agree.ts";
import { createRandom, type Random } from "../support/random.ts";
import { contentOf, linesOf, noise, readAndClose, TINY, temporaryPaths, textOf } from "./store-fixtures.ts";
import { segmentsOn, slowDisk, TABLE_BUCKETS, TABLE_KEYS, Workload } from "./store-workload.ts";

const SEEDS = Array.from({ length: Number(process.env.STORE_SEEDS ?? 6) }, (_, seed) => seed);
const newPath = temporaryPaths();

function openOn(disk: MemoryDisk, options: Partial<StoreOptions> = {}): Promise<Backend> {
  return openMemoryStore({ disk, directory: "/state", ...TINY, ...options });
}

function settingsOf(random: Random): Partial<StoreOptions> {
  let time = 0;
  return {
    ...TINY,
    blockBytes: random.pick([1, 64, 400]),
    segmentBytes: random.pick([100, 600, 5_000]),
    cacheBytes: random.pick([0, 100_000]),
    minSaving: random.pick([0, 1 / 8]),
    // So `getMany` often finds that it has blocked for too long.
    now: () => (time += random.below(4)),
  };
}

/** Changes and reads a store while it flushes and defragments. Returns when no work is left. */
async function runBesideModel(work: Workload, random: Random, steps: number): Promise<void> {
  const { store, model } = work;
  const running: Promise<unknown>[] = [];
  const snapshots: [BackendSnapshot, BackendSnapshot][] = [];
  const compare = async ([real, expected]: [BackendSnapshot, BackendSnapshot]): Promise<void> => {
    agree(await linesOf(real, random.pick([3, 1_000])), await linesOf(expected));
    const [bucket, keys] = random.chance(0.7) ? ["key" as const, work.keys] : [random.pick(TABLE_BUCKETS), TABLE_KEYS];
    const range = [bucket, random.pick(keys), random.pick(keys), 1 + random.below(5)] as const;
    const [found, all] = [await real.range(...range), await expected.range(...range)];
    agree(found, all.slice(0, Math.max(1, found.length)));
    await real.close();
  };
  for (let step = 0; step < steps; step++) {
    const drawn = random.below(100);
    const [bucket, keys] = random.chance(0.8) ? ["key" as const, work.keys] : [random.pick(TABLE_BUCKETS), TABLE_KEYS];
    const asked = Array.from({ length: 1 + random.below(30) }, () => random.pick(keys));
    const expected = asked.map((key) => textOf(model.get(bucket, key)));
    if (drawn < 60) work.change();
    else if (drawn < 66) agree(asked.map((key) => store.get(bucket, key)).map(textOf), expected);
    else if (drawn < 72) running.push(store.getMany(bucket, asked).then((found) => agree(found.map(textOf), expected)));
    else if (drawn < 76) running.push(work.flush());
    else if (drawn < 78) running.push(work.defragment(random.pick([0, 0.3, 0.9])));
    else if (drawn < 80) snapshots.push([store.snapshot(), model.snapshot()]);
    else if (drawn < 81) running.push(...snapshots.splice(random.below(snapshots.length), 1).map(compare));
    else for (let turns = random.below(20); turns > 0; turns--) await setImmediate();
  }
  await Promise.all(running);
  expect(store.hasSnapshots).toBe(snapshots.length > 0);
  await Promise.all(snapshots.map(compare));
}

describe("a store agrees with its model", () => {
  test.each(SEEDS)("on a disk in memory, and keeps no file that it does not need (seed %i)", async (seed) => {
    const random = createRandom(seed);
    const { disk, open } = slowDisk(random);
    const work = new Workload(await openOn(disk, settingsOf(random)), random);
    for (let life = 0; life < 3; life++) {
      await runBesideModel(work, random, 400);
      const isDefragmented = random.chance(0.5);
      await (isDefragmented ? work.defragment() : undefined);
      await work.flush();
      const { inUseBytes, droppedBytes } = work.store;
      if (isDefragmented) expect(droppedBytes).toBe(0);
      expect(work.store.size()).toEqual({ total: inUseBytes, inUse: inUseBytes });
      expect(segmentsOn(disk)).toEqual([...open].sort());
      const fileBytes = segmentsOn(disk).reduce((sum, path) => sum + disk.peek(path).length, 0);
      expect(inUseBytes).toBeGreaterThanOrEqual(fileBytes);
      expect(inUseBytes).toBeLessThan(fileBytes + disk.peek("/state/table/rows").length);
      for (let lost = 0; lost < 10; lost++) work.change();
      await work.store.close();
      expect([...open]).toEqual([]);
      work.store = await openOn(disk, settingsOf(random));
      work.model = work.model.crash();
      expect(work.store).toMatchObject({ inUseBytes, droppedBytes, stagedBytes: 0 });
      agree(await contentOf(work.store), await contentOf(work.model));
    }
    work.delete(work.keys);
    await work.defragment();
    expect(segmentsOn(disk)).toEqual([]);
  });

  test.each([1, 2])("on a real disk (seed %i)", async (seed) => {
    const [random, path] = [createRandom(seed), newPath()];
    const work = new Workload(await openLevelBackend(path, settingsOf(random)), random);
    await runBesideModel(work, random, 600);
    await work.flush();
    await work.store.close();
    agree(await readAndClose(openLevelBackend(path)), await contentOf(work.model));
  });

  test("after it was loaded from it", async () => {
    const work = new Workload(await openOn(new MemoryDisk()), createRandom(1));
    for (let step = 0; step < 500; step++) work.change();
    const disk = new MemoryDisk();
    let rows = 0;
    await (await openOn(disk)).load(work.model.snapshot(), (slice) => (rows += slice.length));
    const expected = await contentOf(work.model);
    expect(rows).toBe(expected.length);
    agree(await readAndClose(openOn(disk.crash(() => 0))), expected);
    const damaged = { range: () => Promise.reject(new Error("a damaged page")) };
    await expect((await openOn(new MemoryDisk())).load(damaged, () => undefined)).rejects.toThrow(/^a damaged page$/);
  });
});

test.each([0, 0.3])("few segments remain of many defragmentations with the least share %d", async (minShare) => {
  const [disk, random] = [new MemoryDisk(), createRandom(1)];
  const store = await openOn(disk, { segmentBytes: 2_000 });
  for (let round = 0, main = 1; round < 300; round++) {
    for (let n = 0; n < 10; n++) store.put("key", revisionKey(++main, 0), noise(random, 100));
    for (let n = 1; n < 10; n++) store.delete("key", revisionKey(main - n, 0));
    await store.flush();
    await store.defragment({ minShare });
    expect(segmentsOn(disk).length).toBeLessThan(35);
    expect(store.droppedBytes).toBeLessThanOrEqual(minShare * store.inUseBytes);
  }
});

test("N-3: defragment reclaims space while flushes follow each other, and a snapshot only keeps its files", async () => {
  const random = createRandom(1);
  const store = await openOn(slowDisk(random).disk, { blockBytes: 4_096, segmentBytes: 20_000 });
  for (let main = 1; main <= 100; main++) store.put("key", revisionKey(main, 0), noise(random, 1_000));
  const snapshot = store.snapshot();
  for (let main = 1; main <= 100; main++) if (main % 10 > 0) store.delete("key", revisionKey(main, 0));
  await store.flush();
  expect(store.droppedBytes / 90_000).toBeCloseTo(1, 1);
  const parts: number[] = [];
  const defragmentation = store.defragment({ flushed: async () => undefined, onProgress: (part) => parts.push(part) });
  for (let index = 0; parts.at(-1) !== 1; index++) {
    expect(index).toBeLessThan(1_000);
    store.putAppliedIndex(index);
    await store.flush();
  }
  await defragmentation;
  expect(store.size().inUse).toBeLessThan(11_000);
  expect(store.size().total).toBeGreaterThan(110_000);
  expect(await linesOf(snapshot)).toHaveLength(100);
  await snapshot.close();
  expect(store.size().total).toBe(store.inUseBytes);
});

test("a rewrite keeps the files that a slow getMany reads", async () => {
  let [time, reading] = [0, undefined as Promise<void> | undefined];
  const disk = new MemoryDisk();
  const store = await openOn(disk, { now: () => (time += 100) });
  const keys = [revisionKey(2, 0), revisionKey(3, 0)];
  for (const key of keys) store.put("key", key, Buffer.from("value"));
  await store.flush();
  disk.before = () => setImmediate().then(() => reading);
  const values = store.getMany("key", keys);
  disk.before = () => undefined;
  for (const key of keys) store.delete("key", key);
  reading = store.defragment();
  await reading;
  expect(segmentsOn(disk)).toHaveLength(1);
  expect((await values).map(String)).toEqual(["value", "value"]);
  expect(segmentsOn(disk)).toEqual([]);
});

test("a row that is no revision, or not after all others, is refused and changes nothing", async () => {
  const store = await openOn(new MemoryDisk());
  store.put("key", tombstoneKey(5, 1), Buffer.from("1"));
  const put = (key: string) => () => store.put("key", key, Buffer.from("2"));
  for (const key of ["", revisionKey(6, 2 ** 31), `${revisionKey(6, 0)}x`]) expect(put(key)).toThrow("not a revision");
  for (const key of [tombstoneKey(5, 1), revisionKey(5, 1), revisionKey(4, 9)]) expect(put(key)).toThrow("not after");
  expect(await contentOf(store)).toHaveLength(1);
});

test("stagedBytes includes the memory of tiny rows", async () => {
  const store = await openOn(new MemoryDisk());
  store.put("lease", "a", new Uint8Array(1));
  store.delete("lease", "b");
  expect(store.stagedBytes).toBeGreaterThan(400);
});

test("stagedBytes includes a running flush, which allows no second one", async () => {
  const store = await openOn(new MemoryDisk());
  store.put("key", revisionKey(2, 0), new Uint8Array(10_000));
  const flush = store.flush();
  await expect(store.flush()).rejects.toThrow("a flush was started while another one runs");
  store.put("key", revisionKey(3, 0), new Uint8Array(1_000));
  expect(store.stagedBytes / 11_000).toBeCloseTo(1, 1);
  await flush;
  expect(store.stagedBytes / 1_000).toBeCloseTo(1, 1);
});
