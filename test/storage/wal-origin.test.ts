import { expect, test } from "vitest";
import { MemoryDisk } from "../../storage/disk/memory-disk.ts";
import { originOfLog } from "../../storage/wal/wal-origin.ts";
import { RecordWriter } from "../../storage/wal/wal-record.ts";
import { BY_ETCD, batch, entries, FIRST_SEGMENT, newLog, open, SMALL, state, WAL } from "./wal-fixtures.ts";

async function write(disk: MemoryDisk, path: string, bytes: Buffer): Promise<void> {
  await disk.makeDirectory(WAL);
  const file = await disk.create(path);
  await file.allocate(SMALL.segmentBytes);
  await file.write(bytes, 0);
  await file.close();
}

test("a missing log", async () => {
  expect(await originOfLog(new MemoryDisk(), WAL)).toBe("none");
});

test.each([
  ["of a new cluster", batch(entries(1, 3, 1), state(1, 3))],
  ["of a member that joins", batch([])],
  ["behind a restored state", { ...batch([], state(1, 3)), snapshot: { index: 3, term: 1 } }],
  ["that begins with a large entry", batch(entries(1, 1, 1, 300_000), state(1, 1))],
])("a log of Quorate %s, when it is new, continued or cut", async (_, first) => {
  const { disk, wal } = await newLog(first);
  expect(await originOfLog(disk, WAL)).toBe("quorate");
  const from = wal.lastIndex + 1;
  for (let index = from; index < from + 60; index++)
    await wal.append(batch(entries(index, 1, 2, 300), state(2, index)));
  expect(await originOfLog(disk, WAL)).toBe("quorate");
  await wal.cut(from + 50, 1);
  expect(await disk.list(WAL)).not.toContain(FIRST_SEGMENT);
  expect(await originOfLog(disk, WAL)).toBe("quorate");
  await wal.close();
});

test("a log of etcd, also after Quorate has continued it", async () => {
  const disk = new MemoryDisk();
  await write(disk, FIRST_SEGMENT, BY_ETCD);
  expect(await originOfLog(disk, WAL)).toBe("etcd");
  const { wal } = await open(disk);
  for (let index = 3; index < 40; index++) await wal.append(batch(entries(index, 1, 3, 300), state(3, index)));
  await wal.close();
  expect((await disk.list(WAL)).length).toBeGreaterThan(2);
  expect(await originOfLog(disk, WAL)).toBe("etcd");
});

test("a log of etcd without its first files", async () => {
  const disk = new MemoryDisk();
  const writer = new RecordWriter(0x1234);
  writer.seed();
  writer.metadata(Buffer.from("metadata"));
  writer.hardState(state(2, 9));
  for (const entry of entries(10, 2, 2)) writer.entry(entry);
  await write(disk, `${WAL}/0000000000000004-000000000000000a.wal`, writer.bytes);
  expect(await originOfLog(disk, WAL)).toBe("etcd");
});

test("a log of Quorate with a damaged head, whose damage the replay reports", async () => {
  const { disk, wal } = await newLog(batch(entries(1, 3, 1), state(1, 3)));
  await wal.close();
  disk.poke(FIRST_SEGMENT, (bytes) => bytes.fill(0xff, 40, 41));
  expect(await originOfLog(disk, WAL)).toBe("quorate");
  await expect(open(disk)).rejects.toThrow(`${FIRST_SEGMENT} is damaged at offset`);
});
