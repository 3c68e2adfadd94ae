/** Schedules in which a mistake would end a lease early, and so delete its keys, or keep a dead lease too long. */
import { expect, test } from "vitest";
import { must } from "../../../raft/assert.ts";
import { PATIENT } from "../../../src/api/call-limits.ts";
import { errors } from "../../../src/api/errors.ts";
import { promised } from "../../../src/api/waiter.ts";
import { type Host, INITIAL_MEMBERS, play } from "../../server/member/timeline/branch-scene.ts";
import { joining, startAll, tryPut } from "./steps.ts";

const LEASE = { ID: 7n, TTL: 60 };
const SHORT_LEASE = { ID: 8n, TTL: 10 };

const grant = ({ server }: Host) => server.propose({ leaseGrant: LEASE }, PATIENT);

/** Resolves with the time-to-live or the error. */
function renew({ server }: Host, id: bigint): Promise<unknown> {
  return promised<number>((waiter) => server.leaseKeepAlive(id, PATIENT, waiter)).catch((error) => error);
}

async function secondsLeft({ server }: Host): Promise<number> {
  return must(await server.leaseTimeToLive(LEASE.ID, false, PATIENT), "the lease").remainingSeconds;
}

/** Repeats `step` until the lease has ended, for at most a minute. Returns the milliseconds. */
async function lifeOfShortLease(host: Host, world: { now: number }, step: () => Promise<void>): Promise<number> {
  const start = world.now;
  while (host.server.state.leases.get(SHORT_LEASE.ID) !== undefined && world.now < start + 60_000) await step();
  return world.now - start;
}

test("a renewal at a follower extends the lease at the leader", () =>
  play([INITIAL_MEMBERS], async (hosts, { sleep }) => {
    const [leader, follower] = await startAll(hosts);
    await grant(leader);
    await sleep(5_000);
    expect(await renew(follower, LEASE.ID)).toBe(LEASE.TTL);
    expect(await secondsLeft(leader)).toBeGreaterThan(58);
  }));

test("a leader that has just lost its quorum answers no renewal", () =>
  play([INITIAL_MEMBERS], async (hosts, { sleep }) => {
    const [leader] = await startAll(hosts);
    await sleep(3_000);
    await grant(leader);
    await leader.server.readBarrier(PATIENT);
    leader.links("cut");
    expect(await renew(leader, LEASE.ID)).toBe(errors.noLeader);
  }));

test("a leader that learns of its successor forwards the renewal, and so sees a revoke", () =>
  play([INITIAL_MEMBERS], async (hosts, { network, sleep }) => {
    const [leader, successor, third] = await startAll(hosts);
    await grant(leader);
    await sleep(3_000);
    for (const { number } of [successor, third]) network.cut(number, leader.number);
    void leader.server.moveLeader(successor.server.memberId, PATIENT).catch(() => undefined);
    while (!successor.isLeader) await sleep(5);
    await successor.server.propose({ leaseRevoke: { ID: LEASE.ID } }, PATIENT);
    const renewal = renew(leader, LEASE.ID);
    for (const { number } of [successor, third]) network.mend(number, leader.number);
    expect(await renewal).toBe(0);
  }));

test.each([
  ["was killed", (leader: Host) => leader.kill()],
  ["has handed over", (leader: Host, next: Host) => leader.server.moveLeader(next.server.memberId, PATIENT)],
])("after a leader %s, its successor adds the same time to a lease", (_, replace) =>
  play([INITIAL_MEMBERS], async (hosts, { world, sleep }) => {
    const [leader, follower] = await startAll(hosts);
    await leader.server.propose({ leaseGrant: SHORT_LEASE }, PATIENT);
    await sleep(1_000);
    await replace(leader, follower);
    const livedMs = await lifeOfShortLease(follower, world, () => sleep(50));
    expect(livedMs).toBeGreaterThan(12_400);
    expect(livedMs).toBeLessThan(13_200);
  }),
);

test("a long lease keeps its age through quick changes of the leader and a restart of all members, until it is renewed", () =>
  play([INITIAL_MEMBERS], async (hosts, { sleep }) => {
    const members = await startAll(hosts);
    const [first, second, third] = members;
    await first.server.propose({ leaseGrant: { ...LEASE, TTL: 900 } }, PATIENT);
    await sleep(330_000);
    await first.server.moveLeader(second.server.memberId, PATIENT);
    await sleep(500);
    for (const host of members) host.kill();
    await startAll(hosts);
    expect(await secondsLeft(third)).toBeGreaterThan(570);
    expect(await secondsLeft(third)).toBeLessThan(610);

    expect(await renew(third, LEASE.ID)).toBe(900);
    for (const host of members) host.kill();
    await startAll(hosts);
    expect(await secondsLeft(third)).toBeGreaterThan(890);
  }));

