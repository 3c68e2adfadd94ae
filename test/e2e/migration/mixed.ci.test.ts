import { afterAll, beforeAll, describe, expect, test } from "vitest";
import { type Cluster, type MemberProcess, startCluster } from "../../support/cluster.ts";
import { etcdBinary, etcdctl, tryEtcdctl } from "../../support/etcdctl.ts";
import { freePorts } from "../../support/ports.ts";
import { addMember, patiently, removeMember } from "../../support/reconfigure.ts";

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
