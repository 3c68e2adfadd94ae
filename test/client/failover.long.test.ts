import { setTimeout as delay } from "node:timers/promises";
import { expect, test } from "vitest";
import { connect } from "../../src/client/exports.ts";
import { freePorts } from "../support/ports.ts";
import { describeClients, ownCluster } from "./clusters.ts";

describeClients("failures", (test) => {
  test("requests go to the members that are left", async ({ cluster, client }) => {
    const clients = await Promise.all([client(), client(), client(), client()]);
    const [db] = clients;
    await Promise.all(clients.map((client) => client.put("a", "0")));
    const leader = await cluster.leader();
    await leader.kill();
    const results = await Promise.all(clients.map((client, i) => client.put("a", `${i}`, { repeat: true })));
    const last = results.reduce((latest, { revision }) => Math.max(latest, revision), 0);
    expect((await db.get("a"))?.modRevision).toBe(last);
    leader.start();
    await cluster.ready();
  });

  test("without a majority, a put may be applied and is not repeated, and stale reads work", async ({
    db,
    cluster,
  }) => {
    const { revision } = await db.put("old", "1");
    const leader = await cluster.leader();
    const others = cluster.members.filter((member) => member !== leader);
    await using alone = connect(leader.endpoint);
    await expect.poll(async () => (await alone.get("old", { mayBeStale: true }))?.modRevision).toBe(revision);
    for (const member of others) await member.kill();
    // The leader accepts the put and cannot commit it.
    const failure = { name: "RequestError", mayBeApplied: true };
    await expect(alone.put("a", "1", { timeoutMs: 300 })).rejects.toMatchObject(failure);
    await expect.poll(() => alone.cluster.status(), { timeout: 30_000 }).toMatchObject([{ leader: 0n }]);
    expect(await alone.get("old", { mayBeStale: true })).toMatchObject({ value: "1" });
    await expect(alone.get("old", { timeoutMs: 500 })).rejects.toMatchObject({ name: "RequestError" });
    for (const member of others) member.start();
    await cluster.ready();
    expect((await db.get("a"))?.version ?? 1).toBe(1);
  });
});

test("requests leave a member that hangs", async () => {
  const cluster = await ownCluster(3);
  await using db = connect(cluster.endpoints);
  const lease = await db.lease({ ttlSeconds: 12 });
  await db.put("a", "1", { lease: lease.id });
  const [hanging] = await cluster.followers();
  hanging?.signal("SIGSTOP");
  for (let i = 0; i < 20; i++) expect((await db.get("a"))?.value).toBe("1");
  await delay(13_000);
  expect(lease.signal.aborted).toBe(false);
  expect((await db.get("a"))?.value).toBe("1");
});

test("an address at which nothing listens is named in the error", async () => {
  const [port] = await freePorts(1);
  await using db = connect({ endpoints: [`127.0.0.1:${port}`, `http://localhost:${port}`], timeoutMs: 400 });
  await expect(db.get("a")).rejects.toThrow(
    new RegExp(`^no member can be reached: 127.0.0.1:${port}: connect ECONNREFUSED 127.0.0.1:${port}; http://`),
  );
  await expect(db.watch("a")).rejects.toThrow("no member can be reached");
  await expect(db.lock("a")).rejects.toThrow("no member can be reached");
  expect(() => connect([])).toThrow("the client needs the address of a member");
});
