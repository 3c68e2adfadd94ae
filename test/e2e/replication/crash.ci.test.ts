import { afterAll, beforeAll, describe, expect, test } from "vitest";
import { expectAcknowledged } from "../../support/agreement.ts";
import { type Cluster, startCluster } from "../../support/cluster.ts";
import { Load, readAll } from "../../support/load.ts";

describe("kill -9 under a steady load of puts at all endpoints", () => {
  let cluster: Cluster;
  let load: Load;

  beforeAll(async () => {
    cluster = await startCluster(3);
    load = new Load(cluster.clients, 4, "crash");
  });
  afterAll(() => cluster?.destroy());

  /** Checks that every member has exactly the acknowledged puts, with their revisions. */
  async function check(): Promise<void> {
    await expectAcknowledged(cluster, load);
    for (const client of cluster.clients) {
      expect([...(await readAll(client, "crash/")).keys()].filter((key) => !load.sent.has(key))).toEqual([]);
    }
    expect(new Set(load.acknowledged.map(({ revision }) => revision)).size).toBe(load.acknowledged.length);
  }

  test("the leader, and then each follower", async () => {
    for (const member of [await cluster.leader(), ...(await cluster.followers())]) {
      await load.progress(100);
      await member.kill();
      await load.progress(100);
      await cluster.start([member]);
    }
    await check();
  });

  test("all three at once", async () => {
    await load.progress(100);
    await cluster.restart();
    await load.progress(100);
    await check();
  });

  test("HashKV is equal on all members at the end, and again after a restart of all", async () => {
    await load.stop();
    await check();
    const hashes = async (): Promise<unknown[]> => {
      const revision = Math.max(...load.acknowledged.map((put) => put.revision));
      const all = await Promise.all(cluster.members.map((member) => cluster.client(member).hashKv(revision)));
      return all.map(({ hash, compactRevision, hashRevision }) => ({ hash, compactRevision, hashRevision }));
    };
    const before = await hashes();
    expect(before[1]).toEqual(before[0]);
    expect(before[2]).toEqual(before[0]);
    await cluster.restart(cluster.members, "SIGTERM");
    await check();
    expect(await hashes()).toEqual(before);
  });
});
