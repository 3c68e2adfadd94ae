import { afterAll, beforeAll, describe, expect, onTestFinished, test } from "vitest";
import { rpcs } from "../../../proto/generated/services.ts";
import { must } from "../../../raft/assert.ts";
import { MovableClock } from "../../../src/embed/movable-clock.ts";
import { RunningMember } from "../../../src/embed/running-member.ts";
import { createNodeEnv } from "../../../src/platform/node-env.ts";
import { parseConfig } from "../../../src/server/config/config.ts";
import { createNodeHost } from "../../../src/server/node-host.ts";
import { type Cluster, type MemberProcess, startCluster } from "../../support/cluster.ts";
import { etcdBinary, etcdctl, newerEtcdBinary, tryEtcdctl } from "../../support/etcdctl.ts";
import { createForTest } from "../../support/fixtures.ts";
import { freePorts } from "../../support/ports.ts";
import { addMember, patiently, removeMember } from "../../support/reconfigure.ts";
import { silent } from "../../support/silent-logger.ts";
import { until } from "../../support/until.ts";

describe("a member of Quorate in a cluster of a real etcd", () => {
  let cluster: Cluster;
  let etcd: MemberProcess;

  beforeAll(async () => {
    cluster = await startCluster(1, [], etcdBinary);
    etcd = cluster.member(0);
  });
  afterAll(async () => cluster?.destroy());

  test("exits with 0 when etcd removes it", async () => {
    const member = await addMember(cluster, "removed", { learner: true });
    await member.ready();
    expect(await removeMember(cluster, member)).toEqual({ code: 0, signal: null });
    expect(member.log).toContain("the member has been permanently removed from the cluster");
  });

  test("accepts a short lease and a learner, on which all members agree", async () => {
    const member = await addMember(cluster, "voter");
    await member.ready();
    const ask = (...words: string[]) => etcdctl([member.endpoint], ...words);
    const granted = await ask("lease", "grant", "1");
    expect(granted).toContain("granted with TTL(2s)");

    const [port] = (await freePorts(1)) as [number];
    const url = `http://127.0.0.1:${port}`;
    await patiently([member.endpoint], "member", "add", "later", "--learner", `--peer-urls=${url}`);
    const lists = await Promise.all([etcd, member].map(({ endpoint }) => etcdctl([endpoint], "member", "list")));
    expect(lists[0]).toMatch(new RegExp(`unstarted, , ${url}, , true`));
    expect(lists[0]).toBe(lists[1]);
    const second = ["member", "add", "second", "--learner", "--peer-urls=http://127.0.0.1:1"];
    for (const { endpoint } of [etcd, member]) {
      expect((await tryEtcdctl([endpoint], ...second)).stderr).toContain("too many learner members in cluster");
    }

    const [learner] = /^[0-9a-f]+(?=, unstarted)/m.exec(lists[0] as string) ?? [];
    await patiently([member.endpoint], "member", "remove", learner as string);
    expect(await removeMember(cluster, member)).toEqual({ code: 0, signal: null });
  });
});

// A cluster of version 3.5 gets no checkpoints. Our member runs in this process, so that the test can move the clock of its leases.
test("etcd 3.6 renews a lease for its full time after a checkpoint of Quorate", async () => {
  const cluster = await createForTest(2, [], newerEtcdBinary);
  const [etcd, ours] = [cluster.member(0), cluster.member(1)];
  const parsed = parseConfig([...ours.flags, "--etcd-version=3.6"], {}, () => "");
  if (parsed.kind !== "run") throw new Error("a configuration that does not run");
  const clock = new MovableClock(createNodeEnv());
  const host = await createNodeHost(parsed.config, silent, async () => "");
  const running = new RunningMember(parsed.config, { ...host, clock });
  onTestFinished(() => running.kill());
  await Promise.all([cluster.start([etcd]), running.start()]);
  const { server, expireLeases } = must(running.member, "a member that runs");
  await until("the cluster has version 3.6", () => server.state.cluster.isAtLeast(3, 6));
  const client = cluster.client(etcd);
  const lead = async (member: MemberProcess, targetID: bigint): Promise<void> => {
    if (server.status().leader === targetID) return;
    await cluster.client(cluster.others(member)[0]).unary(rpcs.MaintenanceMoveLeader, { targetID });
    await cluster.client(member).put("leader", member.name);
  };

  await lead(ours, server.memberId);
  const { ID } = await cluster.client(ours).unary(rpcs.LeaseLeaseGrant, { TTL: 3_600 });
  await clock.advance(1_800_000);
  await expireLeases();
  await until("the lease has a checkpoint", () => Boolean(server.state.leases.get(ID)?.remainingSeconds));

  await lead(etcd, must((await client.status()).header, "a header").memberId);
  await etcdctl([etcd.endpoint], "lease", "keep-alive", "--once", ID.toString(16));
  // From an unmarked checkpoint, etcd would count only the 1,800 seconds that were left.
  expect((await client.unary(rpcs.LeaseLeaseTimeToLive, { ID })).TTL).toBeGreaterThan(3_000);
});
