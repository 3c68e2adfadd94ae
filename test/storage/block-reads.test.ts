/** Counts the blocks that a watch with previous values reads. The cache of rows is off, as if the store were much larger. */
import { expect, test } from "vitest";
import type { DiskFile } from "../../storage/disk/disk.ts";
import { MemoryDisk } from "../../storage/disk/memory-disk.ts";
import type { KeyEvent, Mvcc } from "../../storage/mvcc/mvcc.ts";
import { createMvccRestore } from "../../storage/mvcc/restore.ts";
import { decodeRow } from "../../storage/mvcc/stored-pair.ts";
import { openMemoryStore } from "../../storage/store/memory-store.ts";
import { RecentBlocks } from "../../storage/store/recent-blocks.ts";
import { agree } from "../support/agree.ts";

const KEYS = 3_000;
/** The puts and the tombstones together fill fewer blocks. */
const BLOCKS = 100;
const keyOf = (number: number): string => `k/${10_000 + number}`;

class CountingDisk extends MemoryDisk {
  reads = 0;

  override async create(path: string): Promise<DiskFile> {
    const file = await super.create(path);
    const readNow = file.readNow.bind(file);
    file.readNow = (into, position) => {
      this.reads++;
      return readNow(into, position);
    };
    return file;
  }
}

function change(mvcc: Mvcc, write: () => void): void {
  mvcc.beginChange();
  write();
  mvcc.endChange();
}

const ORDERS = [
  { order: "ascending order", numberAt: (i: number) => i, most: BLOCKS },
  { order: "four passes", numberAt: (i: number) => ((4 * i) % KEYS) + Math.floor((4 * i) / KEYS), most: BLOCKS },
  { order: "scattered order", numberAt: (i: number) => (i * 7_919) % KEYS, most: BLOCKS + KEYS },
];

test.each(ORDERS)(
  "the deletes of keys that were put in $order take at most $most reads",
  async ({ numberAt, most }) => {
    for (const isOneRevision of [true, false]) {
      const disk = new CountingDisk();
      // Blocks without compression are views of the memory that they were read into.
      const store = await openMemoryStore({
        disk,
        directory: "/state",
        cacheBytes: 0,
        minSaving: isOneRevision ? 1 : 0,
      });
      const { mvcc } = createMvccRestore(store).finish();
      for (let i = 0; i < KEYS; i++) change(mvcc, () => mvcc.put(keyOf(numberAt(i)), Buffer.alloc(80), 0n));
      const first = mvcc.currentRevision + 1;
      if (isOneRevision) change(mvcc, () => mvcc.deleteRange("k/", "k0"));
      else for (let i = 0; i < KEYS; i++) change(mvcc, () => mvcc.deleteRange(keyOf(i), ""));
      await store.flush();

      const held = mvcc.hold(first);
      for (let i = 0; i < KEYS; i++) {
        const event = isOneRevision ? held.event(i) : mvcc.history(first + i, first + i, 1, 1).events[0];
        agree(decodeRow(mvcc.previous(event as KeyEvent) as Uint8Array).key, keyOf(i));
      }
      expect(disk.reads).toBeGreaterThan(BLOCKS / 2);
      expect(disk.reads).toBeLessThanOrEqual(most);
      await store.close();
    }
  },
);

test("only one large block stays in memory, and large blocks do not replace all small ones", () => {
  const blocks = new RecentBlocks();
  const files = Array.from({ length: 20 }, (_, i) => i + 1);
  for (const file of files)
    Object.assign(blocks.vacate(), { file, endRow: 1, values: Buffer.alloc(file === 1 ? 1 : 100_000) });
  expect(files.filter((file) => blocks.find(file, 0))).toEqual([1, 20]);
});
