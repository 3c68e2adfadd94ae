import { rmSync } from "node:fs";
import { join } from "node:path";
import { afterAll, beforeAll, describe, expect, test, vi } from "vitest";
import { expectAcknowledged } from "../../support/agreement.ts";
import { createAuthority } from "../../support/certificates.ts";
import { type Cluster, type MemberProcess, quorate, startAll } from "../../support/cluster.ts";
import { etcdBinary, etcdctl, run, tryEtcdctl } from "../../support/etcdctl.ts";
import { RetriedLoad } from "../../support/load.ts";
import { addMember, idOf, patiently, SHORT_LOG } from "../../support/reconfigure.ts";
import { Certificates, createSecureCluster } from "../../support/secure-cluster.ts";
import { until } from "../../support/until.ts";
import { fillUntilCut } from "../replication/log-cuts.ts";

vi.setConfig({ testTimeout: 300_000, hookTimeout: 300_000 });

const certificates = new Certificates();
certificates.useForEtcdctl();
afterAll(() => certificates.files.remove());

describe("members that require certificates on every port", () => {
  let cluster: Cluster;
  let load: RetriedLoad;

  beforeAll(async () => {
    cluster = await startAll(await createSecureCluster(certificates, undefined, SHORT_LOG));
    load = new RetriedLoad(cluster, 4, "load");
  });
  afterAll(() => cluster?.destroy());

  test("send a snapshot to a member that was away, under load", async () => {
    const follower = await cluster.follower();
    await follower.kill();
    await fillUntilCut(cluster, cluster.others(follower));
    follower.start();
    await follower.logged("applied snapshot");
    await cluster.ready([follower]);
    await load.progress(100);
    await expectAcknowledged(cluster, load);
  });

  test("give their state to a member that has lost its own", async () => {
    const [member, other] = (await cluster.followers()) as [MemberProcess, MemberProcess];
    await member.kill();
    rmSync(join(member.dataDir, "member", "state"), { recursive: true });
    const healed = await run(quorate, [
      "heal",
      ...member.flags,
      `--endpoints=https://${other.endpoint}`,
      `--cacert=${certificates.path("ca.crt")}`,
      `--cert=${certificates.path("client.crt")}`,
      `--key=${certificates.path("client.key")}`,
    ]);
    expect([healed.code, healed.stderr]).toEqual([0, expect.not.stringContaining("Warning")]);
    await cluster.start([member]);
    await load.progress(100);
    await expectAcknowledged(cluster, load);
  });

  test("accept a new member, and promote it, also when a follower is asked", async () => {
    const joined = await addMember(cluster, "m4", { learner: true, secureFlags: certificates.flagsOf });
    await joined.ready();
    const follower = await cluster.follower();
    const id = await idOf(cluster, joined);
    await until("the learner has caught up", async () => {
      const { stdout } = await tryEtcdctl([follower.endpoint], "member", "promote", id);
      return stdout.includes("promoted");
    });
    expect(await etcdctl([follower.endpoint], "lease", "grant", "60")).toContain("granted with TTL(60s)");
    expect(await etcdctl([joined.endpoint], "endpoint", "health", "--cluster")).not.toContain("unhealthy");
    await load.progress(100);
    await expectAcknowledged(cluster, load);
  });

  test("lose no request while all certificates are replaced, including the authority", async () => {
    const { files, authority } = certificates;
    const next = createAuthority("next authority");
    const failed = load.retries;
    const steps = [
      // Both authorities first, then new certificates, and the old authority goes last.
      () => files.text("ca.crt", authority.cert + next.cert),
      () => certificates.issue(next),
      () => files.write("client", next.issue("client", "clientAuth")),
    ];
    for (const step of steps) {
      step();
      await load.progress(100);
    }
    files.text("ca.crt", next.cert);
    await load.progress(100);
    expect(load.retries).toBe(failed);
    // New connections everywhere: each member restarts, and finds the others with the new certificates.
    expect(await etcdctl([cluster.member(0).endpoint], "endpoint", "health", "--cluster")).not.toContain("unhealthy");
    await load.stop();
    for (const member of cluster.members) {
      await member.kill("SIGTERM");
      member.start();
      await member.ready();
    }
    expect(await etcdctl([cluster.member(0).endpoint], "endpoint", "health", "--cluster")).not.toContain("unhealthy");
    for (const member of cluster.members) expect(member.log).not.toContain("rejected connection on peer endpoint");
  });
});

describe("members of ours and of a real etcd behind TLS", () => {
  let cluster: Cluster;
  const { authority } = certificates;

  beforeAll(async () => {
    certificates.files.text("ca.crt", authority.cert);
    certificates.files.write("client", certificates.client);
    certificates.issue(authority);
    cluster = await startAll(await createSecureCluster(certificates, [etcdBinary, quorate, etcdBinary]));
  });
  afterAll(() => cluster?.destroy());

  test("form a cluster, whoever leads", async () => {
    for (const member of cluster.members) {
      const leader = await cluster.leader();
      if (leader !== member) await patiently([leader.endpoint], "move-leader", await idOf(cluster, member));
      expect(await cluster.leader()).toBe(member);
      const load = new RetriedLoad(cluster, 4, `mixed/${member.name}`);
      await load.progress(100);
      expect(await etcdctl(cluster.endpoints, "endpoint", "health")).not.toContain("unhealthy");
      await load.stop();
      await expectAcknowledged(cluster, load);
    }
  });
});
