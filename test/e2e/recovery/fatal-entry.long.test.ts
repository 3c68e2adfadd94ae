/** Entries that end members: planted ones, and those that have ended an earlier release. */
import { randomBytes } from "node:crypto";
import { cpSync, mkdirSync, readFileSync, renameSync, rmSync, writeFileSync } from "node:fs";
import { expect, onTestFinished, test } from "vitest";
import { rpcs } from "../../../proto/generated/services.ts";
import { type Cluster, createCluster, MemberProcess, quorate, startCluster } from "../../support/cluster.ts";
import { etcdBinary, run } from "../../support/etcdctl.ts";
import { releasedCommand } from "../../support/released-version.ts";
import { enableAuth, PATIENCE, putOp, txnOp } from "../../support/requests.ts";
import { continueBeforeFatalEntry, dyingBy } from "./fatal-entry.ts";

const FLAGS = ["--bcrypt-cost=4", "--memory-limit=256MiB"];
const times = <T>(length: number, create: (at: number) => T): T[] => Array.from({ length }, (_, at) => create(at));

test.each(["heap", "kill"] as const)("a member with a separate log continues after deaths by %s", async (death) => {
  const cluster = await createCluster(
    1,
    (_, __, folder) => [...FLAGS, `--wal-dir=${folder}/wal`],
    quorate,
    dyingBy(death),
  );
  expect(await continueBeforeFatalEntry(cluster)).toBe(3);
});

test("three members with --heal continue, each from its own directory", async () => {
  await continueBeforeFatalEntry(await createCluster(3, [...FLAGS, "--heal"], quorate, dyingBy("exception")));
});

test("three members with --join continue, and so does their archive", async () => {
  const cluster = await createCluster(3, FLAGS);
  const archive = `file://${cluster.directory}/archive`;
  mkdirSync(new URL(archive));
  writeFileSync(`${cluster.directory}/token`, "t".repeat(32));
  const more = [
    `--join-token-file=${cluster.directory}/token`,
    `--join=${cluster.members.map(({ peerUrl }) => peerUrl)}`,
    `--archive=${archive}`,
  ];
  for (const member of cluster.members) {
    const { name, dataDir, clientPort, peerPort } = member;
    const flags = [...member.flags.filter((flag) => !flag.startsWith("--initial-cluster")), ...more];
    cluster.replace(member, new MemberProcess(name, dataDir, clientPort, peerPort, flags, quorate, dyingBy("kill")));
  }
  await continueBeforeFatalEntry(cluster);
  await expect
    .poll(() => run(quorate, ["archive", "verify", archive]), { interval: 2_000 })
    .toMatchObject({ code: 0, stdout: expect.stringContaining("revision 2000000001") });
});

test("a put to a large lease, which ends b888c1cc at each start, is applied", async () => {
  const cluster = await startCluster(1, ["--bcrypt-cost=4"], releasedCommand("b888c1cc"));
  onTestFinished(() => cluster.destroy());
  const [old, client] = [cluster.member(0), cluster.client()];
  const { ID: lease } = await client.unary(rpcs.LeaseLeaseGrant, { TTL: 3_600 });
  for (let round = 0; round < 60; round++) {
    const success = times(50, (group) => txnOp(times(50, (at) => putOp(`${round}/${group}/${at}`, { lease }))));
    await client.unary(rpcs.KVTxn, { success }, PATIENCE);
  }
  await enableAuth(client);
  await client.login("root", "secret");
  await expect(client.put("one", "more", { lease })).rejects.toThrow();
  await old.exited();
  expect(await old.failToStart()).toContain("Maximum call stack size exceeded");

  await cluster.start([cluster.replace(old, old.variant([], quorate))]);
  await cluster.client().login("root", "secret");
  expect(await cluster.client().text("one")).toBe("more");
});

/** Makes a command print its peak memory. */
const MEASURED = {
  NODE_OPTIONS: `--import=data:text/javascript,${encodeURIComponent(
    'import fs from "node:fs"; process.on("exit", () => fs.writeSync(2, fs.readFileSync("/proc/self/status")));',
  )}`,
};
const peakMiB = (status: string): number => Number([...status.matchAll(/VmHWM:\s*(\d+)/g)].at(-1)?.[1]) / 1_024;

