import { describe, expect, test } from "vitest";
import { readWalStart } from "../../storage/wal/wal-look.ts";
import {
  batch,
  entries,
  indexesOf,
  logOf,
  newLog,
  open,
  openAfterCrash,
  range,
  SMALL,
  segmentPaths,
  state,
  WAL,
} from "./wal-fixtures.ts";

describe("a cut", () => {
  test("removes the segments that end at or before the point, and no others", async () => {
    const { disk, wal } = await logOf(60, 300);
    const before = await segmentPaths(disk);
    expect(before.length).toBeGreaterThan(4);
    await wal.cut(30, 1);
    const { firstIndex } = wal;
    expect(firstIndex).toBeLessThanOrEqual(31);
    expect(firstIndex).toBeGreaterThan(15);
    expect(await segmentPaths(disk)).toEqual(before.slice(before.length - (await segmentPaths(disk)).length));
    expect(wal.segmentCount).toBe((await segmentPaths(disk)).length);
    expect(await wal.read(firstIndex - 1, 60, 1e9)).toBeUndefined();
    const read = await wal.read(firstIndex, 60, 1e9);
    expect(indexesOf(read?.entries)).toEqual(range(firstIndex, 60));
    // Applied entries are in the state store. The others are returned.
    const again = await openAfterCrash(disk, { index: 30, term: 1 });
    expect(again.before).toEqual({ index: 30, term: 1 });
    expect(again.entries.map(({ index }) => index)).toEqual(range(31, 60));
    expect(again.hardState.commit).toBe(60);
    // The term before the first remaining entry is no longer known.
    expect(again.wal.firstIndex).toBe(firstIndex + 1);
    expect(await again.wal.read(firstIndex, 60, 1e9)).toBeUndefined();
    expect(indexesOf((await again.wal.read(firstIndex + 1, 60, 1e9))?.entries)).toEqual(range(firstIndex + 1, 60));
  });

  test("keeps the requested number of segments, and always the last", async () => {
    const { disk, wal } = await logOf(60, 300);
    await wal.cut(60, 3);
    expect(wal.segmentCount).toBe(3);
    await wal.cut(60, 1);
    expect(wal.segmentCount).toBe(1);
    await wal.append(batch(entries(61, 1, 1), state(1, 61)));
    const again = await openAfterCrash(disk, { index: 60, term: 1 });
    expect(again.entries.map(({ index }) => index)).toEqual([61]);
  });

  test("leads to an error with a state store that is older than the removed entries", async () => {
    const { disk, wal } = await logOf(60, 300);
    await wal.cut(40, 1);
    await expect(openAfterCrash(disk, { index: 5, term: 1 })).rejects.toThrow(/it begins at entry/);
  });

  test("waits for running reads, which return the removed entries", async () => {
    const { wal } = await logOf(60, 300);
    const reads = [wal.read(1, 10, 1e9), wal.read(2, 60, 1e9)];
    const cut = wal.cut(60, 1);
    const late = wal.read(3, 10, 1e9);
    await cut;
    expect((await reads[0])?.entries.length).toBe(10);
    expect((await reads[1])?.entries.length).toBe(59);
    expect((await late)?.entries.length ?? 0).toBeLessThanOrEqual(8);
    expect(await wal.read(3, 10, 1e9)).toBeUndefined();
  });

  test("leaves a log that gets the term before its start from the state store", async () => {
    const { disk, wal } = await logOf(60, 300);
    await wal.cut(60, 1);
    const applied = { index: wal.firstIndex - 1, term: 1 };
    const again = await openAfterCrash(disk, applied);
    expect(again.before).toEqual(applied);
    expect(again.entries[0]?.index).toBe(applied.index + 1);
  });

  test("may leave a first segment whose first entries were replaced from an earlier index on", async () => {
    const { disk, wal } = await newLog();
    let last = 1;
    // None of these entries are committed, so a new leader can replace them from 3 on, in a later segment.
    while (wal.segmentCount < 3) await wal.append(batch(entries(++last, 1, 1, 300), state(1, 2)));
    await wal.append(batch(entries(last + 1, 2, 1, 100)));
    await wal.append(batch(entries(3, 8, 2, 100), state(2, 2)));
    await wal.append(batch([], state(2, 10)));
    await wal.cut(10, 1);
    expect(await segmentPaths(disk)).toEqual([expect.stringContaining("/0000000000000002-")]);
    const again = await openAfterCrash(disk, { index: 4, term: 2 });
    expect(again.entries.map(({ index, term }) => `${index}@${term}`)).toEqual(
      [5, 6, 7, 8, 9, 10].map((i) => `${i}@2`),
    );
  });
});

describe("a snapshot from another member", () => {
  test("restarts the log after it, immediately and after a restart", async () => {
    const { disk, wal } = await logOf(20, 300);
    await wal.append({ ...batch([], state(3, 100)), snapshot: { index: 100, term: 2 } });
    expect([wal.firstIndex, wal.lastIndex]).toEqual([101, 100]);
    expect(await wal.read(5, 10, 1e9).catch(() => "asserts")).toBeUndefined();
    await wal.append(batch(entries(101, 2, 3), state(3, 101)));
    expect((await wal.read(101, 102, 1e9))?.prevTerm).toBe(2);
    const survivor = disk.crash(() => 0);
    expect(await readWalStart(survivor, WAL, SMALL)).toEqual({ index: 100, term: 2 });
    const again = await open(survivor, SMALL, { index: 100, term: 2 });
    expect(again.start).toEqual({ index: 100, term: 2 });
    expect(again.before).toEqual({ index: 100, term: 2 });
    expect(again.entries.map(({ index }) => index)).toEqual([101, 102]);
    expect(again.wal.firstIndex).toBe(101);
  });

  test("makes all earlier segments useless, even before an entry follows", async () => {
    const { disk, wal } = await logOf(60, 300);
    await wal.append({ ...batch([], state(3, 100)), snapshot: { index: 100, term: 2 } });
    await wal.cut(0, 1);
    expect(wal.segmentCount).toBe(1);
    const again = await openAfterCrash(disk, { index: 100, term: 2 });
    expect(again.before).toEqual({ index: 100, term: 2 });
    expect([again.wal.firstIndex, again.wal.lastIndex]).toEqual([101, 100]);
  });

  test("is refused if it is before the commit index", async () => {
    const { wal } = await logOf(20, 300);
    await expect(wal.append({ ...batch([]), snapshot: { index: 20, term: 1 } })).rejects.toThrow(/committed to 20/);
  });
});
