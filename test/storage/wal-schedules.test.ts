/** Each test forces one order of writes, syncs and failures. */
import { setImmediate } from "node:timers/promises";
import { expect, test } from "vitest";
import {
  batch,
  entries,
  FIRST_SEGMENT,
  indexesOf,
  newLog,
  open,
  openAfterCrash,
  SMALL,
  segmentPaths,
  state,
} from "./wal-fixtures.ts";

const commitOnly = (commit: number) => batch([], state(1, commit), false);
const logOfThree = () => newLog(batch(entries(1, 3, 1), state(1, 1)));

test("entries are synced although a commit index follows them in their group", async () => {
  const { disk, wal } = await logOfThree();
  await Promise.all([commitOnly(2), batch(entries(4, 1, 1)), commitOnly(3)].map((each) => wal.append(each)));
  expect(indexesOf((await openAfterCrash(disk)).entries)).toEqual([1, 2, 3, 4]);
});

test("an append after an unsynced write waits until both are on a slow disk", async () => {
  const { disk, wal } = await logOfThree();
  await wal.append(commitOnly(2));
  disk.before = () => setImmediate();
  await wal.append(batch(entries(4, 1, 1)));
  const found = await openAfterCrash(disk);
  expect([found.hardState.commit, indexesOf(found.entries)]).toEqual([2, [1, 2, 3, 4]]);
});

test("an append fails with its sync, although a second sync would succeed", async () => {
  const { disk, wal } = await logOfThree();
  disk.before = ({ kind }) => {
    if (kind !== "sync") return;
    disk.before = () => undefined;
    throw new Error("EIO");
  };
  await expect(wal.append(batch(entries(4, 1, 1)))).rejects.toThrow("EIO");
});

test("a new segment after an unsynced write survives a power failure at each step", async () => {
  const { disk, wal } = await logOfThree();
  await wal.append(commitOnly(2));
  const crashed = [disk.crash(() => 0)];
  disk.before = () => void crashed.push(disk.crash(() => 0));
  await wal.append(batch(entries(4, 1, 1, SMALL.segmentBytes - 200)));
  expect(await segmentPaths(disk)).toHaveLength(2);
  for (const each of crashed) expect(indexesOf((await open(each)).entries.slice(0, 3))).toEqual([1, 2, 3]);
  expect(indexesOf((await openAfterCrash(disk)).entries)).toEqual([1, 2, 3, 4]);
});

test("entries that a killed process has not synced are durable once the next process has read them", async () => {
  const { disk, wal } = await logOfThree();
  await new Promise<void>((onSync) => {
    disk.before = ({ kind }) => (kind === "sync" ? new Promise(() => onSync()) : undefined);
    void wal.append(batch(entries(4, 1, 1)));
  });
  const restarted = disk.restart();
  expect(indexesOf((await open(restarted)).entries)).toEqual([1, 2, 3, 4]);
  expect(indexesOf((await openAfterCrash(restarted)).entries)).toEqual([1, 2, 3, 4]);
});

test("a start erases the rest of a torn write", async () => {
  const { disk, wal } = await logOfThree();
  await wal.append(batch(entries(4, 1, 1, 1_500)));
  disk.poke(FIRST_SEGMENT, (bytes) => bytes.fill(0, 1_024));
  expect(indexesOf((await open(disk)).entries)).toEqual([1, 2, 3]);
  expect(
    disk
      .crash(() => 0)
      .peek(FIRST_SEGMENT)
      .includes("entry 4"),
  ).toBe(false);
});

test("reads and the next start see a replacement, and the term before it", async () => {
  const { disk, wal } = await logOfThree();
  await wal.append(batch(entries(3, 2, 2), state(2, 1)));
  const expected = [...entries(1, 2, 1), ...entries(3, 2, 2)];
  expect(await wal.read(1, 4, Infinity)).toMatchObject({ entries: expected });
  expect(await wal.read(3, 4, Infinity)).toMatchObject({ prevTerm: 1 });
  expect((await open(disk, { ...SMALL, loadedBytes: 1 << 20 })).entries).toMatchObject(expected);
});

test("a changed byte in a synced entry is refused", async () => {
  const { disk, wal } = await logOfThree();
  for (const index of [4, 5]) await wal.append(batch(entries(index, 1, 1)));
  disk.flip(FIRST_SEGMENT, disk.peek(FIRST_SEGMENT).indexOf("entry 4"), 0);
  await expect(open(disk)).rejects.toThrow("is damaged");
});
