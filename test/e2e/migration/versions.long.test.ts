import { afterAll, beforeAll, describe, expect, test } from "vitest";
import { DowngradeRequestDowngradeAction as Action } from "../../../proto/generated/etcdserverpb.ts";
import { rpcs } from "../../../proto/generated/services.ts";
import { type Cluster, MemberProcess, startCluster } from "../../support/cluster.ts";
import { etcdBinary, etcdctl } from "../../support/etcdctl.ts";
import { addMember, endpointsOf, idOf, NOT_STRICT, patiently, removeMember } from "../../support/reconfigure.ts";
import { until } from "../../support/until.ts";

describe("the version of a cluster of Quorate and etcd 3.5", () => {
  let cluster: Cluster;
  let etcd: MemberProcess;

  beforeAll(async () => {
    cluster = await startCluster(1, [NOT_STRICT], etcdBinary);
    etcd = cluster.member(0);
    for (const name of ["q1", "q2"]) await cluster.ready([await addMember(cluster, name)]);
  });
  afterAll(async () => cluster?.destroy());

  const quorates = () => cluster.others(etcd);

  async function versions(member: MemberProcess): Promise<Record<string, string>> {
    return (await (await fetch(`http://${member.endpoint}/version`)).json()) as Record<string, string>;
  }

  /** Resolves when all members know this cluster version. */
  const agreed = (version: string): Promise<void> =>
    until(`the cluster version is ${version}`, async () =>
      (await Promise.all(cluster.members.map(versions))).every(({ etcdcluster }) => etcdcluster === version),
    );

  /** Restarts the members of Quorate one after the other. */
  async function restart(...flags: string[]): Promise<void> {
    for (const old of quorates()) {
      await old.kill("SIGTERM");
      const kept = old.flags.filter((flag) => !flag.startsWith("--etcd-version"));
      const next = new MemberProcess(old.name, old.dataDir, old.clientPort, old.peerPort, [...kept, ...flags]);
      await cluster.start([cluster.replace(old, next)]);
    }
  }

  async function joinEtcd(name: string): Promise<void> {
    etcd = await addMember(cluster, name, { binary: etcdBinary });
    await etcd.logged("ready to serve client requests");
    await etcdctl([etcd.endpoint], "put", name, "has joined");
    for (const { endpoint } of cluster.members) expect(await etcdctl([endpoint], "get", name)).toContain("has joined");
  }

  test("stays 3.5 when the last etcd has left, so that it can come back", async () => {
    for (const member of quorates()) expect(await versions(member)).toMatchObject({ etcdserver: "3.5.30" });
    await removeMember(cluster, etcd);
    await joinEtcd("back");
    await agreed("3.5.0");
  });

  test("stays 3.5 with each kind of leader", async () => {
    for (const next of [etcd, quorates()[0] as MemberProcess]) {
      const leader = await cluster.leader();
      if (leader !== next) await patiently([leader.endpoint], "move-leader", await idOf(cluster, next));
      await etcdctl(endpointsOf(cluster), "put", "leader", next.name);
      await agreed("3.5.0");
    }
  });

  test("is raised when all members report a newer version", async () => {
    await restart("--etcd-version=3.6");
    expect(await versions(quorates()[0] as MemberProcess)).toMatchObject({
      etcdserver: "3.6.14",
      etcdcluster: "3.5.0",
    });
    await removeMember(cluster, etcd);
    await agreed("3.6.0");
  });

  test("is restored when a downgrade is cancelled, during which the members keep their own version", async () => {
    await restart();
    const leader = await cluster.leader();
    const client = cluster.client(quorates().find((member) => member !== leader) as MemberProcess);
    await client.unary(rpcs.MaintenanceDowngrade, { action: Action.ENABLE, version: "3.5" });
    await agreed("3.5.0");
    for (const member of quorates()) {
      expect(await versions(member)).toMatchObject({ etcdserver: "3.6.14", etcdcluster: "3.5.0", storage: "3.5.0" });
    }
    await client.unary(rpcs.MaintenanceDowngrade, { action: Action.CANCEL, version: "" });
    await agreed("3.6.0");
  });

  test("is lowered by a downgrade, which ends when all members report its target", async () => {
    const [first] = quorates() as [MemberProcess];
    const enable = { action: Action.ENABLE, version: "3.5" };
    expect(await cluster.client(first).unary(rpcs.MaintenanceDowngrade, enable)).toMatchObject({ version: "3.6" });
    await agreed("3.5.0");
    await first.logged("The server is ready to downgrade");
    expect(await cluster.client(first).status()).toMatchObject({
      storageVersion: "3.5.0",
      downgradeInfo: { enabled: true, targetVersion: "3.5.0" },
    });
    await joinEtcd("during-downgrade");
    await removeMember(cluster, etcd);
    await restart("--etcd-version=3.5");
    await Promise.any(quorates().map((member) => member.logged("the cluster has been downgraded")));
  });

  test("after a downgrade, an etcd 3.5 can join", async () => {
    await joinEtcd("after-downgrade");
    const hashes = await Promise.all(cluster.members.map((member) => cluster.client(member).hashKv(0)));
    expect(new Set(hashes.map(({ hash }) => hash)).size).toBe(1);
  });

  test("a member does not start with a version below that of the cluster", async () => {
    await removeMember(cluster, etcd);
    await restart("--etcd-version=3.6");
    await agreed("3.6.0");
    const member = quorates()[0] as MemberProcess;
    await member.kill("SIGTERM");
    const log = await member.variant(["--etcd-version=3.5"]).failToStart();
    expect(log).toContain("--etcd-version=3.5 is below the version of the cluster, which is 3.6");
  });
});
