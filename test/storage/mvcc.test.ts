import { beforeEach, describe, expect, test, vi } from "vitest";
import { decode, encode } from "../../proto/codec.ts";
import { KeyValue } from "../../proto/generated/mvccpb.ts";
import type { KeyEvent } from "../../storage/mvcc/mvcc.ts";
import { createMvccRestore } from "../../storage/mvcc/restore.ts";
import { restoreMvcc } from "../../storage/mvcc-walk.ts";
import {
  decodeRevision,
  encodeRevision,
  FINISHED_COMPACT_REVISION,
  revisionKey,
  SCHEDULED_COMPACT_REVISION,
  tombstoneKey,
} from "../../storage/schema.ts";
import { backend, crash, del, mvcc, put, reset, restart } from "./mvcc-fixtures.ts";

function compactFully(revision: number): void {
  mvcc.compact(revision);
  while (!mvcc.compactSlice(100));
}

function keys(key: string, end: string, revision = mvcc.currentRevision): string[] {
  const found: string[] = [];
  mvcc.visit(key, end, revision, (version) => found.push(version.key) > 0);
  return found;
}

function at(key: string, revision: number): KeyValue | undefined {
  const version = mvcc.get(key, revision);
  if (version === undefined) return undefined;
  const kv = decode(KeyValue, mvcc.value(version));
  expect(kv).toMatchObject({
    key,
    modRevision: version.mod.main,
    createRevision: version.createRevision,
    version: version.version,
  });
  return kv;
}

/** The stored rows up to the current revision, as "main.sub", with t for a tombstone. */
function storedRows(): string[] {
  const rows: string[] = [];
  for (let main = 0; main <= mvcc.currentRevision; main++) {
    for (let sub = 0; sub < 10; sub++) {
      if (backend.get("key", revisionKey(main, sub)) !== undefined) rows.push(`${main}.${sub}`);
      if (backend.get("key", tombstoneKey(main, sub)) !== undefined) rows.push(`${main}.${sub}t`);
    }
  }
  return rows;
}

function describeEvents(events: readonly KeyEvent[]): string[] {
  return events.map(({ type, key, revision: { main, sub } }) => `${main}.${sub} ${type} ${key}`);
}

describe("changes", () => {
  test("V-2: a stored pair has the expected bytes", () => {
    mvcc.beginChange();
    const stored = mvcc.put("a", Buffer.from("1"), 0n);
    const { events } = mvcc.endChange();
    expect(Buffer.from(stored).toString("hex")).toBe("0a01611002180220012a0131");
    const row = backend.get("key", Buffer.from("00000000000000025f0000000000000000", "hex").toString("latin1"));
    expect(row).toEqual(stored);
    expect(events).toEqual([{ type: "put", key: "a", revision: { main: 2, sub: 0 }, kv: stored }]);
  });

  test("TX-6: within a change, reads at the next revision include the change, and reads at the current one do not", () => {
    put("a", "old");
    mvcc.beginChange();
    mvcc.put("a", Buffer.from("new"), 0n);
    mvcc.put("b", Buffer.from("new"), 0n);
    expect(keys("a", "\0", 3)).toEqual(["a", "b"]);
    expect(keys("a", "\0", 2)).toEqual(["a"]);
    expect(at("a", 3)?.version).toBe(2);
    expect(at("a", 2)?.version).toBe(1);
    mvcc.deleteRange("b", "");
    expect(keys("a", "\0", 3)).toEqual(["a"]);
    expect(mvcc.count("a", "\0", 3)).toBe(1);
    mvcc.endChange();
  });

  test("a write outside a change and a second open change throw", () => {
    expect(() => mvcc.put("a", Buffer.from(""), 0n)).toThrow("outside a change");
    expect(() => mvcc.deleteRange("a", "")).toThrow("outside a change");
    expect(() => mvcc.endChange()).toThrow("outside a change");
    mvcc.beginChange();
    expect(() => mvcc.beginChange()).toThrow("inside another one");
  });
});

test("R-5: a visitor can stop the iteration", () => {
  for (const key of ["a", "b", "c"]) put(key, key);
  const seen: string[] = [];
  mvcc.visit("a", "\0", 4, ({ key }) => seen.push(key) < 2);
  expect(seen).toEqual(["a", "b"]);
});

