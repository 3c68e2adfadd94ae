import { describe, expect, test } from "vitest";
import { type Entry, entryBytes } from "../../raft/types.ts";
import { type DiskOperation, MemoryDisk } from "../../storage/disk/memory-disk.ts";
import { createWal, openWal } from "../../storage/wal/wal-log.ts";
import { addStartSegment } from "../../storage/wal/wal-start-segment.ts";
import {
  batch,
  chooser,
  entries,
  entry,
  FIRST,
  FIRST_SEGMENT,
  logOf,
  METADATA,
  Model,
  newLog,
  open,
  openAfterCrash,
  range,
  recordsOf,
  SMALL,
  state,
  WAL,
} from "./wal-fixtures.ts";

/** Returns a function that counts the operations of a kind from now on. Syncs wait for `syncsFrom`. */
function counter(disk: MemoryDisk, syncsFrom?: Promise<void>): (kind: string) => number {
  const kinds: string[] = [];
  disk.before = ({ kind }) => {
    kinds.push(kind);
    return kind === "sync" ? syncsFrom : undefined;
  };
  return (kind) => kinds.filter((each) => each === kind).length;
}

function fail(disk: MemoryDisk, kind: string, error: Error): void {
  disk.before = (operation) => {
    if (operation.kind === kind) throw error;
  };
}

async function turns(): Promise<void> {
  for (let i = 0; i < 50; i++) await Promise.resolve();
}

describe("append", () => {
  test("combines all batches that arrive during a sync into one write and one sync, in order", async () => {
    const { disk, wal } = await newLog();
    let release = (): void => undefined;
    const count = counter(disk, new Promise((resolve) => (release = resolve)));
    const done: number[] = [];
    const appends = [wal.append(batch(entries(2, 1, 1))).then(() => done.push(2))];
    await turns();
    for (let i = 3; i <= 22; i++) appends.push(wal.append(batch(entries(i, 1, 1))).then(() => done.push(i)));
    await turns();
    expect([count("write"), count("sync"), done]).toEqual([1, 1, []]);
    expect(wal.lastIndex).toBe(1);
    release();
    await Promise.all(appends);
    expect([count("write"), count("sync")]).toEqual([2, 2]);
    expect(done).toEqual(range(2, 22));
    expect(wal.lastIndex).toBe(22);
    expect((await open(disk)).entries.map(({ index }) => index)).toEqual(range(1, 22));
  });

  test("limits the size of combined batches", async () => {
    const { disk, wal } = await newLog(FIRST, { segmentBytes: 64 << 20 });
    const count = counter(disk);
    await Promise.all(Array.from({ length: 10 }, (_, i) => wal.append(batch(entries(2 + i, 1, 1, 1 << 20)))));
    // The first batch alone, then four batches of slightly more than three mebibytes each.
    expect(count("sync")).toBe(4);
    expect((await open(disk)).entries).toHaveLength(11);
  });

  test("writes a commit index that nothing waits for without a sync, and the next sync includes it", async () => {
    const { disk, wal } = await newLog(batch(entries(1, 5, 1), state(1, 1)));
    const count = counter(disk);
    await wal.append(batch([], state(1, 2), false));
    await wal.append(batch([], state(1, 3), false));
    expect([count("write"), count("sync")]).toEqual([2, 0]);
    expect((await openAfterCrash(disk)).hardState.commit).toBe(1);
    expect((await open(disk.crash((n) => n))).hardState.commit).toBe(3);
    await wal.append(batch([], state(2, 3, 4n)));
    expect([count("write"), count("sync")]).toEqual([3, 1]);
    expect((await openAfterCrash(disk)).hardState).toEqual(state(2, 3, 4n));
  });

  test("reports the start and the end of each sync", async () => {
    const reports: string[] = [];
    const onSync = () => {
      reports.push("start");
      return () => void reports.push("end");
    };
    const { wal } = await newLog(FIRST, { ...SMALL, onSync });
    await wal.append(batch(entries(2, 1, 1)));
    await wal.append(batch([], state(1, 2), false));
    expect(reports).toEqual(["start", "end"]);
  });

  test.each(["write", "sync"])("rejects all later calls after a failed %s, without using the disk", async (kind) => {
    const { disk, wal } = await newLog();
    const failure = new Error(`${kind} failed`);
    fail(disk, kind, failure);
    const results = await Promise.allSettled([
      wal.append(batch(entries(2, 1, 1))),
      wal.append(batch(entries(3, 1, 1))),
      wal.append(batch([], state(1, 1), false)),
    ]);
    expect(results.map((result) => result.status === "rejected" && result.reason)).toEqual([failure, failure, failure]);
    disk.before = () => undefined;
    const { operations } = disk;
    await expect(wal.append(batch(entries(2, 1, 1)))).rejects.toBe(failure);
    expect(disk.operations).toBe(operations);
    expect(wal.lastIndex).toBe(1);
    expect((await wal.read(1, 1, 100))?.entries.map(({ index }) => index)).toEqual([1]);
    await wal.close();
  });

  test("refuses batches that replay would refuse, and writes nothing of them", async () => {
    const { disk, wal } = await newLog(batch(entries(1, 3, 2), state(2, 2, 1n)));
    const before = disk.operations;
    for (const wrong of [
      batch(entries(5, 1, 2)),
      batch(entries(2, 1, 3)),
      batch([entry(4, 2, ""), entry(6, 2, "")]),
      batch([entry(4, 3, ""), entry(5, 2, "")]),
      batch([{ ...entry(4, 2, ""), type: 1 }]),
      batch([], state(1, 2)),
      batch([], state(2, 1, 1n)),
      batch([], state(2, 2, 2n)),
      batch([], state(2, 4, 1n)),
    ]) {
      await expect(wal.append(wrong)).rejects.toThrow();
    }
    expect(disk.operations).toBe(before);
    await wal.append(batch(entries(4, 1, 2)));
    expect((await open(disk)).entries).toHaveLength(4);
  });

  test("finishes before the log is closed, and is refused afterwards", async () => {
    const { disk, wal } = await newLog();
    const appends = [wal.append(batch(entries(2, 1, 1, 2000))), wal.append(batch(entries(3, 1, 1)))];
    await wal.close();
    await Promise.all(appends);
    await expect(wal.append(batch(entries(4, 1, 1)))).rejects.toThrow("closed");
    expect(await disk.list(WAL)).toEqual(["0000000000000000-0000000000000000.wal"]);
    expect((await open(disk)).entries).toHaveLength(3);
  });
});

