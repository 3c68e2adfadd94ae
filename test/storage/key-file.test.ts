import { setImmediate } from "node:timers/promises";
import { expect, test, vi } from "vitest";
import { must } from "../../raft/assert.ts";
import type { Backend, Stub } from "../../storage/backend.ts";
import { planBolt } from "../../storage/bbolt/writer.ts";
import { crc32c } from "../../storage/crc32c.ts";
import { MemoryDisk } from "../../storage/disk/memory-disk.ts";
import type { Mvcc } from "../../storage/mvcc/mvcc.ts";
import { hashCompaction, hashKv, restoreMvcc } from "../../storage/mvcc-walk.ts";
import { slices } from "../../storage/row-slices.ts";
import { revisionKey, tombstoneKey } from "../../storage/schema.ts";
import { openMemoryStore } from "../../storage/store/memory-store.ts";
import type { StoreOptions } from "../../storage/store/segment-store.ts";
import { gate } from "../server/member/fakes.ts";
import { createRandom, type Random } from "../support/random.ts";
import { noise } from "./store-fixtures.ts";
import { segmentsOn, slowDisk } from "./store-workload.ts";

const LARGE = { largeBytes: 0 };
/** Neither writes nor reads key files, like Quorate 0.2. */
const WITHOUT = { keyFileRowBytes: Number.POSITIVE_INFINITY };

function openOn(disk: MemoryDisk, options: Partial<StoreOptions>): Promise<Backend> {
  return openMemoryStore({ disk, directory: "/state", segmentBytes: 60_000, writeBytes: 8_000, ...options });
}

function change(mvcc: Mvcc, random: Random, count: number): void {
  for (let i = 0; i < count; i++) {
    const [key, length] = [`key${random.below(30)}`, random.pick([0, 10, 3_000, 3_000, 20_000])];
    mvcc.beginChange();
    if (random.chance(0.15)) mvcc.deleteRange(key, "");
    else mvcc.put(key, random.chance(0.9) ? noise(random, length) : Buffer.alloc(length), BigInt(random.below(3)));
    mvcc.endChange();
  }
}

async function filled(disk: MemoryDisk, options: Partial<StoreOptions>): Promise<Backend> {
  const store = await openOn(disk, options);
  const { mvcc } = await restoreMvcc(store);
  mvcc.beginChange();
  mvcc.put("first", noise(createRandom(1), 50_000), 0n);
  mvcc.endChange();
  change(mvcc, createRandom(1), 40);
  await store.flush();
  return store;
}

/** All that a start and a hash take from the store. */
async function viewOf(store: Backend) {
  const { mvcc, leased } = await restoreMvcc(store);
  const [revision, compacted] = [mvcc.currentRevision, mvcc.compactRevision];
  const middle = Math.ceil((revision + Math.max(1, compacted)) / 2);
  const keys: unknown[] = [];
  mvcc.visit(
    "\0",
    "\0",
    middle,
    ({ key, mod, version, createRevision }) => keys.push([key, mod, version, createRevision]) > 0,
  );
  const hashes = [hashKv(store, mvcc, revision, compacted), hashCompaction(store, mvcc, middle, compacted)];
  return { revision, keys, leased, hashes: await Promise.all(hashes) };
}

const viewOn = async (disk: MemoryDisk, options: Partial<StoreOptions>) => viewOf(await openOn(disk, options));
const keyFilesOn = (disk: MemoryDisk): string[] => disk.paths().filter((path) => path.endsWith(".key"));

/** The segments that a start and a hash read. */
async function segmentsRead(original: MemoryDisk): Promise<string[]> {
  const [disk, read] = [original.crash((n) => n), new Set<string>()];
  disk.before = ({ kind, path }) => void (kind === "read" && path.endsWith(".seg") && read.add(path));
  await viewOn(disk, LARGE);
  return [...read];
}

test("a start and a hash of a large store read no segment, and have the same results", async () => {
  const disk = new MemoryDisk();
  await (await filled(disk, LARGE)).close();
  expect(segmentsOn(disk).length).toBeGreaterThan(2);
  expect(await segmentsRead(disk)).toEqual([]);
  expect(await viewOn(disk, LARGE)).toEqual(await viewOn(disk, WITHOUT));
});