describe("history", () => {
  beforeEach(() => {
    put("a", "1");
    put("b", "1");
    mvcc.beginChange();
    mvcc.put("c", Buffer.from("1"), 0n);
    mvcc.deleteRange("a", "c");
    mvcc.put("d", Buffer.from("1"), 0n);
    mvcc.endChange();
    put("d", "2");
  });

  const whole = ["2.0 put a", "3.0 put b", "4.0 put c", "4.1 delete a", "4.2 delete b", "4.3 put d", "5.0 put d"];

  test("W-7: a slice has whole revisions, and at least one", () => {
    const first = mvcc.history(2, 5, 2, 1_000_000);
    expect(describeEvents(first.events)).toEqual(whole.slice(0, 2));
    expect(first.next).toBe(4);
    const second = mvcc.history(4, 5, 1_000, 1);
    expect(describeEvents(second.events)).toEqual(whole.slice(2, 6));
    expect(second.next).toBe(5);
    expect(mvcc.history(3, 3, 10, 1_000_000).next).toBe(4);
    expect(mvcc.history(6, 5, 10, 1_000_000)).toEqual({ events: [], next: 6 });
  });

  test("W-6: the history starts at the compact revision, and reads before it throw", () => {
    compactFully(4);
    expect(describeEvents(mvcc.history(4, 5, 10, 1_000_000).events)).toEqual(whole.slice(2));
    expect(() => mvcc.history(3, 5, 10, 1_000_000)).toThrow("compacted");
    expect(() => mvcc.history(4, 6, 10, 1_000_000)).toThrow("beyond");
  });

  test.each([false, true])(
    "W-6: a put and delete in one change, compacted to it (after restart: %s)",
    async (restarted) => {
      mvcc.beginChange();
      mvcc.put("x", Buffer.from("1"), 0n);
      mvcc.put("y", Buffer.from("1"), 0n);
      mvcc.deleteRange("x", "z");
      mvcc.put("z", Buffer.from("1"), 0n);
      mvcc.endChange();
      compactFully(6);
      expect(storedRows().filter((row) => row.startsWith("6"))).toEqual(["6.2t", "6.3t", "6.4"]);
      if (restarted) await restart();
      const { events } = mvcc.history(6, 6, 10, 1_000_000);
      expect(describeEvents(events)).toEqual(["6.2 delete x", "6.3 delete y", "6.4 put z"]);
    },
  );

  test("W-7: the history of a single key reads only the rows of that key", async () => {
    for (let i = 0; i < 500; i++) put(i % 100 === 0 ? "rare" : "hot", `${i}`);
    del("rare");
    await backend.flush();
    const read = vi.spyOn(backend, "get");
    const { events, next } = mvcc.historyOf("rare", 6, 506, 1_000, 1_000_000);
    expect(read).toHaveBeenCalledTimes(5);
    read.mockRestore();
    expect(describeEvents(events)).toEqual([
      ...[6, 106, 206, 306, 406].map((revision) => `${revision}.0 put rare`),
      "506.0 delete rare",
    ]);
    expect(next).toBe(507);
    expect(describeEvents(mvcc.historyOf("rare", 7, 506, 2, 1_000_000).events)).toEqual([
      "106.0 put rare",
      "206.0 put rare",
    ]);
    expect(mvcc.historyOf("rare", 7, 506, 2, 1_000_000).next).toBe(306);
    expect(mvcc.historyOf("none", 7, 506, 2, 1_000_000)).toEqual({ events: [], next: 507 });
  });
});

describe("the pair before an event", () => {
  test("W-8: a put that creates a key has none, even if the same change deleted the key", () => {
    put("a", "1");
    mvcc.beginChange();
    mvcc.deleteRange("a", "");
    mvcc.put("a", Buffer.from("2"), 0n);
    mvcc.put("a", Buffer.from("3"), 0n);
    mvcc.endChange();
    const { events } = mvcc.history(3, 3, 10, 1_000_000);
    expect(describeEvents(events)).toEqual(["3.0 delete a", "3.1 put a", "3.2 put a"]);
    const before = events.map((event) => mvcc.previous(event));
    expect(before.map((kv) => kv && decode(KeyValue, kv).modRevision)).toEqual([2, undefined, undefined]);
  });
});

