import { randomBytes } from "node:crypto";
import { expect, onTestFinished, test } from "vitest";
import { rpcs } from "../../../proto/generated/services.ts";
import type { ApiClient } from "../../support/client.ts";
import { type Cluster, createCluster } from "../../support/cluster.ts";
import { ControlGroup } from "../../support/control-group.ts";
import { inParallel } from "../../support/harness.ts";
import { metricsOf, sumOf } from "../../support/metrics.ts";
import { until } from "../../support/until.ts";
import { onTmpfs, onVolume } from "../../support/volume.ts";

const MIB = 2 ** 20;
const VOLUME_MIB = 512;
const SMALL_VOLUME_MIB = 256;
const SETTING = "--auto-compaction-before-quota";
/** Random bytes do not compress. */
const VALUE = randomBytes(MIB);
const PATIENCE_MS = 120_000;

const put = (client: ApiClient, key: string) =>
  client.unary(rpcs.KVPut, { key, value: VALUE }, { timeoutMs: PATIENCE_MS });

/** Writes until a put fails, and returns its error. */
async function fill(client: ApiClient, keyOf: (count: number) => string): Promise<string> {
  try {
    for (let count = 0; count < VOLUME_MIB; count++) await put(client, keyOf(count));
    return "all puts have succeeded";
  } catch (error) {
    return String(error);
  }
}

/** Starts a member with 256 MiB of memory and a volume of 512 MiB. */
async function startContainer(flags: readonly string[]) {
  const group = new ControlGroup(256 * MIB);
  const cluster = await createCluster(1, flags);
  onTestFinished(() => cluster.destroy().finally(() => group.remove()));
  const member = group.confine(await onVolume(cluster.member(0), VOLUME_MIB * MIB));
  cluster.replace(cluster.member(0), member);
  await cluster.start();
  return { group, member, client: cluster.client() };
}

/** The last `count` members have small volumes. */
async function startOnSmallVolumes(size: number, count: number, flags: readonly string[] = []): Promise<Cluster> {
  const cluster = await createCluster(size, flags);
  onTestFinished(() => cluster.destroy());
  for (const member of cluster.members.slice(-count)) {
    cluster.replace(member, await onVolume(member, SMALL_VOLUME_MIB * MIB));
  }
  await cluster.start();
  return cluster;
}

test("with the setting, a container takes ten times its volume in overwrites", { timeout: 900_000 }, async () => {
  const { group, member, client } = await startContainer([SETTING]);
  const writers = 4;
  await inParallel(writers, async (writer) => {
    for (let i = 0; i < (10 * VOLUME_MIB) / writers; i++) await put(client, `${writer}/${i % 10}`);
  });
  expect([group.kills, member.running]).toEqual([0, true]);
  expect(member.log).not.toMatch(/NOSPACE|disk is full/);
  expect(sumOf(await metricsOf(member), "etcd_server_quota_backend_bytes")).toBeLessThan(VOLUME_MIB * MIB);
});

test("without it, the member raises NOSPACE, and recovers after a compaction", { timeout: 300_000 }, async () => {
  const { group, member, client } = await startContainer([]);
  expect(await fill(client, () => "key")).toContain("database space exceeded");
  const revision = (await client.range({ key: "key" })).header?.revision ?? 0;
  expect(revision).toBeGreaterThan(0.6 * VOLUME_MIB);
  await client.unary(rpcs.KVCompact, { revision, physical: true }, { timeoutMs: PATIENCE_MS });
  await member.logged("clearing the alarm NOSPACE");
  await until("a put succeeds", () => put(client, "key").then(Boolean, () => false));
  expect([group.kills, member.running]).toEqual([0, true]);
});

test("the log warns when current data leaves little room for history", { timeout: 300_000 }, async () => {
  const cluster = await startOnSmallVolumes(1, 1, [SETTING]);
  expect(await fill(cluster.client(), String)).toContain("database space exceeded");
  expect(cluster.member(0).log).toMatch(/current data nearly fills a quota.*raising the alarm NOSPACE/s);
});

test("a leader with a small disk hands over, and does not stop the other two", { timeout: 300_000 }, async () => {
  const cluster = await startOnSmallVolumes(3, 1);
  const small = cluster.member(2);
  const leader = await cluster.leader();
  const { header } = await cluster.client(small).range({ key: "key" });
  await cluster.client(leader).unary(rpcs.MaintenanceMoveLeader, { targetID: header?.memberId ?? 0n });
  const client = cluster.client(cluster.member(1));
  for (let i = 0; i < SMALL_VOLUME_MIB; i++) await put(client, "key");
  expect(small.log).toMatch(/this member raises no alarm.*handing leadership over because the disk is nearly full/s);
  expect(small.log).not.toContain("raising the alarm");
  await small.kill();
});

test("three members with the same small disk raise the alarm, and stay up", { timeout: 300_000 }, async () => {
  const cluster = await startOnSmallVolumes(3, 3);
  expect(await fill(cluster.client(), () => "key")).toContain("database space exceeded");
  for (const member of cluster.members) {
    expect((await cluster.client(member).range({ key: "key" })).count).toBe(1);
    expect(member.log).not.toContain("disk is full");
  }
});

test("with the setting, three members with the same small disk take overwrites", { timeout: 300_000 }, async () => {
  const cluster = await startOnSmallVolumes(3, 3, [SETTING]);
  await inParallel(3, async (writer) => {
    for (let i = 0; i < SMALL_VOLUME_MIB; i++) await put(cluster.client(cluster.member(writer)), String(writer));
  });
  for (const member of cluster.members) expect(member.log).not.toMatch(/NOSPACE|disk is full/);
});

test("with the setting, a follower on a small disk has room for a snapshot", { timeout: 300_000 }, async () => {
  const cluster = await createCluster(3, [SETTING, "--snapshot-catchup-entries=1"]);
  onTestFinished(() => cluster.destroy());
  for (const member of [...cluster.members]) cluster.replace(member, await onTmpfs(member, SMALL_VOLUME_MIB * MIB));
  await cluster.start();
  const [client, follower] = [cluster.client(await cluster.leader()), await cluster.follower()];
  for (let i = 0; i < SMALL_VOLUME_MIB / 2; i++) await put(client, "key");
  follower.signal("SIGSTOP");
  for (let i = 0; i < SMALL_VOLUME_MIB / 2; i++) await put(client, "key");
  follower.signal("SIGCONT");
  await follower.logged("received and saved database snapshot");
  expect(follower.log).not.toContain("ENOSPC");
});
