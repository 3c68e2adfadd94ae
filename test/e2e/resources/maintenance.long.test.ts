import { randomBytes } from "node:crypto";
import { afterEach, describe, expect, test } from "vitest";
import { AlarmRequestAlarmAction, AlarmType } from "../../../proto/generated/etcdserverpb.ts";
import { rpcs } from "../../../proto/generated/services.ts";
import { expectSameKeys } from "../../support/agreement.ts";
import type { ApiClient } from "../../support/client.ts";
import { type Cluster, startCluster } from "../../support/cluster.ts";
import { etcdctl, tryEtcdctl } from "../../support/etcdctl.ts";
import { addMember } from "../../support/reconfigure.ts";
import { compactAll, deleteOp, memberIdOf, outcomeOf } from "../../support/requests.ts";
import { until } from "../../support/until.ts";
import { health } from "../monitoring/health.ts";

let cluster: Cluster;
afterEach(() => cluster?.destroy());

const QUOTA = 16 << 20;
const SMALL = [`--quota-backend-bytes=${QUOTA}`];
const NO_SPACE = "8 etcdserver: mvcc: database space exceeded";

/** Puts incompressible values with several writers until a put is refused. Returns the number of successful ones. */
async function fill(client: ApiClient, valueBytes: number, writers = 8): Promise<{ done: number; error: unknown }> {
  let done = 0;
  let error: unknown;
  const write = async (writer: number): Promise<void> => {
    for (let n = 0; error === undefined; n++) {
      const value = randomBytes(valueBytes);
      const result = await outcomeOf(client.put(`fill/${writer}/${n}`, "", { value }));
      if (result === "OK") done++;
      else error = result;
    }
  };
  await Promise.all(Array.from({ length: writers }, (_, writer) => write(writer)));
  return { done, error };
}

const deleteAll = (client: ApiClient): Promise<unknown> =>
  client.unary(rpcs.KVDeleteRange, { key: "fill/", rangeEnd: "fill0" });

const isSmall = async (): Promise<boolean> => {
  const sizes = await Promise.all(cluster.clients.map(async (client) => (await client.status()).dbSize));
  return sizes.every((size) => size < QUOTA / 4);
};

describe("N-11, N-12: a reached quota", () => {
  test("refuses writes on all members until a compaction has made room and the alarm is cleared", async () => {
    cluster = await startCluster(3, SMALL);
    const [first, second, third] = cluster.clients as [ApiClient, ApiClient, ApiClient];
    const { done, error } = await fill(first, 64 << 10);
    expect(error).toEqual(NO_SPACE);
    // Neither long before the limit nor long after it.
    expect(done * (64 << 10)).toBeGreaterThan(QUOTA * 0.8);
    expect(done * (64 << 10)).toBeLessThan(QUOTA * 1.1);
    const status = await first.status();
    expect(status.dbSizeQuota).toBe(QUOTA);
    expect(status.errors.join()).toMatch(/memberID:\d+ alarm:NOSPACE /);
    expect(status.dbSize).toBeLessThan(QUOTA * 1.1);

    for (const client of [first, second, third]) {
      expect(await outcomeOf(client.put("small", "x"))).toEqual(NO_SPACE);
      expect(await outcomeOf(client.unary(rpcs.LeaseLeaseGrant, { TTL: 60 }))).toEqual(NO_SPACE);
      expect(await outcomeOf(client.range({ key: "fill/0/0" }))).toBe("OK");
    }
    for (const member of cluster.members) {
      expect(await health(member)).toEqual({ status: 503, body: '{"health":"false","reason":"ALARM NOSPACE"}' });
      expect((await health(member, "?exclude=NOSPACE")).status).toBe(200);
    }
    expect(await outcomeOf(second.unary(rpcs.KVTxn, { success: [deleteOp("fill/0/0")] }))).toBe("OK");
    await deleteAll(third);
    await compactAll(first);
    // The room can be used as soon as the compaction has responded, without a restart or a defragmentation.
    await first.unary(rpcs.MaintenanceAlarm, {
      action: AlarmRequestAlarmAction.DEACTIVATE,
      memberID: await memberIdOf(first),
      alarm: AlarmType.NOSPACE,
    });
    await until("all members give the space back", isSmall);
    const alarms = await first.unary(rpcs.MaintenanceAlarm, {});
    for (const alarm of alarms.alarms) {
      await first.unary(rpcs.MaintenanceAlarm, { action: AlarmRequestAlarmAction.DEACTIVATE, ...alarm });
    }
    for (const client of [first, second, third]) expect(await outcomeOf(client.put("small", "x"))).toBe("OK");
    for (const member of cluster.members) expect((await health(member)).status).toBe(200);
    await expectSameKeys(cluster);
  });

  test("compressible data does not count uncompressed", async () => {
    cluster = await startCluster(1, SMALL);
    const client = cluster.client();
    for (let n = 0; n < 500; n++) await client.put(`text/${n}`, "all work and no play ".repeat(3_000));
    const { dbSize, errors } = await client.status();
    expect(errors).toEqual([]);
    expect(dbSize).toBeLessThan(QUOTA);
  });

  test("a member clears its alarm when it has room again, also after a restart", async () => {
    cluster = await startCluster(1, SMALL);
    const client = cluster.client();
    expect((await fill(client, 256 << 10)).error).toEqual(NO_SPACE);
    await cluster.restart();
    expect((await client.status()).errors).toHaveLength(1);
    await deleteAll(client);
    await compactAll(client, false);
    await until("a put is served again", async () => (await outcomeOf(client.put("small", "x"))) === "OK");
    expect((await client.status()).errors).toEqual([]);
  });

  test("a learner that replays five times its quota while clients write raises no alarm", async () => {
    cluster = await startCluster(1, SMALL);
    const client = cluster.client();
    const overwrite = async (): Promise<void> => {
      // Two versions of these keys fit into the quota.
      for (let key = 0; key < 6; key++) await client.put(`key/${key}`, "", { value: randomBytes(750_000) });
    };
    // A new member would get a snapshot instead of the log.
    const learner = await addMember(cluster, "learner", { learner: true, extraFlags: SMALL });
    await cluster.ready();
    await learner.kill("SIGTERM");
    for (let round = 0; round < 19; round++) {
      await overwrite();
      await compactAll(client, false);
    }
    learner.start();
    await cluster.ready();
    await overwrite();
    await compactAll(client, false);
    await until("the learner is small again", async () => {
      await client.put("small", "x");
      return (await cluster.client(learner).status()).dbSizeInUse < QUOTA / 2;
    });
    expect(learner.log).not.toContain("applied snapshot");
    for (const { log } of cluster.members) expect(log).not.toContain("raising the alarm");
  });

  test("the alarm of a full member ends with its removal", async () => {
    cluster = await startCluster(1);
    const client = cluster.client();
    const learner = await addMember(cluster, "learner", { learner: true, extraFlags: SMALL });
    await cluster.ready();
    expect((await fill(client, 256 << 10, 1)).error).toEqual(NO_SPACE);
    const ID = await memberIdOf(cluster.client(learner));
    await learner.kill();
    await client.unary(rpcs.ClusterMemberRemove, { ID });
    await until("a put is served again", async () => (await outcomeOf(client.put("small", "x"))) === "OK");
  });

  test("compaction, defrag and alarm disarm with etcdctl, as in etcd's maintenance guide", async () => {
    cluster = await startCluster(3, SMALL);
    const all = cluster.endpoints;
    expect((await fill(cluster.client(), 128 << 10)).error).toEqual(NO_SPACE);
    expect(await etcdctl(all, "alarm", "list")).toMatch(/^(memberID:\d+ alarm:NOSPACE \n){1,3}$/);
    expect((await tryEtcdctl(all, "put", "a", "1")).stderr).toContain("database space exceeded");
    await etcdctl(all, "del", "--prefix", "fill/");
    await cluster.client().get("a linearizable read");
    const status = JSON.parse(await etcdctl(all, "endpoint", "status", "--write-out=json")) as {
      Status: { header: { revision: number } };
    }[];
    await etcdctl(all, "compaction", String(status[0]?.Status.header.revision));
    for (const client of cluster.clients) await client.get("a linearizable read");
    expect(await etcdctl(all, "defrag")).toMatch(/^(Finished defragmenting etcd member\[[\d.:]+\].*\n){3}$/);
    expect(await isSmall()).toBe(true);
    // Members may have cleared their alarms already.
    expect(await etcdctl(all, "alarm", "disarm")).toMatch(/^(memberID:\d+ alarm:NOSPACE \n){0,3}$/);
    expect(await etcdctl(all, "put", "a", "1")).toBe("OK\n");
    expect(await etcdctl(all, "alarm", "list")).toBe("");
  });
});