describe("segments", () => {
  test("are prepared while the previous one still has space", async () => {
    const { disk, wal } = await newLog();
    await wal.append(batch(entries(2, 1, 1, 1000)));
    expect(await disk.list(WAL)).toEqual(["0000000000000000-0000000000000000.wal"]);
    await wal.append(batch(entries(3, 1, 1, 1500)));
    await turns();
    expect(await disk.list(WAL)).toContain("0.tmp");
    const count = counter(disk);
    await wal.append(batch(entries(4, 1, 1, 1500)));
    expect([count("allocate"), count("rename")]).toEqual([0, 1]);
    expect(await disk.list(WAL)).toContain("0000000000000001-0000000000000004.wal");
  });

  test("can contain a batch that is larger than a segment", async () => {
    const { disk, wal } = await newLog(batch(entries(1, 1, 1, 10_000)));
    await wal.append(batch(entries(2, 3, 1, 9_000)));
    await wal.append(batch(entries(5, 1, 1)));
    await wal.append(batch(entries(6, 1, 1, 50_000), state(1, 6)));
    const replay = await openAfterCrash(disk);
    expect(replay.entries.map(({ data }) => data.length)).toEqual([10_000, 9_000, 9_000, 9_000, 20, 50_000]);
    expect((await replay.wal.read(3, 6, 1e6))?.entries).toHaveLength(4);
  });

  test("that cannot be created fail the append, which is not acknowledged", async () => {
    const { disk, wal } = await newLog();
    fail(disk, "allocate", new Error("disk full"));
    await wal.append(batch(entries(2, 1, 1, 3000)));
    await expect(wal.append(batch(entries(3, 1, 1, 3000)))).rejects.toThrow("disk full");
    await expect(wal.append(batch(entries(3, 1, 1)))).rejects.toThrow("disk full");
    disk.before = () => undefined;
    const replay = await open(disk);
    expect(replay.entries).toHaveLength(2);
    expect(await disk.list(WAL)).toEqual(["0000000000000000-0000000000000000.wal"]);
  });

  test("that could not be prepared are tried again, and the log can be closed before that", async () => {
    const { disk, wal } = await newLog();
    let allocations = 0;
    const full = ({ kind }: DiskOperation): void => {
      if (kind === "allocate" && ++allocations > 0) throw new Error("disk full");
    };
    disk.before = full;
    await wal.append(batch(entries(2, 1, 1, 2500)));
    await turns();
    expect(allocations).toBe(1);
    expect(await disk.list(WAL)).toEqual(["0000000000000000-0000000000000000.wal"]);
    // Not for each append, because on a full disk each attempt writes a segment of zeros.
    await wal.append(batch(entries(3, 1, 1)));
    await turns();
    expect(allocations).toBe(1);
    await wal.append(batch(entries(4, 1, 1, 300)));
    await turns();
    expect(allocations).toBe(2);
    disk.before = () => undefined;
    await wal.append(batch(entries(5, 1, 1, 3000)));
    expect(await disk.list(WAL)).toContain("0000000000000001-0000000000000005.wal");
    disk.before = full;
    await wal.append(batch(entries(6, 1, 1, 10)));
    await wal.close();
    disk.before = () => undefined;
    expect((await open(disk)).entries).toHaveLength(6);
  });

  test("may have another size after a restart", async () => {
    const { disk, wal } = await newLog(FIRST, { segmentBytes: 2048 });
    await wal.append(batch(entries(2, 1, 1, 500)));
    const larger = await open(disk, { segmentBytes: 8192 });
    for (let i = 3; i < 12; i++) await larger.wal.append(batch(entries(i, 1, 1, 1000)));
    const smaller = await open(disk, { segmentBytes: 1024 });
    for (let i = 12; i < 20; i++) await smaller.wal.append(batch(entries(i, 1, 1, 300)));
    expect((await open(disk)).entries).toHaveLength(19);
  });
});