test("a lease that runs out during one long pause can be renewed after it, and otherwise ends an election timeout later", () =>
  play(joining(1), async ([host], { world, sleep }) => {
    host.start();
    await host.serves();
    await grant(host);
    await host.server.propose({ leaseGrant: SHORT_LEASE }, PATIENT);
    world.hold(must(host.pod.process, "a process"), 70_000);
    await sleep(70_800);
    expect(await renew(host, LEASE.ID)).toBe(LEASE.TTL);
    expect(await lifeOfShortLease(host, world, () => sleep(50))).toBeLessThan(1_000);
  }));

test("during many short blocks, a dead lease ends about an election timeout late, and no later", () =>
  play(joining(1), async ([host], { world, sleep }) => {
    host.start();
    await host.serves();
    const block = async (): Promise<void> => {
      world.hold(must(host.pod.process, "a process"), 600);
      await sleep(610);
    };
    await host.server.propose({ leaseGrant: SHORT_LEASE }, PATIENT);
    const livedMs = await lifeOfShortLease(host, world, block);
    expect(livedMs).toBeGreaterThan(10_900);
    expect(livedMs).toBeLessThan(12_500);
  }));

test.each([
  ["the leader", 1],
  ["all members", 3],
])("a dead lease ends in time while the disks of %s are slow", (_, count) =>
  play([INITIAL_MEMBERS], async (hosts, { world, sleep }) => {
    const members = await startAll(hosts);
    const [leader, follower] = members;
    for (const { pod } of members.slice(0, count)) pod.diskState.slowFactor = 300 / pod.diskState.syncMs;
    const write = async (): Promise<void> => {
      void tryPut(follower, "key");
      await sleep(50);
    };
    await leader.server.propose({ leaseGrant: SHORT_LEASE }, PATIENT);
    const livedMs = await lifeOfShortLease(leader, world, write);
    expect(leader.isLeader).toBe(true);
    expect(livedMs).toBeGreaterThan(10_000);
    expect(livedMs).toBeLessThan(13_500);
  }),
);

test("a leader that cannot apply a committed entry shows that in its status, and its leases do not expire", () =>
  play([INITIAL_MEMBERS, "--election-timeout=10000"], async (hosts, { world, sleep }) => {
    const [leader] = await startAll(hosts);
    await leader.server.propose({ leaseGrant: SHORT_LEASE }, PATIENT);
    await sleep(11_000);
    const { appliedIndex } = leader.server.state;
    leader.pod.diskState.stalledUntil = world.now + 8_000;
    const writing = tryPut(leader, "key");
    await sleep(1_000);
    expect(leader.server.status().raftIndex).toBeGreaterThan(appliedIndex);
    expect(leader.server.status().raftAppliedIndex).toBe(appliedIndex);
    await writing;
    expect(await renew(leader, SHORT_LEASE.ID)).toBe(SHORT_LEASE.TTL);
  }));

test("leases do not age while the leader is not ready, because a balancer would let no renewal through", () =>
  play([INITIAL_MEMBERS], async (hosts, { world, sleep }) => {
    const [leader, ...followers] = await startAll(hosts);
    await grant(leader);
    await leader.server.propose({ leaseGrant: SHORT_LEASE }, PATIENT);
    for (const { pod } of followers) pod.diskState.stalledUntil = world.now + 40_000;
    void tryPut(leader, "key");
    await sleep(39_000);
    expect(leader.server.readiness.whyNotReady).toContain("commits nothing");
    while (leader.server.readiness.whyNotReady !== undefined) await sleep(10);
    // The leader was ready for the first 7 to 8 s of the fault.
    const livedMs = await lifeOfShortLease(leader, world, () => sleep(50));
    expect(livedMs).toBeGreaterThan(1_900);
    expect(livedMs).toBeLessThan(4_000);
    expect(leader.isLeader).toBe(true);
    expect(await secondsLeft(leader)).toBeGreaterThan(47);
  }));

test("a lease whose revoke waits for a hanging majority is not renewed after the leases have stopped aging", () =>
  play([INITIAL_MEMBERS], async (hosts, { world, sleep }) => {
    const [leader, ...followers] = await startAll(hosts);
    await leader.server.propose({ leaseGrant: SHORT_LEASE }, PATIENT);
    await sleep(9_000);
    for (const { pod } of followers) pod.diskState.stalledUntil = world.now + 30_000;
    await sleep(29_000);
    expect(leader.server.readiness.whyNotReady).toContain("commits nothing");
    expect(await renew(leader, SHORT_LEASE.ID)).toBe(0);
  }));
