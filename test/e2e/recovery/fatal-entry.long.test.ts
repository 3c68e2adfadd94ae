/** Entries that end members: planted ones, and those that have ended an earlier release. */
import { randomBytes } from "node:crypto";
import { cpSync, mkdirSync, readFileSync, writeFileSync } from "node:fs";
import { expect, onTestFinished, test } from "vitest";
import { rpcs } from "../../../proto/generated/services.ts";
import { createCluster, MemberProcess, quorate, startCluster } from "../../support/cluster.ts";
import { etcdBinary, run } from "../../support/etcdctl.ts";
import { createForTest } from "../../support/fixtures.ts";
import { extractRecording, readJson } from "../../support/released-data.ts";
import { PATIENCE } from "../../support/requests.ts";
import { continueBeforeFatalEntry, dyingBy } from "./fatal-entry.ts";
import { copyLargeValues, LARGE_VALUE_BYTES } from "./large-values.ts";

const FLAGS = ["--bcrypt-cost=4", "--memory-limit=256MiB"];

test.each(["heap", "kill"] as const)("a member with a separate log continues after deaths by %s", async (death) => {
  const cluster = await createCluster(
    1,
    (_, __, folder) => [...FLAGS, `--wal-dir=${folder}/wal`],
    quorate,
    dyingBy(death),
  );
  expect((await continueBeforeFatalEntry(cluster)).deaths).toBe(3);
});

test("three members with --heal continue from the directory of one", async () => {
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
  const { revision } = await continueBeforeFatalEntry(cluster);
  await expect
    .poll(() => run(quorate, ["archive", "verify", archive]), { interval: 2_000 })
    .toMatchObject({ code: 0, stdout: expect.stringContaining(`revision ${revision}`) });
});

test("a put to a large lease, which ends b888c1cc at each start, is applied", async () => {
  const cluster = await createForTest(1, ["--bcrypt-cost=4"]);
  extractRecording("b888c1cc", "large-lease", cluster.directory);
  await cluster.start();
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

test("a transaction of etcd that copies 180 MB is imported in bounded memory", async () => {
  const cluster = await startCluster(1, [], etcdBinary);
  onTestFinished(() => cluster.destroy());
  const stopWithOldStore = await copyLargeValues(cluster, "snap/db", randomBytes(LARGE_VALUE_BYTES));
  await stopWithOldStore();
  expect(await bounded("import", cluster.member(0).dataDir, `--data-dir=${cluster.directory}/new`)).toContain(
    "revision 130",
  );
});

test("a transaction of b888c1cc that copies 180 MB is applied within 256 MiB, and by commands in bounded memory", async () => {
  const cluster = await createForTest(1, FLAGS);
  const [directory, member] = [extractRecording("b888c1cc", "large-transaction", cluster.directory), cluster.member(0)];
  const { hash, raftIndex } = readJson<{ hash: number; raftIndex: number }>(directory, "reported.json");
  const archive = `file://${directory}/archive`;

  expect(await bounded("hashkv", member.dataDir)).toContain(String(hash));
  expect(await bounded("inspect", member.dataDir)).toContain("revision 129");
  expect(
    await bounded(
      "restore",
      member.dataDir,
      `--before-entry=${raftIndex}`,
      "--bump-revision=0",
      `--data-dir=${directory}/new`,
    ),
  ).toContain("revision 130, 128 keys, 1 lease;");
  cpSync(member.dataDir, `${directory}/etcd`, { recursive: true });
  expect(await bounded("adopt", "--back", `${directory}/etcd`)).toContain("revision 130");
  expect(await bounded("restore", archive, "--bump-revision=0", `--data-dir=${directory}/replayed`)).toContain(
    "revision 130",
  );

  await cluster.start();
  expect((await cluster.client().unary(rpcs.MaintenanceHashKV, {}, PATIENCE)).hash).toBe(hash);
  expect(peakMiB(readFileSync(`/proc/${member.pid}/status`, "utf8"))).toBeLessThan(256);
});
