import { expect, onTestFinished, test, vi } from "vitest";
import { expectAcknowledged, expectSameKeys } from "../../support/agreement.ts";
import type { MemberProcess } from "../../support/cluster.ts";
import { etcdctl } from "../../support/etcdctl.ts";
import { startForTest } from "../../support/fixtures.ts";
import { RetriedLoad } from "../../support/load.ts";
import { idOf } from "../../support/reconfigure.ts";
import { Certificates } from "../../support/secure-cluster.ts";

vi.setConfig({ testTimeout: 300_000 });

test("members change from http to https, as the manual says, and lose no write", async () => {
  const { files, path } = new Certificates();
  onTestFinished(() => files.remove());
  const cluster = await startForTest(3);
  const load = new RetriedLoad(cluster, 4, "load");
  const restartWith = async (member: MemberProcess, ...flags: string[]): Promise<void> => {
    await member.kill("SIGTERM");
    await cluster.start([cluster.replace(member, member.variant(flags))]);
    await load.progress(20);
    // Without the first round, a member with https would be partitioned from the others here.
    await expectSameKeys(cluster);
  };
  await load.progress(100);
  const identity = [`--peer-cert-file=${path("member.crt")}`, `--peer-key-file=${path("member.key")}`];
  for (const member of cluster.members)
    await restartWith(member, ...identity, `--peer-trusted-ca-file=${path("ca.crt")}`);
  for (const member of cluster.members) {
    const url = `https://127.0.0.1:${member.peerPort}`;
    await etcdctl([member.endpoint], "member", "update", await idOf(cluster, member), `--peer-urls=${url}`);
    await restartWith(member, `--listen-peer-urls=${url}`, `--initial-advertise-peer-urls=${url}`);
    expect(await etcdctl([member.endpoint], "endpoint", "health", "--cluster")).not.toContain("unhealthy");
  }
  await load.stop();
  expect((await etcdctl(cluster.endpoints, "member", "list")).match(/ https:/g)).toHaveLength(3);
  await expectAcknowledged(cluster, load);
});
