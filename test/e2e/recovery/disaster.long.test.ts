import { existsSync, readdirSync, rmSync } from "node:fs";
import { basename } from "node:path";
import { afterEach, describe, expect, test } from "vitest";
import { expectAcknowledged, expectSameKeys } from "../../support/agreement.ts";
import { type Cluster, type MemberProcess, memberAt, quorate, startCluster } from "../../support/cluster.ts";
import { run } from "../../support/etcdctl.ts";
import { Load, readAll } from "../../support/load.ts";
import { addMember, NOT_STRICT, SHORT_LOG } from "../../support/reconfigure.ts";
import { changeLargest, filesIn, flipped, stateOf } from "../damage/damage.ts";
import { readiness } from "../membership/join-cluster.ts";
import { fillUntilCut } from "../replication/log-cuts.ts";

let cluster: Cluster;
afterEach(() => cluster?.destroy());

async function inspect(members: readonly MemberProcess[], ...flags: string[]) {
  return await run(quorate, ["inspect", ...flags, ...members.map(({ dataDir }) => dataDir)], { timeoutMs: 120_000 });
}

describe("a lost quorum", () => {
  test("two of three members are lost under load: the third continues with all its data, and new members join", async () => {
    const flags = [NOT_STRICT, ...SHORT_LOG];
    cluster = await startCluster(3, flags);
    const survivor = await cluster.leader();
    const load = new Load([cluster.client(survivor)], 8, "load", 2_000);
    await load.progress(100);
    await fillUntilCut(cluster);
    await load.progress(100);
    // The leader's own disk has every entry whose client got a response, so no follower has more.
    await Promise.all(cluster.members.map((member) => member.kill()));
    await load.stop();
    const told = await inspect(cluster.members);
    expect(told.stdout.split("\n").every((line) => line.length <= 80 || line.includes("/"))).toBe(true);
    expect(told.stdout).toContain("without");
    const lost = cluster.others(survivor);
    for (const { dataDir } of lost) rmSync(dataDir, { recursive: true });

    const told1 = await inspect([survivor]);
    expect([told1.code, told1.stderr]).toEqual([0, ""]);
    expect(told1.stdout.replaceAll(/\s+/g, " ")).toContain("run `quorate restore` with the settings of this one");
    const json = JSON.parse((await inspect([survivor], "--json")).stdout);
    expect(json).toMatchObject({ best: survivor.dataDir, hasQuorum: false });
    expect(json.members[0].members).toHaveLength(3);

    const copy = `${survivor.dataDir}.copy`;
    expect((await run("cp", ["-a", survivor.dataDir, copy])).code).toBe(0);
    const copied = JSON.parse((await run(quorate, ["inspect", "--json", copy])).stdout);
    expect(copied).toMatchObject({ best: copy, members: [{ log: json.members[0].log }] });

    const forced = survivor.variant(["--force-new-cluster"]);
    for (const member of cluster.members) cluster.exclude(member);
    cluster.include(forced);
    await cluster.start([forced]);
    expect(forced.log).toMatch(
      /writes acknowledged after entry \d+ \(term \d+, revision \d+\) by members that are gone/,
    );
    const client = cluster.client(forced);
    const stored = await readAll(client, "load/");
    expect(await load.lostAt(client)).toEqual([]);
    const busy = await inspect([forced]);
    expect([busy.code, busy.stdout]).toEqual([1, expect.stringContaining(`by process ${forced.pid}`)]);

    // Again with the flag, and then without it.
    await cluster.restart([forced]);
    expect(forced.log).toContain("--force-new-cluster has no effect");
    await forced.kill("SIGTERM");
    await cluster.start([cluster.replace(forced, survivor.variant([]))]);
    for (const name of ["new1", "new2"]) await cluster.ready([await addMember(cluster, name, { extraFlags: flags })]);
    await cluster.client(cluster.member(2)).put("grown", "back");
    await expectSameKeys(cluster);
    for (const member of cluster.members) {
      await cluster.client(member).get("grown");
      expect((await readAll(cluster.client(member), "load/")).size).toBe(stored.size);
    }
  });

  test("the flag has no effect while the other members run; after it, an old member yields and disturbs nothing", async () => {
    cluster = await startCluster(3);
    const [survivor, old] = [await cluster.leader(), await cluster.follower()];
    await old.kill();
    const flagged = old.variant(["--force-new-cluster"]);
    await cluster.start([cluster.replace(old, flagged)]);
    expect(flagged.log).toContain("the quorum is not lost");
    const place = { name: "m9", client: 1, peer: 2 };
    await memberAt(cluster.directory, place, "m9=http://127.0.0.1:2", ["--force-new-cluster"]).failToStart();
    expect(readdirSync(cluster.directory)).not.toContain("m9");

    await cluster.client(survivor).put("before", "1");
    await Promise.all(cluster.members.map((member) => member.kill()));
    const forced = cluster.replace(survivor, survivor.variant(["--force-new-cluster"]));
    await cluster.start([forced]);
    const client = cluster.client(forced);
    await client.put("after", "2");
    const { raftTerm } = await client.status();
    flagged.start();
    await readiness(flagged, /has continued without this member/);
    await client.put("after", "3");
    expect((await client.status()).raftTerm).toBe(raftTerm);
  });
});

// corruption.long.test.ts repairs a member whose log is not behind.
test("a damaged or missing state store is reported, and `heal --endpoints` repairs it, also after the others have cut their logs", async () => {
  cluster = await startCluster(3, SHORT_LOG);
  const [member, other] = (await cluster.followers()) as [MemberProcess, MemberProcess];
  const heal = (...endpoints: string[]) => run(quorate, ["heal", ...member.flags, `--endpoints=${endpoints}`]);
  const load = new Load([cluster.client(other)], 2, "load");
  await load.progress(100);
  await fillUntilCut(cluster);
  await member.kill("SIGTERM");
  const [file] = await filesIn(stateOf(member), /\.seg$/);
  await changeLargest([file], flipped);
  expect(await member.failToStart()).toContain(`${basename(file)} has a wrong checksum at offset`);
  expect(member.log).toContain("quorate heal");
  expect((await inspect([member])).stdout.replaceAll(/\s+/g, " ")).toContain("DAMAGE the state store");

  await fillUntilCut(cluster, cluster.others(member));
  expect((await heal(member.endpoint)).stderr).toContain("no member of --endpoints can be used");
  const healed = await heal(member.endpoint, `http://${other.endpoint}`);
  expect([healed.code, healed.stderr]).toEqual([0, expect.stringContaining("start the member as usual")]);
  expect(readdirSync(`${member.dataDir}/damaged-1/member/state`)).toContain(basename(file));
  await cluster.start([member]);

  await member.kill();
  rmSync(stateOf(member), { recursive: true });
  expect(await member.failToStart()).toMatch(
    /begins at entry \d+, and the state store is missing or new. The log is intact/,
  );
  expect(member.log).not.toContain("must not continue with a damaged log");
  expect(member.log).toContain("quorate heal");
  expect(existsSync(stateOf(member))).toBe(false);
  expect((await heal(other.endpoint)).code).toBe(0);
  await cluster.start([member]);
  await load.stop();
  await expectSameKeys(cluster);
  await expectAcknowledged(cluster, load);
  expect((await heal(other.endpoint)).stderr).toContain(`process ${member.pid} holds the lock`);
});
