import { expect, test } from "vitest";
import { WatchCreateRequest } from "../../../proto/generated/etcdserverpb.ts";
import { createBench } from "./harness.ts";

test("a watch that its client may not have is refused, and one that it may no longer have ends before the next event", () => {
  const bench = createBench();
  const allowed = new Set(["a", "b"]);
  const asked: string[] = [];
  const stream = bench.hub.openStream(
    () => undefined,
    (key, rangeEnd, isRunning) => {
      asked.push(`${JSON.stringify([key, rangeEnd])} ${isRunning}`);
      return allowed.has(key) ? undefined : `no ${key}`;
    },
  );
  for (const [key, rangeEnd] of Object.entries({ a: "", b: "\0", c: "d" })) {
    stream.create(WatchCreateRequest.create({ key, rangeEnd }));
  }
  expect(stream.take(10_000).map(({ watchId, cancelReason }) => [watchId, cancelReason])).toEqual([
    [0n, ""],
    [1n, ""],
    [-1n, "no c"],
  ]);

  allowed.delete("b");
  bench.hub.recheck();
  bench.put("b");
  bench.put("a");
  const seen = stream.take(10_000).map(({ watchId, canceled, cancelReason, events }) => {
    return [watchId, canceled, cancelReason, events.length];
  });
  expect(seen).toEqual([
    [1n, true, "no b", 0],
    [0n, false, "", 1],
  ]);
  expect(asked).toEqual([
    '["a",""] false',
    '["b","\\u0000"] false',
    '["c","d"] false',
    '["a",""] true',
    '["b","\\u0000"] true',
  ]);
  expect(bench.hub.watcherCount).toBe(1);
});

test.each(["small", "large"])("many watches are checked in slices, and none gets a %s revision before", (size) => {
  const bench = createBench({ sliceWatchers: 5, sliceWork: 80, revisionEvents: size === "large" ? 1 : 100 });
  let checks = 0;
  const stream = bench.hub.openStream(
    () => undefined,
    (key, _, isRunning) => {
      if (isRunning) checks++;
      return isRunning && key === "a" ? "denied" : undefined;
    },
  );
  for (let i = 0; i < 100; i++) stream.create(WatchCreateRequest.create({ key: i % 2 ? "a" : "b", rangeEnd: "z" }));
  stream.take(1 << 20);
  bench.hub.recheck();
  bench.change((store) => {
    for (const key of ["c", "d"]) store.put(key, Buffer.alloc(0), 0n);
    if (size === "large") bench.hub.announce(store.takeEvents());
  });
  expect(checks).toBe(10);
  const got = Array.from({ length: 100 }, (): unknown[] => []);
  for (let turn = 0; turn < 200; turn++) {
    bench.turn();
    for (const { watchId, cancelReason, events } of stream.take(1 << 20)) {
      got[Number(watchId)]?.push(cancelReason || events.length);
    }
  }
  expect(got).toEqual(got.map((_, i) => [i % 2 ? "denied" : 2]));
  expect(checks).toBe(100);
});
