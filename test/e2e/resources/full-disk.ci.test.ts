import { randomBytes } from "node:crypto";
import { cp, readdir, rm, writeFile } from "node:fs/promises";
import { expect, onTestFinished, test } from "vitest";
import { rpcs } from "../../../proto/generated/services.ts";
import { reconnecting } from "../../support/agreement.ts";
import { createCluster, type MemberProcess, quorate } from "../../support/cluster.ts";
import { run } from "../../support/etcdctl.ts";
import { metricsOf, sumOf } from "../../support/metrics.ts";
import { until } from "../../support/until.ts";
import { onTmpfs, volumeOf } from "../../support/volume.ts";

const VOLUME_BYTES = 96 << 20;
const WAITS = "the disk is full; the member waits for room";

async function startOnVolume(flags: readonly string[] = []) {
  const cluster = await createCluster(1, flags);
  onTestFinished(() => cluster.destroy());
  const plain = cluster.member(0);
  const member = cluster.replace(plain, await onTmpfs(plain, VOLUME_BYTES));
  await cluster.start();
  return { cluster, plain, member, client: cluster.client() };
}

/** Takes all free space, and returns the path of the file. */
async function fillVolume(member: MemberProcess): Promise<string> {
  const path = `${volumeOf(member)}/neighbour`;
  await expect(writeFile(path, Buffer.alloc(3 * VOLUME_BYTES))).rejects.toThrow("ENOSPC");
  return path;
}

const flushed = (member: MemberProcess) =>
  until("the store is flushed", async () => sumOf(await metricsOf(member), "quorate_store_staged_bytes") === 0);

test("a table that had no room for a part of a write keeps that write and the later ones", async () => {
  const { cluster, plain, member, client } = await startOnVolume();
  await flushed(member);
  const neighbour = await fillVolume(member);
  // Roles are rows of the table, and these take more than the rest of a page.
  const roles = ["a", "b"].map((letter) => letter.repeat(20_000));
  await client.unary(rpcs.AuthRoleAdd, { name: roles[0] as string });
  await member.logged(WAITS);
  expect(member.log).toMatch(/state\/table\/\d+\.log: No space left on device/);
  await rm(neighbour);
  await flushed(member);
  await client.unary(rpcs.AuthRoleAdd, { name: roles[1] as string });
  await flushed(member);

  member.signal("SIGSTOP");
  await cp(`${volumeOf(member)}/member`, `${plain.dataDir}/member`, {
    recursive: true,
    filter: (path) => !path.endsWith("/lock"),
  });
  await member.kill();
  cluster.replace(member, plain);
  await cluster.start();
  expect((await cluster.client().unary(rpcs.AuthRoleList, {})).roles).toEqual(roles);
});

test("a member without a free byte deletes its old log, and frees its history after a compaction", async () => {
  // With a quota, the member may measure the full disk first, and refuse the write that has to wait for room.
  const { member, client } = await startOnVolume(["--quota-backend-bytes=-1"]);
  const value = randomBytes(1 << 20);
  for (let i = 0; i < 20; i++) await client.unary(rpcs.KVPut, { key: "key", value });
  await flushed(member);
  const bytesBefore = (await client.unary(rpcs.MaintenanceStatus, {})).dbSize;
  const logBefore = await readdir(`${volumeOf(member)}/member/wal`);
  await fillVolume(member);
  await client.unary(rpcs.KVPut, { key: "key", value });
  await member.logged(WAITS);
  await client.unary(rpcs.KVCompact, { revision: 22, physical: true });
  await until("the history is freed", async () => {
    return (await client.unary(rpcs.MaintenanceStatus, {})).dbSize < bytesBefore / 10;
  });
  expect(await readdir(`${volumeOf(member)}/member/wal`)).not.toContain(
    logBefore.find((name) => name.endsWith(".wal")),
  );
  expect((await client.get("key"))?.version).toBe(21);
});

test("the doctor names the full disk of one member of three, which catches up when it has room", async () => {
  const cluster = await createCluster(3);
  onTestFinished(() => cluster.destroy());
  // Without the neighbour, the volume must hold the log, the store and a snapshot.
  const member = cluster.replace(cluster.member(2), await onTmpfs(cluster.member(2), 3 * VOLUME_BYTES));
  await cluster.start();
  const client = cluster.client(cluster.member(0));
  const neighbour = await fillVolume(member);
  const value = randomBytes(1 << 20);
  for (let i = 0; i < 40; i++) await reconnecting(() => client.unary(rpcs.KVPut, { key: "key", value }));
  await client.put("last", "1");

  let said = "";
  await until("the doctor names the cause", async () => {
    said = (await run(quorate, ["doctor", `--endpoints=${cluster.endpoints}`])).stdout;
    return said.includes(`The disk of ${member.name} is full`);
  });
  expect(said).not.toMatch(/hangs|SSD/);
  await rm(neighbour);
  expect(await reconnecting(() => cluster.client(member).text("last"))).toBe("1");
}, 200_000);
