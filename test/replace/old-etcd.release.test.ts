/** The other ways in which Quorate can meet etcd 3.4, or what it has written. */
import { expect, test, vi } from "vitest";
import { type Cluster, quorate } from "../support/cluster.ts";
import { etcdctl, run } from "../support/etcdctl.ts";
import { createForTest, startForTest } from "../support/fixtures.ts";
import { addMember } from "../support/reconfigure.ts";
import { ETCDS } from "./setups.ts";

vi.setConfig({ testTimeout: 400_000 });

const OLD = ETCDS["3.4"];

async function startWithUser(): Promise<Cluster> {
  const cluster = await startForTest(1, [], OLD);
  await etcdctl(cluster.endpoints, "user", "add", "ann:secret");
  await cluster.client().put("key", "old");
  return cluster;
}

test("the only member cannot be joined, but can be adopted", async () => {
  const cluster = await startWithUser();
  const etcd = cluster.member(0);
  const added = await addMember(cluster, "added", { learner: true });
  expect((await added.exited()).code).toBe(1);
  const [, id = ""] = /m1 runs etcd 3\.4.*member remove (\w+)/.exec(added.log) ?? [];
  await etcdctl([etcd.endpoint], "member", "remove", id);
  await etcd.kill("SIGTERM");
  const report = await run(quorate, ["adopt", "--check", etcd.dataDir]);
  expect(report).toMatchObject({ code: 0, stdout: expect.stringContaining("- etcd 3.4 on this data") });
  const adopted = cluster.replace(etcd, etcd.variant(["--adopt-etcd"], quorate));
  await cluster.start([adopted]);
  expect(await cluster.client(adopted).text("key")).toBe("old");
  expect(await etcdctl([adopted.endpoint], "user", "list")).toBe("ann\n");
});

test("the check of a cluster with authentication says that the member list will need a login", async () => {
  const cluster = await startForTest(3, [], OLD);
  for (const words of ["user add root:secret", "user grant-role root root", "auth enable"]) {
    await etcdctl([cluster.member(0).endpoint], ...words.split(" "));
  }
  await etcdctl([cluster.member(0).endpoint], "--user=root:secret", "put", "key", "old");
  expect(await etcdctl([cluster.member(0).endpoint], "member", "list")).toContain("m1");
  await cluster.member(0).kill("SIGTERM");
  const { code, stdout } = await run(quorate, ["adopt", "--check", cluster.member(0).dataDir]);
  expect(code).toBe(1);
  expect(stdout).toMatch(/the member list will need a login.*This prevents the adoption.*quorate import/s);
});

test("an initial member that has started before the old ones stays apart from them", async () => {
  const cluster = await createForTest(3, [], [quorate, OLD, OLD]);
  const initialMember = cluster.member(0);
  initialMember.start();
  await initialMember.logged("joined the cluster's peers");
  await cluster.start(cluster.others(initialMember));
  await initialMember.logged("incompatible version");
  for (const etcd of cluster.others(initialMember)) await cluster.client(etcd).put("key", "1");
});

test("a member that joins after the upgrade stops at a plain password, and the advice helps", async () => {
  const cluster = await startWithUser();
  const old = cluster.member(0);
  await old.kill("SIGTERM");
  const upgraded = cluster.replace(old, old.variant([], ETCDS["3.5"]));
  await cluster.start([upgraded]);
  const versions = async () => (await fetch(`${upgraded.peerUrl}/version`)).text();
  await expect.poll(versions, { timeout: 60_000 }).toContain('"etcdcluster":"3.5.0"');
  const added = await addMember(cluster, "added", { learner: true });
  expect((await added.exited()).code).toBe(1);
  expect(added.log).toMatch(/a password that is not hashed.*quorate adopt --back/);
  const refusal = await run(quorate, ["adopt", "--back", added.dataDir]);
  expect(refusal).toMatchObject({ code: 1, stderr: expect.stringContaining("add an etcd, and adopt it") });
  const [, id = ""] = /member remove (\w+)/.exec(refusal.stderr) ?? [];
  await etcdctl([upgraded.endpoint], "member", "remove", id);
  cluster.exclude(added);
  const etcd = await addMember(cluster, "etcd", { binary: ETCDS["3.5"] });
  await cluster.ready([etcd]);
  await etcd.kill("SIGTERM");
  const adopted = cluster.replace(etcd, etcd.variant(["--adopt-etcd"], quorate));
  await cluster.start([adopted]);
  expect(await etcdctl([adopted.endpoint], "user", "list")).toBe("ann\n");
});
