import { expect, test } from "vitest";
import { fetchLostRows } from "../../src/server/recovery/heal/lost-rows.ts";
import type { Backend } from "../../storage/backend.ts";
import { MemoryDisk } from "../../storage/disk/memory-disk.ts";
import { revisionKey } from "../../storage/schema.ts";
import { openMemoryStore } from "../../storage/store/memory-store.ts";
import type { StoreOptions } from "../../storage/store/segment-store.ts";
import { agree } from "../support/agree.ts";
import { effort } from "../support/effort.ts";
import { createRandom } from "../support/random.ts";
import { contentOf, noise, readAndClose } from "./store-fixtures.ts";

const FIRST = "/state/000001.seg";
const ONLY_DAMAGED = { minShare: Number.POSITIVE_INFINITY };

const openOn = (disk: MemoryDisk, options: Partial<StoreOptions> = {}) =>
  openMemoryStore({ disk, directory: "/state", blockBytes: 200, writeBytes: 2_000, segmentBytes: 4_000, ...options });

/** 100 rows. The first 30 and each seventh are deleted, so the first 1,500 bytes of the first segment are dead. */
async function filled(options: Partial<StoreOptions> = {}, seed = 1) {
  const [disk, random] = [new MemoryDisk(), createRandom(seed)];
  const store = await openOn(disk, options);
  for (let main = 1; main <= 100; main++) {
    store.put("key", revisionKey(main, 0), main > 80 ? Buffer.alloc(60, main) : noise(random, 60));
    if (main <= 30 || main % 7 === 0) store.delete("key", revisionKey(main, 0));
  }
  await store.flush();
  return { disk, store, content: await contentOf(store) };
}

async function repair(store: Backend, ...donors: Backend[]): Promise<void> {
  await fetchLostRows(store.integrity, (keys) =>
    Promise.all(
      donors.map(async ({ integrity }) => {
        const values = await Promise.all(keys.map((key) => integrity.copyOf(key)));
        return new Map(values.flatMap((value, i) => (value ? [[keys[i] as string, value] as const] : [])));
      }),
    ),
  );
  await store.defragment(ONLY_DAMAGED);
}

async function scrub({ integrity }: Backend): Promise<number> {
  let total = 0;
  for await (const bytes of integrity.scrub((error) => expect.unreachable(String(error)))) total += bytes;
  return total;
}

const HARMS: [string, (disk: MemoryDisk, at: number) => unknown][] = [
  ["a flipped bit", (disk, at) => disk.flip(FIRST, at, at % 8)],
  ["an unreadable sector", (disk, at) => disk.spoil(FIRST, at)],
  ["a zeroed sector", (disk, at) => disk.poke(FIRST, (file) => file.fill(0, at, Math.min(file.length, at + 512)))],
];

test.each(HARMS)("%s in deleted rows costs nothing, and a rewrite removes it", async (_, harm) => {
  const { disk, content } = await filled();
  for (let at = 0; at < 1_000; at += effort(71, 7)) {
    const copy = disk.crash(() => 0);
    harm(copy, at);
    const store = await openOn(copy);
    expect(store.integrity.damage).not.toEqual([]);
    agree(await contentOf(store), content);
    await store.defragment(ONLY_DAMAGED);
    expect(copy.paths().filter((path) => path.includes("000001"))).toEqual([]);
    agree(await readAndClose(openOn(copy)), content);
  }
});

