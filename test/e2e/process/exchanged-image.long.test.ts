/** A member that gets the settings of another image of etcd bootstraps no empty cluster, and its advice leads to the data. */
import { mkdirSync, mkdtempSync, rmSync } from "node:fs";
import { join } from "node:path";
import { expect, onTestFinished, test } from "vitest";
import { Cluster, MemberProcess, quorate } from "../../support/cluster.ts";
import { etcdctl, run } from "../../support/etcdctl.ts";
import { directoryForTest, forTest, startForTest } from "../../support/fixtures.ts";
import { freePorts } from "../../support/ports.ts";

async function flagsOfMember() {
  const [client, peer] = (await freePorts(2)) as [number, number];
  const [clientUrl, peerUrl] = [`http://127.0.0.1:${client}`, `http://127.0.0.1:${peer}`];
  const identity = [`--initial-advertise-peer-urls=${peerUrl}`, `--initial-cluster=default=${peerUrl}`];
  const urls = [
    `--listen-client-urls=${clientUrl}`,
    `--advertise-client-urls=${clientUrl}`,
    `--listen-peer-urls=${peerUrl}`,
  ];
  return { client, peer, identity, all: [...identity, ...urls] };
}

async function startWithKey(): Promise<Cluster> {
  const cluster = await startForTest(1);
  await cluster.client().put("key", "old");
  return cluster;
}

async function expectKey(
  dataDir: string,
  env: Readonly<Record<string, string>>,
  flags: Awaited<ReturnType<typeof flagsOfMember>>,
) {
  const member = new MemberProcess(
    "default",
    dataDir,
    flags.client,
    flags.peer,
    [...flags.all, `--data-dir=${dataDir}`],
    quorate,
    env,
  );
  const cluster = forTest(new Cluster([member], directoryForTest()));
  await cluster.start([member]);
  expect(await cluster.client(member).text("key")).toBe("old");
  expect(member.log).not.toContain('"level":"error"');
}

test("with ETCD_START_FROM_SNAPSHOT, a member starts only after a restore", async () => {
  const directory = directoryForTest();
  const [file, dataDir] = [join(directory, "backup.db"), join(directory, "data")];
  await etcdctl((await startWithKey()).endpoints, "snapshot", "save", file);
  const [flags, env] = [await flagsOfMember(), { ETCD_START_FROM_SNAPSHOT: "yes" }];
  const refused = await run(quorate, [...flags.all, `--data-dir=${dataDir}`], { env });
  expect(refused).toMatchObject({ code: 1, stderr: expect.stringContaining("first run `quorate restore FILE`") });
  expect(await run(quorate, ["restore", file, ...flags.identity, `--data-dir=${dataDir}`])).toMatchObject({ code: 0 });
  await expectKey(dataDir, env, flags);
});

test("a member bootstraps no cluster beside a volume with data, also at its second attempt", async () => {
  // The working directory counts as a volume if it is on a mount, and /dev/shm is one.
  const cwd = mkdtempSync("/dev/shm/quorate-");
  onTestFinished(() => rmSync(cwd, { recursive: true }));
  mkdirSync(join(cwd, "default.etcd/member/wal"), { recursive: true });
  const words = [...(await flagsOfMember()).all, `--data-dir=${join(cwd, "other")}`];
  for (let attempt = 0; attempt < 2; attempt++) {
    expect(await run(quorate, words, { cwd, env: { QUORATE_IN_IMAGE: "true" } })).toMatchObject({
      code: 1,
      stderr: expect.stringContaining(`${cwd}/default.etcd has data, but the data directory is ${cwd}/other`),
    });
  }
});