test("a store without key files gets them after its next flush", async () => {
  const disk = new MemoryDisk();
  await (await filled(disk, WITHOUT)).close();
  expect(await segmentsRead(disk)).toEqual(segmentsOn(disk));
  const store = await openOn(disk, LARGE);
  store.putAppliedIndex(1);
  await store.flush();
  await vi.waitFor(async () => expect(await segmentsRead(disk)).toEqual([]), 60_000);
  expect(await viewOf(store)).toEqual(await viewOn(disk, WITHOUT));
});

test("small rows get no key file", async () => {
  const disk = new MemoryDisk();
  await (await filled(disk, { ...LARGE, keyFileRowBytes: 1 << 20 })).close();
  expect(keyFilesOn(disk)).toEqual([]);
});

test.each([1, 2, 3])("a crash at any operation changes no result, also in a conversion (seed %i)", async (seed) => {
  const random = createRandom(seed);
  const crashes: MemoryDisk[] = [];
  let isCrashing = false;
  const { disk } = slowDisk(random, ({ kind, path }) => {
    if (isCrashing && kind === "close" && path.endsWith(".key")) crashes.push(disk.crash((n) => random.below(n + 1)));
  });
  await (await filled(disk, WITHOUT)).close();
  const store = await openOn(disk, LARGE);
  const { mvcc } = await restoreMvcc(store);
  isCrashing = true;
  for (let round = 0; round < 6; round++) {
    change(mvcc, random, 8);
    if (round % 3 === 2) {
      mvcc.compact(mvcc.currentRevision - 10);
      mvcc.compactSlice(1_000);
      await store.defragment();
    }
    await store.flush();
  }
  await store.close();
  expect(crashes.length).toBeGreaterThan(8);
  for (const crashed of crashes) {
    // Other blocks take the place of those that the crash has undone.
    const next = await openOn(crashed, WITHOUT);
    change((await restoreMvcc(next)).mvcc, random, 10);
    await next.flush();
    expect(await viewOn(crashed, LARGE)).toEqual(await viewOn(crashed, WITHOUT));
    expect(segmentsOn(crashed)).toEqual(
      expect.arrayContaining(keyFilesOn(crashed).map((path) => path.replace(".key", ".seg"))),
    );
  }
});

test("a key file of other blocks with the same size is not believed", async () => {
  const disks = [new MemoryDisk(), new MemoryDisk()] as const;
  for (const [i, disk] of disks.entries()) {
    const store = await openOn(disk, { minSaving: 1 });
    const { mvcc } = await restoreMvcc(store);
    mvcc.beginChange();
    mvcc.put(`key${i}`, Buffer.alloc(5_000), 0n);
    mvcc.endChange();
    await store.flush().then(() => store.close());
  }
  const content = Buffer.alloc(1_000);
  const length = await (await disks[1].open("/state/000001.key"))?.read(content, 0);
  await (await disks[0].open("/state/000001.key"))?.write(content.subarray(0, length), 0);
  expect(await viewOn(disks[0], LARGE)).toEqual(await viewOn(disks[0], WITHOUT));
});

test("a damaged key file changes no result, and is written again", async () => {
  const disk = new MemoryDisk();
  const store = await filled(disk, LARGE);
  const expected = await viewOf(store);
  for (const [i, path] of keyFilesOn(disk).entries())
    await (await disk.open(path))?.write(Buffer.from("wrong"), 4 + 9 * i);
  expect(await viewOn(disk, LARGE)).toEqual(expected);
  expect(await viewOf(store)).toEqual(expected);
  store.putAppliedIndex(1);
  await store.flush();
  await vi.waitFor(async () => expect(await segmentsRead(disk)).toEqual([]), 60_000);
});

test("a key file that cannot be written is reported, and fails no flush", async () => {
  const [disk, errors] = [new MemoryDisk(), [] as unknown[]];
  disk.before = ({ kind, path }) => {
    if (kind === "write" && path.endsWith(".key")) throw new Error("ENOSPC");
  };
  await (await filled(disk, { ...LARGE, onKeyFileError: (error) => errors.push(error) })).close();
  expect(errors).toHaveLength(segmentsOn(disk).length);
  expect(await viewOn(disk, LARGE)).toEqual(await viewOn(disk, WITHOUT));
});

