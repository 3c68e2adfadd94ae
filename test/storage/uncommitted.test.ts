/** The revisions in blocks that the table does not list. */
import { expect, test } from "vitest";
import type { Backend } from "../../storage/backend.ts";
import { MemoryDisk } from "../../storage/disk/memory-disk.ts";
import { revisionKey } from "../../storage/schema.ts";
import { openMemoryStore } from "../../storage/store/memory-store.ts";
import { createRandom } from "../support/random.ts";
import { noise, TINY } from "./store-fixtures.ts";
import { chooser } from "./wal-fixtures.ts";

const openOn = (disk: MemoryDisk): Promise<Backend> => openMemoryStore({ disk, directory: "/state", ...TINY });
const segmentsOn = (disk: MemoryDisk): string[] => disk.paths().filter((path) => path.endsWith(".seg"));

function write(store: Backend, from: number, to: number): Promise<void> {
  for (let main = from; main <= to; main++) store.put("key", revisionKey(main, 0), noise(createRandom(main), 30));
  return store.flush();
}

/** Returns a disk whose table ends with revision 5, and whose segments end with `last`. */
async function withoutCommit(last: number): Promise<MemoryDisk> {
  const disk = new MemoryDisk();
  const store = await openOn(disk);
  await write(store, 2, 5);
  disk.before = ({ path }) => {
    if (path.includes("/table/")) throw new Error("power failure");
  };
  await expect(write(store, 6, last)).rejects.toThrow("power failure");
  return disk.crash(() => 0);
}

async function lastOn(disk: MemoryDisk, above: number): Promise<number | undefined> {
  const store = await openOn(disk);
  return await store.integrity.keepUncommitted(above).finally(() => store.close());
}

test.each([12, 50])("revisions up to %i stay until the store has them again", async (last) => {
  const disk = await withoutCommit(last);
  const store = await openOn(disk);
  expect(await store.integrity.keepUncommitted(5)).toBe(last);
  await write(store, 6, 6);
  store.delete("key", revisionKey(2, 0));
  await store.defragment();
  expect(
    await lastOn(
      disk.crash(() => 0),
      6,
    ),
  ).toBe(last);

  await write(store, 7, last);
  await store.close();
  expect(await lastOn(disk, 0)).toBeUndefined();
});

test("they survive a power failure at each step of the first flush", async () => {
  for (let at = 1, isDone = false; !isDone; at++) {
    const disk = await withoutCommit(12);
    const store = await openOn(disk);
    await store.integrity.keepUncommitted(5);
    let steps = 0;
    disk.before = () => {
      if (++steps > at) throw new Error("power failure");
    };
    isDone = await write(store, 6, 6).then(
      () => true,
      () => false,
    );
    for (let seed = 1; seed <= 5; seed++) expect(await lastOn(disk.crash(chooser(100 * at + seed)), 6)).toBe(12);
  }
});

test("a first flush that has all of them needs no further file", async () => {
  const disk = await withoutCommit(12);
  const store = await openOn(disk);
  await store.integrity.keepUncommitted(5);
  await write(store, 6, 12);
  expect(segmentsOn(disk)).toEqual(["/state/000001.seg"]);
});

test("a block within a value of a torn block does not count", async () => {
  const other = new MemoryDisk();
  await write(await openOn(other), 99, 99);
  const disk = await withoutCommit(6);
  const block = other.peek("/state/000001.seg") as Buffer;
  disk.poke("/state/000001.seg", (bytes) => Buffer.concat([bytes, Buffer.alloc(12, 1), block]));
  expect(await lastOn(disk, 5)).toBe(6);
});