test("N-3: Defragment shrinks this member's store while reads and writes continue", async () => {
  cluster = await startCluster(3);
  const [first, second] = cluster.clients as [ApiClient, ApiClient];
  const value = randomBytes(100_000);
  const writers = Array.from({ length: 8 }, async (_, writer) => {
    for (let n = 0; n < 40; n++)
      await first.put(`fill/${writer}/${n}`, "", { value: Buffer.concat([randomBytes(8), value]) });
  });
  await Promise.all(writers);
  await deleteAll(first);
  await compactAll(first);
  let isDone = false;
  const load = async (call: () => Promise<unknown>): Promise<void> => {
    while (!isDone) await call();
  };
  const loads = [load(() => first.put("a", "1")), load(() => first.range({ key: "a" }))];
  await Promise.all([1, 2, 3].map(() => first.unary(rpcs.MaintenanceDefragment, {}, { timeoutMs: 30_000 })));
  isDone = true;
  await Promise.all(loads);
  const { dbSize, dbSizeInUse } = await first.status();
  expect(dbSize).toBeLessThan(8 << 20);
  expect(dbSizeInUse).toBeLessThanOrEqual(dbSize);
  expect(await outcomeOf(second.put("b", "1"))).toBe("OK");
  // It is local and needs no majority (G-14).
  await Promise.all(cluster.members.slice(1).map((member) => member.kill()));
  await first.unary(rpcs.MaintenanceDefragment, {}, { timeoutMs: 30_000 });
});

test("C-6: the history before a write is compacted one period later, whichever member leads", async () => {
  cluster = await startCluster(3, ["--auto-compaction-mode=periodic", "--auto-compaction-retention=2s"]);
  const client = cluster.client();
  for (let n = 0; n < 5; n++) await client.put("a", String(n));
  const isCompacted = (at: ApiClient, revision: number) => async (): Promise<boolean> => {
    // The schedule continues. Only a new revision lets it compact.
    await at.put("b", "x");
    return (await outcomeOf(at.range({ key: "a", revision }))) !== "OK";
  };
  await until("the first revisions are gone", isCompacted(client, 3));
  await (await cluster.leader()).kill();
  const left = cluster.client(await cluster.follower());
  const { revision = 0 } = (await left.put("a", "x")).header ?? {};
  await left.put("a", "y");
  await until("also under the next leader", isCompacted(left, revision));
});
