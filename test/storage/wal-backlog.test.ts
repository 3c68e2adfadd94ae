/** The other tests of the log also read their entries through the backlog (`open` in wal-fixtures.ts). */
import { expect, test } from "vitest";
import { must } from "../../raft/assert.ts";
import { closing } from "../../storage/disk/files.ts";
import { WalDamagedError } from "../../storage/wal/wal.ts";
import { openWal } from "../../storage/wal/wal-log.ts";
import { batch, entries, FIRST, FIRST_SEGMENT, newLog, SMALL, state, WAL } from "./wal-fixtures.ts";

/** Entries 2 to 60 are in several segments, and follow the state store. */
async function opened(loadedBytes: number) {
  const { disk, wal } = await newLog(FIRST);
  const written = entries(2, 59, 1, 500);
  for (const entry of written) await wal.append(batch([entry]));
  await wal.close();
  const replay = await openWal(disk, WAL, { index: 1, term: 1 }, { ...SMALL, loadedBytes });
  return { disk, written, ...must(replay, "there is a log") };
}

test("a short log is in memory", async () => {
  const log = await opened(100_000);
  expect(log.entries).toEqual(log.written);
});

test("a long log stays readable while its end is replaced and its start is cut", async () => {
  const log = await opened(2_000);
  await log.wal.append(batch(entries(40, 30, 2), state(2, 69)));
  expect([...log.entries]).toEqual(log.written);
  await log.wal.cut(30, 1);
  expect([29, -1, 59, -60].map((offset) => log.entries.at(offset)?.index)).toEqual([31, 60, undefined, undefined]);
  expect(() => log.entries.at(0)).toThrow("the segment of entry");
});

test("damage after the start is noticed", async () => {
  const log = await opened(2_000);
  const file = must(await log.disk.open(FIRST_SEGMENT), "the segment exists");
  await closing(file, () => file.write(Buffer.from("damage"), 1_000));
  expect(() => [...log.entries]).toThrow(WalDamagedError);
});

test("a long log knows its membership changes, without the replaced ones", async () => {
  const { disk, wal } = await newLog();
  const written = entries(2, 50, 1).map((entry) => (entry.index % 20 === 0 ? { ...entry, type: 1 as const } : entry));
  await wal.append(batch(written));
  await wal.append(batch(entries(30, 30, 2), state(2, 1)));
  await wal.close();
  const replay = await openWal(disk, WAL, { index: 1, term: 1 }, { ...SMALL, loadedBytes: 1_000 });
  expect(replay?.entries.confChanges).toEqual([written[18]]);
});
