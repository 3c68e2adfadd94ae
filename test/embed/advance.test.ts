import { once } from "node:events";
import { afterAll, beforeAll, beforeEach, describe, expect, test, vi } from "vitest";
import { type Client, connect } from "../../src/client/client.ts";
import { LeaseLostError } from "../../src/client/lease.ts";
import { type TestCluster, testCluster } from "../../src/embed/test-cluster.ts";

/** Writes a key with a new lease. Returns the signal of the lease. */
async function register(db: Client, key: string, ttlSeconds = 30): Promise<AbortSignal> {
  const lease = await db.lease({ ttlSeconds });
  await db.put(key, "", { lease: lease.id });
  return lease.signal;
}

describe.each([1, 3] as const)("the clock of a cluster of %i", (size) => {
  let cluster: TestCluster;
  let db: Client;
  beforeAll(async () => {
    cluster = await testCluster({ size });
    db = cluster.connect();
  });
  afterAll(() => cluster.stop());
  beforeEach(() => cluster.reset());

  const keys = async (): Promise<string[]> => (await db.getAll({ prefix: "" })).pairs.map(({ key }) => key);

  test("lets leases expire, but not before their time", async () => {
    await Promise.all([register(db, "30", 1_800), register(db, "60", 3_600), db.put("stays", "")]);
    // The real clock goes on, too.
    await cluster.advance("29m");
    expect(await keys()).toEqual(["30", "60", "stays"]);
    await cluster.advance(60_000);
    expect(await keys()).toEqual(["60", "stays"]);
    await cluster.advance("10h");
    expect(await keys()).toEqual(["stays"]);
  });

  test("with keepAlive, the dead instance disappears at its time, and the living ones stay", async () => {
    const dead = cluster.connect();
    await using own = connect(cluster.endpoints);
    // So long that no client renews by the real clock during the test.
    await register(dead, "dead", 1_800);
    const signals = [await register(db, "living", 1_800), await register(own, "own", 600)];
    cluster.crash(dead);
    await cluster.advance("20m", { keepAlive: true });
    expect(await keys()).toEqual(["dead", "living", "own"]);
    await cluster.advance("10m", { keepAlive: true });
    expect(await keys()).toEqual(["living", "own"]);
    await cluster.advance("10h", { keepAlive: true });
    expect(await keys()).toEqual(["living", "own"]);
    expect(signals.map(({ aborted }) => aborted)).toEqual([false, false]);
    await cluster.advance("10m");
    expect(await keys()).toEqual(["living"]);
  });

  test("with keepAlive, a waiting instance gets the lock of a dead one", async () => {
    const dead = cluster.connect();
    await dead.lock("job");
    const waiting = db.lock("job");
    cluster.crash(dead);
    await cluster.advance("1m", { keepAlive: true });
    await using lock = await waiting;
    expect([await keys(), lock.signal.aborted]).toEqual([[lock.key], false]);
  });

  test("keepAlive can list the leases of other clients", async () => {
    for (const ID of [7, 8]) {
      await fetch(`${cluster.endpoints[0]}/v3/lease/grant`, { method: "POST", body: JSON.stringify({ ID, TTL: 30 }) });
      await db.put(`other${ID}`, "", { lease: BigInt(ID) });
    }
    await register(db, "living");
    await cluster.advance("1h", { keepAlive: [7n] });
    expect(await keys()).toEqual(["living", "other7"]);
  });

  test("the signals of what has expired have fired when advance resolves", async () => {
    const signals = [
      await register(db, "short"),
      (await db.lock("lock")).signal,
      (await db.election("election").campaign("me")).signal,
    ];
    const long = await register(db, "long", 600);
    await cluster.advance("30s");
    for (const signal of signals) expect(signal.reason).toBeInstanceOf(LeaseLostError);
    expect([await keys(), long.aborted]).toEqual([["long"], false]);
    await cluster.reset();
    expect(long.reason).toBeInstanceOf(LeaseLostError);
  });

  test("the signal fires when the rest of the time has passed by the real clock", async () => {
    const signal = await register(db, "k", 3_600);
    const aborted = once(signal, "abort");
    await cluster.advance("59m59.5s");
    await aborted;
    expect(signal.reason).toBeInstanceOf(LeaseLostError);
  });

  test("steps add up, also directly after the grant", async () => {
    const { signal } = await db.lease({ ttlSeconds: 300 });
    for (let i = 0; i < 3; i++) {
      expect(signal.aborted).toBe(false);
      await cluster.advance("100s");
      await db.get("k");
    }
    expect(signal.reason).toMatchObject({ message: "the lease has expired" });
  });

  test("wrong arguments are refused", () => {
    for (const ms of [-1, Number.NaN, Number.POSITIVE_INFINITY]) expect(() => cluster.advance(ms)).toThrow("finite");
    expect(() => cluster.advance("soon")).toThrow("not a duration");
    expect(() => cluster.advance(1, { keepAlive: ["7"] as never })).toThrow("bigint ids");
  });
});

test("a restart does not renew a key that expires after an hour", async () => {
  await using cluster = await testCluster();
  await using db = cluster.connect();
  await db.put("code", "1", { ttlSeconds: 3_600 });
  await cluster.advance("50m");
  await cluster.members[0]?.kill();
  await cluster.members[0]?.revive();
  await cluster.advance("9m");
  expect(await db.get("code")).toBeDefined();
  await cluster.advance("2m");
  expect(await db.get("code")).toBeUndefined();
});

test("with keepAlive, a client that reaches only an isolated member loses its lease", async () => {
  await using cluster = await testCluster({ size: 3 });
  const [, second = "", third = ""] = cluster.endpoints;
  await using living = connect(second);
  await using cut = connect(third);
  const signals = [await register(living, "living"), await register(cut, "cut")];
  cluster.members[2]?.isolate();
  await cluster.advance("1m", { keepAlive: true });
  expect(signals.map(({ aborted }) => aborted)).toEqual([false, true]);
  expect((await living.getAll({ prefix: "" })).pairs).toMatchObject([{ key: "living" }]);
});

test("the clock moves only the leases of its own cluster, also those of another copy of the client", async () => {
  await using one = await testCluster();
  await using other = await testCluster();
  vi.resetModules();
  const copy = await import("../../src/client/client.ts");
  await using db = copy.connect(one.endpoints);
  const signals = [await register(db, "k"), await register(other.connect(), "k")];
  await one.advance("1m", { keepAlive: true });
  expect(signals.map(({ aborted }) => aborted)).toEqual([false, false]);
  await one.advance("1m");
  expect(signals.map(({ aborted }) => aborted)).toEqual([true, false]);
});
