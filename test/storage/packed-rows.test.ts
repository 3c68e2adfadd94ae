import { expect, test } from "vitest";
import type { Backend, BackendSnapshot, RowSource } from "../../storage/backend.ts";
import { planBolt, writeBolt } from "../../storage/bbolt/writer.ts";
import { MemoryDisk } from "../../storage/disk/memory-disk.ts";
import { createHashKv } from "../../storage/mvcc/hash.ts";
import type { Mvcc } from "../../storage/mvcc/mvcc.ts";
import { hashKv, hashStore, restoreMvcc } from "../../storage/mvcc-walk.ts";
import { PackedRows } from "../../storage/packed-rows.ts";
import { slices } from "../../storage/row-slices.ts";
import { revisionKey, tombstoneKey } from "../../storage/schema.ts";
import { openMemoryStore } from "../../storage/store/memory-store.ts";
import { createRandom, type Random } from "../support/random.ts";
import { noise } from "./store-fixtures.ts";

function change(mvcc: Mvcc, random: Random, count: number): void {
  for (let i = 0; i < count; i++) {
    mvcc.beginChange();
    for (let sub = random.below(3); sub >= 0; sub--) {
      const [key, length] = [`${sub}/${random.below(100)}`, random.chance(0.002) ? 70_000 : random.below(300)];
      if (random.chance(0.15)) mvcc.deleteRange(key, "");
      else mvcc.put(key, random.chance(0.5) ? noise(random, length) : Buffer.alloc(length), 0n);
    }
    mvcc.endChange();
  }
}

/** Several segments of small rows with a few large ones, some of them deleted and some only in memory. */
async function filled(seed: number, disk = new MemoryDisk()): Promise<{ store: Backend; mvcc: Mvcc }> {
  const random = createRandom(seed);
  const store = await openMemoryStore({ disk, directory: "/state", segmentBytes: 300_000 });
  const { mvcc } = await restoreMvcc(store);
  change(mvcc, random, 2_000);
  await store.flush();
  change(mvcc, random, 50);
  for (let i = 0; i < 300; i++) store.delete("key", revisionKey(2 + random.below(mvcc.currentRevision), 1));
  return { store, mvcc };
}

async function rowsOf(walk: ReturnType<NonNullable<BackendSnapshot["wholeRows"]>> | undefined) {
  const found = { rows: [] as string[], packed: [] as string[] };
  for await (const slice of walk ?? []) {
    const rows = [...slice].map(([key, value]) => key + Buffer.from(value).toString("latin1"));
    found.rows.push(...rows);
    if (slice instanceof PackedRows) found.packed.push(...rows);
  }
  return found;
}

async function fileOf(source: RowSource): Promise<Buffer> {
  const chunks: Buffer[] = [];
  for await (const chunk of writeBolt(await planBolt(source), source)) chunks.push(chunk);
  return Buffer.concat(chunks);
}

test.each([1, 2, 3])(
  "packed rows give the same rows, database file and hashes as single ones, seed %i",
  async (seed) => {
    const { store, mvcc } = await filled(seed);
    const snapshot = store.snapshot();
    for (const to of [undefined, revisionKey(1_500, 1)]) {
      const { rows, packed } = await rowsOf(snapshot.wholeRows?.(to, 50, true));
      expect(rows).toEqual((await rowsOf(slices(snapshot, "key", to, 50))).rows);
      expect(packed.length).toBeGreaterThan(1_000);
      expect((await rowsOf(snapshot.wholeRows?.(to, 50))).packed).toEqual([]);
    }
    expect((await fileOf(snapshot)).equals(await fileOf({ range: snapshot.range }))).toBe(true);
    expect(await hashStore(snapshot)).toBe(await hashStore({ range: snapshot.range }));
    for (const compacted of [-1, 700]) {
      for (const revision of [701, 1_500, mvcc.currentRevision]) {
        const expected = createHashKv(mvcc, revision, compacted);
        for await (const rows of slices(snapshot, "key", undefined, 50)) for (const row of rows) expected.row(...row);
        expect(await hashKv(store, mvcc, revision, compacted)).toBe(expected.sum());
      }
    }
  },
);

test("packed rows keep revisions above 32 bits", async () => {
  const store = await openMemoryStore({ disk: new MemoryDisk(), directory: "/state" });
  const keys = [revisionKey(2 ** 32 - 1, 70_000), tombstoneKey(2 ** 32, 0), revisionKey(2 ** 52 + 3, 2 ** 30)];
  for (const key of keys) store.put("key", key, Buffer.from("v"));
  await store.flush();
  expect((await rowsOf(store.snapshot().wholeRows?.(undefined, 10, true))).packed).toEqual(
    keys.map((key) => `${key}v`),
  );
});

test("a damaged block ends a database file and a hash", async () => {
  const disk = new MemoryDisk();
  const { store, mvcc } = await filled(1, disk);
  await (await disk.open("/state/000002.seg"))?.write(Buffer.from("damage"), 2_000);
  await expect(fileOf(store.snapshot())).rejects.toThrow("000002.seg has a wrong checksum");
  await expect(hashStore(store.snapshot())).rejects.toThrow("000002.seg has a wrong checksum");
  await expect(hashKv(store, mvcc, mvcc.currentRevision, -1)).rejects.toThrow("000002.seg has a wrong checksum");
});
