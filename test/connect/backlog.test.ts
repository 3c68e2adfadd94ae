/** Locks and leases of a client whose queue is long. */
import { afterAll, beforeAll, expect, test } from "vitest";
import { json, put, ValueError } from "../../src/connect/exports.ts";
import { type TestCluster, testCluster } from "../../src/library/test-cluster.ts";

const BACKLOG = 4_000;

let cluster: TestCluster;
beforeAll(async () => {
  cluster = await testCluster();
});
afterAll(() => cluster.stop());

test("the release of a lock does not overtake the writes of its holder", async () => {
  const [a, b] = [cluster.connect(), cluster.connect()];
  const lock = await a.lock("order");
  const next = b.lock("order");
  const puts = Array.from({ length: BACKLOG }, (_, i) => a.put(`order-${i}`, ""));
  await lock.release();
  await next;
  // Requests that run at the same time can take effect in any order.
  expect(await b.count({ prefix: "order-" })).toBeGreaterThanOrEqual(BACKLOG - 256);
  await Promise.all(puts);
});

test("the holder of a lock notices its loss before its queue is empty", async () => {
  const [a, b] = [cluster.connect(), cluster.connect()];
  const holder = await b.lock("loss");
  const waiting = a.lock("loss");
  await holder.release();
  const lock = await waiting;
  let done = 0;
  const puts = Array.from({ length: BACKLOG }, (_, i) => a.put(`loss-${i}`, "").then(() => done++));
  const lost = new Promise((resolve) => lock.signal.addEventListener("abort", resolve));
  await b.delete(lock.key);
  await lost;
  expect(done).toBeLessThan(BACKLOG);
  await Promise.all(puts);
});

test("disposing of a lease does not hide the error of a closed client", async () => {
  const db = cluster.connect();
  const work = async (): Promise<void> => {
    await using lease = await db.lease();
    db.close();
    lease.signal.throwIfAborted();
  };
  await expect(work()).rejects.toMatchObject({ name: "LeaseLostError" });
});

test("a watch continues after a value that it cannot read, within the same revision", async () => {
  const db = cluster.connect();
  const numbers = db.as(json<number>());
  const watch = await numbers.watch({ prefix: "n/" });
  await db.transaction().do(put("n/a", "1"), put("n/b", "{"), put("n/c", "3")).commit();
  const seen: string[] = [];
  const read = async (): Promise<void> => {
    for await (const { key } of watch) seen.push(key);
  };
  await expect(read()).rejects.toBeInstanceOf(ValueError);
  for await (const { key } of await numbers.watch({ prefix: "n/" }, { after: watch.position })) {
    seen.push(key);
    break;
  }
  expect(seen).toEqual(["n/a", "n/c"]);
});
