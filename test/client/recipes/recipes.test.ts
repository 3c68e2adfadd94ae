import { once } from "node:events";
import { afterAll, afterEach, beforeAll, describe, expect, test, vi } from "vitest";
import { rpcs } from "../../../proto/generated/services.ts";
import { Endpoint } from "../../../src/client/endpoint.ts";
import {
  type Client,
  json,
  type Leading,
  put,
  RequestError,
  remove,
  type ValueError,
} from "../../../src/client/exports.ts";
import { isClaimed, NO_CLAIMS, withClaim } from "../../../src/client/recipes/claimed-runs.ts";
import { type TestCluster, testCluster } from "../../../src/embed/test-cluster.ts";

let cluster: TestCluster;
const clients: Client[] = [];
const eventually = <T>(read: () => T) => expect.poll(read, { timeout: 30_000, interval: 10 });

function client(options = {}) {
  clients.push(cluster.connect(options));
  return clients.at(-1) as Client;
}

beforeAll(async () => {
  cluster = await testCluster({ flags: { bcryptCost: 4 } });
});
afterEach(async () => {
  vi.restoreAllMocks();
  for (const each of clients.splice(0)) each.close();
  await cluster.reset();
});
afterAll(() => cluster.stop());

describe("lead", () => {
  test("campaigns again after a loss, with a higher token, and leaves no key after a stop", async () => {
    const db = client();
    const stopping = new AbortController();
    const periods: Leading[] = [];
    const work = async (leading: Leading) => {
      periods.push(leading);
      await once(leading.signal, "abort");
      throw leading.signal.reason;
    };
    const leading = db.election("e").lead("a", work, { signal: stopping.signal });
    await eventually(() => periods.length).toBe(1);
    await cluster.advance("1m");
    await eventually(() => periods.length).toBe(2);
    const [first, second] = periods as [Leading, Leading];
    expect(second.token).toBeGreaterThan(first.token);
    expect((await db.transaction().if(first.guard).commit()).succeeded).toBe(false);
    stopping.abort();
    await leading;
    expect(await db.count({ prefix: "" })).toBe(0);
  });

  test("campaigns again if its function notices the loss before the watch does", async () => {
    const db = client();
    const work = vi.fn().mockImplementationOnce(({ key }) => db.delete(key));
    await db.election("e").lead("a", work);
    expect(work).toHaveBeenCalledTimes(2);
  });

  test("repeats a function that meets an outage, and rejects with its other errors", async () => {
    const db = client();
    const work = vi
      .fn()
      .mockRejectedValueOnce(new RequestError("Unknown", "etcdserver: too many requests"))
      .mockRejectedValueOnce(new DOMException("late", "TimeoutError"))
      .mockRejectedValueOnce(new Error("cannot send", { cause: new RequestError("Unavailable", "away") }))
      .mockRejectedValue(new Error("bug"));
    await expect(db.election("e").lead("a", work)).rejects.toThrow("bug");
    expect(await db.count({ prefix: "" })).toBe(0);
  });
});

