/** Each likely mistake of a program is harmless, or the client names it. */
import { deepStrictEqual } from "node:assert";
import { Etcd3 } from "etcd3";
import { afterAll, afterEach, beforeAll, expect, onTestFinished, test, vi } from "vitest";
import { rpcs } from "../../proto/generated/services.ts";
import { Endpoint } from "../../src/client/endpoint.ts";
import { bytes, type Client, compareValue, json, put } from "../../src/client/exports.ts";
import { type TestCluster, testCluster } from "../../src/embed/test-cluster.ts";

let cluster: TestCluster;
let db: Client;
const emitted = vi.spyOn(process, "emitWarning").mockImplementation(() => undefined);
const warnings = () => emitted.mock.calls.map(([text]) => String(text));
const eventually = <T>(read: () => T) => expect.poll(read, { timeout: 30_000, interval: 10 });
const warnsOf = (text: string) => eventually(warnings).toContainEqual(expect.stringContaining(text));
/** What only plain JavaScript can pass. */
const untyped = (value: unknown) => value as never;

beforeAll(async () => {
  cluster = await testCluster();
  db = cluster.connect();
});
afterEach(async () => {
  await cluster.reset();
  emitted.mockClear();
});
afterAll(() => cluster.stop());

test("a guard means the same in every namespace, also as a copy", async () => {
  const lock = await db.namespace("a/").lock("lock");
  const holds = async () => {
    const all = [db, db.namespace("a/"), db.namespace("b/")];
    const outcomes = await Promise.all(all.map((keys) => keys.transaction().if(structuredClone(lock.guard)).commit()));
    return outcomes.map(({ succeeded }) => succeeded);
  };
  expect(await holds()).toEqual([true, true, true]);
  await lock.release();
  expect(await holds()).toEqual([false, false, false]);
  expect(warnings()).toEqual([]);
});

test.each([
  [["users", "ann"]],
  [[97]],
  [[]],
  [Uint16Array.of(97)],
  [{ length: 2 }],
  [new DataView(new ArrayBuffer(1))],
])("%o is refused as a key and as a value", async (given) => {
  await expect(db.put(untyped(given), "1")).rejects.toThrow("a key must be a string or a Uint8Array");
  await expect(db.put("a", untyped(given))).rejects.toThrow("a value must be a string or a Uint8Array");
  await expect(db.as(bytes).put("a", untyped(given))).rejects.toThrow("a value must be a string or a Uint8Array");
  expect(await db.count({ prefix: "" })).toBe(0);
});

test("the error for an array says how to pass bytes, and the codec for bytes keeps a text", async () => {
  const advice = { name: "TypeError", message: expect.stringContaining("pass Uint8Array.from(array)") };
  await expect(db.put(untyped([97]), "1")).rejects.toMatchObject(advice);
  await db.as(bytes).put(Uint8Array.from([97]), untyped("text"));
  expect((await db.get("a"))?.value).toBe("text");
});

test("a condition may name a value that the check refuses", async () => {
  const positive = db.as(json((value) => (Number(value) > 0 ? Number(value) : JSON.parse("{"))));
  await db.put("a", "-1");
  await expect(positive.put("b", -1)).rejects.toThrow("the value is not written");
  const repair = positive
    .transaction()
    .if(compareValue("a", "=", -1))
    .do(put("a", 1));
  expect((await repair.commit()).succeeded).toBe(true);
});

test("results with ids have a JSON form, and are still plain objects", async () => {
  const lease = await db.lease();
  const onChange = vi.fn();
  await using copy = await db.liveCopy("a", { onChange });
  await db.put("a", "1", { lease: lease.id });
  await eventually(() => copy.size).toBe(1);
  const pair = await db.get("a");
  const { previous } = await db.put("a", "1", { keepLease: true, withPrevious: true });
  const parsed = (value: unknown) => JSON.parse(JSON.stringify(value));
  for (const each of [pair, previous, copy.get("a"), onChange.mock.calls[0]?.[0][0]]) {
    expect(parsed(each)).toEqual({ ...each, lease: String(lease.id) });
    deepStrictEqual(each, structuredClone(each));
    expect(each).toStrictEqual({ ...each });
  }
  expect(parsed(lease).id).toBe(String(lease.id));
  const [members, status] = [await db.cluster.members(), await db.cluster.status()];
  const id = String(members[0]?.id);
  expect(parsed([members, status])).toMatchObject([[{ id }], [{ id, leader: id }]]);
});

