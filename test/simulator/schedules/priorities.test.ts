/** --leader-priority in clusters of three. The election timeout is one second. */
import { expect, test, vi } from "vitest";
import { AlarmRequestAlarmAction, AlarmType } from "../../../proto/generated/etcdserverpb.ts";
import { must } from "../../../raft/assert.ts";
import { PATIENT } from "../../../src/api/call-limits.ts";
import { Channel } from "../../../src/server/lifecycle/joining/channel.ts";
import { STANDING } from "../../../src/server/member/cluster/priorities/standing.ts";
import { setVoters } from "../../../src/tools/cli/members/set-voters.ts";
import { type Host, type Hosts, INITIAL_MEMBERS, play } from "../../server/member/timeline/branch-scene.ts";
import { JOIN_TOKEN } from "../joining/process.ts";
import { type Stage, until } from "../joining/stage.ts";
import { createSimEnv } from "../sim-env.ts";
import { intercept, joining, startAll, tryPut } from "./steps.ts";

const flag = (priority = 1): string => `--leader-priority=${priority}`;
const termOf = ({ server }: Host): number => server.status().raftTerm;
const leads = (host: Host): boolean => host.pod.process?.server !== undefined && host.isLeader;
const move = (from: Host, to: Host) => from.server.moveLeader(to.server.memberId, PATIENT);
const attemptsOf = ({ logged }: Host): number => logged.split("to a member with a higher priority").length - 1;

async function secondsUntilLeads(stage: Stage, ...hosts: Host[]): Promise<number> {
  const start = stage.world.now;
  await until(stage, `one of ${hosts.map(({ number }) => number)} leads`, () => hosts.some(leads));
  return (stage.world.now - start) / 1_000;
}

async function restart(host: Host, priority: number): Promise<void> {
  host.kill();
  host.start(flag(priority));
  await host.serves();
}

/** Gives the followers of a running cluster their priorities. The script gets the leader first, which has priority 1. */
function withFollowers(priorities: readonly number[], script: (hosts: Hosts, stage: Stage) => Promise<void>) {
  return play([INITIAL_MEMBERS], async (all, stage) => {
    const hosts = await startAll(all);
    for (const [at, priority] of priorities.entries()) await restart(must(hosts[at + 1], "a follower"), priority);
    await script(hosts, stage);
  });
}

test("members exchange nothing until one has a priority", () =>
  play([INITIAL_MEMBERS], async (hosts, stage) => {
    const onRequest = vi.fn(() => undefined);
    intercept(stage, STANDING.path, onRequest);
    const [first, second] = await startAll(hosts);
    await move(first, second);
    await stage.sleep(10_000);
    expect(onRequest).not.toHaveBeenCalled();
    await restart(first, 2);
    await stage.sleep(2_000);
    expect(onRequest).toHaveBeenCalled();
  }));

test("a higher priority leads after a while, and an equal one moves nothing", () =>
  withFollowers([2], async ([, preferred, other], stage) => {
    const seconds = await secondsUntilLeads(stage, preferred);
    expect(seconds).toBeGreaterThan(4);
    expect(seconds).toBeLessThan(8);
    const term = termOf(preferred);
    await restart(other, 2);
    await stage.sleep(15_000);
    expect(termOf(preferred)).toBe(term);
  }));

test.each([
  ["hands over at once to a current member", undefined, true],
  ["hands over at once to etcd", { status: 404, body: Buffer.from("404 page not found") }, true],
  ["stays if the other member answers nonsense", { status: 200, body: Buffer.from("null") }, false],
])("priority 0 wins the election that only it can win, and %s", (_, answer, handsOver) =>
  withFollowers([0], async ([leader, small, other], stage) => {
    intercept(stage, STANDING.path, () => answer && { ...answer, contentType: "text/plain" });
    other.kill();
    await leader.put("key", 1);
    leader.kill();
    other.start();
    await small.logs("became leader");
    await stage.sleep(4_000);
    expect([small.isLeader, other.isLeader]).toEqual([!handsOver, handsOver]);
  }),
);

type Fault = (hosts: Hosts, stage: Stage) => Promise<() => unknown>;

/** Each strikes the second host, and returns its repair. */
const FAULTS = {
  crashes: async ([, host]) => {
    host.kill();
    return () => host.start(flag(2));
  },
  "loses its links": async ([, host]) => {
    host.links("cut");
    return () => host.links("mend");
  },
  "has a disk that hangs": async ([, { pod }]) => {
    pod.diskState.stalledUntil = Number.POSITIVE_INFINITY;
    return () => Object.assign(pod.diskState, { stalledUntil: 0 });
  },
  "does not reach the third voter": async ([, host, other], { network }) => {
    network.cut(host.number, other.number);
    return () => network.mend(host.number, other.number);
  },
  "is corrupt": async ([leader, { server }]) => {
    const alarm = (action: number) =>
      leader.server.propose({ alarm: { action, alarm: AlarmType.CORRUPT, memberID: server.memberId } }, PATIENT);
    await alarm(AlarmRequestAlarmAction.ACTIVATE);
    return () => alarm(AlarmRequestAlarmAction.DEACTIVATE);
  },
} satisfies Record<string, Fault>;