describe("createWal", () => {
  test("leaves no log until it is complete, and removes the remains of a crash", async () => {
    const disk = new MemoryDisk();
    fail(disk, "rename", new Error("killed"));
    await expect(createWal(disk, WAL, METADATA, FIRST, SMALL)).rejects.toThrow("killed");
    disk.before = () => undefined;
    await expect(open(disk)).rejects.toThrow("no WAL");
    await createWal(disk, WAL, METADATA, batch(entries(1, 2, 1)), SMALL);
    expect((await open(disk)).entries).toHaveLength(2);
    await expect(createWal(disk, WAL, METADATA, FIRST, SMALL)).rejects.toThrow("there is a WAL");
  });
});

describe("replay", () => {
  test("returns only the requested entries, and the term before them", async () => {
    const { disk, wal } = await newLog(batch(entries(1, 5, 1), state(1, 2)));
    await wal.append(batch(entries(4, 3, 2), state(2, 5)));
    await wal.append(batch(entries(7, 2, 3), state(3, 8)));
    for (const [before, first] of [
      [{ index: 0, term: 0 }, 1],
      [{ index: 3, term: 1 }, 4],
      [{ index: 4, term: 2 }, 5],
      [{ index: 7, term: 3 }, 8],
      [{ index: 8, term: 3 }, 9],
    ] as const) {
      const replay = await open(disk, SMALL, before);
      expect(replay.before).toEqual(before);
      expect(replay.entries.map(({ index }) => index)).toEqual(range(first, 8));
      expect([replay.wal.firstIndex, replay.wal.lastIndex]).toEqual([1, 8]);
    }
  });

  test("accepts a replacement before the requested entries, and one that is replaced again", async () => {
    const { disk, wal } = await newLog(batch(entries(1, 9, 1), state(1, 1)));
    await wal.append(batch(entries(3, 2, 2), state(2, 1)));
    await expect(open(disk, SMALL, { index: 6, term: 1 })).rejects.toThrow("it ends at entry 4");
    let replay = await open(disk, SMALL, { index: 3, term: 2 });
    expect(replay.entries.map(({ index, term }) => [index, term])).toEqual([[4, 2]]);
    await replay.wal.append(batch(entries(2, 6, 3), state(3, 1)));
    replay = await open(disk, SMALL, { index: 3, term: 3 });
    expect(replay.before).toEqual({ index: 3, term: 3 });
    expect(replay.entries.map(({ index, term }) => [index, term])).toEqual([4, 5, 6, 7].map((index) => [index, 3]));
  });

  test("reports its progress to the end", async () => {
    const { disk } = await logOf(11, 1000);
    const steps: [number, number][] = [];
    await open(disk, { ...SMALL, onProgress: (done, total) => steps.push([done, total]) });
    expect(steps.length).toBeGreaterThan(2);
    const total = steps[0]?.[1] as number;
    expect(steps.at(-1)).toEqual([total, total]);
  });

  test("closes its file if the end of the log cannot be written", async () => {
    const { disk, wal } = await newLog();
    await wal.append(batch(entries(2, 1, 1)));
    let openFiles = 0;
    disk.before = ({ kind }) => {
      openFiles += Number(kind === "open") - Number(kind === "close");
      if (kind === "write") throw new Error("ENOSPC: no space left on device");
    };
    await expect(open(disk)).rejects.toThrow("no space left");
    expect(openFiles).toBe(0);
  });

  test("does not write to a log that ended cleanly, from the second start on", async () => {
    const { disk, wal } = await newLog();
    await wal.append(batch(entries(2, 1, 1)));
    await open(disk);
    const content = disk.peek(FIRST_SEGMENT);
    await open(disk);
    expect(disk.peek(FIRST_SEGMENT).equals(content)).toBe(true);
  });
});

