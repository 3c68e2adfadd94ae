import { expect, test, vi } from "vitest";
import { DEFAULT_LIMITS } from "../../../src/server/config/limits.ts";
import type { WatchLimits } from "../../../src/server/watch/watch-hub.ts";
import { type Bench, type Client, createBench, empty, type Seen } from "./harness.ts";

function revisions(responses: readonly Seen[], id: bigint): number[] {
  return responses.filter((r) => r.id === id).flatMap((r) => r.events.map((e) => e.rev));
}

function range(from: number, through: number): number[] {
  return Array.from({ length: through - from + 1 }, (_, i) => from + i);
}

/** A bench with the slices of history that were read for ranges. `read` counts the events since its last call. */
function countingBench(limits?: Partial<WatchLimits>) {
  const bench = createBench(limits);
  const [history, historyOf] = [vi.spyOn(bench.store, "history"), vi.spyOn(bench.store, "historyOf")];
  const slices = () => history.mock.calls.map(([from], i) => [from, history.mock.results[i]?.value.next]);
  const read = (): number => {
    const results = [...history.mock.results.splice(0), ...historyOf.mock.results.splice(0)];
    return results.reduce((sum, { value }) => sum + value.events.length, 0);
  };
  return { bench, slices, read };
}

/** Calls catchUp until it has nothing to do. Returns the largest and the total number of events that were read. */
function slicesOf(bench: Bench, read: () => number): { largest: number; total: number } {
  let largest = 0;
  let total = 0;
  for (let isBehind = true; isBehind; ) {
    isBehind = bench.turn();
    const events = read();
    largest = Math.max(largest, events);
    total += events;
  }
  return { largest, total };
}

test("ten thousand watches of single keys: each turn reads a bounded number of events, and each event is read once", () => {
  const { bench, read } = countingBench();
  for (let i = 0; i < 30_000; i++) bench.put(`k${i % 10_000}`);
  const clients = Array.from({ length: 10 }, () => bench.open());
  for (let i = 0; i < 10_000; i++) clients[i % 10]?.create({ key: `k${i}`, startRevision: 2 });
  const { largest, total } = slicesOf(bench, read);
  expect(largest).toBeLessThanOrEqual(DEFAULT_LIMITS.watchSliceKeyRevisions + 2);
  expect(total).toBe(30_000);
  for (const client of clients) expect(client.drain().flatMap(({ events }) => events)).toHaveLength(3_000);
});

test("ten thousand watches of one key do not read the history of other keys", () => {
  const { bench, read } = countingBench();
  for (let i = 0; i < 30_000; i++) bench.put(`k${i % 10_000}`);
  const clients = Array.from({ length: 10 }, () => bench.open());
  for (let i = 0; i < 10_000; i++) clients[i % 10]?.create({ key: "k7", startRevision: 2 });
  const { total } = slicesOf(bench, read);
  expect(total).toBeLessThanOrEqual((3 * 10_000) / DEFAULT_LIMITS.watchSliceWatchers + 3);
  for (const client of clients) expect(client.drain().flatMap(({ events }) => events)).toHaveLength(3_000);
});

test("each turn queues a bounded number of bytes, however many watches get each event", () => {
  const bench = createBench();
  for (let i = 0; i < 100; i++) bench.put("a", Buffer.alloc(10_000));
  const clients = Array.from({ length: 100 }, () => bench.open());
  for (const client of clients) client.create({ key: "a", rangeEnd: "b", startRevision: 2 });
  const got = clients.map(() => 0);
  for (let isBehind = true; isBehind; ) {
    isBehind = bench.turn();
    let bytes = 0;
    for (const [i, client] of clients.entries()) {
      const events = client.drain().flatMap((response) => response.events);
      bytes += events.length * 10_000;
      got[i] = (got[i] ?? 0) + events.length;
    }
    expect(bytes).toBeLessThan(DEFAULT_LIMITS.watchSliceBytes + 100 * 11_000);
  }
  expect(new Set(got)).toEqual(new Set([100]));
});

test.each([
  ["a range", { key: "a", rangeEnd: "b" }, 600, 10, 1],
  ["a single key", { key: "a" }, 600, 10, 1],
  ["large values", { key: "a", rangeEnd: "b" }, 30, 50_000, 1],
  ["many clients", { key: "a", rangeEnd: "b" }, 200, 1_000, 30],
])("watches of %s catch up although each turn adds more than a slice", (_, keys, puts, bytes, watches) => {
  const bench = createBench();
  const write = (): void => {
    for (let i = 0; i < puts; i++) bench.put("a", Buffer.alloc(bytes));
  };
  write();
  const clients = Array.from({ length: watches }, () => bench.open({ ...keys, startRevision: 2 }));
  const seen = clients.map((): number[] => []);
  for (let turn = 0; turn < 4; turn++) {
    write();
    bench.turn();
    for (const [i, client] of clients.entries()) seen[i]?.push(...revisions(client.drain(), 0n));
  }
  expect(seen).toEqual(clients.map(() => range(2, bench.store.currentRevision)));
});