test("a flush waits for a key file that falls behind, so that its parts do not pile up in memory", async () => {
  const disk = new MemoryDisk();
  const store = await openOn(disk, { ...LARGE, segmentBytes: 64 << 20, writeBytes: 256 << 10, minSaving: 1 });
  const { mvcc } = await restoreMvcc(store);
  const value = Buffer.alloc(4_000);
  mvcc.beginChange();
  for (let i = 0; i < 5_000; i++) mvcc.put(`${i}`.padEnd(500), value, 0n);
  mvcc.endChange();
  const held = gate();
  let segmentWrites = 0;
  disk.before = ({ kind, path }) => {
    if (kind === "write" && path.endsWith(".seg")) segmentWrites++;
    return kind === "write" && path.endsWith(".key") ? held : undefined;
  };
  const flush = store.flush();
  for (let turn = 0; turn < 1_000; turn++) await setImmediate();
  const writesWhileHeld = segmentWrites;
  held.open();
  await flush;
  expect(writesWhileHeld).toBeGreaterThan(0);
  expect(writesWhileHeld).toBeLessThan(segmentWrites / 2);
});

test("a key file that cannot be opened fails neither a start nor a hash", async () => {
  const disk = new MemoryDisk();
  const store = await filled(disk, LARGE);
  const expected = await viewOf(store);
  disk.before = ({ kind, path }) => {
    if (kind === "open" && path.endsWith(".key")) throw new Error("EACCES");
  };
  expect([await viewOf(store), await viewOn(disk, LARGE)]).toEqual([expected, expected]);
});

test("a nearly full disk gets no key files for earlier segments", async () => {
  const disk = new MemoryDisk();
  await (await filled(disk, WITHOUT)).close();
  const freeBytes = vi.fn(async () => 100 << 20);
  const store = await openOn(disk, { ...LARGE, freeBytes });
  store.putAppliedIndex(1);
  await store.flush();
  await viewOf(store);
  await store.close();
  expect([freeBytes.mock.calls.length, keyFilesOn(disk)]).toEqual([1, []]);
});

test("damage that a start has not seen is found by a read, and then by the next start", async () => {
  const disk = new MemoryDisk();
  await (await filled(disk, LARGE)).close();
  await (await disk.open("/state/000001.seg"))?.write(Buffer.from("wrong"), 1_000);
  const store = await openOn(disk, LARGE);
  const { mvcc } = await restoreMvcc(store);
  expect(() => mvcc.value(mvcc.get("first", 2) as never)).toThrow("000001.seg has a wrong checksum at offset 0");
  await store.close();
  await expect(openOn(disk, LARGE)).rejects.toThrow("000001.seg has a wrong checksum at offset 0");
});

test("a snapshot has the length and checksum of its rows, and no later ones", async () => {
  const store = await filled(new MemoryDisk(), LARGE);
  const snapshot = store.snapshot();
  change((await restoreMvcc(store)).mvcc, createRandom(2), 10);
  await store.flush();
  const [found, expected] = [[] as unknown[], [] as unknown[]];
  for await (const rows of snapshot.keyRows?.(undefined, 10) ?? []) {
    for (const { main, sub, isTombstone, length, checksum } of rows as Stub[]) {
      found.push([(isTombstone ? tombstoneKey : revisionKey)(main, sub), { length, checksum }]);
    }
  }
  for await (const rows of slices(snapshot, "key", undefined, 10)) {
    expected.push(...rows.map(([key, row]) => [key, { length: row.length, checksum: crc32c(row) }]));
  }
  expect(found).toEqual(expected);
});

test("the sizes of a snapshot give the same database file as its rows, also after the rows of its files", async () => {
  const store = await filled(new MemoryDisk(), LARGE);
  const { mvcc } = await restoreMvcc(store);
  change(mvcc, createRandom(2), 400);
  for (let main = 3; main < mvcc.currentRevision; main += 7) store.delete("key", revisionKey(main, 0));
  const snapshot = store.snapshot();
  for (const source of [snapshot, must(snapshot.files, "no files").without(snapshot)]) {
    expect(source.keySizes).toBeDefined();
    expect(await planBolt(source)).toEqual(await planBolt({ range: source.range }));
  }
});
