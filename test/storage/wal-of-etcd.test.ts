/** Logs that etcd has written. Its own snapshots are recorded in them, and its oldest segments are deleted. */
import { expect, test } from "vitest";
import { MemoryDisk } from "../../storage/disk/memory-disk.ts";
import { lookAtWal } from "../../storage/wal/wal-look.ts";
import { writeEtcdLog } from "./etcd-log.ts";
import { entries, indexesOf, type LogRecord, open, SMALL, state, WAL } from "./wal-fixtures.ts";

const SEGMENTS: readonly (readonly LogRecord[])[] = [
  [...entries(1, 5, 2), state(2, 5)],
  // etcd writes the record of its snapshot at entry 5 while it appends later entries.
  [...entries(6, 4, 2), state(2, 9)],
  [{ snapshot: { index: 5, term: 2 } }, ...entries(10, 3, 2), state(2, 12)],
];

test.each([0, 1, 2])("a snapshot of etcd itself hides no entry, if %i segments are deleted", async (purged) => {
  const disk = new MemoryDisk();
  await writeEtcdLog(disk, WAL, SEGMENTS, purged);
  const { wal, entries: kept, start } = await open(disk, SMALL, { index: 9, term: 2 });
  expect(kept.map(({ index }) => index)).toEqual([10, 11, 12]);
  expect(start).toEqual({ index: 0, term: 0 });
  expect(wal.lastIndex).toBe(12);
});

test.each([3, 5])(
  "a log may begin with the late record of etcd's snapshot at %i, before its first entry",
  async (index) => {
    const disk = new MemoryDisk();
    await writeEtcdLog(disk, WAL, [SEGMENTS[0] ?? [], [{ snapshot: { index, term: 2 } }, ...entries(6, 3, 2)]], 1);
    const replay = await open(disk, SMALL, { index: 6, term: 2 });
    expect([replay.start, indexesOf(replay.entries)]).toEqual([{ index: 0, term: 0 }, [7, 8]]);
  },
);

test("a cut keeps the entries after the state store, although a snapshot follows them in the log", async () => {
  const disk = new MemoryDisk();
  await writeEtcdLog(disk, WAL, SEGMENTS);
  const applied = { index: 5, term: 2 };
  const { wal } = await open(disk, SMALL, applied);
  await wal.cut(applied.index, 1);
  await wal.close();
  expect((await open(disk, SMALL, applied)).entries).toHaveLength(7);
});

test("the log restarts after a snapshot that etcd received", async () => {
  const disk = new MemoryDisk();
  const received = [{ snapshot: { index: 40, term: 3 } }, state(3, 40), ...entries(41, 2, 3)];
  await writeEtcdLog(disk, WAL, [...SEGMENTS, received]);
  const replay = await open(disk, SMALL, { index: 40, term: 3 });
  expect([replay.start, replay.entries.length]).toEqual([{ index: 40, term: 3 }, 2]);
  expect((await lookAtWal(disk, WAL, 0))?.content?.snapshots.map(({ index }) => index)).toEqual([0, 5, 40]);
});
