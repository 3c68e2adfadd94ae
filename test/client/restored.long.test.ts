/** Programs keep running while an operator restores a snapshot without raising the revision. */
import { rm, writeFile } from "node:fs/promises";
import { describe, expect, onTestFinished, test } from "vitest";
import {
  type Client,
  CompactedError,
  connect,
  HistoryChangedError,
  type Turn,
  type Watch,
} from "../../src/client/exports.ts";
import { restoreFlags, succeed } from "../e2e/backup/data-moves.ts";
import { quorate, startCluster } from "../support/cluster.ts";
import { etcdBinary, run } from "../support/etcdctl.ts";

function clientOf(...endpoints: string[]): Client {
  const client = connect({ endpoints, timeoutMs: 60_000 });
  onTestFinished(() => client.close());
  return client;
}

const nextOf = async (watch: Watch<string>) => (await watch[Symbol.asyncIterator]().next()).value;
const errorOf = (promise: Promise<unknown>) => promise.catch((error: unknown) => error);

describe.each([
  ["Quorate", quorate, quorate],
  ["etcd", etcdBinary, "etcdutl"],
])("with %s", (_, binary, restorer) => {
  async function savedMember() {
    const cluster = await startCluster(1, [], binary);
    onTestFinished(() => cluster.destroy());
    const member = cluster.member(0);
    const db = clientOf(member.endpoint);
    const file = `${cluster.directory}/saved.db`;
    await db.put("p/a", "saved");
    const save = () => writeFile(file, db.cluster.snapshot());
    await save();
    const restore = async (...flags: string[]): Promise<void> => {
      await member.kill();
      await rm(member.dataDir, { recursive: true });
      await succeed(restorer, "snapshot", "restore", file, "--bump-revision=0", ...flags, ...restoreFlags(member));
    };
    return { cluster, member, db, save, restore };
  }

  test("watches, locks, elections and commands end at a cluster that has gone back", async () => {
    const { cluster, member, db, restore } = await savedMember();
    const held = await db.lock("lock", { ttlSeconds: 3_600 });
    const waiting = errorOf(db.lock("lock", { ttlSeconds: 3_600 }));
    const observing = errorOf(db.election("vote").leaders().next());
    const command = run(quorate, ["watch", "p/a", `--endpoints=${member.endpoint}`]);
    const watch = await db.watch({ prefix: "p/" });
    const metrics = async () => await (await fetch(`http://${member.endpoint}/metrics`)).text();
    await expect.poll(metrics).toContain("etcd_debugging_mvcc_watcher_total 5\n");
    await db.get("p/a");
    await restore();
    await cluster.start();
    for (const error of [
      errorOf(nextOf(watch)),
      waiting,
      observing,
      errorOf(db.watch("p/a", { after: watch.position })),
    ])
      expect(await error).toBeInstanceOf(HistoryChangedError);
    await expect.poll(() => held.signal.reason?.cause).toBeInstanceOf(HistoryChangedError);
    expect(await command).toMatchObject({ code: 1, stderr: expect.stringMatching(/gone back|restored or replaced/) });
  });

  test("a watch ends at a cluster with the same id that has passed its revision", async () => {
    const { cluster, db, restore } = await savedMember();
    // Quorate derives the id from the snapshot, so only a second restore keeps it.
    await restore();
    await cluster.start();
    const busy = (await db.watch("p/a"))[Symbol.asyncIterator]();
    await db.put("p/a", "old");
    await busy.next();
    const quiet = await db.watch({ prefix: "p/" });
    await restore();
    await cluster.start();
    // A watch reconnects only while its loop runs.
    await db.put("p/a", "new", { repeat: true });
    await db.put("p/a", "newer");
    await expect(busy.next()).rejects.toThrow("other content");
    await expect(nextOf(quiet)).rejects.toThrow("other content");
  });

  test("only one guard holds after a restore has brought back the former holder of a lock", async () => {
    const { cluster, db, save, restore } = await savedMember();
    const keys = db.namespace("n/");
    const holds = async ({ guard }: Turn) => (await keys.transaction().if(guard).commit({ repeat: true })).succeeded;
    const first = await keys.lock("lock", { ttlSeconds: 3_600 });
    const waiting = keys.lock("lock", { ttlSeconds: 3_600 });
    await expect.poll(() => keys.count({ prefix: "lock/" })).toBe(2);
    await save();
    await first.release();
    const second = await waiting;
    expect([await holds(first), await holds(second)]).toEqual([false, true]);
    await restore("--bump-revision=1000", "--mark-compacted");
    await cluster.start();
    expect(await keys.count({ prefix: "lock/" })).toBe(2);
    expect([await holds(first), await holds(second)]).toEqual([true, false]);
  });

  test("a registration writes its update again after a restore has brought back the former value", async () => {
    const { cluster, db, save, restore } = await savedMember();
    await using registration = await db.register("instance", "old", { ttlSeconds: 3_600 });
    await save();
    await registration.update("new");
    await restore("--bump-revision=1000", "--mark-compacted");
    await cluster.start();
    await expect.poll(async () => (await db.get("instance"))?.value, { timeout: 60_000 }).toBe("new");
  });

  test("a raised revision ends a watch as compacted", async () => {
    const { cluster, db, restore } = await savedMember();
    const watch = await db.watch("p/a");
    await restore("--bump-revision=1000", "--mark-compacted");
    await cluster.start();
    await expect(nextOf(watch)).rejects.toBeInstanceOf(CompactedError);
  });

  test("a watch continues at a member that lags", async () => {
    const cluster = await startCluster(3, [], binary);
    onTestFinished(() => cluster.destroy());
    const [leader, behind] = [await cluster.leader(), await cluster.follower()];
    await behind.kill();
    const db = clientOf(leader.endpoint, behind.endpoint);
    const changes = (await db.watch({ prefix: "p/" }))[Symbol.asyncIterator]();
    for (let count = 0; count < 50; count++) {
      await db.put("p/a", String(count));
      await changes.next();
    }
    await leader.kill();
    const next = changes.next();
    behind.start();
    await db.put("p/a", "last", { repeat: true });
    expect((await next).value).toMatchObject({ value: "last" });
  });
});
