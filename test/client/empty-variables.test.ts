/** An empty or undefined variable must not widen a deletion or a permission, or become a password. */
import { afterAll, beforeAll, beforeEach, expect, test } from "vitest";
import { type Client, type KeyRange, put, remove } from "../../src/client/exports.ts";
import { type TestCluster, testCluster } from "../../src/embed/test-cluster.ts";

const KEYS = ["a/1", "a/2", "b/1"];
let cluster: TestCluster;
let db: Client;

beforeAll(async () => {
  cluster = await testCluster();
  db = cluster.connect();
  await db.access.addRole("none");
});
beforeEach(async () => {
  for (const key of KEYS) await db.put(key, "1");
});
afterAll(() => cluster.stop());

const keys = async () => (await db.getAll({ prefix: "" })).pairs.map(({ key }) => key);

async function expectRefusal(call: Promise<unknown>, advice: string): Promise<void> {
  await expect(call).rejects.toThrow(TypeError);
  await expect(call).rejects.toThrow(advice);
}

test.each([
  { prefix: "" },
  { prefix: new Uint8Array() },
  { prefix: undefined },
  { from: "a/2", to: undefined },
  { from: "a/2", to: "" },
  { from: "", to: undefined },
  { from: "", to: "b" },
  { from: undefined, to: "b" },
] as KeyRange[])("the range %o deletes and grants nothing", async (range) => {
  const advice = 'To delete all keys, write { from: "" }';
  await expectRefusal(db.delete(range), advice);
  await expectRefusal(db.namespace(Buffer.from("")).delete(range), advice);
  await expectRefusal(db.transaction().do(put("new", "1"), remove(range)).commit(), advice);
  await expectRefusal(db.access.allow("none", { level: "read", range }), 'To grant all keys, write { from: "" }');
  expect(await keys()).toEqual(KEYS);
  expect(await db.access.permissionsOf("none")).toEqual([]);
});

test("a prefix without a separator deletes and grants only as bytes", async () => {
  const [range, advice] = [{ prefix: "a" }, 'write Buffer.from("a")'];
  await expectRefusal(db.delete(range), advice);
  await expectRefusal(db.namespace("b/").delete(range), advice);
  await expectRefusal(db.transaction().do(remove(range)).commit(), advice);
  await expectRefusal(db.access.allow("none", { level: "read", range }), advice);
  expect(await db.count(range)).toBe(2);
  await db.delete({ prefix: Buffer.from("a") });
  expect(await keys()).toEqual(["b/1"]);
});

test("a read takes an undefined end as no end", async () => {
  expect(await db.count({ from: "a/2", to: undefined as never })).toBe(2);
});

test("in a namespace, the empty prefix names its keys, and an undefined end is refused", async () => {
  const inner = db.namespace("a/");
  await expectRefusal(inner.delete({ from: "2", to: undefined as never }), "leave `to` out");
  await inner.delete({ prefix: "" });
  expect(await keys()).toEqual(["b/1"]);
});

test("the spellings in the errors work, and a permission reads as it was granted", async () => {
  await db.access.addRole("wide");
  for (const [range, left] of [
    [{ from: "\0", to: "b" }, ["b/1"]],
    [{ prefix: Buffer.from("b") }, []],
    [{ from: "" }, []],
  ] as const) {
    await db.delete(range);
    expect(await keys()).toEqual(left);
    await db.access.allow("wide", { level: "read", range });
    expect(await db.access.permissionsOf("wide")).toEqual([{ level: "read", range }]);
    await db.access.forbid("wide", range);
  }
});

test("a password is never empty, but a user may have none", async () => {
  for (const empty of ["", null]) await expectRefusal(db.access.addUser("ann", empty as string), "leave it out");
  expect(await db.access.users()).toEqual([]);
  await db.access.addUser("ann");
  for (const empty of ["", null, undefined])
    await expectRefusal(db.access.changePassword("ann", empty as string), "password is empty");
  expect(await db.access.users()).toEqual(["ann"]);
});
