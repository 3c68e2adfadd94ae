/** A leader that loses its quorum answers only those renewals that no later leader can expire early. */
import { expect, test } from "vitest";
import { must } from "../../../raft/assert.ts";
import { PATIENT } from "../../../src/api/call-limits.ts";
import { errors } from "../../../src/api/errors.ts";
import { promised } from "../../../src/api/waiter.ts";
import { SETTINGS } from "../../../src/server/config/settings-question.ts";
import { type Host, type Hosts, INITIAL_MEMBERS, play } from "../../server/member/lifecycle/timeline/branch-scene.ts";
import type { Stage } from "../joining/stage.ts";
import { intercept, startAll } from "./steps.ts";

const LEASE = { ID: 7n, TTL: 10 };

/** Resolves with the time-to-live or the error. */
function renew({ server }: Host, id = LEASE.ID): Promise<unknown> {
  return promised<number>((waiter) => server.leaseKeepAlive(id, PATIENT, waiter)).catch((error) => error);
}

/** Grants the lease and lets it age. A quorum has just confirmed the leader when this returns. */
async function grant(leader: Host, { sleep }: Stage): Promise<void> {
  await leader.server.propose({ leaseGrant: LEASE }, PATIENT);
  await sleep(3_000);
  await leader.server.readBarrier(PATIENT);
}

async function withLease(hosts: Hosts, stage: Stage): Promise<Hosts> {
  const members = await startAll(hosts);
  await grant(members[0], stage);
  return members;
}

/** The leader can still send, and never learns of the result. */
async function handOverUnseen([leader, successor, third]: Hosts, { network, sleep }: Stage): Promise<void> {
  for (const { number } of [successor, third]) network.cut(number, leader.number);
  void leader.server.moveLeader(successor.server.memberId, PATIENT).catch(() => undefined);
  while (!successor.isLeader) await sleep(5);
}

/** Quorate's library counts the granted time from its request. etcd's Go client counts the answered time from the answer. */
async function expectLastAnswerToHold([leader, other]: Hosts, { world, sleep }: Stage): Promise<void> {
  const sentAt = world.now;
  const seconds = await renew(leader);
  expect(seconds).toBeTypeOf("number");
  const ends = [sentAt + LEASE.TTL * 1_000, world.now + Number(seconds) * 1_000];
  while (other.server.state.leases.get(LEASE.ID) !== undefined) await sleep(10);
  expect(world.now).toBeGreaterThan(Math.max(...ends));
}

test("a leader that loses its quorum answers a renewal that arrives soon afterwards", () =>
  play([INITIAL_MEMBERS], async (hosts, stage) => {
    const [leader, ...followers] = await withLease(hosts, stage);
    for (const follower of followers) follower.kill();
    await stage.sleep(800);
    expect(await renew(leader)).toBeGreaterThanOrEqual(LEASE.TTL - 2);
    expect(leader.isLeader).toBe(false);
  }));

test.each([0, 250, 500, 750])(
  "an idle leader gives last answers too, %i ms after a whole second without requests",
  (ms) =>
    play([INITIAL_MEMBERS], async (hosts, stage) => {
      const [leader, ...followers] = await withLease(hosts, stage);
      await stage.sleep(1_000 + ms);
      for (const follower of followers) follower.kill();
      await stage.sleep(650);
      expect(await renew(leader)).toBeGreaterThanOrEqual(LEASE.TTL - 2);
    }),
);

test("the lease of a last answer does not expire early, even if the next leader is elected at once", () =>
  play([INITIAL_MEMBERS], async (hosts, stage) => {
    const members = await withLease(hosts, stage);
    const confirmedAt = stage.world.now;
    await handOverUnseen(members, stage);
    expect(stage.world.now - confirmedAt).toBeLessThan(400);
    await stage.sleep(confirmedAt + 850 - stage.world.now);
    await expectLastAnswerToHold(members, stage);
  }));

