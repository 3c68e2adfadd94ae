import { setTimeout as sleep } from "node:timers/promises";
import { afterAll, beforeAll, describe, expect, test } from "vitest";
import { decode } from "../../../proto/codec.ts";
import type * as pb from "../../../proto/generated/etcdserverpb.ts";
import { KeyValue } from "../../../proto/generated/mvccpb.ts";
import { rpcs } from "../../../proto/generated/services.ts";
import type { ApiClient } from "../../support/client.ts";
import { type Cluster, startCluster } from "../../support/cluster.ts";
import { outcomeOf, putOp, rangeOp, txnOp } from "../../support/requests.ts";
import { startWatch } from "../../support/watching.ts";

/** Sends one keep-alive. Returns the response, or the error that ends the stream. */
function keepAlive(client: ApiClient, ID: bigint): Promise<pb.LeaseKeepAliveResponse> {
  return new Promise((resolve, reject) => {
    const stream = client.bidi(rpcs.LeaseLeaseKeepAlive);
    stream.on("error", reject).on("data", (response: pb.LeaseKeepAliveResponse) => {
      resolve(response);
      stream.end();
    });
    stream.write({ ID });
  });
}

describe("the view of a client at any of the three endpoints", () => {
  let cluster: Cluster;
  beforeAll(async () => {
    cluster = await startCluster(3);
  });
  afterAll(() => cluster?.destroy());

  test("a read at any member sees a write that any other member acknowledged before", async () => {
    for (let n = 0; n < 150; n++) {
      const writer = cluster.member(n % 3);
      const reader = cluster.member((n + 1 + (n % 2)) % 3);
      const { header } = await cluster.client(writer).put("fresh", String(n));
      const response = await cluster.client(reader).range({ key: "fresh" });
      const kv = await cluster.client(reader).get("fresh");
      expect(kv?.value.toString()).toBe(String(n));
      expect(response.header?.revision).toBeGreaterThanOrEqual(header?.revision ?? Number.POSITIVE_INFINITY);
    }
  });

  test("H-1: headers name the responding member and the same cluster", async () => {
    const answers = await Promise.all(cluster.members.map((member) => cluster.client(member).put("who", "?")));
    expect(new Set(answers.map(({ header }) => header?.clusterId)).size).toBe(1);
    expect(new Set(answers.map(({ header }) => header?.memberId)).size).toBe(3);
    expect(new Set(answers.map(({ header }) => header?.raftTerm)).size).toBe(1);
    expect(new Set(answers.map(({ header }) => header?.revision)).size).toBe(3);
  });

  test("G-13: requests that need the leader also work at a follower, and all members agree on the result", async () => {
    const leader = cluster.client(await cluster.leader());
    const [one, two] = (await cluster.followers()).map((member) => cluster.client(member)) as [ApiClient, ApiClient];
    const seen = startWatch(two, { key: "x", rangeEnd: "y" });
    await seen.until(() => seen.responses.length === 1);

    const granted = await one.unary(rpcs.LeaseLeaseGrant, { TTL: 600 });
    const { ID } = granted;
    expect([granted.TTL, ID > 0n]).toEqual([600, true]);
    const put = await one.put("x1", "put", { lease: ID });
    const txn = await two.unary(rpcs.KVTxn, { success: [putOp("x2", { value: Buffer.from("txn") })] });
    expect(txn.header?.revision).toBe((put.header?.revision ?? 0) + 1);
    const renewedAt = performance.now();
    expect(await keepAlive(two, ID)).toMatchObject({ ID, TTL: 600 });
    for (const client of [one, two, leader]) {
      const { kvs } = await client.range({ key: "x", rangeEnd: "y" });
      expect(kvs.map((kv) => decode(KeyValue, kv).value.toString())).toEqual(["put", "txn"]);
      const time = await client.unary(rpcs.LeaseLeaseTimeToLive, { ID, keys: true });
      expect(time).toMatchObject({ ID, grantedTTL: 600, keys: ["x1"] });
      expect(time.TTL).toBeGreaterThan(598 - (performance.now() - renewedAt) / 1_000);
    }
    await one.unary(rpcs.LeaseLeaseRevoke, { ID });
    for (const client of [one, two, leader]) {
      expect((await keepAlive(client, ID)).TTL).toBe(0);
      expect((await client.unary(rpcs.LeaseLeaseTimeToLive, { ID })).TTL).toBe(-1);
    }
    const deleted = await two.unary(rpcs.KVDeleteRange, { key: "x", rangeEnd: "y" });
    expect(deleted.deleted).toBe(1);
    await seen.until(() => seen.events.length === 4);
    expect(seen.events).toEqual(["x1=put", "x2=txn", "-x1", "-x2"]);
    seen.close();
    await one.unary(rpcs.KVCompact, { revision: put.header?.revision ?? 0, physical: true });
    const old = leader.range({ key: "x1", revision: (put.header?.revision ?? 0) - 1 });
    await expect(old).rejects.toMatchObject({ code: 11 });
    expect((await two.unary(rpcs.MaintenanceAlarm, {})).alarms).toEqual([]);
  });

  test("R-10, G-14: the responses of a member without a quorum, and its timeouts", async () => {
    await cluster.client().put("kept", "value");
    const lonely = await cluster.follower();
    const gone = cluster.others(lonely);
    // The writes of the others reach this member before they stop.
    expect(await cluster.client(lonely).text("kept")).toBe("value");
    const client = cluster.client(lonely);
    const watching = startWatch(client, { key: "kept" });
    await watching.until(() => watching.responses.length === 1);
    await Promise.all(gone.map((member) => member.kill()));

    // From here on, its proposals wait in its own queue. None is on its way to the old leader.
    while ((await client.status()).leader !== 0n) await sleep(20);
    expect(await client.text("kept", { serializable: true })).toBe("value");
    // All at once, because each takes one or two timeouts.
    const patient = { timeoutMs: 30_000 };
    const said = async (...calls: Promise<unknown>[]) => [...new Set(await Promise.all(calls.map(outcomeOf)))];
    const reads = said(
      client.range({ key: "kept" }, patient.timeoutMs),
      client.unary(rpcs.KVTxn, { success: [rangeOp("kept")] }, patient),
      client.unary(rpcs.ClusterMemberList, { linearizable: true }, patient),
    );
    const writes = said(
      client.put("kept", "lost", {}, patient.timeoutMs),
      client.unary(rpcs.KVDeleteRange, { key: "kept" }, patient),
      client.unary(rpcs.KVTxn, { success: [txnOp([])] }, patient),
      client.unary(rpcs.KVCompact, { revision: 2 }, patient),
      client.unary(rpcs.LeaseLeaseGrant, { TTL: 60 }, patient),
      client.unary(rpcs.LeaseLeaseRevoke, { ID: 7n }, patient),
      client.unary(rpcs.MaintenanceAlarm, {}, patient),
    );
    const renewals = said(keepAlive(client, 7n), client.unary(rpcs.LeaseLeaseTimeToLive, { ID: 7n }, patient));
    expect(await reads).toEqual(["14 etcdserver: request timed out"]);
    expect(await writes).toEqual(["4 context deadline exceeded"]);
    expect(await renewals).toEqual(["14 etcdserver: no leader"]);

    expect(await client.text("kept", { serializable: true })).toBe("value");
    expect((await client.unary(rpcs.KVTxn, { success: [rangeOp("kept", true)] })).responses.length).toBe(1);
    expect((await client.unary(rpcs.ClusterMemberList, {})).members.length).toBe(3);
    expect((await client.status()).errors).toEqual(["etcdserver: no leader"]);
    expect((await client.hashKv()).hash).toBeGreaterThan(0);
    expect((await client.unary(rpcs.LeaseLeaseLeases, {})).leases).toEqual([]);
    expect([watching.events, watching.ended]).toEqual([[], []]);

    await cluster.start(gone);
    const after = await client.put("kept", "again");
    expect(after.header?.revision).toBeGreaterThan(0);
    expect(await client.text("kept")).toBe("again");
    await watching.until(() => watching.events.length === 1);
    expect([watching.events, watching.ended]).toEqual([["kept=again"], []]);
    watching.close();
  });
});