test("W-6 W-7 a watch of a deleted key from the compact revision gets the delete, which the index no longer has", () => {
  const bench = createBench();
  bench.put("a");
  const deleted = bench.del("a");
  bench.store.compact(deleted);
  while (!bench.store.compactSlice(10));
  const client = bench.open({ key: "a", startRevision: deleted });
  bench.settle();
  bench.put("a");
  expect(revisions(client.drain(), 0n)).toEqual([deleted, deleted + 1]);
});

test("W-5 W-7 history comes in batches of whole revisions that carry the current revision", () => {
  const bench = createBench({ sliceRevisions: 1_000, sliceKeyRevisions: 1_000 });
  for (let i = 0; i < 2_500; i++) bench.put("a");
  const client = bench.open({ key: "a", startRevision: 2 });
  expect(bench.settle()).toBe(3);
  const got = client.drain().slice(1);
  expect(got.map((r) => [r.events.length, r.rev])).toEqual([
    [1_000, 2_501],
    [1_000, 2_501],
    [500, 2_501],
  ]);
  expect(revisions(got, 0n)).toEqual(range(2, 2_501));
});

test("W-6 compaction overtakes a watch in the middle of catching up; one at the compact revision goes on", () => {
  const bench = createBench({ sliceRevisions: 2 });
  for (let i = 0; i < 9; i++) bench.put("a");
  const client = bench.open({ key: "a", startRevision: 2 });
  bench.turn();
  client.create({ key: "a", startRevision: 6 });
  bench.store.compact(6);
  bench.settle();
  const got = client.drain();
  expect(revisions(got, 0n)).toEqual([2, 3]);
  expect(got.find((r) => r.canceled)).toEqual({ ...empty(0n, 0), canceled: true, compact: 6 });
  expect(revisions(got, 1n)).toEqual(range(6, 10));
  bench.put("a");
  expect(client.drain().map((r) => r.id)).toEqual([1n]);
});

test("a watch whose position is at the compact revision after all its slices is not overtaken", () => {
  const bench = createBench({ sliceRevisions: 2 });
  for (let i = 0; i < 5; i++) bench.put("a");
  const client = bench.open({ key: "a", startRevision: 2 });
  bench.turn();
  bench.store.compact(4);
  bench.settle();
  expect(revisions(client.drain(), 0n)).toEqual(range(2, 6));
});

test("many watches of ranges at one position share each slice of history", () => {
  const { bench, slices } = countingBench({ sliceRevisions: 1_000 });
  for (let i = 0; i < 3_000; i++) bench.put(`k${i % 500}`);
  const client = bench.open();
  for (let i = 0; i < 500; i++) client.create({ key: `k${i}`, rangeEnd: `k${i}\0`, startRevision: 2 });
  bench.settle();
  expect(slices()).toEqual([
    [2, 1_002],
    [1_002, 2_002],
    [2_002, 3_002],
  ]);
  const got = client.drain();
  expect(revisions(got, 499n)).toEqual([501, 1_001, 1_501, 2_001, 2_501, 3_001]);
});

test("watches at many positions do not read history once for each; a near one does not wait for a far one", () => {
  const { bench, slices } = countingBench({ sliceRevisions: 100 });
  for (let i = 0; i < 10_000; i++) bench.put("a");
  const client = bench.open();
  for (let i = 0; i < 95; i++) client.create({ key: "b", rangeEnd: "c", startRevision: 2 + 100 * i });
  const near = bench.open({ key: "b", rangeEnd: "c", startRevision: 9_990 });
  let nearDone = 0;
  while (bench.turn()) {
    near.stream.requestProgress();
    if (nearDone === 0 && near.drain().some((r) => r.id === -1n)) nearDone = slices().length;
  }
  expect(nearDone).toBeGreaterThan(0);
  expect(slices().length).toBeLessThan(300);
  // Alone: 95 watches of 50 slices each on average.
  expect(bench.hub.unsyncedCount).toBe(0);
});

test("W-8 pairs before small events bound a slice too: whole revisions, nothing lost", () => {
  const bench = createBench({ sliceBytes: 10_000 });
  for (let i = 0; i < 20; i++) {
    bench.put(`k${i}`, Buffer.alloc(4_000));
    bench.put("other");
  }
  const from = bench.store.currentRevision + 1;
  for (let i = 0; i < 20; i++) bench.del(`k${i}`);
  const client = bench.open({ key: "k", rangeEnd: "l", startRevision: from, prevKv: true });
  bench.settle();
  const got = client.drain().slice(1);
  expect(revisions(got, 0n)).toEqual(range(from, from + 19));
  expect(Math.max(...got.map((r) => r.events.length))).toBe(3);
});

function fill(client: Client, publish: () => void, bench: Bench): void {
  client.drain();
  while (bench.hub.unsyncedCount === 0) publish();
}

