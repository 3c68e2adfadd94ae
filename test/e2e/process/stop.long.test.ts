import { once } from "node:events";
import { readdir } from "node:fs/promises";
import { connect, createServer } from "node:net";
import { expect, onTestFinished, test } from "vitest";
import { rpcs } from "../../../proto/generated/services.ts";
import { startForTest } from "../../support/fixtures.ts";
import { freePorts } from "../../support/ports.ts";
import { ALL_KEYS } from "../../support/requests.ts";

const PAUSES = [
  "--compaction-batch-limit=1",
  "--compaction-sleep-interval=1h",
  "--auto-compaction-retention=1h",
  "--backend-batch-interval=1h",
  "--corrupt-check-time=1h",
];

test("a stop does not wait for the pause of a compaction or an idle connection, and answers the caller", async () => {
  const cluster = await startForTest(1, PAUSES);
  const member = cluster.member(0);
  const client = cluster.client(member);
  for (let i = 0; i < 5; i++) await client.put("k", String(i));
  const compaction = client
    .unary(rpcs.KVCompact, { revision: 5, physical: true }, { timeoutMs: 60_000 })
    .catch((error: Error) => error.message);
  await expect.poll(async () => (await client.hashKv()).compactRevision, { timeout: 30_000 }).toBe(5);
  const idle = connect(member.clientPort, "127.0.0.1");
  onTestFinished(() => void idle.destroy());
  await once(idle, "connect");

  expect(await member.kill("SIGTERM")).toEqual({ code: null, signal: "SIGTERM" });
  expect(await compaction).toContain("etcdserver: server stopped");
});

test.each(["client", "metrics"])(
  "with an occupied %s port, a member does not start, and releases its data",
  async (kind) => {
    const [metricsPort] = await freePorts(1);
    const flags = [`--listen-metrics-urls=http://127.0.0.1:${metricsPort}`, "--feature-gates=InitialCorruptCheck=true"];
    const cluster = await startForTest(1, flags);
    const member = cluster.member(0);
    await member.kill();
    const other = createServer().listen(kind === "client" ? member.clientPort : metricsPort, "127.0.0.1");
    await once(other, "listening");
    try {
      expect(await member.failToStart()).toContain("another process listens there");
      const files = await readdir(member.dataDir, { recursive: true });
      expect(files).toContain("member/wal");
      expect(files.filter((name) => name.includes("lock."))).toEqual([]);
    } finally {
      other.close();
    }
    member.start();
    await member.ready();
  },
);

test("after a stop and after a kill, keys, history and leases are the same", async () => {
  const cluster = await startForTest(1, []);
  const member = cluster.member(0);
  const client = cluster.client(member);
  const { ID: lease } = await client.unary(rpcs.LeaseLeaseGrant, { TTL: 600 });
  for (let i = 0; i < 150; i++) await client.put(`key-${i % 100}`, String(i));
  await client.unary(rpcs.KVPut, { key: "leased", lease });
  await client.unary(rpcs.KVDeleteRange, { key: "key-1", rangeEnd: "key-2" });
  const content = async () => {
    const { kvs, count } = await client.unary(rpcs.KVRange, ALL_KEYS);
    const { kvs: old } = await client.unary(rpcs.KVRange, { ...ALL_KEYS, revision: 120 });
    const { keys } = await client.unary(rpcs.LeaseLeaseTimeToLive, { ID: lease, keys: true });
    return { kvs, count, old, keys: keys.map(String) };
  };
  const before = await content();
  expect(before).toMatchObject({ count: 90, keys: ["leased"] });
  for (const signal of ["SIGTERM", "SIGKILL", "SIGTERM"] as const) {
    await cluster.restart([member], signal);
    expect(await content()).toEqual(before);
  }
});
