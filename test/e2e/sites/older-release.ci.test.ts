import { expect, test } from "vitest";
import { releasedCommand } from "../../support/released-version.ts";
import { joinCluster } from "../membership/join-cluster.ts";

test("neither a voter nor a replica starts with 0.4.0 in a cluster with replicas", { timeout: 300_000 }, async () => {
  const { cluster, start, list, expectKey } = await joinCluster(1);
  const [voter, replica] = [start(1, ["--cluster-size=1"]), start(2, ["--replica"])];
  await cluster.ready();
  await cluster.client(replica).put("key", "value");
  const before = await list(voter);
  for (const [member, number] of [
    [voter, 1],
    [replica, 2],
  ] as const) {
    await member.kill("SIGTERM");
    const older = start(number, ["--cluster-size=1"], member.name, releasedCommand("132d54b1"));
    await older.logged("the member list has or had replicas, so start this member with Quorate 0.5 or later");
    expect(await older.exited()).toMatchObject({ code: 1 });
    expect(older.log).not.toContain("joined the cluster's peers");
    member.start();
    await expectKey(member);
    expect(await list(member)).toEqual(before);
  }
});