const bounded = async (...words: string[]): Promise<string> => {
  const { code, stdout, stderr } = await run(quorate, words, { env: MEASURED, timeoutMs: 300_000 });
  expect(code, stderr).toBe(0);
  // Commands have no --memory-limit, and size their buffers for the machine.
  expect(peakMiB(stderr), words[0]).toBeLessThan(300);
  return stdout;
};

/**
 * Moves 128 large values to a lease. The returned function stops the member, and puts back its store from before that
 * transaction. A kill for lack of memory leaves the same files.
 */
async function copyLargeValues(cluster: Cluster, storeName: string): Promise<() => Promise<void>> {
  const [member, client, value] = [cluster.member(0), cluster.client(), randomBytes(1_400_000)];
  const [store, copy] = [`${member.dataDir}/member/${storeName}`, `${cluster.directory}/copy`];
  for (let at = 0; at < 128; at++) await client.unary(rpcs.KVPut, { key: `k${at}`, value }, PATIENCE);
  const { ID: lease } = await client.unary(rpcs.LeaseLeaseGrant, { TTL: 3_600 });
  await member.kill("SIGTERM");
  cpSync(store, copy, { recursive: true });
  await cluster.start();
  const success = times(128, (at) => putOp(`k${at}`, { ignoreValue: true, lease }));
  await client.unary(rpcs.KVTxn, { success }, PATIENCE);
  return async () => {
    await member.kill("SIGTERM");
    rmSync(store, { recursive: true });
    renameSync(copy, store);
  };
}

test("a transaction of etcd that copies 180 MB is imported in bounded memory", async () => {
  const cluster = await startCluster(1, [], etcdBinary);
  onTestFinished(() => cluster.destroy());
  const stopWithOldStore = await copyLargeValues(cluster, "snap/db");
  await stopWithOldStore();
  expect(await bounded("import", cluster.member(0).dataDir, `--data-dir=${cluster.directory}/new`)).toContain(
    "revision 130",
  );
});

test("a transaction of b888c1cc that copies 180 MB is applied within 256 MiB, and by commands in bounded memory", async () => {
  const cluster = await startCluster(
    1,
    (_, __, folder) => [`--archive=file://${mkdirSync(`${folder}/archive`, { recursive: true })}`],
    releasedCommand("b888c1cc"),
  );
  onTestFinished(() => cluster.destroy());
  const { directory } = cluster;
  const [old, client] = [cluster.member(0), cluster.client()];
  const stopWithOldStore = await copyLargeValues(cluster, "state");
  const { hash } = await client.unary(rpcs.MaintenanceHashKV, {}, PATIENCE);
  await client.unary(rpcs.LeaseLeaseGrant, { TTL: 3_600 }, PATIENCE);
  const { raftIndex } = await client.status();
  const archive = `file://${directory}/archive`;
  await expect
    .poll(async () => (await run(quorate, ["archive", "list", archive])).stdout, { interval: 3_000, timeout: 300_000 })
    .toMatch(/\b130\b/);
  await stopWithOldStore();

  expect(await bounded("hashkv", old.dataDir)).toContain(String(hash));
  expect(await bounded("inspect", old.dataDir)).toContain("revision 129");
  expect(
    await bounded(
      "restore",
      old.dataDir,
      `--before-entry=${raftIndex}`,
      "--bump-revision=0",
      `--data-dir=${directory}/new`,
    ),
  ).toContain("revision 130, 128 keys, 1 lease;");
  cpSync(old.dataDir, `${directory}/etcd`, { recursive: true });
  expect(await bounded("adopt", "--back", `${directory}/etcd`)).toContain("revision 130");
  expect(await bounded("restore", archive, "--bump-revision=0", `--data-dir=${directory}/replayed`)).toContain(
    "revision 130",
  );

  const member = cluster.replace(old, old.variant([...FLAGS, "--archive="], quorate));
  await cluster.start();
  expect((await cluster.client().unary(rpcs.MaintenanceHashKV, {}, PATIENCE)).hash).toBe(hash);
  expect(peakMiB(readFileSync(`/proc/${member.pid}/status`, "utf8"))).toBeLessThan(256);
});
