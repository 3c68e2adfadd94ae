import { expect } from "vitest";
import {
  bytes,
  type Condition,
  compare,
  compareValue,
  exists,
  get,
  isMissing,
  json,
  list,
  put,
  remove,
} from "../../src/client/exports.ts";
import { messagePack } from "../../src/client/message-pack.ts";
import { describeClients } from "./clusters.ts";

describeClients("keys", (test) => {
  test("a pair has its value, revisions and lease", async ({ db }) => {
    const key = "é";
    const lease = await db.lease();
    const first = await db.put(key, "one");
    const second = await db.put(key, "two", { lease: lease.id, withPrevious: true });
    expect(first.previous).toBeUndefined();
    expect(second.previous).toMatchObject({ key, value: "one", version: 1 });
    expect(await db.get(key)).toEqual({
      key,
      value: "two",
      createRevision: first.revision,
      modRevision: second.revision,
      version: 2,
      lease: lease.id,
    });
    expect(await db.get(key, { revision: first.revision, mayBeStale: true })).toMatchObject({ value: "one" });
    await lease.revoke();
    expect(await db.get(key)).toBeUndefined();
  });

  test("a list returns all pairs of one revision, whatever the size of its pages", async ({ db }) => {
    const names = Array.from({ length: 25 }, (_, i) => `p/${String(i).padStart(2, "0")}`);
    for (const name of names) await db.put(name, name);
    const seen: string[] = [];
    for await (const { key, value } of db.list({ prefix: "p/" }, { pageSize: 7 })) {
      expect(value).toBe(key);
      if (seen.push(key) === 3) await db.delete({ prefix: "p/" });
    }
    expect(seen).toEqual(names);

    const { revision } = await db.put(names[0] as string, "again");
    const before = { revision: revision - 2 };
    const backwards: string[] = [];
    for await (const name of db.names({ prefix: "p/" }, { ...before, pageSize: 4, limit: 10, reverse: true })) {
      backwards.push(name);
    }
    expect(backwards).toEqual(names.slice(-10).reverse());
    expect(await db.count({ prefix: "p/" })).toBe(1);
    expect(await db.getAll({ from: names[0] as string, to: names[3] as string }, before)).toMatchObject({
      ...before,
      pairs: [{ key: names[0] }, { key: names[1] }, { key: names[2] }],
    });
  });

  test("keys that are no text keep their bytes", async ({ db }) => {
    const key = Buffer.from([0x70, 0xff, 0x00, 0xff]);
    await db.as(bytes).put(key, Uint8Array.of(0, 255));
    const [pair] = (await db.as(bytes).getAll({ prefix: key.subarray(0, 2) })).pairs;
    expect(pair?.value).toEqual(Uint8Array.of(0, 255));
    expect(Buffer.from(pair?.keyBytes ?? [])).toEqual(key);
    expect((await db.delete(key)).deleted).toBe(1);
  });

  test("values have the type of the codec, and a wrong one is named with its key", async ({ db }) => {
    const key = "settings";
    const settings = { at: [1, 2], text: "é" };
    const checked = json((parsed) => {
      if (typeof parsed !== "object" || parsed === null || !("at" in parsed)) throw new Error("no settings");
      return parsed as typeof settings;
    });
    await db.as(checked).put(key, settings);
    expect((await db.as(checked).get(key))?.value).toEqual(settings);
    const { revision } = await db.put(key, '"text"');
    const message = `the value of "${key}" cannot be read: no settings`;
    await expect(db.as(checked).get(key)).rejects.toMatchObject({ message, key, modRevision: revision });
    await expect(db.as(json()).put(key, undefined)).rejects.toThrow("the value has no JSON form");

    const packed = db.as(messagePack<{ since: Date; parts: Map<string, Uint8Array> }>());
    const value = { since: new Date(0), parts: new Map([["a", Buffer.from("b")]]) };
    await packed.put(key, value);
    expect((await packed.get(key))?.value).toEqual(value);
  });

  test("a transaction returns the results of the operations that were carried out", async ({ db }) => {
    const [a, b, c] = ["p/a", "p/b", "p/c"];
    await db.put(c, "3");
    const plan = db
      .transaction()
      .if(isMissing(a))
      .do(put(a, "1"), put(b, "2"), list({ prefix: "p/" }), remove(c, { withPrevious: true }))
      .else(get(a), get("p/none"), get(b));
    const first = await plan.commit();
    if (!first.succeeded) throw new Error("the key was there");
    const [, , pairs, removed] = first.results;
    expect(pairs.map(({ key, value }) => `${key}=${value}`)).toEqual(["p/a=1", "p/b=2", "p/c=3"]);
    expect(removed).toMatchObject({ deleted: 1, revision: first.revision, previous: [{ key: c, value: "3" }] });
    const second = await plan.commit();
    expect(second).toMatchObject({
      succeeded: false,
      results: [{ key: a, value: "1" }, undefined, { key: b, value: "2" }],
    });

    const empty = db.transaction();
    const holds = async (...conditions: Condition<string>[]) => (await empty.if(...conditions).commit()).succeeded;
    expect(await holds(exists(a), compareValue(a, "=", "1"), compare(a, "version", "<", 2))).toBe(true);
    expect(await holds(compare({ prefix: "p/" }, "version", "!=", 1))).toBe(false);
  });

  test("functions that change the same keys at a time do not lose changes", async ({ db: texts }) => {
    const db = texts.as(json<number>());
    const [a, b] = ["a", "b"];
    await Promise.all([db.put(a, 100), db.put(b, 0)]);
    await Promise.all(
      Array.from({ length: 20 }, () =>
        db.transact(async (draft) => {
          const left = (await draft.get(a)) ?? 0;
          draft.put(a, left - 1);
          draft.put(b, ((await draft.get(b)) ?? 0) + 1);
          expect(await draft.get(a)).toBe(left - 1);
        }),
      ),
    );
    expect([(await db.get(a))?.value, (await db.get(b))?.value]).toEqual([80, 20]);
  });

  test("errors have the code and the name of etcd's API", async ({ db }) => {
    await expect(db.get("a", { revision: 1_000_000 })).rejects.toMatchObject({
      name: "RequestError",
      code: "OutOfRange",
      reason: "futureRevision",
      mayBeApplied: false,
    });
    await expect(db.put("a", "b", { lease: 7n })).rejects.toMatchObject({ code: "NotFound", reason: "leaseNotFound" });
    const aborted = AbortSignal.abort(new Error("not now"));
    await expect(db.put("a", "b", { signal: aborted })).rejects.toThrow("not now");
    expect(await db.get("a")).toBeUndefined();
  });
});