describe("compaction", () => {
  test("C-2: keeps a tombstone at exactly the revision, and removes earlier ones", async () => {
    put("a", "1");
    del("a");
    compactFully(3);
    expect(storedRows()).toEqual(["3.0t"]);
    await restart();
    expect(mvcc.get("a", 3)).toBeUndefined();
    expect(describeEvents(mvcc.history(3, 3, 10, 1_000).events)).toEqual(["3.0 delete a"]);
    put("b", "1");
    compactFully(4);
    expect(storedRows()).toEqual(["4.0"]);
    put("a", "again");
    expect(at("a", 5)).toMatchObject({ createRevision: 5, version: 1 });
  });

  test("C-1: checks the revision, and a first compaction to 0 removes nothing", () => {
    put("a", "1");
    compactFully(0);
    expect(mvcc.compactRevision).toBe(0);
    expect(storedRows()).toEqual(["2.0"]);
    expect(() => mvcc.compact(0)).toThrow("not within");
    expect(() => mvcc.compact(3)).toThrow("not within");
    compactFully(2);
    expect(() => mvcc.compact(2)).toThrow("not within");
  });

  test("C-4: stores in meta when it was scheduled and when it has finished", () => {
    put("a", "1");
    put("a", "2");
    mvcc.compact(3);
    expect(mvcc.pendingCompaction).toBe(3);
    expect(mvcc.compactRevision).toBe(3);
    expect(decodeRevision(backend.get("meta", SCHEDULED_COMPACT_REVISION) as Uint8Array)).toBe(3);
    expect(backend.get("meta", FINISHED_COMPACT_REVISION)).toBeUndefined();
    expect(mvcc.compactSlice(10)).toBe(true);
    expect(mvcc.pendingCompaction).toBeUndefined();
    expect(decodeRevision(backend.get("meta", FINISHED_COMPACT_REVISION) as Uint8Array)).toBe(3);
    expect(mvcc.compactSlice(10)).toBe(true);
  });

  test("C-4: continues after a restart, whichever slice was durable last", async () => {
    const build = () => {
      for (let round = 0; round < 3; round++) for (let i = 0; i < 40; i++) put(`k${i}`, `${round}`);
      del("k1", "k2");
      put("k15", "again");
    };
    build();
    const target = mvcc.currentRevision - 1;
    compactFully(target);
    const expected = storedRows();
    for (let slices = 0; slices < 40; slices++) {
      reset();
      build();
      mvcc.compact(target);
      await backend.flush();
      let over = false;
      for (let i = 0; i < slices && !over; i++) {
        over = mvcc.compactSlice(7);
        await backend.flush();
      }
      mvcc.compactSlice(7);
      await crash();
      expect(mvcc.pendingCompaction).toBe(over ? undefined : target);
      expect(mvcc.compactRevision).toBe(target);
      expect(mvcc.get("k1", target)).toBeUndefined();
      expect(at("k15", target + 1)).toMatchObject({ version: 1 });
      expect(at("k2", target)).toMatchObject({ version: 3, createRevision: 4 });
      while (!mvcc.compactSlice(7));
      expect(storedRows()).toEqual(expected);
    }
  });

  test("removes the versions of a key from the oldest on, so that a crash between slices does not restore the key", async () => {
    for (let i = 1; i <= 2_500; i++) put("a", `${i}`);
    expect(at("a", 1_025)).toMatchObject({ version: 1_024, createRevision: 2 });
    expect(at("a", 1_026)).toMatchObject({ version: 1_025, createRevision: 2 });
    del("a");
    put("b", "");
    await restart();
    expect(at("a", 2_501)).toMatchObject({ version: 2_500, createRevision: 2 });
    const full = mvcc.heapBytes;
    mvcc.compact(mvcc.currentRevision);
    for (let isOver = false; !isOver; ) {
      isOver = mvcc.compactSlice(300);
      await restart();
      expect(at("a", mvcc.currentRevision)).toBeUndefined();
    }
    expect(storedRows()).toEqual(["2503.0"]);
    expect(mvcc.heapBytes).toBeLessThan(full / 100);
  });

  test("reduces heapBytes, which is the same after a restart", async () => {
    expect(mvcc.heapBytes).toBe(0);
    for (let round = 0; round < 3; round++) for (let i = 0; i < 50; i++) put(`k${i}`, `${round}`);
    del("k1", "k2");
    put("k1", "again");
    const live = mvcc.heapBytes;
    await restart();
    expect(mvcc.heapBytes).toBe(live);
    del("k", "l");
    put("a", "");
    const [before, target] = [mvcc.heapBytes, mvcc.currentRevision];
    expect(before).toBeGreaterThan(live);
    compactFully(target);
    const onlyA = mvcc.heapBytes;
    expect(onlyA).toBeLessThan(before / 50);
    await restart();
    expect(mvcc.heapBytes).toBe(onlyA);
  });

  test.each([false, true])(
    "frees the memory of deleted keys when their deletes are compacted (restart: %s)",
    async (restarts) => {
      for (let i = 0; i < 20; i++) put(`k${i}`, "");
      put("a", "");
      const { heapBytes } = mvcc;
      del("k", "l");
      compactFully(mvcc.currentRevision);
      expect(mvcc.heapBytes).toBeLessThan(heapBytes / 10);
      expect(mvcc.history(23, 23, 1, 1_000).events).toHaveLength(20);
      if (restarts) await restart();
      expect(mvcc.heapBytes).toBeLessThan(heapBytes / 10);
      put("k1", "again");
      expect(at("k1", 24)).toMatchObject({ version: 1, createRevision: 24 });
      compactFully(24);
      expect(storedRows()).toEqual(["22.0", "24.0"]);
    },
  );

  test("C-4: never leaves the current revision below the compact revision", async () => {
    backend.put("meta", SCHEDULED_COMPACT_REVISION, encodeRevision(9));
    await restart();
    expect(mvcc.currentRevision).toBe(9);
    expect(mvcc.compactRevision).toBe(9);
    expect(mvcc.pendingCompaction).toBe(9);
    backend.put("meta", FINISHED_COMPACT_REVISION, encodeRevision(9));
    backend.put("meta", SCHEDULED_COMPACT_REVISION, encodeRevision(4));
    await restart();
    expect(mvcc.compactRevision).toBe(9);
    expect(mvcc.pendingCompaction).toBeUndefined();
    expect(put("a", "")[0]?.revision.main).toBe(10);
  });

  test("C-3: a slice removes a limited number of rows, also of a single key", () => {
    for (let i = 0; i < 100; i++) put("a", `${i}`);
    mvcc.compact(101);
    let rows = storedRows().length;
    let slices = 0;
    for (let over = false; !over; slices++) {
      over = mvcc.compactSlice(10);
      const left = storedRows().length;
      expect(rows - left).toBeLessThanOrEqual(10);
      expect(at("a", 101)?.version).toBe(100);
      rows = left;
    }
    expect(rows).toBe(1);
    expect(slices).toBeGreaterThanOrEqual(10);
  });

  test("a pin keeps old versions readable, and a slice that would remove them throws", () => {
    put("a", "1");
    put("a", "2");
    const pin = mvcc.pin(2);
    const second = mvcc.pin(2);
    mvcc.compact(3);
    expect(() => mvcc.compactSlice(10)).toThrow("while a read held them");
    expect(at("a", 2)?.version).toBe(1);
    second.release();
    expect(mvcc.oldestPin).toBe(2);
    pin.release();
    expect(mvcc.oldestPin).toBeUndefined();
    expect(() => pin.release()).toThrow("twice");
    mvcc.compactSlice(10);
    expect(() => mvcc.get("a", 2)).toThrow("came after a compaction to 3");
  });

  test("reads at or after the compact revision neither block a compaction nor lose data", () => {
    put("a", "1");
    put("a", "2");
    put("a", "3");
    const held = mvcc.get("a", 3);
    mvcc.compact(3);
    const pins = [mvcc.pin(3), mvcc.pin(4)];
    expect(mvcc.compactSlice(10)).toBe(true);
    expect(mvcc.value(held as NonNullable<typeof held>)).toBeDefined();
    for (const pin of pins) pin.release();
  });
});

