import { setTimeout as sleep } from "node:timers/promises";
import { afterEach, expect, test } from "vitest";
import { rpcs } from "../../../proto/generated/services.ts";
import { type Cluster, type MemberProcess, quorate, startCluster } from "../../support/cluster.ts";
import { hangDisk, MAY_HANG } from "../../support/hanging-disk.ts";
import { metricsOf, sumOf } from "../../support/metrics.ts";
import { until } from "../../support/until.ts";
import { ResumingKeepAlive } from "./resuming.ts";

const TTL_SECONDS = 3;
/** The time-to-live, the election timeout that a new leader adds, and the scan for expired leases. */
const OUTLASTS_LEASE_MS = TTL_SECONDS * 1_000 + 2_000;

let cluster: Cluster;
let keepAlive: ResumingKeepAlive | undefined;
afterEach(async () => {
  keepAlive?.close();
  await cluster?.destroy();
});

/** Attaches a key to a lease that is renewed through `member`. Returns a function that checks that both still exist. */
async function keepLease(member: MemberProcess): Promise<() => Promise<void>> {
  const client = cluster.client(member);
  const { ID } = await client.unary(rpcs.LeaseLeaseGrant, { TTL: TTL_SECONDS });
  const stream = new ResumingKeepAlive(cluster, member, ID);
  keepAlive = stream;
  await client.put("leased", "value", { lease: ID });
  await until("a renewal", () => stream.renewals > 0);
  return async () => {
    const { renewals } = stream;
    await until("two more renewals", () => stream.renewals >= renewals + 2);
    expect(stream).toMatchObject({ expired: 0, cancelledBy: undefined });
    expect(await client.get("leased")).toMatchObject({ lease: ID });
  };
}

async function conditionOf(member: MemberProcess): Promise<object> {
  const [metrics, { errors }] = await Promise.all([metricsOf(member), cluster.client(member).status(20_000)]);
  return {
    fit: sumOf(metrics, "quorate_fit_to_lead"),
    resignations: sumOf(metrics, "quorate_resignations_total"),
    // The member may also miss its leader for a moment.
    errors: errors.filter((error) => !error.includes("no leader")),
  };
}

test("a leader gives up the leadership because its disk is too slow, and no lease is lost", async () => {
  cluster = await startCluster(3, [], quorate, MAY_HANG);
  const slow = await cluster.leader();
  const follower = await cluster.follower();
  const client = cluster.client(follower);
  const slowId = (await client.status()).leader;
  const expectLease = await keepLease(follower);
  expect(await conditionOf(slow)).toEqual({ fit: 1, resignations: 0, errors: [] });

  const heal = hangDisk(slow);
  const outlasted = sleep(OUTLASTS_LEASE_MS);
  await client.put("during", "the fault");
  await slow.logged("the leader gives up the leadership because its disk is too slow");
  await until("another member leads", async () => ![0n, slowId].includes((await client.status()).leader));
  const errors = ["etcdserver: gave up the leadership because its disk is too slow"];
  expect(await conditionOf(slow)).toEqual({ fit: 0, resignations: 1, errors });
  const told = await (await fetch(`http://${slow.endpoint}/metrics/condition`)).json();
  expect(told).toMatchObject({ memberId: slowId.toString(16), errors: [{ kind: "resigned" }] });
  await outlasted;
  await expectLease();

  await heal();
  await slow.logged("recovered, and may lead again");
  expect(await conditionOf(slow)).toEqual({ fit: 1, resignations: 1, errors: [] });
  expect(await cluster.client(slow).get("during")).toMatchObject({ value: Buffer.from("the fault") });
  await expectLease();
});

test("a single member keeps a lease through a pause that is longer than its time-to-live", async () => {
  cluster = await startCluster(1);
  const member = cluster.member(0);
  const expectLease = await keepLease(member);
  member.signal("SIGSTOP");
  await sleep(OUTLASTS_LEASE_MS);
  member.signal("SIGCONT");
  await expectLease();

  keepAlive?.close();
  await until("the lease expires", async () => (await cluster.client(member).get("leased")) === undefined);
});
