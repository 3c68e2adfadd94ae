/** An operator runs the same restore on every machine. test/explore/recovery searches all orders. */
import { readdirSync, rmSync } from "node:fs";
import { expect, onTestFinished, test } from "vitest";
import { rpcs } from "../../../proto/generated/services.ts";
import type { Diagnosis } from "../../../src/tools/doctor/diagnosis.ts";
import { reconnecting } from "../../support/agreement.ts";
import { type Cluster, type MemberProcess, quorate, startCluster } from "../../support/cluster.ts";
import { run } from "../../support/etcdctl.ts";
import { until } from "../../support/until.ts";
import { stepsOf } from "../../tools/doctor/made-up-cluster.ts";
import { joinCluster, readiness, TIMING } from "../membership/join-cluster.ts";

const ACCEPT = ["--discard-own-data", "--confirm-lost", "--yes"];

async function succeed(...words: string[]): Promise<string> {
  const { code, stderr } = await run(quorate, words, { timeoutMs: 120_000 });
  expect(code, stderr).toBe(0);
  return stderr;
}

async function expectOneCluster(cluster: Cluster, members: readonly MemberProcess[]): Promise<void> {
  for (const member of members) {
    await until(`${member.name} has ${members.length} voters`, async () => {
      await readiness(member, /^ok/);
      const list = await reconnecting(() =>
        cluster.client(member).unary(rpcs.ClusterMemberList, { linearizable: true }),
      );
      return list.members.filter(({ isLearner }) => !isLearner).length === members.length;
    });
    expect(await reconnecting(() => cluster.client(member).text("key"))).toBe("value");
  }
}

test("members with etcd's flags form one cluster from one file, with a higher revision each time, also without their settings", async () => {
  const cluster = await startCluster(3, TIMING);
  onTestFinished(() => cluster.destroy());
  const file = `${cluster.directory}/backup.db`;
  const revisionOfPut = async (key: string, value: string): Promise<number> => {
    await cluster.client().put(key, value);
    return (await cluster.client().get(key))?.modRevision ?? Number.NaN;
  };
  await cluster.client().put("key", "value");
  await succeed("snapshot", "save", file, `--endpoints=${cluster.member(0).endpoint}`);

  for (const settings of [/^--(data-dir|name|initial-(cluster|advertise-peer-urls))=/, /^--data-dir=/]) {
    const before = await revisionOfPut("key", "lost");
    await Promise.all(cluster.members.map((member) => member.kill()));
    for (const { dataDir, flags } of cluster.members) {
      rmSync(dataDir, { recursive: true });
      await succeed("restore", file, ...flags.filter((flag) => settings.test(flag)));
    }
    for (const member of cluster.members) member.start();
    await expectOneCluster(cluster, cluster.members);
    expect(await revisionOfPut("later", "1")).toBeGreaterThan(before);
  }
}, 240_000);

test("members that have served alone meet: the highest revision continues, and the others keep their writes", async () => {
  const { cluster, startThree, expectKey } = await joinCluster();
  const [loser, idle, winner] = await startThree();
  await expectKey(loser, idle, winner);
  await Promise.all(cluster.members.map((member) => member.kill()));
  for (const member of [loser, idle, winner]) {
    await succeed("restore", ...member.flags, ...ACCEPT);
  }
  for (const member of [loser, idle]) {
    member.start();
    await readiness(member, /^ok/);
    if (member === loser) await reconnecting(() => cluster.client(loser).put("only-here", "1"));
    member.signal("SIGSTOP");
  }
  winner.start();
  await readiness(winner, /^ok/);
  await reconnecting(() => cluster.client(winner).put("later", "1"));

  for (const member of [loser, idle]) member.signal("SIGCONT");
  for (const member of [loser, idle]) await readiness(member, /has continued without this member/);
  await idle.kill();
  await succeed("heal", ...idle.flags, "--discard-own-data");
  idle.start();
  await expectOneCluster(cluster, [winner, idle]);
  expect(await cluster.client(idle).text("later")).toBe("1");
  expect(readdirSync(idle.dataDir)).toContain("removed-1");

  const endpoints = `--endpoints=${loser.endpoint},${winner.endpoint}`;
  const diagnosis: Diagnosis = JSON.parse((await run(quorate, ["doctor", endpoints, "-w", "json"])).stdout);
  expect(diagnosis.members.map(({ name }) => name)).toEqual([idle.name, winner.name]);
  const problem = diagnosis.problems.find(({ step }) => step);
  expect(problem?.step?.run).toEqual({ machine: loser.name, command: "heal" });
  expect(stepsOf(problem)).toMatch(
    new RegExp(`1\\. Run: \\S+ snapshot save .*${loser.endpoint} 2\\. Stop .* quorate heal`),
  );

  await loser.kill();
  loser.start();
  await readiness(loser, /has continued without this member/);
  const file = `${cluster.directory}/kept.db`;
  await succeed("snapshot", "save", file, "--consistency=s", `--endpoints=${loser.endpoint}`);
  await succeed(
    "recover",
    file,
    "--prefix=only-here",
    "--any-prefix",
    "--overwrite",
    "--yes",
    `--endpoints=${winner.endpoint}`,
  );
  expect(await cluster.client(winner).text("only-here")).toBe("1");
}, 240_000);

test("a member that is restored while the first one already serves gives way to it", async () => {
  const { cluster, startThree } = await joinCluster();
  const members = await startThree();
  const [first] = members;
  await Promise.all(members.map((member) => member.kill()));
  for (const member of members) {
    await succeed("restore", ...member.flags, ...ACCEPT);
    member.start();
    await readiness(member, /^ok/);
    await reconnecting(() => cluster.client(member).put(member.name, "1"));
  }
  await expectOneCluster(cluster, members);
  for (const { name } of members) expect(await cluster.client(first).text(name)).toBe("1");
}, 240_000);