test("an async callback that throws causes a warning, and the copy goes on", async () => {
  await using copy = await db.liveCopy("a", { onChange: () => Promise.reject(new Error("bug")) });
  await db.put("a", "1");
  await warnsOf("onChange of liveCopy() failed: Error: bug");
  await db.put("a", "2");
  await eventually(() => copy.get("a")?.value).toBe("2");
});

test("a namespace that is empty or has no separator is refused", () => {
  for (const prefix of ["shop/", "shop:", Buffer.from("shop"), Buffer.from("")]) db.namespace(prefix);
  expect(warnings()).toEqual([]);
  expect(() => db.namespace("shop")).toThrow('"shop" also matches the keys of "shop2"');
  for (const prefix of ["", "v1", "café", "cafe\u0301"])
    expect(() => db.namespace(prefix)).toThrow(`write Buffer.from("${prefix}")`);
});

test("a key that blocks a lock or poses as a leader is named", async () => {
  await using inner = await db.lock("jobs/mail");
  expect(await db.tryLock("jobs")).toBeUndefined();
  await warnsOf(`the key "${inner.key}" counts as a holder of the lock or election "jobs"`);
  await db.put("mailer/cafe", "1");
  await db.election("mailer").leader();
  await warnsOf('the key "mailer/cafe" counts as a holder');
});

test.each(["directly", "behind a waiting client"])("a wait for a key without a lease fails: %s", async (how) => {
  await db.put("config/theme", "dark");
  await using lease = await db.lease();
  if (how !== "directly") await db.put(`config/${lease.id.toString(16)}`, "", { lease: lease.id });
  const before = await db.count({ prefix: "config/" });
  for (const wait of [() => db.lock("config"), () => db.tryLock("config"), () => db.election("config").campaign("a")]) {
    await expect(wait()).rejects.toThrow('the key "config/theme" has no lease');
  }
  expect(await db.count({ prefix: "config/" })).toBe(before);
});

test("a lock and an election of etcd3 with the same name are named", async () => {
  const etcd3 = new Etcd3({ hosts: [...cluster.endpoints] });
  onTestFinished(() => etcd3.close());
  const lock = await etcd3.lock("report").acquire();
  const campaign = etcd3.election("boss").campaign("old");
  await campaign.wait();
  const own = cluster.connect();
  await using _lock = await own.lock("report");
  await warnsOf('etcd3 seems to hold the lock "report"');
  await using _leadership = await own.election("boss").campaign("new");
  await warnsOf('etcd3 seems to hold the election "boss"');
  await own.election("election/boss").leader();
  expect(warnings()).toHaveLength(2);
  await Promise.all([lock.release(), campaign.resign()]);
});

test("a release does not overtake a write that is slow", async () => {
  const lock = await db.lock("slow");
  const { call } = Endpoint.prototype;
  const spy = vi.spyOn(Endpoint.prototype, "call").mockImplementation(async function (this: Endpoint, ...given) {
    // These requests give an early release the time to take effect.
    if (given[0].path === rpcs.KVTxn.path) for (let each = 0; each < 5; each++) await other.put("other", "");
    return await call.apply(this, given);
  });
  onTestFinished(() => spy.mockRestore());
  const other = cluster.connect();
  const write = db.transaction().if(lock.guard).do(put("a", "1")).commit();
  await Promise.all([lock.release(), lock.release()]);
  expect((await write).succeeded).toBe(true);
});

test("claims with the time of firing cause a warning, and those of a fast schedule do not", async () => {
  for (const time of [0, 250, 500, 60_003, 120_017]) await db.claimRun("job", time);
  expect(warnings()).toEqual([]);
  await db.claimRun("job", 120_003);
  expect(warnings()).toEqual([expect.stringContaining("Two claims are only 14 ms apart")]);
});

test("a registration names a key without a lease that it replaces", async () => {
  await using _former = await db.register("a", "1");
  await using _restarted = await db.register("a", "2");
  expect([(await db.get("a"))?.value, warnings()]).toEqual(["2", []]);
  await db.put("b", "disabled");
  await using _ = await db.register("b", "up");
  await warnsOf('register() has replaced the key "b"');
});
