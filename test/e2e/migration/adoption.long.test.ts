/** Quorate continues as the member of a stopped etcd, on the same data directory. test/replace moves whole clusters under load. */
import { readdir } from "node:fs/promises";
import { createServer } from "node:net";
import { join } from "node:path";
import { describe, expect, test, vi } from "vitest";
import { expectSameKeys } from "../../support/agreement.ts";
import { type Cluster, type MemberProcess, quorate } from "../../support/cluster.ts";
import { etcdBinary, etcdctl } from "../../support/etcdctl.ts";
import { createForTest, startForTest } from "../../support/fixtures.ts";
import { addMember, idOf, NOT_STRICT, patiently, removeMember } from "../../support/reconfigure.ts";

vi.setConfig({ testTimeout: 400_000 });

const adopting = (cluster: Cluster, etcd: MemberProcess): MemberProcess =>
  cluster.replace(etcd, etcd.variant(["--adopt-etcd"], quorate));

const membersAt = async ({ endpoint }: MemberProcess): Promise<string[]> =>
  (await etcdctl([endpoint], "member", "list")).trim().split("\n").sort();

describe("--adopt-etcd", () => {
  test("knows the members after a promotion and a removal, if etcd was killed and had a --wal-dir", async () => {
    const cluster = await createForTest(
      1,
      [NOT_STRICT, "--snapshot-count=20", "--backend-batch-interval=1h"],
      etcdBinary,
    );
    const first = cluster.replace(
      cluster.member(0),
      cluster.member(0).variant([`--wal-dir=${join(cluster.directory, "log")}`]),
    );
    first.start();
    await cluster.ready();
    const binary = etcdBinary;
    const learner = await addMember(cluster, "learner", { learner: true, binary });
    await cluster.ready([learner]);
    await patiently([first.endpoint], "member", "promote", await idOf(cluster, learner));
    const removed = await addMember(cluster, "removed", { binary });
    await cluster.ready([removed]);
    await removeMember(cluster, removed);
    for (let n = 0; n < 50; n++) await cluster.client(first).put(`key/${n}`, "1");
    const before = await membersAt(first);
    await first.kill("SIGKILL");
    const member = adopting(cluster, first);
    await cluster.start([member]);
    expect(await membersAt(member)).toEqual(before);
    expect(member.log).toContain("adopted the data of an etcd");
    await cluster.client(member).put("after", "1");
    await expectSameKeys(cluster);
  });

  test("can be interrupted: etcd continues, and a later adoption has everything", async () => {
    const cluster = await startForTest(1, [], etcdBinary);
    const etcd = cluster.member(0);
    for (let n = 0; n < 300; n++) await cluster.client(etcd).put(`key/${n}`, "x".repeat(1_000));
    await etcd.kill("SIGTERM");
    const member = adopting(cluster, etcd);
    const other = createServer().listen(member.peerPort, "127.0.0.1");
    member.start();
    expect((await member.exited()).code).toBe(1);
    expect(member.log).toContain("EADDRINUSE");
    await new Promise((resolve) => other.close(resolve));
    expect((await readdir(join(etcd.dataDir, "member"))).sort()).toEqual(["snap", "wal"]);

    member.start();
    await member.logged("adopting the data of an etcd");
    await member.kill("SIGKILL");
    expect(await readdir(join(etcd.dataDir, "member"))).toContain("snap");

    etcd.start();
    await etcd.ready();
    await cluster.client(member).put("later", "1");
    await etcd.kill("SIGKILL");
    await cluster.start([member]);
    const { count } = await cluster.client(member).range({ key: "\0", rangeEnd: "\0" });
    expect(count).toBe(301);
    await member.kill("SIGTERM");
    // A unit file keeps the flag.
    await cluster.start([member]);
  });
});
