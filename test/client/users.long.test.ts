import { expect } from "vitest";
import { describeClients } from "./clusters.ts";

describeClients("users", (test) => {
  test("a user reads and writes what its role allows, also after its token has become old", async ({
    db: open,
    cluster,
    client,
  }) => {
    await open.access.addUser("root", "secret");
    await open.access.addRole("root").catch(() => undefined);
    await open.access.giveRole("root", "root");
    await open.access.addUser("ann", "word");
    await open.access.addRole("app");
    await open.access.allow("app", { level: "readwrite", range: { prefix: "p/" } });
    await open.access.allow("app", { level: "read", range: { from: "x", to: "z" } });
    await open.access.giveRole("ann", "app");
    expect(await open.access.isEnabled()).toBe(false);

    const root = await client({ user: { name: "root", password: "secret" } });
    const ann = await client({ user: { name: "ann", password: "word" } });
    await ann.put("p/before", "1");
    await open.access.enable();
    const patient = await client({ user: { name: "ann", password: "word" }, timeoutMs: Number.POSITIVE_INFINITY });
    await patient.put("p/a", "1");
    await ann.put("p/a", "1");
    await using watch = await ann.watch({ prefix: "p/" });
    await expect(ann.get("elsewhere")).rejects.toMatchObject({ reason: "permissionDenied" });
    await expect(ann.watch("elsewhere")).rejects.toMatchObject({ reason: "permissionDenied" });
    await expect(open.get("p/a")).rejects.toMatchObject({ reason: "userEmpty" });
    expect(await root.access.permissionsOf("app")).toEqual([
      { level: "readwrite", range: { prefix: "p/" } },
      { level: "read", range: { from: "x", to: "z" } },
    ]);
    expect([await root.access.users(), await root.access.rolesOf("ann")]).toEqual([["ann", "root"], ["app"]]);

    // Members forget their tokens when they restart, and all watches with them.
    const others = await Promise.all(Array.from({ length: 5 }, () => ann.watch({ prefix: "p/" })));
    for (const member of cluster.members) {
      await member.kill();
      member.start();
      await member.ready();
    }
    // Each change of users makes the tokens of all users old.
    await root.access.addUser("bob");
    await ann.put("p/a", "2");
    for (const each of [watch, ...others]) {
      expect((await each[Symbol.asyncIterator]().next()).value).toMatchObject({ value: "2" });
    }
    let bytes = 0;
    for await (const part of root.cluster.snapshot()) bytes += part.length;
    expect(bytes).toBeGreaterThan(10_000);
    await root.access.forbid("app", { prefix: "p/" });
    await expect(ann.get("p/a")).rejects.toMatchObject({ reason: "permissionDenied" });
    await root.access.disable();
  }, 300_000);
});
