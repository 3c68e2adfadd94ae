import { setTimeout as sleep } from "node:timers/promises";
import { afterAll, beforeAll, describe, expect, test } from "vitest";
import { rpcs } from "../../../proto/generated/services.ts";
import { expectAcknowledged, expectSameKeys, reconnecting } from "../../support/agreement.ts";
import { type Cluster, type MemberProcess, startCluster } from "../../support/cluster.ts";
import { etcdctl } from "../../support/etcdctl.ts";
import { startForTest } from "../../support/fixtures.ts";
import { Load, RetriedLoad } from "../../support/load.ts";
import {
  addMember,
  endpointsOf,
  idOf,
  NOT_STRICT,
  patiently,
  removeMember,
  SHORT_LOG,
} from "../../support/reconfigure.ts";
import { fillUntilCut } from "../replication/log-cuts.ts";

async function grow(cluster: Cluster, name: string, extraFlags: readonly string[] = []): Promise<MemberProcess> {
  const member = await addMember(cluster, name, { extraFlags });
  await cluster.ready([member]);
  return member;
}

async function shrink(cluster: Cluster, member: MemberProcess, load: RetriedLoad): Promise<void> {
  expect(await load.atFullSpeed(removeMember(cluster, member))).toEqual({ code: 0, signal: null });
  await load.progress(50);
}

/** Checks that all members list the same members and have the same state. */
async function checkAgreement(cluster: Cluster): Promise<void> {
  const lists = await Promise.all(
    cluster.members.map(async (member) => {
      const { members } = await reconnecting(() =>
        cluster.client(member).unary(rpcs.ClusterMemberList, { linearizable: true }),
      );
      return members.map(({ name, peerURLs, clientURLs, isLearner }) => ({ name, peerURLs, clientURLs, isLearner }));
    }),
  );
  for (const list of lists) expect(list).toEqual(lists[0]);
  expect(new Set(lists[0]?.map(({ name }) => name))).toEqual(new Set(cluster.members.map(({ name }) => name)));
  await expectSameKeys(cluster);
}

describe("growing and shrinking", () => {
  let cluster: Cluster;
  let load: RetriedLoad;

  beforeAll(async () => {
    cluster = await startCluster(1, SHORT_LOG);
    load = new RetriedLoad(cluster, 3, "grow");
  });
  afterAll(() => cluster?.destroy());

  test("1 -> 3 -> 5 -> 3 members under load: no failure that a client does not retry", async () => {
    // The log is cut, so new members need a snapshot.
    await load.progress(100);
    await fillUntilCut(cluster);
    for (const name of ["m2", "m3", "m4", "m5"]) {
      const member = await grow(cluster, name, SHORT_LOG);
      await member.logged("applied snapshot");
      await load.progress(50);
    }
    expect(cluster.members).toHaveLength(5);
    await checkAgreement(cluster);
    // First a follower, then the leader.
    for (const member of [await cluster.follower(), await cluster.leader()]) await shrink(cluster, member, load);
    await load.stop();
    await expectAcknowledged(cluster, load);
    await checkAgreement(cluster);
    // The leadership was transferred before.
    expect(cluster.members.some(({ log }) => log.includes("asking for the leadership"))).toBe(true);
  }, 300_000);

  test("the members are the same after all of them were killed at the same time", async () => {
    const before = await etcdctl(endpointsOf(cluster), "member", "list");
    await cluster.restart();
    expect(await etcdctl(endpointsOf(cluster), "member", "list")).toBe(before);
    await expectAcknowledged(cluster, load);
    await checkAgreement(cluster);
  });

  test("3 -> 1, first the leader each time; the last member cannot be removed", async () => {
    for (const left of [2, 1]) {
      expect(await removeMember(cluster, await cluster.leader())).toEqual({ code: 0, signal: null });
      const last = cluster.member(0);
      await cluster.client(last).put("still", `${left}`);
      expect(cluster.members).toHaveLength(left);
    }
    const id = await idOf(cluster, cluster.member(0));
    await expect(etcdctl(endpointsOf(cluster), "member", "remove", id)).rejects.toThrow(
      "etcdserver: re-configuration failed due to not enough started members",
    );
    await expectAcknowledged(cluster, load);
  });
});

describe("replacing members", () => {
  test("every member is replaced under load; the data and the id of a removed one cannot return, its address can", async () => {
    const cluster = await startForTest(3, [NOT_STRICT, ...SHORT_LOG]);
    const load = new RetriedLoad(cluster, 3, "replace");
    const removed = cluster.member(0);
    const id = await idOf(cluster, removed);
    await load.progress(100);
    for (const [position, old] of cluster.members.entries()) {
      await grow(cluster, `new${position + 1}`, SHORT_LOG);
      await load.progress(50);
      await shrink(cluster, old, load);
      if (old !== removed) continue;
      removed.start();
      expect((await removed.exited()).code).toBe(0);
      expect(removed.log).toContain("the member has been permanently removed from the cluster");
      expect(removed.log).not.toContain("ready to serve client requests");
    }
    await load.stop();
    expect(cluster.members.map(({ name }) => name)).toEqual(["new1", "new2", "new3"]);
    await expectAcknowledged(cluster, load);
    await checkAgreement(cluster);

    const added = await patiently(endpointsOf(cluster), "member", "add", "again", `--peer-urls=${removed.peerUrl}`);
    // etcdctl pads ids with blanks to 16 characters.
    expect(added).toMatch(/Member +[0-9a-f]+ added/);
    expect(added).not.toContain(id);
    await expect(etcdctl(endpointsOf(cluster), "member", "remove", id)).rejects.toThrow("member not found");
  }, 300_000);

  test("a learner that is killed repeatedly while it joins catches up, is promoted, and votes", async () => {
    const cluster = await startForTest(3, [NOT_STRICT]);
    const { members, endpoints, clients } = cluster;
    const load = new Load(clients, 1, "learn");
    for (let i = 0; i < 10; i++) await cluster.client().put(`large/${i}`, "x".repeat(50_000));
    await load.progress(100);
    const learner = await addMember(cluster, "learner", { learner: true });
    // Its log may not even contain its own addition yet. It still finds the cluster again.
    for (const pause of [0, 200, 500, 900]) {
      await sleep(pause);
      await learner.kill();
      learner.start();
    }
    await cluster.ready([learner]);
    await load.stop();
    expect(load.failures).toBe(0);
    const id = await idOf(cluster, learner);
    // The voters, because a learner does not serve this request.
    await patiently(endpoints, "member", "promote", id);
    await expectAcknowledged(cluster, load);
    await checkAgreement(cluster);

    // There are four voters. Without two of the first ones, every majority needs the promoted member.
    const [a, b] = members as [MemberProcess, MemberProcess];
    await removeMember(cluster, a);
    await removeMember(cluster, b);
    await cluster.client(learner).put("promoted", "yes");
    const other = members[2] as MemberProcess;
    expect(await cluster.client(other).text("promoted")).toBe("yes");
  });
});