test.each(["has a disk that hangs", "does not reach the third voter", "is corrupt"] as const)(
  "an idle leader tries no transfer to a member that %s",
  (fault) =>
    withFollowers([2], async (hosts, stage) => {
      await stage.sleep(2_000);
      const repair = await FAULTS[fault](hosts, stage);
      await stage.sleep(15_000);
      expect(attemptsOf(hosts[0])).toBe(0);
      await repair();
      await secondsUntilLeads(stage, hosts[1]);
    }),
);

test.each(["crashes", "loses its links", "has a disk that hangs"] as const)(
  "a member that %s whenever it leads waits longer each time, under changing leaders",
  (fault) =>
    withFollowers([2], async (hosts, stage) => {
      const [first, preferred, third] = hosts;
      await secondsUntilLeads(stage, preferred);
      for (const [seconds, successor] of [
        [10, third],
        [20, first],
        [40, third],
      ] as const) {
        // Only the successor can be elected.
        const { memberId } = successor.server;
        stage.network.loses = ({ type, from, to }) =>
          (type === "MsgPreVote" && from !== memberId) || (type === "MsgTimeoutNow" && to !== memberId);
        await stage.sleep(500);
        const repair = await FAULTS[fault](hosts);
        void tryPut(first, "key");
        await secondsUntilLeads(stage, successor);
        await until(stage, "the former leader has stepped down", () => !leads(preferred));
        stage.network.loses = undefined;
        repair();
        expect(await secondsUntilLeads(stage, preferred)).toBeGreaterThanOrEqual(seconds);
      }
    }),
);

test("transfers that fail become rare", () =>
  withFollowers([2], async ([leader], { network, sleep }) => {
    network.loses = ({ type }) => type === "MsgTimeoutNow";
    await sleep(70_000);
    expect(attemptsOf(leader)).toBe(3);
  }));

test.each([
  ["stops", [2, 3]],
  ["stops", [3, 2]],
  ["stops", [0, 1]],
  ["resigns", [2, 3]],
  ["resigns", [3, 2]],
] as const)("a leader that %s chooses the higher of the priorities %j", (event, priorities) =>
  withFollowers(priorities, async ([leader, second, third], stage) => {
    const term = termOf(leader);
    await move(leader, leader);
    await stage.sleep(2_000);
    if (event === "stops") leader.pod.process?.stop();
    else {
      leader.pod.diskState.stalledUntil = Number.POSITIVE_INFINITY;
      void tryPut(second, "key");
    }
    await secondsUntilLeads(stage, priorities[0] > priorities[1] ? second : third);
    expect(termOf(second)).toBe(term + 1);
  }),
);

test("move-leader holds for ten minutes, also at priority 0 and after a restart of the former leader", () =>
  withFollowers([2, 0], async ([, preferred, small], stage) => {
    await secondsUntilLeads(stage, preferred);
    await move(preferred, small);
    await restart(preferred, 2);
    await stage.sleep(590_000);
    expect(small.isLeader).toBe(true);
    expect(await secondsUntilLeads(stage, preferred)).toBeLessThan(12);
  }));

test("move-leader between two members without a priority holds until its target loses the leadership", () =>
  withFollowers([2], async ([leader, preferred, other], stage) => {
    await move(leader, other);
    await stage.sleep(15_000);
    expect(other.isLeader).toBe(true);
    other.kill();
    expect(await secondsUntilLeads(stage, preferred)).toBeLessThan(10);
  }));

test("if set-voters is interrupted after its handover, the priorities apply only among the new voters", () =>
  play(joining(1, 2, 3), async (hosts, stage) => {
    const [leaving, , preferred] = hosts;
    for (const [at, host] of hosts.entries()) host.start(flag([3, 0, 2][at]));
    for (const host of hosts) await host.serves();
    await secondsUntilLeads(stage, leaving);
    const owner = { name: "command", dead: false, heldUntil: 0 };
    const env = createSimEnv(stage.world, owner, leaving.pod.clock, stage.random);
    const askPeer = stage.network.ask.bind(stage.network, leaving.number, owner);
    const channel = new Channel({ env, askPeer, joinToken: JOIN_TOKEN }, () => undefined);
    const say = (line: string): void => {
      if (line.endsWith("leads.")) throw new Error(line);
    };
    await expect(setVoters({ env, channel, urls: [leaving.pod.url], names: ["m2", "m3"], say })).rejects.toThrow(
      "m2 leads.",
    );
    expect(await secondsUntilLeads(stage, preferred)).toBeLessThan(5);
    await stage.sleep(45_000);
    expect(preferred.isLeader).toBe(true);
    await secondsUntilLeads(stage, leaving);
  }));
