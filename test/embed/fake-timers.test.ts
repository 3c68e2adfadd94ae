import { createRequire } from "node:module";
import { afterEach, expect, test, vi } from "vitest";
import { temporaryDirectory } from "./fixtures.ts";

afterEach(() => {
  vi.useRealTimers();
  vi.unstubAllGlobals();
});

test.each(["in memory", "on the disk"])(
  "members %s run with the globals of jest, which replaces the timers before the import",
  async (where) => {
    const dataDir = temporaryDirectory();
    // Jest replaces all of these by default.
    vi.useFakeTimers({
      now: 0,
      toFake: [
        "setTimeout",
        "clearTimeout",
        "setInterval",
        "clearInterval",
        "setImmediate",
        "clearImmediate",
        "queueMicrotask",
        "performance",
        "hrtime",
        "Date",
      ],
    });
    // In jest, the errors of Node are no instances of the global class.
    vi.stubGlobal("Error", class extends Error {});
    // Only the built library gives grpc-js the real timers.
    const { testCluster } = createRequire(import.meta.url)(
      "quorate/testing",
    ) as typeof import("../../src/embed/test-cluster.ts");
    await using cluster = await testCluster({ size: 3, ...(where === "on the disk" && { dataDir }) });
    const db = cluster.connect();
    await using watch = await db.watch("k");
    const lease = await db.lease({ ttlSeconds: 60 });
    await db.put("k", "v", { lease: lease.id });
    expect((await watch[Symbol.asyncIterator]().next()).value).toMatchObject({ value: "v" });

    // The time of the test is not that of the lease.
    vi.advanceTimersByTime(3_600_000);
    expect([lease.signal.aborted, (await db.get("k"))?.value]).toEqual([false, "v"]);

    await cluster.members[0]?.kill();
    await cluster.advance("2m");
    expect([lease.signal.aborted, await db.get("k")]).toEqual([true, undefined]);
    await cluster.members[0]?.revive();
    await cluster.reset();
  },
);