describe("read", () => {
  test("leaves no file open if it comes after the close", async () => {
    const { disk, wal } = await newLog();
    await wal.append(batch(entries(2, 1, 1)));
    await wal.close();
    const count = counter(disk);
    expect((await wal.read(2, 2, 1000))?.entries).toEqual(entries(2, 1, 1));
    expect([count("open"), count("close")]).toEqual([1, 1]);
  });

  test("returns any part of a log with replacements over several segments, before and after a restart", async () => {
    const choose = chooser(11);
    const disk = new MemoryDisk();
    const options = { segmentBytes: 200_000 };
    const model = new Model();
    const recorded = (each: ReturnType<typeof batch>): typeof each => {
      for (const record of recordsOf(each)) model.apply(record);
      return each;
    };
    const wal = await createWal(disk, WAL, METADATA, recorded(batch(entries(1, 1, 1), state(1, 0))), options);
    let term = 1;
    for (let step = 0; step < 150; step++) {
      const last = model.entries.length;
      if (choose(4) === 0 && last > 50) {
        term++;
        const from = last - choose(49);
        await wal.append(recorded(batch(entries(from, 1 + choose(80), term, choose(300)), state(term, 0))));
      } else {
        await wal.append(recorded(batch(entries(last + 1, 1 + choose(60), term, choose(600)))));
      }
    }
    expect((await disk.list(WAL)).length).toBeGreaterThan(4);
    const last = model.entries.length;
    for (const log of [wal, (await open(disk, options, { index: last, term: model.entries.at(-1)?.term ?? 0 })).wal]) {
      for (let i = 0; i < 300; i++) {
        const from = 1 + choose(last - 1);
        const through = from + choose(last - from);
        const maxBytes = choose(3) === 0 ? 0 : choose(100_000);
        const result = await log.read(from, through, maxBytes);
        expect(result?.prevTerm).toBe(from === 1 ? 0 : model.entries[from - 2]?.term);
        const expected = fitting(model.entries.slice(from - 1, through), maxBytes);
        expect(contentOf(result?.entries)).toEqual(contentOf(expected));
      }
      const both = await Promise.all([log.read(1, last, 1e9), log.read(last, last, 0)]);
      expect(both.map((result) => result?.entries.length)).toEqual([last, 1]);
    }
  });

  test("works while entries are appended", async () => {
    const { wal } = await newLog();
    for (let i = 2; i <= 60; i++) {
      const [, result] = await Promise.all([wal.append(batch(entries(i, 1, 1, 300))), wal.read(1, i - 1, 1e9)]);
      expect(result?.entries.map(({ index }) => index)).toEqual(range(1, i - 1));
    }
  });

  test("refuses data that has changed since it was written", async () => {
    const { disk, wal } = await newLog(batch(entries(1, 5, 1, 100)));
    disk.flip(FIRST_SEGMENT, 300, 0);
    await expect(wal.read(1, 5, 1e9)).rejects.toThrow(/damaged at offset/);
  });

  test("returns nothing before the first entry, and refuses to read after the last one", async () => {
    const { wal } = await newLog();
    expect(await wal.read(0, 1, 10)).toBeUndefined();
    await expect(wal.read(1, 2, 10)).rejects.toThrow("read 1..2");
    const empty = await createWal(new MemoryDisk(), WAL, METADATA, batch([]), SMALL);
    expect([empty.firstIndex, empty.lastIndex]).toEqual([1, 0]);
  });
});

