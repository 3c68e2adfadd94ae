import { expect, test } from "vitest";
import {
  bytes,
  compare,
  compareValue,
  connect,
  exists,
  get,
  isMissing,
  json,
  type KeyRange,
  type Keys,
  list,
  put,
  remove,
} from "../../src/client/exports.ts";
import { describeClients } from "./clusters.ts";

const raw = (wire: string): Buffer => Buffer.from(wire, "latin1");

async function keysOf(keys: Keys<string>, range: KeyRange, reverse = false): Promise<string[]> {
  const { pairs } = await keys.getAll(range, { pageSize: 2, reverse });
  return pairs.map(({ key, keyBytes }) => Buffer.from(keyBytes ?? key).toString("latin1"));
}

test("a prefix that is no key is refused", () => {
  expect(() => connect({ endpoints: "127.0.0.1:1", namespace: 5 as never })).toThrow(
    new TypeError("the prefix of a namespace must be a string or a Uint8Array, not number"),
  );
});

describeClients("namespaces", (test) => {
  test.for([
    { name: "text", prefix: "m/", neighbors: ["m", "m.\xff", "m0"] },
    { name: "half a character", prefix: "m\xc3", neighbors: ["m\xc2\xff", "m\xc4"] },
    { name: "the last byte", prefix: "m\xff", neighbors: ["m\xfe\xff", "n"] },
  ])("ranges stop at the borders of a prefix that ends with $name", async ({ prefix, neighbors }, { db }) => {
    for (const key of neighbors) await db.put(raw(key), "outside");
    const inner = db.namespace(raw(prefix));
    const all = ["", "\0", "a", "ab", "b", "\xa4", "\xff", "\xff\xff"];
    for (const key of all) await inner.put(raw(key), "inside");
    const ranges: [KeyRange, string[]][] = [
      [{ prefix: "" }, all],
      [{ from: "" }, all],
      [{ from: "b" }, all.slice(4)],
      [{ from: "", to: "ab" }, all.slice(0, 3)],
      [{ from: "b", to: "a" }, []],
      [{ prefix: "a" }, ["a", "ab"]],
      [{ prefix: raw("\xff") }, all.slice(6)],
    ];
    for (const [range, expected] of ranges) {
      expect(await keysOf(inner, range)).toEqual(expected);
      expect(await keysOf(inner, range, true)).toEqual(expected.toReversed());
      expect(await inner.count(range)).toBe(expected.length);
    }
    await expect(inner.delete({ from: "a", to: "" })).rejects.toThrow(TypeError);
    await expect(inner.count({ from: "a", to: "" })).rejects.toThrow(RangeError);
    expect(await inner.delete({ from: "" })).toMatchObject({ deleted: all.length });
    expect(await keysOf(db, { prefix: "" })).toEqual(neighbors);
  });

  test("a namespace at the end of all keys has no end", async ({ db }) => {
    const last = db.namespace(raw("\xff\xff"));
    await last.put(raw("\xff"), "");
    expect(await keysOf(last, { from: "" })).toEqual(["\xff"]);
  });

  test("namespaces nest, and combine with codecs in any order", async ({ db: whole, client }) => {
    const db = await client({ namespace: "outer/" });
    const numbers = db.namespace("ä/").as(json<number>()).namespace("b/");
    await numbers.put("k", 1);
    expect(await numbers.put("k", 2, { withPrevious: true })).toMatchObject({ previous: { key: "k", value: 1 } });
    expect(await whole.get("outer/ä/b/k")).toMatchObject({ value: "2" });
    expect(await db.namespace(Buffer.from("")).namespace("ä/b/").get("k")).toMatchObject({ key: "k", value: "2" });
    const names = [];
    for await (const name of numbers.names({ prefix: "" })) names.push(name);
    expect(names).toEqual(["k"]);
    await numbers.as(bytes).put("bad", raw("{"));
    await expect(numbers.get("bad")).rejects.toMatchObject({ name: "ValueError", key: "bad" });
    expect(await numbers.delete("k", { withPrevious: true })).toMatchObject({ previous: [{ key: "k" }] });
  });

  test("transactions and watches stay in the namespace", async ({ db }) => {
    const inner = db.namespace("m/");
    await using watch = await inner.watch({ from: "" }, { withPrevious: true });
    await db.put("z", "outside");
    await inner.put("a", "1");
    const done = await inner
      .transaction()
      .if(exists("a"), isMissing("z"), compareValue({ from: "" }, "=", "1"))
      .do(put(raw("\xff"), "2"), get("a"), list({ from: "b" }))
      .commit();
    expect(done).toMatchObject({ succeeded: true, results: [{}, { key: "a" }, [{ keyBytes: raw("\xff") }]] });
    await inner.transact(async (draft) => draft.put("a", `${await draft.get("a")}1`));
    const failed = await inner
      .transaction()
      .if(compare("a", "version", "=", 1))
      .else(remove({ from: "b" }, { withPrevious: true }))
      .commit();
    expect(failed).toMatchObject({ succeeded: false, results: [{ previous: [{ keyBytes: raw("\xff") }] }] });
    const seen = [];
    for await (const change of watch) if (seen.push(change) === 4) break;
    expect(seen).toMatchObject([
      { key: "a", value: "1" },
      { keyBytes: raw("\xff"), value: "2" },
      { key: "a", value: "11", previous: { key: "a" } },
      { type: "delete", keyBytes: raw("\xff"), previous: { keyBytes: raw("\xff") } },
    ]);
    expect(await keysOf(db, { prefix: "" })).toEqual(["m/a", "z"]);
  });

  test("locks and elections belong to their namespace", async ({ db }) => {
    const [a, b] = [db.namespace(raw("\xff/")), db.namespace("b/")];
    const held = await a.lock("job");
    expect(held.key).toMatch(/^job\//);
    expect(await a.get(held.key)).toMatchObject({ createRevision: held.token });
    expect(await a.tryLock("job")).toBeUndefined();
    await using other = await b.tryLock("job");
    expect(other).toBeDefined();
    expect(await db.tryLock("b/job")).toBeUndefined();
    const next = a.lock("job");
    await expect.poll(() => a.count({ prefix: "job/" }), { timeout: 30_000 }).toBe(2);
    await a.delete(held.key);
    await (await next).release();
    await expect.poll(() => held.signal.aborted, { timeout: 30_000 }).toBe(true);

    await using leadership = await b.election("boss").campaign("1");
    const leaders = b.election("boss").leaders();
    expect((await leaders.next()).value).toMatchObject({ value: "1" });
    await leadership.proclaim("2");
    expect((await leaders.next()).value).toMatchObject({ value: "2" });
    await leaders.return();
    expect(await db.election("b/boss").leader()).toMatchObject({ value: "2" });
    expect(await a.election("boss").leader()).toBeUndefined();
  });

  test("a namespace sees only its own keys of a lease", async ({ db }) => {
    const inner = db.namespace("m/");
    const lease = await inner.lease();
    for (const key of ["z", "m/b", raw("m/\xff"), "m/a"]) await db.put(key, "", { lease: lease.id });
    expect(await inner.keysOfLease(lease.id)).toEqual(["a", "b", raw("\xff")]);
    expect(await db.keysOfLease(lease.id)).toEqual(["m/a", "m/b", raw("m/\xff"), "z"]);
    await lease.revoke();
    expect(await db.keysOfLease(lease.id)).toEqual([]);
  });

  test("permissions are given and shown within the namespace", async ({ client }) => {
    const [{ access: whole }, { access: inner }] = [await client(), await client({ namespace: "m/" })];
    await whole.addRole("r");
    await inner.allow("r", { level: "write", range: { prefix: "" } });
    expect(await whole.permissionsOf("r")).toEqual([{ level: "write", range: { prefix: "m/" } }]);
    await inner.forbid("r", { prefix: "" });
    const outside = ["a", { from: "a", to: "m/" }, { from: "m0" }];
    for (const range of [...outside, { from: "b", to: "m/c" }, "m/d", { prefix: "m/e/" }, { from: "m/f", to: "z" }]) {
      await whole.allow("r", { level: "read", range });
    }
    const ranges = (await inner.permissionsOf("r")).map(({ range }) => range);
    expect(ranges).toEqual([{ from: "", to: "c" }, "d", { prefix: "e/" }, { from: "f" }]);
  });
});
