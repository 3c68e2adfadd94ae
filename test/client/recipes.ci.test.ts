import { setTimeout as delay } from "node:timers/promises";
import { expect } from "vitest";
import { json, LeaseLostError } from "../../src/client/exports.ts";
import { until } from "../support/until.ts";
import { describeClients } from "./clusters.ts";

describeClients("leases, locks and elections", (test) => {
  test("a lease renews itself, and tells when it is lost", async ({ db, client }) => {
    await using lease = await db.lease({ ttlSeconds: 5 });
    await db.put("a", "1", { lease: lease.id });
    await delay(6_500);
    expect(lease.signal.aborted).toBe(false);
    expect(await db.get("a")).toMatchObject({ lease: lease.id });

    const other = await client();
    const abandoned = await other.lease({ ttlSeconds: 60 });
    other.close();
    expect(abandoned.signal.reason).toEqual(new LeaseLostError("the client was closed"));
    await expect(other.get("a")).rejects.toThrow("the client is closed");
  });

  test("a key expires, and a registration follows its updates until it is overwritten", async ({ db }) => {
    await db.put("brief", "1", { ttlSeconds: 600 });
    await db.put("brief", "2", { ttlSeconds: 2 });
    await using registration = await db.register("a", "1");
    expect([await registration.update("2"), (await db.get("a"))?.value]).toEqual([true, "2"]);
    await db.put("a", "disabled");
    expect([await registration.update("3"), (await db.get("a"))?.value]).toEqual([false, "disabled"]);
    await db.delete("a");
    await until("the key returns", async () => (await db.get("a"))?.value === "3");
    await until("the key expires", async () => (await db.get("brief")) === undefined);
  });

  test("one program after the other has a lock, with rising tokens", async ({ db }) => {
    let holders = 0;
    const tokens: number[] = [];
    await Promise.all(
      Array.from({ length: 8 }, async () => {
        await using lock = await db.lock("lock", { ttlSeconds: 60 });
        expect(++holders).toBe(1);
        tokens.push(lock.token);
        await db.get("lock");
        holders--;
      }),
    );
    expect(tokens).toEqual([...tokens].sort((a, b) => a - b));
    expect(new Set(tokens).size).toBe(8);
    expect(await db.count({ prefix: "lock" })).toBe(0);
  });

  test("a lock is lost when its key is deleted, and a lease can have several places", async ({ db }) => {
    await using lease = await db.lease();
    const first = await db.lock("lock", { lease });
    expect(await db.tryLock("lock", { lease })).toBeUndefined();
    const second = db.lock("lock", { lease });
    await db.delete(first.key);
    await expect.poll(() => first.signal.aborted).toBe(true);
    expect((await second).token).toBeGreaterThan(first.token);
    expect((await second).signal.aborted).toBe(false);
    await (await second).release();
    await using free = await db.tryLock("lock");
    expect(free?.signal.aborted).toBe(false);
  });

  test("a compaction does not disturb a program that waits for a lock", async ({ db, cluster }) => {
    // On a busy machine, the restarts take longer than the usual lease.
    const held = await db.lock("lock", { ttlSeconds: 600 });
    const waiting = db.lock("lock", { ttlSeconds: 600 });
    await expect.poll(() => db.count({ prefix: "lock" })).toBe(2);
    for (const member of cluster.members) await member.kill();
    for (const member of cluster.members) member.start();
    await cluster.ready();
    const { revision } = await db.put("other", "1", { repeat: true });
    await db.cluster.compact(revision);
    await held.release();
    expect((await waiting).token).toBeGreaterThan(held.token);
  });

  test("a program that cancels its wait leaves the queue", async ({ db }) => {
    await using held = await db.lock("lock");
    await expect(db.lock("lock", { signal: AbortSignal.timeout(500) })).rejects.toMatchObject({ name: "TimeoutError" });
    expect(await db.count({ prefix: "lock" })).toBe(1);
    await held.release();
    expect(held.signal.aborted).toBe(true);
  });

  test("a leader is followed by the next one, and everyone sees their values", async ({ db }) => {
    const election = db.election("leader", json<{ at: string }>());
    const stop = new AbortController();
    const seen: string[] = [];
    const observed = (async () => {
      for await (const { value } of election.leaders({ signal: stop.signal })) seen.push(value.at);
    })();
    const shows = (at: string): Promise<void> => until(`the leader is ${at}`, () => seen.at(-1) === at);
    expect(await election.leader()).toBeUndefined();
    const first = await election.campaign({ at: "a" });
    await shows("a");
    const second = election.campaign({ at: "b" });
    await first.proclaim({ at: "a2" });
    await shows("a2");
    expect(await election.leader()).toEqual({ value: { at: "a2" }, token: first.token });
    await first.release();
    await expect(first.proclaim({ at: "a3" })).rejects.toThrow("released");
    await using leadership = await second;
    await shows("b");
    expect(leadership.token).toBeGreaterThan(first.token);
    stop.abort(new Error("over"));
    await expect(observed).rejects.toThrow("over");
    expect(seen).toEqual(["a", "a2", "b"]);
  });
});
