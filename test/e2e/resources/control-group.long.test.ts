import { once } from "node:events";
import { afterAll, afterEach, beforeAll, describe, expect, onTestFinished, test } from "vitest";
import { WatchCreateRequest } from "../../../proto/generated/etcdserverpb.ts";
import { rpcs } from "../../../proto/generated/services.ts";
import { ApiClient } from "../../support/client.ts";
import { type Cluster, createCluster } from "../../support/cluster.ts";
import { ControlGroup } from "../../support/control-group.ts";
import { inParallel } from "../../support/harness.ts";
import { metricsOf, sumOf } from "../../support/metrics.ts";
import { putOp } from "../../support/requests.ts";
import { until } from "../../support/until.ts";

const LIMIT_BYTES = 256 << 20;
const LARGE = "x".repeat(1_000_000);
const PATIENCE_MS = 120_000;

describe("a member in a control group of 256 MiB", { timeout: PATIENCE_MS }, () => {
  let group: ControlGroup;
  let cluster: Cluster;
  const connect = (): ApiClient => {
    const client = new ApiClient(cluster.member(0).endpoint);
    onTestFinished(() => client.close());
    return client;
  };

  beforeAll(async () => {
    group = new ControlGroup(LIMIT_BYTES);
    cluster = await createCluster(1);
    cluster.replace(cluster.member(0), group.confine(cluster.member(0)));
    await cluster.start();
    for (let batch = 0; batch < 40; batch++) {
      const success = Array.from({ length: 100 }, (_, i) => putOp(`p${batch}/${i}`, { value: Buffer.alloc(10_000) }));
      await cluster.client().unary(rpcs.KVTxn, { success });
    }
  }, PATIENCE_MS);
  afterEach(() => expect([group.kills, cluster.member(0).running]).toEqual([0, true]));
  afterAll(async () => {
    await cluster.destroy();
    group.remove();
  });

  test("reports its budget and its use", async () => {
    const metrics = await metricsOf(cluster.member(0));
    expect(sumOf(metrics, "quorate_memory_limit_bytes")).toBe(LIMIT_BYTES);
    expect(sumOf(metrics, "quorate_memory_share_bytes", { share: "read" })).toBe(32 << 20);
    expect(sumOf(metrics, "quorate_memory_used_bytes")).toBeGreaterThan(group.anonymousBytes / 2);
  });

  test("serves lists of 40 MB to 16 clients at once, two of them as JSON", () =>
    inParallel(16, async (i) => {
      const body = JSON.stringify({ key: btoa("p"), range_end: btoa("q") });
      const list =
        i < 2
          ? (await fetch(`http://${cluster.member(0).endpoint}/v3/kv/range`, { method: "POST", body })).json()
          : connect().range({ key: "p", rangeEnd: "q" }, PATIENCE_MS);
      const { kvs, count } = (await list) as { kvs: unknown[]; count: unknown };
      expect([kvs.length, Number(count)]).toEqual([4_000, 4_000]);
    }));

  test("delays 100 large puts in JSON, and 100 over gRPC, and refuses none", async () => {
    const body = JSON.stringify({ key: btoa("large"), value: btoa(LARGE) });
    await inParallel(100, async () => {
      const response = await fetch(`http://${cluster.member(0).endpoint}/v3/kv/put`, { method: "POST", body });
      expect(await response.json()).toHaveProperty("header");
    });
    const put = { key: "large", value: Buffer.from(LARGE) };
    await inParallel(100, async () => void (await cluster.client().unary(rpcs.KVPut, put, { timeoutMs: PATIENCE_MS })));
  });

  test("serves 300 reads of 1 MB at once", async () => {
    await cluster.client().put("large", LARGE);
    await inParallel(300, async () => {
      const { kvs } = await cluster.client().range({ key: "large" }, PATIENCE_MS);
      expect(kvs[0]?.length).toBeGreaterThan(LARGE.length);
    });
  });

  test("sends values of 1 MB to 200 watchers with their own connections", async () => {
    let events = 0;
    const errors: unknown[] = [];
    await inParallel(200, async () => {
      const stream = connect().watch();
      onTestFinished(() => stream.cancel());
      stream.on("error", (error) => errors.push(error)).on("data", (response) => (events += response.events.length));
      stream.write({ requestUnion: { kind: "createRequest", value: WatchCreateRequest.create({ key: "w" }) } });
      await once(stream, "data");
    });
    for (let i = 0; i < 2; i++) await cluster.client().put("w", LARGE);
    await until("all events have arrived", () => events >= 400 || errors.length > 0, PATIENCE_MS);
    expect([events, errors]).toEqual([400, []]);
  });
});
