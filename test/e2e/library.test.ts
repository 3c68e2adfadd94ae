import { createRequire } from "node:module";
import { expect, test } from "vitest";
import type { testCluster as TestClusterFunction } from "../../src/library/test-cluster.ts";

/** As programs import it. Passwords are hashed by a thread, which only the built program has. */
const { testCluster } = createRequire(import.meta.url)("quorate/testing") as {
  testCluster: typeof TestClusterFunction;
};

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

test("a cluster is ready in 300 ms, and a reset takes less than 10 ms", async () => {
  const starts: number[] = [];
  const resets: number[] = [];
  for (let run = 0; run < 4; run++) {
    const startedAt = performance.now();
    await using cluster = await testCluster({ size: 3 });
    starts.push(performance.now() - startedAt);
    const db = cluster.connect();
    for (let reset = 0; reset < 10; reset++) {
      await Promise.all(Array.from({ length: 20 }, (_, i) => db.put(`k${i}`, "v")));
      const resetAt = performance.now();
      await cluster.reset();
      resets.push(performance.now() - resetAt);
    }
  }
  // The fastest, because other tests run at the same time.
  expect(Math.min(...starts)).toBeLessThan(300);
  expect(Math.min(...resets)).toBeLessThan(10);
});
