import { expect, test, vi } from "vitest";
import type { Mvcc } from "../../../storage/mvcc/mvcc.ts";
import { type Bench, brief, type Client, createBench, empty, type Seen } from "./harness.ts";

const KEYS = Array.from({ length: 300 }, (_, i) => `k${1_000 + i}`);
const PREFIX = { key: "k", rangeEnd: "l" };
const DELETES = KEYS.map((key) => `delete ${key}@3`);

/** Revision 2 has put all keys. A slice reads up to 20 rows. */
function filled(): Bench {
  const bench = createBench({
    sliceWork: 160,
    revisionMatches: 640,
    revisionEvents: 20,
    partBytes: 200,
    fragmentBytes: 1_000,
  });
  bench.change((store) => {
    for (const key of KEYS) store.put(key, Buffer.from(key), 0n);
  });
  return bench;
}

function deleteInSlices(bench: Bench): void {
  bench.change((store) => {
    for (const key of KEYS) {
      store.deleteRange(key, "");
      bench.hub.announce(store.takeEvents());
    }
  });
}

function readAll(bench: Bench, client: Client, afterTurn?: () => void): Seen[] {
  const got = client.drain();
  for (let turn = 0; turn < 1_000; turn++) {
    bench.turn();
    afterTurn?.();
    got.push(...client.drain());
  }
  return got.filter(({ created }) => !created);
}

function countRows(store: Mvcc): { rows: number } {
  const [hold, counted] = [store.hold.bind(store), { rows: 0 }];
  store.hold = (revision) => {
    const held = hold(revision);
    const event = (sub: number) => {
      counted.rows++;
      return held.event(sub);
    };
    return { ...held, event };
  };
  return counted;
}

test.each(["applied at once", "applied in slices", "history"])(
  "W-7 equal watchers share two passes over a large revision, in slices, and get one response each: %s",
  (source) => {
    const bench = filled();
    const counted = countRows(bench.store);
    if (source === "history") bench.del("k", "l");
    const client = bench.open(...Array.from({ length: 10 }, () => ({ ...PREFIX, startRevision: 3 })));
    if (source === "applied at once") bench.del("k", "l");
    if (source === "applied in slices") deleteInSlices(bench);
    const most = { rows: 0, events: 0 };
    let before = 0;
    const got = readAll(bench, client, () => {
      most.rows = Math.max(most.rows, counted.rows - before);
      most.events = Math.max(most.events, bench.hub.queuedEvents);
      before = counted.rows;
    });
    expect(got.map((response) => brief([response]))).toEqual(Array(10).fill(DELETES));
    expect(counted.rows).toBe(2 * KEYS.length + 1);
    expect(most.rows).toBeLessThanOrEqual(40);
    expect(most.events).toBeLessThan(80);
    expect([bench.store.oldestPin, bench.hub.unsyncedCount]).toEqual([undefined, 0]);
  },
);

test("a large revision is not read for watchers that it does not concern, and does not delay them", () => {
  const bench = filled();
  const hold = vi.spyOn(bench.store, "hold");
  const client = bench.open({ key: "k1100x" }, { key: "k1100x", rangeEnd: "k1100y" }, { ...PREFIX, filters: [1] });
  deleteInSlices(bench);
  bench.put("k1100x");
  expect(brief(client.drain())).toEqual(Array(3).fill("put k1100x@4"));
  expect(hold).not.toHaveBeenCalled();
});

test("each previous pair of a large revision is read once, because measuring needs only its length", () => {
  const bench = filled();
  const client = bench.open({ ...PREFIX, prevKv: true });
  deleteInSlices(bench);
  const value = vi.spyOn(bench.store, "value");
  // The backend of this test finds a length by reading the value.
  const valueBytes = vi.spyOn(bench.store, "valueBytes");
  expect(readAll(bench, client).flatMap(({ events }) => events.map(({ prev }) => prev))).toEqual(KEYS);
  expect(value.mock.calls.length - valueBytes.mock.calls.length).toBe(KEYS.length);
});

test("W-13 nothing comes between the fragments of a large revision, which are those of a small one", () => {
  const [large, small] = [filled(), createBench({ fragmentBytes: 1_000 })];
  small.change((store) => {
    for (const key of KEYS) store.put(key, Buffer.from(key), 0n);
  });
  const [got, expected] = [large, small].map((bench) => {
    const client = bench.open(...Array(3).fill({ ...PREFIX, fragment: true, prevKv: true }), { key: "other" });
    bench.del("k", "l");
    bench.put("other");
    client.stream.requestProgress();
    client.stream.cancel(0n);
    return readAll(bench, client);
  });
  expect(got).toEqual(expected);
  expect(got?.filter(({ fragment }) => fragment).length).toBeGreaterThan(30);
});

test("W-8 a compaction waits for a large revision and its previous pairs, until the hub ends the stream", () => {
  const bench = filled();
  const [reading, stalled] = [bench.open({ ...PREFIX, prevKv: true }), bench.open(PREFIX)];
  deleteInSlices(bench);
  bench.store.compact(bench.put("other"));
  expect(readAll(bench, reading).map(({ events }) => events.map(({ prev }) => prev))).toEqual([KEYS]);
  expect([bench.store.oldestPin, bench.hub.holdsUp(4), bench.hub.queuedEvents]).toEqual([2, true, 0]);
  bench.hub.giveWayTo(4, "too slow");
  expect([reading.stream.failure, stalled.stream.failure]).toEqual([undefined, "too slow"]);
  expect(stalled.drain()).toEqual([{ ...empty(-1n, 0), canceled: true, reason: "too slow" }]);
  expect([bench.store.oldestPin, bench.hub.watcherCount]).toEqual([undefined, 1]);
});

test("replies may wait behind a large revision, up to the limit for all streams", () => {
  const bench = createBench({ maxWatchers: 17_000 });
  const client = bench.open(PREFIX);
  client.drain();
  bench.change((store) => {
    store.put("k", Buffer.alloc(0), 0n);
    bench.hub.announce(store.takeEvents());
  });
  for (let i = 0; i < 17_000; i++) client.create({ key: "other" });
  expect(client.stream.hasTooManyReplies).toBe(false);
  client.create({ key: "other" });
  expect(client.stream.hasTooManyReplies).toBe(true);
});
