import { expect, test } from "vitest";
import { RESPONSE_WORK } from "../../../src/server/watch/publisher.ts";
import { brief, createBench, empty } from "./harness.ts";

/** A slice queues a revision for ten of the hundred watchers. Each has its own stream. */
function crowd(rangeEndOf = (_: number): string => "") {
  const bench = createBench({ sliceWork: 10 * RESPONSE_WORK, eventWatchers: 10, revisionMatches: 50 });
  const clients = Array.from({ length: 100 }, (_, i) =>
    bench.open({ key: "k", rangeEnd: rangeEndOf(i), progressNotify: true }),
  );
  for (const client of clients) client.drain();
  return { bench, clients };
}

test.each([
  ["one key", ["k"], () => ""],
  ["one range", ["k"], () => "l"],
  ["different ranges", ["k"], (i: number) => `l${i}`],
  ["one range", ["k", "k2"], () => "l"],
  ["different ranges", ["k", "k2"], (i: number) => `l${i}`],
])("many watchers of %s get the puts of %j in slices", (_, keys, rangeEndOf) => {
  const { bench, clients } = crowd(rangeEndOf);
  const other = bench.open({ key: "other" });
  bench.change((store) => {
    for (const key of keys) store.put(key, Buffer.alloc(0), 0n);
  });
  for (let served = 10; served <= 100; served += 10) {
    expect(clients.filter(({ stream }) => stream.hasQueued)).toHaveLength(served);
    bench.hub.unfinished?.next();
  }
  const got = [...clients, other].map((client) => {
    const first = client.drain();
    bench.settle();
    return brief([...first, ...client.drain()]);
  });
  expect(got).toEqual([...Array(100).fill(keys.map((key) => `put ${key}@2`)), []]);
});

test("W-11 W-12 no progress overtakes an event that a later slice queues", () => {
  const { bench, clients } = crowd();
  const [last, other] = [clients[99], bench.open({ key: "other", progressNotify: true })];
  other.drain();
  bench.put("k");
  last?.stream.requestProgress();
  bench.hub.notifyProgress();
  bench.settle();
  const [event, ...rest] = last?.drain() ?? [];
  expect([event?.events.length, rest]).toEqual([1, [empty(-1n, 2)]]);
  expect(other.drain()).toEqual([empty(0n, 2)]);
});

test("watches that begin or end between the slices get the revision once, or not at all", () => {
  const { bench, clients } = crowd();
  bench.put("k");
  const [fromNow, fromBefore] = [bench.open({ key: "k" }), bench.open({ key: "k", startRevision: 2 })];
  clients[99]?.stream.cancel(0n);
  bench.settle();
  const got = [fromNow, fromBefore, clients[99]].map((client) => brief(client?.drain() ?? []));
  expect(got).toEqual([[], ["put k@2"], []]);
});