describe("a live copy", () => {
  test("never shows half of a transaction", async () => {
    const db = client();
    const seen: string[] = [];
    const onChange = () => void seen.push(`${copy.get("a")?.value} ${copy.get("b")?.value}`);
    const copy = await db.liveCopy({ prefix: "" }, { onChange });
    await db.transaction().do(put("a", "1"), put("b", "1")).commit();
    await eventually(() => seen).toEqual(["1 1"]);
  });

  test("keeps its state while a value is unreadable, and then reports the differences despite a compaction", async () => {
    const db = client();
    for (const key of ["a", "b", "same"]) await db.put(key, "1");
    const [onChange, onStatus, onRetry] = [vi.fn(), vi.fn(), vi.fn()];
    const copy = await db.as(json()).liveCopy({ prefix: "" }, { onChange, onStatus, onRetry });
    await db.transaction().do(put("b", "2"), put("a", "{")).commit();
    await eventually(() => onRetry.mock.lastCall?.[0].name).toBe("ValueError");
    expect([copy.isCurrent, copy.get("b")?.value]).toEqual([false, 1]);
    await expect(db.as(json()).liveCopy("a")).rejects.toThrow("cannot be read");
    await db.cluster.compact((await db.delete("b")).revision);
    await db.put("a", "3");
    await eventually(() => onStatus.mock.calls.flat()).toEqual([false, true]);
    expect(onChange.mock.calls.flat(2)).toMatchObject([
      { type: "delete", key: "b" },
      { type: "put", key: "a", value: 3 },
    ]);
    db.close();
    await copy.ended;
  });

  test("reads only the unreadable key while it waits for the correction", async () => {
    const db = client();
    await db.put("a", "1");
    const [validate, onRetry] = [vi.fn((value) => value), vi.fn()];
    await db.as(json(validate)).liveCopy({ prefix: "" }, { onRetry });
    await db.put("b", "{");
    await eventually(() => onRetry.mock.calls.length).toBeGreaterThan(2);
    expect(validate).toHaveBeenCalledTimes(1);
  });

  test("with onUnreadable, reports each bad value once, keeps the last good one, and goes on", async () => {
    const db = client();
    await db.transaction().do(put("a", "1"), put("bad", "{"), put("gone", "{")).commit();
    const [onChange, onStatus] = [vi.fn(), vi.fn()];
    const reported: string[] = [];
    const onUnreadable = ({ name, key }: ValueError) => void reported.push(`${name} ${key} ${copy.get(key)?.value}`);
    const copy = await db.as(json()).liveCopy({ prefix: "" }, { onChange, onStatus, onUnreadable });
    await db.transaction().do(put("a", "{"), put("b", "2"), remove("gone")).commit();
    await eventually(() => reported).toEqual([
      "ValueError bad undefined",
      "ValueError gone undefined",
      "ValueError a 1",
    ]);
    expect(onChange.mock.calls).toMatchObject([[[{ key: "b" }]]]);

    await cluster.members[0]?.kill();
    await cluster.members[0]?.revive();
    await eventually(() => onStatus.mock.calls.flat()).toEqual([false, true]);
    await db.put("bad", "3", { repeat: true });
    await eventually(() => copy.get("bad")?.value).toBe(3);
    expect([reported.length, copy.get("a")?.value, copy.size]).toEqual([3, 1, 3]);
  });

  test("ends with the error of its callback", async () => {
    const db = client();
    const copy = await db.liveCopy("a", { onChange: () => JSON.parse("{") });
    await Promise.all([expect(copy.ended).rejects.toThrow(SyntaxError), db.put("a", "1")]);
  });
});

test("a registered key returns after a deletion and after an expiry, until it is closed", async () => {
  const db = client();
  const registration = await db.register("a", "here");
  for (const lose of [() => db.delete("a"), () => cluster.advance("1m")]) {
    const before = await db.get("a");
    await lose();
    await eventually(async () => (await db.get("a"))?.createRevision ?? 0).toBeGreaterThan(
      before?.createRevision as number,
    );
  }
  await registration.close();
  expect(await db.get("a")).toBeUndefined();
});

describe("a registration", () => {
  const valueAt = (db: Client) => eventually(async () => (await db.get("a"))?.value);

  test("keeps an update that has met an outage, and survives one that is refused", async () => {
    const [db, onRetry] = [client(), vi.fn()];
    const registration = await client({ timeoutMs: 500 }).register("a", "1", { onRetry });
    await cluster.members[0]?.kill();
    const updates = Promise.all([registration.update("2"), registration.update("3")]);
    await eventually(() => onRetry.mock.calls.length).toBeGreaterThan(0);
    await cluster.members[0]?.revive();
    expect(await updates).toEqual([true, true]);
    expect((await db.get("a"))?.value).toBe("3");
    await expect(registration.update("x".repeat(1_700_000))).rejects.toThrow("too large");
    await db.delete("a");
    await valueAt(db).toBe("3");
    await registration.close();
    await expect(registration.update("4")).rejects.toThrow("aborted");
  });

  test("recognizes its own write whose answer was lost", async () => {
    const db = client();
    const registration = await db.register("a", "1");
    const { call } = Endpoint.prototype;
    let next: Promise<boolean> | undefined;
    const spy = vi.spyOn(Endpoint.prototype, "call").mockImplementation(async function (this: Endpoint, ...given) {
      const response = await call.apply(this, given);
      if (given[0].path !== rpcs.KVTxn.path) return response;
      spy.mockRestore();
      next = registration.update("3");
      throw new RequestError("DeadlineExceeded", "lost", true);
    });
    expect([await registration.update("2"), await next]).toEqual([true, true]);
    expect((await db.get("a"))?.value).toBe("3");
  });

  test.each([{}, { keepLease: true }])("leaves a key that was overwritten with %j until it is deleted", async (how) => {
    const db = client();
    const registration = await db.register("a", "up");
    await db.put("a", "disabled", how);
    expect(await registration.update("moved")).toBe(false);
    expect((await db.get("a"))?.value).toBe("disabled");
    await db.delete("a");
    await valueAt(db).toBe("moved");
  });

  test("leaves an overwritten key after the loss of its lease", async () => {
    const [db, onRetry] = [client(), vi.fn()];
    const registration = await db.register("a", "up", { onRetry });
    await db.put("a", "disabled");
    await cluster.advance("1m");
    await eventually(() => onRetry.mock.calls.length).toBeGreaterThan(0);
    expect(await registration.update("up")).toBe(false);
    expect((await db.get("a"))?.value).toBe("disabled");
  });
});

