import { expect, test } from "vitest";
import { PATIENT } from "../../../../src/api/call-limits.ts";
import { MemoryDisk } from "../../../../storage/disk/memory-disk.ts";
import { type Stage, until } from "../../../simulator/joining/stage.ts";
import { peerUrl } from "../../../simulator/sim-network.ts";
import { type Host, type Hosts, INITIAL_MEMBERS, play } from "./branch-scene.ts";

const WITHDRAWS = "this member withdraws";

/** Returns the member that is partitioned with the keys `first`, and the two that have continued with the keys `second` in the same term. */
async function fork(hosts: Hosts, { sleep }: Stage, first: number, second: number, ...flags: string[]): Promise<Hosts> {
  for (const host of hosts) host.start();
  for (const host of hosts) await host.serves();
  const [odd, rollBack, former] = hosts.toSorted((a, b) => Number(a.isLeader) - Number(b.isLeader)) as Hosts;
  const revert = rollBack.copyDisk();
  former.kill();
  await odd.serves();
  await odd.put("first", first);
  await sleep(1_000);
  odd.links("cut");
  revert();
  former.start(...flags);
  rollBack.start(...flags);
  await Promise.all([former.serves(), rollBack.serves()]);
  await former.put("second", second);
  expect(former.server.status().raftTerm).toBe(odd.server.status().raftTerm);
  return [odd, rollBack, former];
}

async function cutLog(host: Host, { sleep }: Stage): Promise<void> {
  for (let round = 0; round < 3; round++) {
    await Promise.all(Array.from({ length: 50 }, () => host.put("second", 3)));
    // Longer than --backend-batch-interval. The log keeps the entries of the last flush.
    await sleep(2_000);
  }
  expect(host.pod.disk.paths().join()).not.toContain("/wal/0000000000000000-");
}

async function expectKeys(hosts: readonly Host[], first: number, second: number): Promise<void> {
  for (const host of hosts) {
    await host.serves();
    expect([host.count("first"), host.count("second")]).toEqual([first, second]);
  }
}

async function expectKeptBranch(hosts: Hosts, odd: Host, first: number): Promise<void> {
  for (const host of hosts) host.kill();
  odd.start("--force-new-cluster");
  await expectKeys([odd], first, 0);
}

test.each([
  [3, 6, "was partitioned"],
  [30, 3, "was partitioned"],
  [3, 30, "restarts"],
  [30, 3, "restarts"],
])("a member with %i writes against %i, which %s, withdraws and keeps its branch", (first, second, how) =>
  play([INITIAL_MEMBERS], async (hosts, stage) => {
    const [odd, ...rest] = await fork(hosts, stage, first, second);
    // After a restart, the entries are only on disk.
    for (const host of how === "restarts" ? hosts : []) {
      await stage.sleep(1_000);
      host.kill();
      host.start();
    }
    await stage.sleep(8_000);
    odd.links("mend");
    await odd.logs(WITHDRAWS);
    await expectKeys(rest, 0, second);
    await expectKeptBranch(hosts, odd, first);
  }),
);

test("a longer branch does not lead a member of the other one, and one peer makes no member withdraw", () =>
  play([INITIAL_MEMBERS], async (hosts, stage) => {
    const [odd, up, down] = await fork(hosts, stage, 30, 3);
    await up.serves();
    down.kill();
    odd.links("mend");
    await up.logs("the log of a peer differs");
    await stage.sleep(10_000);
    expect(odd.logged + up.logged).not.toContain(WITHDRAWS);
    down.start();
    await odd.logs(WITHDRAWS);
    await expectKeys([up, down], 0, 3);
    odd.kill();
    odd.pod.disk = new MemoryDisk();
    odd.start("--heal");
    await expectKeys(hosts, 0, 3);
  }));

test("a snapshot does not replace a branch that the log of a follower shows", () =>
  play([INITIAL_MEMBERS], async (hosts, stage) => {
    const [odd, cutting, keeping] = await fork(hosts, stage, 3, 3, "--max-wals=1", "--snapshot-catchup-entries=1");
    keeping.kill();
    keeping.start("--max-wals=0", "--election-timeout=5000");
    await keeping.serves();
    await cutLog(cutting, stage);
    odd.links("mend");
    // The log of the leader shows nothing by itself, but continues that of the follower.
    await odd.logs(WITHDRAWS);
    await expectKeptBranch(hosts, odd, 3);
  }));

