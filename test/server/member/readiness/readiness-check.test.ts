import { expect, test } from "vitest";
import { ReadinessCheck } from "../../../../src/server/member/readiness/readiness-check.ts";
import { ECHO } from "../../../../src/server/member/readiness/readiness-questions.ts";
import { PeerCallError, type PeerRequest } from "../../../../src/server/peer/transport.ts";
import type { Replicator } from "../../../../src/server/replication/replicator.ts";
import { Scope } from "../../../../src/server/replication/scope.ts";
import { FakeEnv } from "../../../support/fake-env.ts";
import { silent } from "../../../support/silent-logger.ts";

type Peers = "serving" | "not serving" | "silent" | "closed" | "talking nonsense" | "etcd";

/** Member 1 follows member 2. A test changes `world`, and lets time pass. */
function follower(peers: Peers) {
  const env = new FakeEnv();
  const world = { peers, answersReads: true, dropsLarge: false, leader: 2n, diskMs: 0, commit: 0, isInEntry: false };
  /** While the member is slow, its leader answers, and it applies an entry in each tick. */
  const pace = { isSlow: false };
  const reads: (() => void)[] = [];
  const confirmations: (() => void)[] = [];
  /** The members that were asked. */
  const questions: bigint[] = [];
  const request = async (id: bigint, { path, signal }: PeerRequest) => {
    questions.push(id);
    if (world.peers === "silent") await new Promise((resolve) => signal?.addEventListener("abort", resolve));
    if (world.peers === "closed") throw new PeerCallError("refused", false, { code: "ECONNREFUSED" });
    if (world.peers === "silent" || (path === ECHO.path && world.dropsLarge)) throw new PeerCallError("late", true);
    if (world.peers === "etcd") return { status: 404, headers: {}, body: Buffer.alloc(0) };
    const answer = world.peers === "talking nonsense" ? [] : { member: String(id), serves: world.peers === "serving" };
    return { status: 200, headers: {}, body: Buffer.from(JSON.stringify(answer)) };
  };
  const machine = Object.assign(world, { appliedIndex: 0, stable: 1, before: { index: 0 }, entries: [], worstMs: 0 });
  const check = new ReadinessCheck({
    env,
    scope: new Scope(env),
    log: silent,
    memberId: 1n,
    config: { electionMs: 1_000, heartbeatMs: 100 },
    electionMs: 1_000,
    role: world,
    fitness: world,
    machine: world,
    raft: { voters: [1n, 2n, 3n], log: world },
    withdrawn: new AbortController().signal,
    reads: {
      barrier: () => new Promise<void>((resolve) => reads.push(resolve)),
      sharedConfirmation: () => new Promise<void>((resolve) => confirmations.push(resolve)),
      refuseWaiting: () => undefined,
    },
    proposals: { refuseHeld: () => undefined },
    transport: { request, roundTripMs: () => 4_000 },
  } as unknown as Replicator);
  check.ready();
  const after = async (ms: number, tickMs = 100) => {
    for (let passed = 0; passed < ms; passed += tickMs) {
      await env.advance(tickMs);
      check.ticked();
      if (pace.isSlow) machine.appliedIndex++;
      const hasLeader = world.leader !== 0n;
      if (hasLeader && (world.answersReads || pace.isSlow)) for (const resolve of confirmations.splice(0)) resolve();
      if (hasLeader && world.answersReads) for (const resolve of reads.splice(0)) resolve();
      await env.settle();
    }
    return [check.stall?.cause, check.sendingAway === undefined ? "keeps" : "sends away"];
  };
  return { world, machine, pace, questions, check, after };
}

const FAULTS = {
  "no leader": { leader: 0n },
  behind: { answersReads: false },
  disk: { diskMs: 3_000 },
  backlog: { answersReads: false, commit: 1 },
};

test.each([
  ["no leader", "serving", "sends away"],
  ["no leader", "silent", "sends away"],
  ["no leader", "talking nonsense", "sends away"],
  ["no leader", "not serving", "keeps"],
  ["no leader", "closed", "keeps"],
  ["behind", "serving", "sends away"],
  ["disk", "serving", "sends away"],
  ["disk", "not serving", "keeps"],
  ["backlog", "serving", "sends away"],
  ["backlog", "silent", "keeps"],
] as const)("with the cause '%s' and peers that are %s, a member %s its clients", async (cause, peers, result) => {
  const { world, after } = follower(peers);
  const sound = { ...world };
  expect(await after(5_000)).toEqual([undefined, "keeps"]);
  Object.assign(world, FAULTS[cause]);
  expect(await after(7_000)).toEqual([cause, result]);
  Object.assign(world, sound, { peers: "serving" });
  expect(await after(300)).toEqual([undefined, "keeps"]);
});

