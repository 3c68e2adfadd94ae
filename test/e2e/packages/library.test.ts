import { createRequire } from "node:module";
import { expect, test } from "vitest";

/** As programs import it. Passwords are hashed by a thread, which only the built program has. */
const { testCluster } = createRequire(import.meta.url)("quorate/testing");

test("a reset removes users and roles, and disables authentication", async () => {
  await using cluster = await testCluster({ size: 3 });
  const db = cluster.connect();
  await db.access.addUser("root", "secret");
  await db.access.addRole("root");
  await db.access.addRole("reader");
  await db.access.giveRole("root", "root");
  await db.access.enable();
  await expect(db.put("a", "1")).rejects.toThrow();
  const root = cluster.connect({ user: { name: "root", password: "secret" } });
  await root.put("a", "1");
  await cluster.reset();
  expect(await db.count({ prefix: "" })).toBe(0);
  expect([await db.access.users(), await db.access.roles()]).toEqual([[], []]);
});