describe("restore", () => {
  test("progress is the number of rows", async () => {
    for (let i = 0; i < 1_200; i++) put(`k${i}`, "");
    await backend.flush();
    const progress: number[] = [];
    await restoreMvcc(backend, (rows) => progress.push(rows));
    expect(progress.at(-1)).toBe(1_200);
    expect(progress.length).toBeGreaterThan(1);
  });

  test("rows that are out of order, foreign or damaged are refused", () => {
    const restore = createMvccRestore(backend);
    const kv = encode(KeyValue, KeyValue.create({ key: "a", createRevision: 3, modRevision: 3, version: 1 }));
    restore.row(revisionKey(3, 0), kv);
    expect(() => restore.row(revisionKey(3, 0), kv)).toThrow("do not ascend");
    expect(() => restore.row(revisionKey(2, 0), kv)).toThrow("do not ascend");
    expect(() => restore.row("\xffsomething", kv)).toThrow("no revision");
    expect(() => restore.row(revisionKey(4, 0), kv.subarray(0, 2))).toThrow("damaged");
  });

  test("if the tombstone between two generations of a key is lost, the stored versions apply and a compaction removes the first generation", async () => {
    const row = (main: number, createRevision: number, version: number) => {
      const kv = encode(KeyValue, KeyValue.create({ key: "a", createRevision, modRevision: main, version }));
      backend.put("key", revisionKey(main, 0), kv);
    };
    row(2, 2, 1);
    row(3, 2, 2);
    row(5, 5, 1);
    await restart();
    expect(at("a", 4)).toMatchObject({ modRevision: 3, version: 2, createRevision: 2 });
    expect(at("a", 5)).toMatchObject({ modRevision: 5, version: 1, createRevision: 5 });
    put("a", "");
    compactFully(5);
    expect(storedRows()).toEqual(["5.0", "6.0"]);
    expect(at("a", 6)).toMatchObject({ version: 2, createRevision: 5 });
  });

  test("a skip leaves one row at its revision, and the same state as a restart", async () => {
    put("a", "1");
    const summary = () => [mvcc.currentRevision, mvcc.compactRevision, mvcc.keyCount, mvcc.heapBytes];
    for (const revision of [100, 200]) {
      mvcc.skipTo(revision);
      while (mvcc.pendingCompaction !== undefined) mvcc.compactSlice(10);
      const running = summary();
      await restart();
      expect(summary()).toEqual(running);
      expect(storedRows()).toEqual(["2.0", `${revision}.0`]);
      expect(mvcc.history(revision, revision, 100, 1_000).events).toEqual([]);
      expect(keys("\0", "\0")).toEqual(["a"]);
    }
  });

  test("heapBytes counts the boxed numbers of high revisions, as a restart does", async () => {
    const bytesOfDeleted = (key: string): number => {
      const before = mvcc.heapBytes;
      put(key, "1");
      del(key, `${key}0`);
      return mvcc.heapBytes - before;
    };
    const low = bytesOfDeleted("a");
    put("c", "1");
    mvcc.skipTo(2 ** 31);
    while (mvcc.pendingCompaction !== undefined) mvcc.compactSlice(10);
    expect(bytesOfDeleted("b")).toBe(low + 48);
    for (let generation = 0; generation < 3; generation++) bytesOfDeleted("c");
    put("c", "2");
    for (const compacts of [false, true]) {
      if (compacts) compactFully(mvcc.currentRevision);
      const { heapBytes } = mvcc;
      await restart();
      expect(mvcc.heapBytes).toBe(heapBytes);
    }
  });

  test("after etcdutl has raised the revision, the history skips the gap, and the row without a key causes no event", async () => {
    put("a", "1");
    const bumped = 1_000_000_000;
    backend.put("key", revisionKey(bumped, 0), new Uint8Array(0));
    await restart();
    expect(mvcc.currentRevision).toBe(bumped);
    put("a", "2");
    const { events, next } = mvcc.history(2, bumped + 1, 100, 1_000);
    expect(describeEvents(events)).toEqual(["2.0 put a", `${bumped + 1}.0 put a`]);
    expect(next).toBe(bumped + 2);
    expect(mvcc.history(3, 500, 100, 1_000)).toEqual({ events: [], next: 501 });
    expect(keys("\0", "\0")).toEqual(["a"]);
  });
});
