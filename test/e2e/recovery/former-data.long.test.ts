/** An empty member beside the data of an earlier run. */
import { mkdirSync, renameSync, rmSync } from "node:fs";
import { expect, test } from "vitest";
import type { MemberProcess } from "../../support/cluster.ts";
import { startForTest } from "../../support/fixtures.ts";
import { joinCluster, readiness } from "../membership/join-cluster.ts";

function setAside({ dataDir }: MemberProcess): string {
  const aside = `${dataDir}/before-restore-1`;
  mkdirSync(aside);
  renameSync(`${dataDir}/member`, `${aside}/member`);
  return aside;
}

test("with etcd's flags, it exits until that data is gone", async () => {
  const cluster = await startForTest(1);
  const member = cluster.member(0);
  await member.kill("SIGTERM");
  const aside = setAside(member);
  expect(await member.failToStart()).toContain(`but ${aside} shows that one has run here`);
  rmSync(aside, { recursive: true });
  await cluster.start();
});

test("with --join, it keeps the other initial members from bootstrapping, but joins a cluster that has data", async () => {
  const { cluster, start } = await joinCluster(3);
  const members = [1, 2, 3].map((number) => start(number));
  const [first, ...others] = members as [MemberProcess, MemberProcess, MemberProcess];
  await cluster.ready(members);
  await cluster.client(first).put("k", "v", {}, 60_000);
  await Promise.all(members.map((member) => member.kill("SIGTERM")));
  const aside = setAside(first);
  for (const { dataDir } of others) renameSync(dataDir, `${dataDir}.away`);
  for (const member of members) member.start();
  await readiness(first, new RegExp(`: a new cluster would lack existing data.*${aside}`));
  await Promise.all(others.map((other) => other.logged("has remains of data")));
  for (const other of others) {
    await other.kill("SIGTERM");
    expect(other.log).not.toContain("bootstrapping the cluster");
    rmSync(other.dataDir, { recursive: true, force: true });
  }
  for (const { dataDir } of others) renameSync(`${dataDir}.away`, dataDir);
  await cluster.start(others);
  await first.ready();
  expect(await cluster.client(first).get("k")).toBeDefined();
});