test.each<(typeof HARMS)[number]>([
  ...HARMS,
  ["a cut file", (disk, at) => disk.poke(FIRST, (file) => file.subarray(0, at))],
  ["a missing file", (disk) => disk.remove(FIRST)],
])("%s in live rows is refused, and repaired from a store with other blocks", async (_, harm) => {
  const [{ disk, content }, donor] = [await filled(), await filled({ blockBytes: 330 })];
  await donor.store.defragment();
  for (let at = 2_100; at < 4_000; at += effort(131, 13)) {
    const copy = disk.crash(() => 0);
    await harm(copy, at);
    await expect(openOn(copy)).rejects.toThrow(/is damaged \(000001.seg/);
    await repair(await openOn(copy, { isForRepair: true }), donor.store);
    agree(await readAndClose(openOn(copy.crash(() => 0))), content);
  }
});

test("a block is put together from two damaged stores, and not from one with other values", async () => {
  const [own, a, b, wrong] = [
    await filled(),
    await filled({ blockBytes: 1 }),
    await filled({ blockBytes: 1 }),
    await filled({}, 2),
  ];
  for (const [{ disk, store }, main] of [
    [own, 37],
    [a, 38],
    [b, 39],
  ] as const) {
    disk.flip(FIRST, disk.peek(FIRST).indexOf((await store.integrity.copyOf(revisionKey(main, 0))) as Buffer), 0);
  }
  await scrub(own.store);
  for (const donor of [a, b, wrong]) await repair(own.store, donor.store);
  expect(own.store.integrity.lost()).toHaveLength(1);
  await repair(own.store, a.store, b.store);
  agree(await readAndClose(openOn(own.disk)), own.content);
});

test.each<[string, (store: Backend) => Promise<unknown>]>([
  ["a snapshot", contentOf],
  ["a rewrite", (store) => store.defragment()],
])("%s that meets damage fails, reports it, and leaves a store that works", async (_, read) => {
  const events: unknown[] = [];
  const { disk, store } = await filled({ onFailure: (error) => events.push(error) });
  store.integrity.onDamage = (description) => events.push(description);
  disk.flip(FIRST, 3_000, 1);
  await expect(read(store)).rejects.toThrow("000001.seg has a wrong checksum");
  store.put("key", revisionKey(101, 0), Buffer.from("next"));
  await store.flush();
  expect(events).toEqual([expect.stringMatching(/^000001.seg has a wrong checksum at offset \d+$/)]);
});

test("the scrub finds damage that the page cache hides, and repairs it from there", async () => {
  const { disk, store, content } = await filled();
  const platter = disk.crash(() => 0);
  platter.flip(FIRST, 3_000, 1);
  disk.openUncached = (path) => platter.open(path);
  await scrub(store);
  expect([store.integrity.damage.length, store.integrity.lost()]).toEqual([1, []]);
  await store.defragment(ONLY_DAMAGED);
  expect(disk.paths()).not.toContain(FIRST);
  agree(await readAndClose(openOn(disk)), content);
});

test.each<[string, (disk: MemoryDisk, path: string) => unknown]>([
  ["missing", (disk, path) => disk.remove(path)],
  ["damaged", (disk, path) => disk.flip(path, 40, 0)],
  ["unreadable", (disk, path) => disk.spoil(path, 0)],
])("the scrub reads all segments, and restores index files that are %s", async (_, harm) => {
  const { disk } = await filled();
  const filesOf = (ending: string) => disk.paths().flatMap((path) => (path.endsWith(ending) ? [disk.peek(path)] : []));
  const before = filesOf(".idx");
  for (const path of disk.paths()) if (path.endsWith(".idx")) await harm(disk, path);
  expect(await scrub(await openOn(disk))).toBe(Buffer.concat(filesOf(".seg")).length);
  expect(filesOf(".idx")).toEqual(before);
});

test("an index file that cannot be written fails no flush, and an error in one file does not end the scrub", async () => {
  const { disk, store } = await filled();
  disk.before = ({ kind, path }) => {
    const fails = kind === "write" ? path.endsWith(".idx") : kind === "open" && path === FIRST;
    if (fails) throw Object.assign(new Error("EIO"), { code: "EIO" });
  };
  store.put("key", revisionKey(101, 0), Buffer.from("next"));
  await store.flush();
  disk.flip("/state/000002.seg", 20, 0);
  const errors: unknown[] = [];
  for await (const _ of store.integrity.scrub((error) => void errors.push(error)));
  expect([String(errors[0]), store.integrity.damage.length]).toEqual(["Error: EIO", 1]);
});

test("after a crash at any operation of a repair, the repair can be repeated", async () => {
  const [{ disk, content }, donor, random] = [await filled(), await filled(), createRandom(3)];
  disk.flip(FIRST, 3_000, 1);
  const crashes: MemoryDisk[] = [];
  disk.before = () => void crashes.push(disk.crash((n) => random.below(n + 1)));
  await repair(await openOn(disk, { isForRepair: true }), donor.store);
  for (const crashed of crashes) {
    await repair(await openOn(crashed, { isForRepair: true }), donor.store);
    agree(await readAndClose(openOn(crashed)), content);
  }
});