describe("a start segment for etcd", () => {
  test("keeps the segments before the record of a snapshot of its own entries", async () => {
    const { disk, wal } = await newLog();
    for (let i = 2; i < 12; i++) await wal.append(batch(entries(i, 1, 1, 1000), state(1, Math.min(i, 4))));
    await wal.close();
    const confState = { voters: [METADATA.nodeID], learners: [] };
    await addStartSegment(disk, WAL, { index: 4, term: 1, confState }, SMALL);
    const replay = await open(disk, SMALL, { index: 4, term: 1 });
    expect(replay.entries.map(({ index }) => index)).toEqual([5, 6, 7, 8, 9, 10, 11]);
    await replay.wal.cut(2, 1);
    expect((await replay.wal.read(4, 11, 1e9))?.entries).toHaveLength(8);
  });
});

function fitting(list: readonly Entry[], maxBytes: number): Entry[] {
  const result: Entry[] = [];
  let bytes = 0;
  for (const each of list) {
    bytes += entryBytes(each);
    if (result.length > 0 && bytes > maxBytes) break;
    result.push(each);
  }
  return result;
}

function contentOf(list: readonly Entry[] | undefined): unknown {
  return list?.map(({ index, term, data }) => `${index}@${term} ${Buffer.from(data).toString("latin1")}`);
}

test("the size of a new file follows the free space, and a start does not enlarge a file on a full disk", async () => {
  const MIB = 2 ** 20;
  const options = { segmentBytes: 6 * MIB };
  let free = 80 * MIB;
  const disk = Object.assign(new MemoryDisk(), { freeBytes: async () => free });
  const sizes = async (): Promise<number[]> => {
    const files = await Promise.all((await disk.list(WAL)).map((name) => disk.open(`${WAL}/${name}`)));
    return await Promise.all(files.map(async (file) => ((await file?.size()) ?? 0) / MIB));
  };
  const wal = await createWal(disk, WAL, METADATA, FIRST, options);
  free = 1_000 * MIB;
  for (const index of [2, 3]) await wal.append(batch(entries(index, 1, 1, 2.75 * MIB)));
  free = 10 * MIB;
  await wal.append({ ...batch(entries(4, 1, 1)), startsSegment: true });
  await wal.close();
  const replay = await openWal(disk, WAL, { index: 0, term: 0 }, options);
  expect([replay?.wal.lastIndex, await sizes()]).toEqual([4, [5, 6, 4]]);
});
