import { expect, test } from "vitest";
import type { LeaseKeepAliveResponse } from "../../../proto/generated/etcdserverpb.ts";
import { rpcs } from "../../../proto/generated/services.ts";
import { type Cluster, type MemberProcess, quorate } from "../../support/cluster.ts";
import { etcdBinary } from "../../support/etcdctl.ts";
import { startForTest } from "../../support/fixtures.ts";
import { LAST_RELEASE, releasedCommand } from "../../support/released-version.ts";

/** More than a follower has connections to its leader. Each lease has its own time-to-live, and every tenth is unknown. */
const LEASES = Array.from({ length: 200 }, (_, i) => ({ ID: BigInt(i + 1), TTL: i % 10 === 0 ? 0 : 600 + i }));

async function startWithLeases(binaries: readonly string[]): Promise<Cluster> {
  const cluster = await startForTest(3, [], binaries);
  const known = LEASES.filter(({ TTL }) => TTL > 0);
  await Promise.all(known.map((lease) => cluster.client().unary(rpcs.LeaseLeaseGrant, lease)));
  return cluster;
}

async function expectRenewalsUnder(cluster: Cluster, leader: MemberProcess): Promise<void> {
  const targetID = (await cluster.client(leader).status()).header?.memberId ?? 0n;
  await cluster.client(await cluster.leader()).unary(rpcs.MaintenanceMoveLeader, { targetID });
  expect((await cluster.leader()).name).toBe(leader.name);
  for (const client of cluster.clients) {
    await client.connected();
    const stream = client.bidi(rpcs.LeaseLeaseKeepAlive);
    for (const { ID } of LEASES) stream.write({ ID });
    stream.end();
    const responses: LeaseKeepAliveResponse[] = await stream.toArray();
    expect(responses.map(({ ID, TTL }) => ({ ID, TTL }))).toEqual(LEASES);
    const times = await Promise.all(LEASES.map(({ ID }) => client.unary(rpcs.LeaseLeaseTimeToLive, { ID })));
    expect(times.map(({ ID, grantedTTL }) => ({ ID, TTL: grantedTTL }))).toEqual(LEASES);
    expect(times.filter(({ TTL, grantedTTL }) => (grantedTTL === 0 ? TTL !== -1 : TTL < 300))).toEqual([]);
  }
}

test("all members renew leases under a leader of etcd, and under one of Quorate", { timeout: 200_000 }, async () => {
  const cluster = await startWithLeases([etcdBinary, quorate, quorate]);
  for (const position of [0, 1, 0]) await expectRenewalsUnder(cluster, cluster.member(position));
});

test("old and new followers renew leases while their leader is upgraded and downgraded", {
  timeout: 400_000,
}, async () => {
  const released = releasedCommand(LAST_RELEASE);
  const cluster = await startWithLeases([released, released, quorate]);
  let leader = cluster.member(0);
  await expectRenewalsUnder(cluster, leader);
  for (const binary of [quorate, released]) {
    await leader.kill("SIGTERM");
    leader = cluster.replace(leader, leader.variant([], binary));
    await cluster.start([leader]);
    await expectRenewalsUnder(cluster, leader);
  }
});