test("a slow member keeps its clients and stays ready, until its calls time out", async () => {
  const { world, pace, check, after } = follower("serving");
  world.answersReads = false;
  pace.isSlow = true;
  expect(await after(6_000)).toEqual(["behind", "keeps"]);
  expect(check.whyNotReady).toBeUndefined();
  expect(await after(2_000)).toEqual(["behind", "sends away"]);
  expect(check.whyNotReady).toBeDefined();
});

test("a member whose disk is as slow as those of its peers stays ready, until its writes time out", async () => {
  const { world, check, after } = follower("not serving");
  world.diskMs = 2_900;
  expect(await after(10_000)).toEqual(["disk", "keeps"]);
  expect(check.whyNotReady).toBeUndefined();
  world.diskMs = 7_000;
  expect(check.whyNotReady).toBe("the disk of this member is too slow");
});

test("between two slow writes, a member does not tell its peers that it serves", async () => {
  const { machine, check, after } = follower("serving");
  await after(1_000);
  expect(check.answer().serves).toBe(true);
  machine.worstMs = 2_900;
  expect(check.answer().serves).toBe(false);
});

test.each([
  ["no leader", "serving", "etcdserver: no leader", false],
  ["disk", "serving", "etcdserver: this member makes no progress", true],
  ["disk", "etcd", "etcdserver: this member makes no progress", true],
  ["behind", "silent", "etcdserver: this member makes no progress", false],
] as const)("with the cause '%s' and %s peers, the refusal is '%s'", async (cause, peers, message, forwards) => {
  const { world, check, after } = follower(peers);
  Object.assign(world, FAULTS[cause]);
  await after(3_000);
  expect(check.sendingAway).toMatchObject({ error: { message }, isStuck: true, forwardsRenewals: forwards });
  expect(check.refusal).toBeUndefined();
});

test("after a relapse, a member waits before it takes its clients back, but is no longer stuck", async () => {
  const { world, check, after } = follower("serving");
  for (const expected of ["keeps", "sends away"]) {
    world.diskMs = 3_000;
    await after(3_000);
    world.diskMs = 0;
    expect((await after(300))[1]).toBe(expected);
  }
  expect(check.sendingAway?.isStuck).toBe(false);
  expect(await after(5_000)).toEqual([undefined, "keeps"]);
});

test("a member that is partitioned decides before its watches fail, whatever round trip it has measured", async () => {
  const { world, after } = follower("silent");
  world.leader = 0n;
  expect(await after(2_600)).toEqual(["no leader", "sends away"]);
});

test("neither a pause of the process nor a large entry is a reason for not serving", async () => {
  const { world, after } = follower("serving");
  world.answersReads = false;
  expect(await after(120_000, 60_000)).toEqual([undefined, "keeps"]);
  Object.assign(world, { commit: 1, isInEntry: true });
  expect(await after(20_000)).toEqual([undefined, "keeps"]);
});

test("clients stay away from a link that carries only reads, also during an election among the others", async () => {
  const { world, after } = follower("serving");
  Object.assign(world, { answersReads: false, dropsLarge: true });
  await after(4_000);
  world.answersReads = true;
  expect(await after(10_000)).toEqual(["link", "sends away"]);
  world.peers = "not serving";
  expect(await after(2_000)).toEqual(["link", "sends away"]);
});

test("a member that is only slow asks its peers nothing until its calls are about to time out", async () => {
  const { world, pace, questions, after } = follower("serving");
  world.answersReads = false;
  pace.isSlow = true;
  await after(5_000);
  expect(questions).toEqual([]);
  expect(await after(2_500)).toEqual(["behind", "sends away"]);
});

test("an open question from an earlier fault does not make the leader count as silent", async () => {
  const { world, check, after } = follower("silent");
  world.answersReads = false;
  await after(2_300);
  Object.assign(world, { answersReads: true, peers: "serving" });
  await after(500);
  Object.assign(world, { answersReads: false, diskMs: 3_000 });
  expect(await after(4_000)).toEqual(["disk", "sends away"]);
  expect(check.sendingAway?.forwardsRenewals).toBe(true);
});

test("a follower asks a leader that it hears only once, and counts it as silent meanwhile", async () => {
  const { world, questions, check, after } = follower("silent");
  world.answersReads = false;
  expect(await after(8_000)).toEqual(["behind", "sends away"]);
  expect(check.sendingAway?.forwardsRenewals).toBe(false);
  expect(questions.filter((id) => id === 2n)).toHaveLength(1);
  expect(questions.filter((id) => id === 3n).length).toBeGreaterThan(3);
});