test("the lease of a last answer does not expire early, for a leader with a longer election timeout than its successor", () =>
  play([INITIAL_MEMBERS], async (hosts, stage) => {
    const [first, leader, third] = await startAll(hosts);
    leader.kill();
    leader.start("--election-timeout=4000");
    await leader.serves();
    await first.server.moveLeader(leader.server.memberId, PATIENT);
    await grant(leader, stage);
    leader.links("cut");
    await expectLastAnswerToHold([leader, first, third], stage);
  }));

test("a leader that was paused for longer than the time-to-live gives no last answer", () =>
  play([INITIAL_MEMBERS], async (hosts, stage) => {
    const [leader] = await startAll(hosts);
    await stage.sleep(3_000);
    await leader.server.propose({ leaseGrant: { ...LEASE, TTL: 2 } }, PATIENT);
    await leader.server.readBarrier(PATIENT);
    leader.links("cut");
    const renewal = renew(leader);
    await stage.sleep(50);
    stage.world.hold(must(leader.pod.process, "a process"), 4_500);
    expect(await renewal).toBe(errors.noLeader);
  }));

test("a renewal that arrives an election timeout after the last confirmation gets no last answer", () =>
  play([INITIAL_MEMBERS], async (hosts, stage) => {
    const [leader] = await withLease(hosts, stage);
    leader.links("cut");
    // The leader counts its election timeout in ticks, so it still leads after the pause.
    stage.world.hold(must(leader.pod.process, "a process"), 1_000);
    await stage.sleep(1_001);
    expect(leader.isLeader).toBe(true);
    expect(await renew(leader)).toBe(errors.noLeader);
  }));

test("a leader whose machine was suspended gives no last answer", () =>
  play([INITIAL_MEMBERS], async (hosts, stage) => {
    const [leader] = await withLease(hosts, stage);
    leader.links("cut");
    leader.pod.clock.wallOffsetMs += 60_000;
    expect(await renew(leader)).toBe(errors.noLeader);
  }));

test("the shortest election timeout of all members limits the last answers", () =>
  play([INITIAL_MEMBERS], async (hosts, stage) => {
    const [leader, follower] = await startAll(hosts);
    follower.kill();
    follower.start("--election-timeout=500");
    await follower.serves();
    await grant(leader, stage);
    leader.links("cut");
    const early = renew(leader);
    await stage.sleep(600);
    expect(leader.isLeader).toBe(true);
    expect(await Promise.all([early, renew(leader)])).toEqual([expect.any(Number), errors.noLeader]);
  }));

test("a leader gives no last answer while the election timeout of a member is unknown", () =>
  play([INITIAL_MEMBERS], async ([first, second], stage) => {
    for (const host of [first, second]) host.start();
    for (const host of [first, second]) await host.serves();
    const leader = first.isLeader ? first : second;
    await grant(leader, stage);
    leader.links("cut");
    expect(await renew(leader)).toBe(errors.noLeader);
  }));

test("a member that no longer tells its election timeout ends the last answers", () =>
  play([INITIAL_MEMBERS], async (hosts, stage) => {
    const [leader, follower] = await startAll(hosts);
    await stage.sleep(2_000);
    follower.kill();
    intercept(stage, SETTINGS.path, () => ({ status: 404, body: Buffer.alloc(0) }));
    follower.start();
    await follower.serves();
    await grant(leader, stage);
    leader.links("cut");
    expect(await renew(leader)).toBe(errors.noLeader);
  }));

test("a last answer never says that a lease is unknown, because the next leader may have granted it", () =>
  play([INITIAL_MEMBERS], async (hosts, stage) => {
    const [leader] = await withLease(hosts, stage);
    leader.links("cut");
    expect(await renew(leader, 8n)).toBe(errors.noLeader);
  }));

test("a leader that learns of its successor forwards the renewal, and so sees a revoke", () =>
  play([INITIAL_MEMBERS], async (hosts, stage) => {
    const [leader, successor, third] = await withLease(hosts, stage);
    await handOverUnseen([leader, successor, third], stage);
    await successor.server.propose({ leaseRevoke: { ID: LEASE.ID } }, PATIENT);
    const renewal = renew(leader);
    for (const { number } of [successor, third]) stage.network.mend(number, leader.number);
    expect(await renewal).toBe(0);
  }));
