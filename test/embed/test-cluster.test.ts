import { fileURLToPath } from "node:url";
import { afterEach, beforeEach, describe, expect, test, vi } from "vitest";
import { type Client, connect } from "../../src/client/client.ts";
import { listen } from "../../src/embed/free-ports.ts";
import { type TestCluster, type TestMember, testCluster } from "../../src/embed/test-cluster.ts";
import { temporaryDirectory } from "./fixtures.ts";

async function leaderOf(cluster: TestCluster): Promise<TestMember> {
  for (;;) {
    for (const member of cluster.members) {
      const response = member.isRunning ? await fetch(`${member.endpoint}/metrics`) : undefined;
      if (/^etcd_server_is_leader 1$/m.test((await response?.text()) ?? "")) return member;
    }
  }
}

describe.each([1, 3] as const)("a cluster of %i", (size) => {
  test("serves clients on ports below those of the kernel", async () => {
    await using cluster = await testCluster({ size });
    expect(cluster.endpoints).toHaveLength(size);
    for (const endpoint of cluster.endpoints) {
      expect(Number(new URL(endpoint).port)).toBeLessThan(32_768);
      expect(await (await fetch(`${endpoint}/health`)).json()).toMatchObject({ health: "true" });
    }
  });

  test("reset deletes everything in one revision, which watches receive", async () => {
    await using cluster = await testCluster({ size });
    const db = cluster.connect();
    for (const key of ["a", "b", "c"]) await db.put(key, "1");
    const lease = await db.lease();
    await db.put("d", "1", { lease: lease.id });
    await using watch = await db.watch({ prefix: "" });
    const changes = watch[Symbol.asyncIterator]();
    await cluster.reset();
    expect(await db.count({ prefix: "" })).toBe(0);
    const seen = [];
    for (let i = 0; i < 4; i++) seen.push((await changes.next()).value);
    expect(seen.map((change) => change?.type)).toEqual(["delete", "delete", "delete", "delete"]);
    expect(new Set(seen.map((change) => change?.modRevision)).size).toBe(1);
    const { revision } = await db.put("a", "2");
    expect(revision).toBe((seen[0]?.modRevision ?? 0) + 1);
    await cluster.advance("1m");
    expect((await db.getAll({ prefix: "" })).pairs).toMatchObject([{ key: "a" }]);
  });
});

describe("members that fail", () => {
  let cluster: TestCluster;
  let db: Client;
  beforeEach(async () => {
    cluster = await testCluster({ size: 3 });
    db = cluster.connect();
  });
  afterEach(() => cluster.stop());

  test("the others go on without a killed leader, which catches up after its return", async () => {
    await db.put("before", "1");
    const leader = await leaderOf(cluster);
    await leader.kill();
    expect(leader.isRunning).toBe(false);
    await db.put("after", "2");
    await cluster.advance("1s");
    await leader.revive();
    await cluster.advance("1s");
    const response = await fetch(`${leader.endpoint}/v3/kv/range`, {
      method: "POST",
      body: JSON.stringify({ key: Buffer.from("after").toString("base64"), serializable: true }),
    });
    expect(await response.json()).toMatchObject({ count: "1" });
  });

  test("an isolated leader is replaced, and follows the new one after its return", async () => {
    const leader = await leaderOf(cluster);
    leader.isolate();
    const others = cluster.members.filter((member) => member !== leader);
    await using majority = connect(others.map(({ endpoint }) => endpoint));
    await majority.put("k", "v", { repeat: true });
    await using alone = connect({ endpoints: leader.endpoint, timeoutMs: 300 });
    await expect(alone.get("k")).rejects.toThrow();
    await expect.poll(async () => (await fetch(`${leader.endpoint}/readyz`)).text()).toContain("no leader");
    await leader.revive();
    await using back = connect(leader.endpoint);
    expect((await back.get("k"))?.value).toBe("v");
  });

  test("all data survives the loss of all members", async () => {
    await db.put("k", "v");
    await Promise.all(cluster.members.map((member) => member.kill()));
    await Promise.all(cluster.members.map((member) => member.revive()));
    expect((await db.get("k"))?.value).toBe("v");
  });

  const three = (): [TestMember, TestMember, TestMember] => cluster.members as [TestMember, TestMember, TestMember];
  const healthOf = async ({ endpoint }: TestMember): Promise<unknown> => (await fetch(`${endpoint}/health`)).json();

  test("members can be revived one by one, and all serve when the majority is back", async () => {
    const [a, b] = three();
    await db.put("k", "v");
    await Promise.all(cluster.members.map((member) => member.kill()));
    await a.revive();
    expect(a.isRunning).toBe(true);
    await cluster.advance("1s");
    await expect(cluster.reset()).rejects.toThrow("needs a majority");
    await b.revive();
    expect(await Promise.all([a, b].map(healthOf))).toMatchObject([{ health: "true" }, { health: "true" }]);
    expect((await db.get("k"))?.value).toBe("v");
  });

  test("revive and advance settle if the majority is lost while they wait", async () => {
    const [a, b, c] = three();
    await Promise.all([a.kill(), b.kill()]);
    const waiting = [a.revive(), cluster.advance("1s")];
    c.isolate();
    await Promise.all(waiting);
    await c.revive();
    expect(await healthOf(a)).toMatchObject({ health: "true" });
    const advanced = cluster.advance("1s");
    await Promise.resolve();
    c.isolate();
    await expect(advanced).resolves.toBeUndefined();
  });

  test("calls of kill and revive may overlap, and the last one counts", async () => {
    const [a] = three();
    await Promise.all([a.kill(), a.revive(), a.revive()]);
    expect(await healthOf(a)).toMatchObject({ health: "true" });
    await a.kill();
    await Promise.all([expect(a.revive()).rejects.toThrow("killed before"), a.kill()]);
    expect(a.isRunning).toBe(false);
    await cluster.stop();
    await expect(a.revive()).rejects.toThrow("its cluster was stopped");
  });

  test("revive rejects if the port is taken, and can be called again", async () => {
    const [a] = three();
    await a.kill();
    const other = await listen(Number(new URL(a.endpoint).port));
    await expect(a.revive()).rejects.toThrow("in use");
    await new Promise((resolve) => other?.close(resolve));
    await a.revive();
    expect(await healthOf(a)).toMatchObject({ health: "true" });
  });
});

