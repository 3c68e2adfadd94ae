import { expect, test } from "vitest";
import { rpcs } from "../../proto/generated/services.ts";
import { compactAll, PATIENCE } from "../support/requests.ts";
import { watchFrame } from "./callers.ts";
import { PREFIX, survive, times } from "./stage.ts";
import { TRANSPORTS, watchOver } from "./watch-clients.ts";

const LONG = { timeout: 300_000 };

test("with 256 MiB, 128 large previous values reach watchers in one response, or in fragments", () =>
  survive({}, async (stage) => {
    await stage.putLarge(128);
    const got = await Promise.all(TRANSPORTS.map((transport) => watchOver(transport, stage, { prevKv: true })));
    const { header } = await stage.client.unary(rpcs.KVDeleteRange, PREFIX, PATIENCE);
    got.push(await watchOver("gRPC", stage, { prevKv: true, fragment: true, startRevision: header?.revision ?? 0 }));
    await expect.poll(() => got, LONG).toEqual([[128], [128], [128], Array(128).fill(1)]);
  }));

test("with 256 MiB, 200,000 deletes reach watchers, while 60,000 others read nothing", () =>
  survive({ flags: ["--election-timeout=30000"] }, async (stage) => {
    const { callers, client } = stage;
    await stage.putSmall(200_000);
    const got = await Promise.all(TRANSPORTS.map((transport) => watchOver(transport, stage)));
    const body = Buffer.concat(times(1_000, () => watchFrame(PREFIX)));
    times(60, () => callers.call(callers.connect(), rpcs.WatchWatch, body));
    await stage.reaches("etcd_debugging_mvcc_watcher_total", 60_003);
    await client.unary(rpcs.KVDeleteRange, PREFIX, PATIENCE);
    await expect.poll(() => got, LONG).toEqual(Array(3).fill([200_000]));
  }));

test("a compaction ends a stream that does not read its large revision", () =>
  survive({}, async (stage) => {
    const { callers, client } = stage;
    await stage.putLarge(10);
    const stalled = callers.call(callers.connect(), rpcs.WatchWatch, watchFrame({ ...PREFIX, prevKv: true }));
    await stage.reaches("etcd_debugging_mvcc_watcher_total", 1);
    await client.unary(rpcs.KVDeleteRange, PREFIX, PATIENCE);
    await compactAll(client, false);
    await expect
      .poll(() => stage.metric("etcd_debugging_mvcc_db_compaction_keys_total"), { ...LONG, interval: 1_000 })
      .toBeGreaterThan(0);
    stalled.resume();
    await callers.refused("has not read a large revision within 60 seconds");
  }));