describe("a claim", () => {
  test("succeeds for exactly one client, and all claims share one small key", async () => {
    const all = [client(), client(), client()];
    const claims = (time: number) => Promise.all(all.map((db) => db.claimRun("job", new Date(time * 1_000))));
    const outcomes = await Promise.all(Array.from({ length: 50 }, (_, time) => claims(time)));
    expect(outcomes.map((each) => each.filter(Boolean).length)).toEqual(Array(50).fill(1));
    expect(await claims(0)).toEqual([false, false, false]);
    const { pairs } = await client().getAll({ prefix: "" });
    expect(pairs.map(({ value }) => value.length < 1_024)).toEqual([true]);
  });

  test("is still won if its answer is lost, and a later run is claimed meanwhile", async () => {
    const { call } = Endpoint.prototype;
    const spy = vi.spyOn(Endpoint.prototype, "call").mockImplementation(async function (this: Endpoint, ...given) {
      const response = await call.apply(this, given);
      if (given[0].path !== rpcs.KVTxn.path) return response;
      spy.mockRestore();
      await client().claimRun("job", 2);
      throw new RequestError("Unavailable", "lost", true);
    });
    expect(await client().claimRun("job", 1)).toBe(true);
    expect((await client().get("job"))?.version).toBe(2);
  });

  test("of a clock that is a year ahead does not stop the job, and none is forgotten", () => {
    const times = Array.from({ length: 500 }, (_, tick) => [tick * 60_000, tick * 60_000 + 365 * 86_400_000]).flat();
    let claims = NO_CLAIMS;
    for (const time of times) {
      expect(isClaimed(claims, time)).toBe(false);
      claims = withClaim(claims, time, "id");
    }
    expect(times.filter((time) => !isClaimed(claims, time))).toEqual([]);
  });

  test("refuses an invalid time, and leaves a key with other content alone", async () => {
    const db = client();
    await db.put("job", "mine");
    await expect(db.claimRun("job", new Date("never"))).rejects.toThrow(TypeError);
    await expect(db.claimRun("job", 1)).rejects.toThrow("no record of claims");
    expect((await db.get("job"))?.value).toBe("mine");
  });
});

const startAll = (db: Client, options = {}) =>
  Promise.allSettled([
    db.liveCopy("a", options),
    db.register("a", "1", options),
    db.claimRun("job", 1, options),
    db.election("e").lead("a", () => undefined, options),
  ]);

test("each recipe reports a missing permission", async () => {
  const { access } = client();
  for (const name of ["root", "ann"]) await access.addUser(name, "word");
  await access.giveRole("root", "root");
  await access.enable();
  const outcomes = await startAll(client({ user: { name: "ann", password: "word" } }));
  expect(outcomes).toMatchObject(Array(4).fill({ reason: { reason: "permissionDenied" } }));
});

test("each recipe waits for a cluster that is away, unless its signal is aborted", async () => {
  await cluster.members[0]?.kill();
  const db = client({ timeoutMs: 500 });
  const stopping = new AbortController();
  const onRetry = vi.fn();
  const [patient, stopped] = [startAll(db, { onRetry }), startAll(db, { signal: stopping.signal })];
  await eventually(() => onRetry.mock.calls.length).toBeGreaterThanOrEqual(4);
  stopping.abort("enough");
  expect(await stopped).toMatchObject([...Array(3).fill({ reason: "enough" }), { status: "fulfilled" }]);
  await cluster.members[0]?.revive();
  expect(await patient).toMatchObject(Array(4).fill({ status: "fulfilled" }));
});
