/** Faults that last, in clusters of three. The election timeout is one second. */
import { expect, test, vi } from "vitest";
import { must } from "../../../raft/assert.ts";
import { PATIENT } from "../../../src/api/call-limits.ts";
import { DISK_DELAY } from "../../../src/server/member/cluster/resignation.ts";
import { REACH } from "../../../src/server/member/readiness/reach.ts";
import { ECHO } from "../../../src/server/member/readiness/readiness-questions.ts";
import { type Host, type Hosts, INITIAL_MEMBERS, play } from "../../server/member/timeline/branch-scene.ts";
import { type Stage, until } from "../joining/stage.ts";
import { WRONG_MTU } from "../lasting/faults.ts";
import type { LinkLimits } from "../narrow-link.ts";
import { intercept, startAll, tryPut } from "./steps.ts";

const LARGE = Buffer.alloc(4_000);
const termOf = (hosts: readonly Host[]): number => Math.max(...hosts.map(({ server }) => server.status().raftTerm));

/** The script gets the leader first. */
function inCluster(script: (hosts: Hosts, stage: Stage) => Promise<void>, missingRoutes: readonly string[] = []) {
  return play([INITIAL_MEMBERS], async (all, stage) => {
    for (const route of missingRoutes) intercept(stage, route, () => ({ status: 404, body: "" }));
    const hosts = await startAll(all);
    await stage.sleep(3_000);
    await script(hosts, stage);
  });
}

/** Returns the repair. */
function narrow({ network }: Stage, from: readonly Host[], to: readonly Host[], limits: LinkLimits): () => void {
  const links = from.flatMap((a) => to.map((b) => [a.number, b.number] as const));
  for (const link of links) network.narrow(...link, limits);
  return () => {
    for (const link of links) network.widen(...link);
  };
}

function refusalsOf(hosts: readonly Host[]) {
  const onRefusal = vi.fn();
  for (const { server } of hosts) server.readiness.onSendAway(onRefusal);
  return onRefusal;
}

test.each(["out", "in", "in and out"])("a leader is replaced if large messages do not get %s", (ways) =>
  inCluster(async ([leader, ...others], stage) => {
    const term = termOf(others);
    if (ways !== "in") narrow(stage, [leader], others, WRONG_MTU);
    if (ways !== "out") narrow(stage, others, [leader], WRONG_MTU);
    void tryPut(others[0], "stuck", LARGE);
    await stage.sleep(7_000);
    for (let second = 0; second < 20; second++) {
      for (const host of others) expect(await tryPut(host, "k", LARGE)).toBe("acknowledged");
      await stage.sleep(1_000);
    }
    for (const { server } of others) expect(server.readiness.stall).toBeUndefined();
    expect(termOf(others)).toBe(term + 1);
  }),
);

test("a leader that drops large messages resigns as soon for a huge write, and again after its pause", () =>
  inCluster(async ([leader, ...others], stage) => {
    narrow(stage, others, others, { bitsPerSecond: 10_000_000 });
    for (let times = 0; times < 2; times++) {
      const repair = narrow(stage, [leader], others, WRONG_MTU);
      void tryPut(leader, "stuck", Buffer.alloc(1_000_000));
      await stage.sleep(5_500);
      const successor = others.find(({ isLeader }) => isLeader);
      expect(successor).toBeDefined();
      repair();
      await successor?.server.moveLeader(leader.server.memberId, PATIENT);
      await stage.sleep(5_000);
    }
  }));

const MISSING_IN_ETCD = [REACH.path, ECHO.path, DISK_DELAY.path];

test("among peers with the routes of etcd, a leader resigns for its link, but not for their disks", () =>
  inCluster(async ([leader, ...others], stage) => {
    const term = termOf(others);
    for (const { pod } of others) pod.diskState.stalledUntil = stage.world.now + 5_000;
    expect(await tryPut(leader, "k")).toBe("acknowledged");
    await stage.sleep(6_000);
    expect(termOf(others)).toBe(term);
    narrow(stage, [leader], others, WRONG_MTU);
    void tryPut(leader, "stuck", LARGE);
    await stage.sleep(5_500);
    expect(others.some(({ isLeader }) => isLeader)).toBe(true);
  }, MISSING_IN_ETCD));

test("a new leader resigns as soon if its first entries do not cross its link", () =>
  inCluster(async ([leader, ...others], stage) => {
    narrow(stage, [leader], others, WRONG_MTU);
    void tryPut(leader, "stuck", LARGE);
    await stage.sleep(200);
    for (const other of others) other.kill();
    await until(stage, "the leader has lost its quorum", () => !leader.isLeader);
    others[0].start();
    await until(stage, "the member with the longest log leads again", () => leader.isLeader);
    others[1].start();
    await stage.sleep(6_500);
    expect(others.some(({ isLeader }) => isLeader)).toBe(true);
  }));

test("the leader stays if all links drop large messages", () =>
  inCluster(async (hosts, stage) => {
    const term = termOf(hosts);
    const repair = narrow(stage, hosts, hosts, WRONG_MTU);
    expect(await tryPut(hosts[0], "stuck", LARGE)).toBe("failed");
    await stage.sleep(60_000);
    for (const { server } of hosts) expect(server.readiness.sendingAway).toBeUndefined();
    expect(termOf(hosts)).toBe(term);
    repair();
    for (const host of hosts) expect(await tryPut(host, "k", LARGE)).toBe("acknowledged");
  }));