test("a snapshot does not replace a branch while the peer that has shown it is silent", () =>
  play([INITIAL_MEMBERS], async (hosts, stage) => {
    const [odd, cutting, keeping] = await fork(hosts, stage, 3, 3, "--max-wals=1", "--snapshot-catchup-entries=1");
    keeping.kill();
    keeping.start("--max-wals=0", "--election-timeout=5000");
    await keeping.serves();
    await cutLog(cutting, stage);
    const link = (action: "cut" | "mend", { number }: Host): void => {
      stage.network[action](odd.number, number);
      stage.network[action](number, odd.number);
    };
    link("mend", keeping);
    await odd.logs("the log of a peer differs");
    link("cut", keeping);
    link("mend", cutting);
    await cutting.logs("is of another branch");
    await expectKeptBranch(hosts, odd, 3);
  }));

test("a member whose last entries are damaged still takes a snapshot", () =>
  play(
    [INITIAL_MEMBERS, "--max-wals=1", "--snapshot-catchup-entries=1", "--scrub-interval=0", "--heal"],
    async (hosts, stage) => {
      for (const host of hosts) host.start();
      for (const host of hosts) await host.serves();
      const [behind, , leader] = hosts.toSorted((a, b) => Number(a.isLeader) - Number(b.isLeader)) as Hosts;
      await behind.put("first", 3);
      await stage.sleep(1_000);
      behind.links("cut");
      const { disk } = behind.pod;
      for (const path of disk.paths().filter((each) => each.endsWith(".wal")))
        disk.poke(path, (content) => content.fill(1, content.indexOf("first1"), content.indexOf("first1") + 1));
      await cutLog(leader, stage);
      behind.links("mend");
      await behind.logs("restarting from a database snapshot");
    },
  ));

test("a majority that a forced cluster has given up yields if it starts beside it, and stays out", () =>
  play([INITIAL_MEMBERS], async (hosts, stage) => {
    const [forced, ...old] = hosts;
    for (const host of hosts) host.start();
    for (const host of hosts) await host.serves();
    await expectKeptBranch(hosts, forced, 0);
    for (const host of old) host.start();
    const expectWithdrawal = async (): Promise<void> => {
      for (const host of old) await host.logs(WITHDRAWS);
      await stage.sleep(10_000);
      expect(old[0].logged + old[1].logged).not.toContain("elected leader");
    };
    await expectWithdrawal();
    for (const host of hosts) host.kill();
    for (const host of old) host.start();
    await expectWithdrawal();
  }));

test("the only voter of an old copy withdraws when a later member calls it", () =>
  play([`--join=${peerUrl(1)}`, "--join-token-file=/token"], async ([initialMember, ...rest]) => {
    initialMember.start();
    await initialMember.serves();
    const revert = initialMember.copyDisk();
    for (const host of rest) host.start();
    for (const host of rest) await host.serves();
    initialMember.links("cut");
    revert();
    initialMember.start();
    await Promise.all([initialMember.serves(), rest[0].serves()]);
    await Promise.all([initialMember.put("first", 1), rest[0].put("second", 2)]);
    const { raftTerm } = rest[0].server.status();
    initialMember.links("mend");
    await initialMember.logs("its log names it as the only voter");
    await expectKeys(rest, 0, 2);
    expect(rest[0].server.status().raftTerm).toBe(raftTerm);
  }));

test("a member with a damaged store does not continue its log on the state of another branch", () =>
  play([INITIAL_MEMBERS], async (hosts, stage) => {
    const [odd] = await fork(hosts, stage, 30, 3);
    odd.kill();
    for (const path of odd.pod.disk.paths().filter((each) => each.startsWith("/data/member/state/")))
      odd.pod.disk.poke(path, (content) => Buffer.alloc(content.length, 1));
    odd.links("mend");
    odd.start("--heal");
    await odd.logs("healed this member");
    await expectKeys(hosts, 0, 3);
    expect(odd.pod.disk.paths().join()).toMatch(/damaged-1[^,]*\.wal/);
  }));

test("a member without a timeline id stops if it was removed and the logs no longer overlap", () =>
  play([INITIAL_MEMBERS, "--max-wals=1", "--snapshot-catchup-entries=1"], async (hosts, stage) => {
    const [removed, other] = hosts;
    for (const host of hosts) host.start("--strict-reconfig-check=false");
    for (const host of hosts) await host.serves();
    const { memberId } = removed.server;
    await stage.sleep(1_000);
    removed.kill();
    const { disk } = removed.pod;
    for (const path of disk.paths()) if (path.endsWith("/history")) await disk.remove(path);
    await other.serves();
    await other.server.membership.remove(memberId, PATIENT);
    await cutLog(other, stage);
    removed.start();
    await until(stage, "the member exits", () => removed.isRemoved);
    expect(removed.logged).not.toContain("learned the timeline id");
  }));