test("removed members do not count for the majority", async () => {
  await using cluster = await testCluster({ size: 3, flags: { strictReconfigCheck: false } });
  const [a, ...others] = cluster.members;
  await using own = connect(a?.endpoint ?? "");
  for (const other of others) {
    const found = (await own.cluster.members()).find(({ name }) => name === other.name);
    await vi.waitFor(() => own.cluster.remove(found?.id ?? 0n), { timeout: 20_000 });
    await vi.waitFor(() => expect(other.isRunning).toBe(false), { timeout: 20_000 });
  }
  const lease = await own.lease();
  await cluster.advance("1m");
  expect(lease.signal.aborted).toBe(true);
});

test("a start that fails leaves nothing behind", async () => {
  const servers = (): number => process.getActiveResourcesInfo().filter((name) => name === "TCPServerWrap").length;
  const before = servers();
  const file = fileURLToPath(import.meta.url);
  await expect(testCluster({ size: 3, dataDir: file })).rejects.toThrow("ENOTDIR");
  await expect(testCluster({ flags: { electionTimeout: 10 } })).rejects.toThrow("--election-timeout");
  await expect(testCluster({ size: 0 as 1 })).rejects.toThrow("cannot have 0 members");
  await expect(testCluster({ dataDir: "" })).rejects.toThrow("dataDir is empty");
  await vi.waitFor(() => expect(servers()).toBe(before), 60_000);
});

test("keeps its data on the disk", async () => {
  const dataDir = temporaryDirectory();
  for (const before of [undefined, "v"]) {
    await using cluster = await testCluster({ size: 3, dataDir });
    const db = cluster.connect();
    expect((await db.get("k"))?.value).toBe(before);
    await db.put("k", "v");
  }
});

test("a logger like winston's gets the text before the fields", async () => {
  const lines: unknown[][] = [];
  const log = (...words: unknown[]): void => void lines.push(words);
  const logger = { transports: [], format: {}, log, debug: log, info: log, warn: log, error: log };
  await using _ = await testCluster({ logger });
  const fields = { member: "m1", "member-id": expect.stringMatching(/^[0-9a-f]+$/) };
  expect(lines).toContainEqual(["info", "joined the cluster's peers", expect.objectContaining(fields)]);
});

test("automatic compaction follows the clock", async () => {
  await using cluster = await testCluster({ flags: { autoCompactionRetention: "1h" } });
  const db = cluster.connect();
  const { revision } = await db.put("k", "1");
  await db.put("k", "2");
  await cluster.advance("30m");
  expect((await db.get("k", { revision }))?.value).toBe("1");
  await db.put("k", "3");
  await cluster.advance("2h");
  await expect(db.get("k", { revision })).rejects.toMatchObject({ reason: "compacted" });
});