// A forwarded write blocks the responses to heartbeats until its stream breaks, so leaders do lose their majority.
test("no leader resigns if all links drop large messages, and all members get large writes", () =>
  inCluster(async (hosts, stage) => {
    const term = termOf(hosts);
    narrow(stage, hosts, hosts, WRONG_MTU);
    for (let second = 0; second < 60; second++) {
      for (const host of hosts) void tryPut(host, "stuck", LARGE);
      await stage.sleep(1_000);
    }
    for (const { logged } of hosts) expect(logged).not.toContain("gives up the leadership");
    expect(termOf(hosts) - term).toBeLessThanOrEqual(30);
  }));

test.each([
  ["the leader", 0],
  ["a follower", 1],
] as const)("a put of 500 kB at %s causes no election on links of 1 Mbit/s", (_name, position) =>
  inCluster(async (hosts, stage) => {
    const term = termOf(hosts);
    const committed = hosts[0].server.status().raftIndex;
    narrow(stage, hosts, hosts, { bitsPerSecond: 1_000_000 });
    void tryPut(hosts[position], "k", Buffer.alloc(500_000));
    await stage.sleep(20_000);
    for (const { server } of hosts) expect(server.status().raftIndex).toBeGreaterThan(committed);
    expect(termOf(hosts)).toBe(term);
  }),
);

test.each([100_000, 1_000_000])("a leader stays if its link of %i bit/s is overloaded for four seconds", (rate) =>
  inCluster(async (hosts, stage) => {
    const [leader, ...others] = hosts;
    const term = termOf(hosts);
    const repair = narrow(stage, [leader], others, { bitsPerSecond: rate });
    const puts = Array.from({ length: 32 }, (_, index) => tryPut(leader, `k${index}`, Buffer.alloc(rate / 64)));
    await stage.sleep(4_000);
    repair();
    expect(new Set(await Promise.all(puts))).toEqual(new Set(["acknowledged"]));
    await stage.sleep(5_000);
    expect(termOf(hosts)).toBe(term);
  }),
);

test("a leader stays if a burst from a follower fills its link, so that an echo is late", () =>
  inCluster(async (hosts, stage) => {
    const [leader, ...others] = hosts;
    const term = termOf(hosts);
    const repairs = [
      narrow(stage, [leader], others, { bitsPerSecond: 200_000 }),
      narrow(stage, others, [leader], { bitsPerSecond: 200_000 }),
    ];
    for (let index = 0; index < 8; index++) void tryPut(others[0], `k${index}`, Buffer.alloc(12_000));
    await stage.sleep(5_000);
    for (const repair of repairs) repair();
    await stage.sleep(5_000);
    expect(termOf(hosts)).toBe(term);
  }));

test("the pause between the resignations of a member doubles if nobody can tell whose links are bad", () =>
  inCluster(
    async (hosts, stage) => {
      narrow(stage, hosts, hosts, WRONG_MTU);
      const times = new Map(hosts.map((host) => [host, [] as number[]]));
      for (let second = 0; second < 120; second++) {
        void tryPut(hosts.find(({ isLeader }) => isLeader) ?? hosts[0], "stuck", LARGE);
        await stage.sleep(1_000);
        for (const [{ logged }, own] of times)
          if (own.length < (logged.match(/gives up the leadership/g)?.length ?? 0)) own.push(second);
      }
      expect(Math.max(...[...times.values()].map(({ length }) => length))).toBeGreaterThanOrEqual(4);
      for (const own of times.values())
        for (const [index, second] of own.slice(1).entries())
          expect(second - must(own[index], "an earlier resignation")).toBeGreaterThanOrEqual(5 * 2 ** index);
    },
    [REACH.path],
  ));

test("no member sends its clients away during an ordinary election", () =>
  inCluster(async ([leader, ...others], stage) => {
    const onRefusal = refusalsOf(others);
    stage.world.hold(must(leader.pod.process, "the leader runs"), 10_000);
    await stage.sleep(9_000);
    expect(others.some(({ isLeader }) => isLeader)).toBe(true);
    expect(onRefusal).not.toHaveBeenCalled();
  }));

test("the last running member keeps its clients", () =>
  inCluster(async ([leader, follower, last], stage) => {
    const onRefusal = refusalsOf([last]);
    leader.kill();
    follower.kill();
    await stage.sleep(15_000);
    expect(last.server.readiness.stall?.cause).toBe("no leader");
    expect(onRefusal).not.toHaveBeenCalled();
  }));

test("a follower sends its clients away until its link is repaired", () =>
  inCluster(async (hosts, stage) => {
    const [leader, follower] = hosts;
    const { readiness } = follower.server;
    const term = termOf(hosts);
    const onRefusal = refusalsOf(hosts);
    const repair = narrow(stage, [follower], hosts, WRONG_MTU);
    void tryPut(follower, "stuck", LARGE);
    await stage.sleep(20_000);
    expect(readiness.sendingAway).toBeDefined();
    repair();
    await until(stage, "the follower takes its clients back", () => readiness.sendingAway === undefined);
    expect(await tryPut(follower, "k", LARGE)).toBe("acknowledged");
    expect(onRefusal).toHaveBeenCalledOnce();
    expect(termOf([leader])).toBe(term);
  }));

test("after a restart, two members wait for a paused one at the same time", () =>
  inCluster(async ([paused, newer, older], stage) => {
    older.kill();
    expect(await tryPut(newer, "k")).toBe("acknowledged");
    stage.world.hold(must(paused.pod.process, "the leader runs"), 60_000);
    newer.kill();
    const start = stage.world.now;
    for (const host of [newer, older]) host.start();
    await newer.serves();
    expect(stage.world.now - start).toBeLessThan(16_000);
  }));