test("W-17 W-7 a stream that fills in the middle of a publish: no watch of it gets a revision twice or misses it", () => {
  const bench = createBench({ maxStreamResponses: 10 });
  const client = bench.open();
  for (let i = 0; i < 4; i++) client.create({ key: "a" });
  // 12 responses wanted, 10 fit: two watches have revision 4 and two have not.
  fill(client, () => bench.put("a"), bench);
  expect(bench.store.currentRevision).toBe(4);
  expect(bench.hub.unsyncedCount).toBe(2);
  client.stream.requestProgress();
  bench.put("a");
  expect(bench.hub.unsyncedCount).toBe(4);
  expect(bench.settle()).toBe(1);
  const got: Seen[] = [];
  for (let i = 0; i < 20; i++) {
    got.push(...client.take(2_000));
    bench.settle();
    if (i % 5 === 0) bench.put("a");
  }
  got.push(...client.drain());
  bench.settle();
  got.push(...client.drain());
  expect(got.some((r) => r.id === -1n)).toBe(false);
  for (const id of [0n, 1n, 2n, 3n]) expect(revisions(got, id)).toEqual(range(2, bench.store.currentRevision));
});

test("W-17 the driver is not asked to spin for blocked streams; the take that makes room asks it again", () => {
  const bench = createBench({ maxStreamResponses: 4 });
  const client = bench.open({ key: "a" });
  fill(client, () => bench.put("a"), bench);
  expect(bench.workCalls).toBe(0);
  expect(bench.turn()).toBe(false);
  for (let i = 0; i < 100; i++) bench.put("a");
  expect([bench.workCalls, bench.turn()]).toEqual([0, false]);
  const got = client.take(1);
  expect([got.length, bench.workCalls]).toEqual([1, 0]);
  got.push(...client.take(1));
  expect(bench.workCalls).toBe(1);
  bench.settle();
  got.push(...client.drain());
  expect(revisions(got, 0n)).toEqual(range(2, bench.store.currentRevision));
  expect(bench.workCalls).toBe(1);
});

test("W-17 a client that never reads holds no more than its limit and one response; others go on", () => {
  const bench = createBench({ maxStreamBytes: 100_000, sliceBytes: 50_000 });
  const slow = bench.open();
  const quick = bench.open();
  for (const client of [slow, quick]) client.create({ key: "a", rangeEnd: "z" });
  const late = bench.open({ key: "a", startRevision: 1, rangeEnd: "z" });
  let quickGot = 0;
  for (let i = 0; i < 1_000; i++) {
    bench.put("a", Buffer.alloc(5_000));
    bench.turn();
    quickGot += revisions(quick.drain(), 0n).length;
  }
  bench.settle();
  expect(quickGot).toBe(1_000);
  for (const client of [slow, late]) {
    const held = client.stream.take(Number.MAX_SAFE_INTEGER);
    const bytes = held.reduce((sum, r) => sum + r.events.reduce((s, e) => s + e.length, 0), 0);
    expect(bytes).toBeGreaterThan(50_000);
    expect(bytes).toBeLessThan(160_000);
  }
});

test("W-17 all streams together hold no more than the hub's limit, and a stream that is empty still gets its turn", () => {
  const bench = createBench({ maxQueuedBytes: 100_000 });
  const clients = Array.from({ length: 10 }, () => bench.open());
  for (const client of clients) {
    client.create({ key: "a" });
    client.drain();
  }
  for (let i = 0; i < 100; i++) bench.put("a", Buffer.alloc(5_000));
  bench.settle();
  const held = clients.map((client) => client.stream.take(Number.MAX_SAFE_INTEGER).length);
  expect(Math.min(...held)).toBeGreaterThan(0);
  expect(held.reduce((a, b) => a + b, 0)).toBeLessThan(40);
  // Only one of them reads from now on; it gets everything.
  const [first] = clients;
  if (first === undefined) throw new Error("no client");
  let last = held[0] ?? 0;
  for (let i = 0; i < 1_000 && last < 100; i++) {
    bench.settle();
    last += first.drain().reduce((sum, r) => sum + r.events.length, 0);
  }
  expect(last).toBe(100);
});

test("W-17 a blocked watch that is cancelled, or whose stream closes, is gone for good", () => {
  const bench = createBench({ maxStreamResponses: 4 });
  const client = bench.open({ key: "a" }, { key: "a" });
  fill(client, () => bench.put("a"), bench);
  bench.put("a");
  expect(bench.hub.unsyncedCount).toBe(2);
  client.stream.cancel(1n);
  expect(bench.hub.unsyncedCount).toBe(1);
  const got = client.drain();
  bench.settle();
  got.push(...client.drain());
  expect(revisions(got, 0n)).toEqual(range(2, bench.store.currentRevision));
  const cancelAt = got.findIndex((r) => r.canceled);
  expect(got.slice(cancelAt + 1).every((r) => r.id === 0n)).toBe(true);
  fill(client, () => bench.put("a"), bench);
  client.stream.close();
  expect([bench.hub.watcherCount, bench.hub.unsyncedCount, bench.turn()]).toEqual([0, 0, false]);
});
