import { readdir, rm } from "node:fs/promises";
import { join } from "node:path";
import { expect, onTestFinished, test } from "vitest";
import { rpcs } from "../../../proto/generated/services.ts";
import { MARKS } from "../../../src/server/datadir/files/markers.ts";
import { reconnecting } from "../../support/agreement.ts";
import { type MemberProcess, quorate, startCluster } from "../../support/cluster.ts";
import { run } from "../../support/etcdctl.ts";
import { addMember } from "../../support/reconfigure.ts";
import { enableAuth, memberIdOf } from "../../support/requests.ts";
import { until } from "../../support/until.ts";
import { joinCluster, TIMING } from "../membership/join-cluster.ts";

const heal = (member: MemberProcess, ...flags: string[]) => run(quorate, ["heal", ...member.flags, ...flags]);
const stop = (...members: MemberProcess[]) => Promise.all(members.map((member) => member.kill("SIGTERM")));
const isMarked = async ({ dataDir }: MemberProcess) =>
  (await readdir(join(dataDir, "member"))).includes(MARKS.joinsAsVoter);

test("with etcd's flags, the members of the former timeline become voters of the forced cluster", async () => {
  const cluster = await startCluster(3, ({ name }, _, directory) => [...TIMING, `--wal-dir=${directory}/${name}-log`]);
  onTestFinished(() => cluster.destroy());
  const [forced, member, other] = cluster.members as [MemberProcess, MemberProcess, MemberProcess];
  const client = cluster.client(forced);
  await client.put("key", "shared");
  await enableAuth(client);
  await cluster.client(member).login("root", "secret");
  await stop(forced);
  await reconnecting(() => cluster.client(member).put("key", "given up"));
  await stop(member, other);
  await cluster.start([cluster.replace(forced, forced.variant(["--force-new-cluster"]))]);
  await client.login("root", "secret");
  const list = async () => (await client.unary(rpcs.ClusterMemberList, {})).members;

  const asked = await heal(member);
  expect(asked.code, asked.stderr).toBe(1);
  expect(asked.stdout).toMatch(/That cluster: .* at revision \d{13,14}\.\n {2}This member: .* at revision [3-9]/);
  expect(asked.stdout).toContain(`${member.dataDir}/removed-1`);
  expect(asked.stderr).toMatch(/Loss: m2 gives up its own data.*quorate heal .* --discard-own-data\n/s);
  const denied = await heal(member, "--discard-own-data");
  expect([denied.code, denied.stderr]).toEqual([1, expect.stringContaining("add --user NAME:PASSWORD")]);
  expect([await readdir(member.dataDir), (await list()).length]).toEqual([["member"], 1]);
  expect(await isMarked(member)).toBe(false);

  const healed = await heal(member, "--discard-own-data", "--user=root:secret");
  expect(healed.code, healed.stderr).toBe(0);
  expect(healed.stdout).toContain("Start m2. It becomes a voter");
  expect((await list()).filter(({ isLearner }) => isLearner)).toHaveLength(1);
  expect(await readdir(join(member.dataDir, "removed-1/member"))).toContain("state");
  expect(await readdir(`${member.dataDir}-log/removed-1`)).toContainEqual(expect.stringMatching(/\.wal$/));

  // The cluster takes one learner at a time, so this command waits for the promotion of the first.
  const [second] = await Promise.all([
    heal(other, "--discard-own-data", "--user=root:secret"),
    cluster.start([member]),
  ]);
  expect(second.code, second.stderr).toBe(0);
  await cluster.start([other]);
  await until("three voters", async () => (await list()).filter(({ isLearner }) => !isLearner).length === 3);
  await until("the markers are gone", async () => !(await isMarked(member)) && !(await isMarked(other)));
  const login = () => cluster.client(member).login("root", "secret");
  await until("it serves as a voter", () =>
    login().then(
      () => true,
      () => false,
    ),
  );
  expect(await cluster.client(member).text("key")).toBe("shared");
});

test("a learner that an operator has added stays one, in its own timeline and in the next", async () => {
  const cluster = await startCluster(1, TIMING);
  onTestFinished(() => cluster.destroy());
  const voter = cluster.member(0);
  const learner = await addMember(cluster, "learner", { learner: true, extraFlags: TIMING });
  await learner.logged("ready to serve client requests");
  await stop(learner);
  await rm(learner.dataDir, { recursive: true });
  expect(await heal(learner)).toMatchObject({ code: 0 });
  expect(await isMarked(learner)).toBe(false);

  await stop(voter);
  await cluster.start([cluster.replace(voter, voter.variant(["--force-new-cluster"]))]);
  const healed = await heal(learner, "--discard-own-data");
  expect([healed.code, healed.stdout], healed.stderr).toEqual([0, expect.stringContaining("It stays a learner")]);
  expect(await isMarked(learner)).toBe(false);
});

test("with --join, a removed member returns without a question, and one of another cluster only with the flag", async () => {
  const { cluster, startThree, expectKey, voters } = await joinCluster();
  const [first, second, third] = await startThree();
  const ID = await memberIdOf(cluster.client(third));
  await stop(third);
  await until("the removal", () =>
    cluster
      .client(first)
      .unary(rpcs.ClusterMemberRemove, { ID })
      .then(Boolean, () => false),
  );
  const returned = await heal(third);
  expect(returned.code, returned.stderr).toBe(0);
  await cluster.start([third]);
  await until("three voters", async () => (await voters(first)) === "m1,m2,m3");

  await stop(first, second, third);
  const restoredDir = `--data-dir=${first.dataDir}-restored`;
  const place = [
    "--name=m1",
    `--initial-advertise-peer-urls=${first.peerUrl}`,
    `--initial-cluster=m1=${first.peerUrl}`,
  ];
  expect(await run(quorate, ["restore", first.dataDir, restoredDir, ...place, "--yes"])).toMatchObject({ code: 0 });
  const restored = cluster.replace(first, first.variant([restoredDir]));
  await cluster.start([restored]);
  expect(await heal(second)).toMatchObject({ code: 1, stderr: expect.stringContaining("--discard-own-data") });
  const healed = await heal(second, "--discard-own-data");
  expect(healed.code, healed.stderr).toBe(0);
  await cluster.start([second]);
  await until("two voters", async () => (await voters(restored)) === "m1,m2");
  await reconnecting(() => cluster.client(second).put("later", "value"));
  await expectKey(second);
});
