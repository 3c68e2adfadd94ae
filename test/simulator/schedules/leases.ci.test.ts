/** Schedules in which a mistake would end a lease early, and so delete its keys, or keep a dead lease too long. */
import { expect, test } from "vitest";
import { must } from "../../../raft/assert.ts";
import { PATIENT } from "../../../src/api/call-limits.ts";
import { promised } from "../../../src/api/waiter.ts";
import { type Host, INITIAL_MEMBERS, play } from "../../server/member/lifecycle/timeline/branch-scene.ts";
import { joining, startAll, tryPut } from "./steps.ts";

const LEASE = { ID: 7n, TTL: 60 };
const SHORT_LEASE = { ID: 8n, TTL: 10 };

const grant = ({ server }: Host) => server.propose({ leaseGrant: LEASE }, PATIENT);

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
    await promised<number>((waiter) => follower.server.leaseKeepAlive(LEASE.ID, PATIENT, waiter));
    expect(await secondsLeft(leader)).toBeGreaterThan(58);
  }));

test.each([
  ["was killed", 12_400, (leader: Host) => leader.kill()],
  ["has handed over", 11_000, (leader: Host, next: Host) => leader.server.moveLeader(next.server.memberId, PATIENT)],
])("after a leader %s, a lease lives as long as with etcd", (_, expectedMs, replace) =>
  play([INITIAL_MEMBERS], async (hosts, { world, sleep }) => {
    const [leader, follower] = await startAll(hosts);
    await leader.server.propose({ leaseGrant: SHORT_LEASE }, PATIENT);
    await sleep(1_000);
    await replace(leader, follower);
    const livedMs = await lifeOfShortLease(follower, world, () => sleep(50));
    expect(livedMs).toBeGreaterThan(expectedMs - 100);
    expect(livedMs).toBeLessThan(expectedMs + 700);
  }),
);

test("a failover that has saved no time adds none to a lease", () =>
  play([INITIAL_MEMBERS, "--pre-vote=false"], async (hosts, { world, sleep }) => {
    const [leader, ...followers] = await startAll(hosts);
    await leader.server.propose({ leaseGrant: SHORT_LEASE }, PATIENT);
    await sleep(1_000);
    leader.kill();
    const killedAt = world.now;
    while (!followers.some(({ isLeader }) => isLeader)) await sleep(10);
    const savedMs = Math.max(0, killedAt + 1_500 - world.now);
    expect(await lifeOfShortLease(followers[0], world, () => sleep(50))).toBeLessThan(11_700 + savedMs);
  }));

test("a lease does not age during one long pause", () =>
  play(joining(1), async ([host], { world, sleep }) => {
    host.start();
    await host.serves();
    await grant(host);
    world.hold(must(host.pod.process, "a process"), 12_000);
    await sleep(12_001);
    expect(await secondsLeft(host)).toBeGreaterThan(58);
  }));

test("during many short blocks, a dead lease ends a few blocks late, and no later", () =>
  play(joining(1), async ([host], { world, sleep }) => {
    host.start();
    await host.serves();
    const block = async (): Promise<void> => {
      world.hold(must(host.pod.process, "a process"), 600);
      await sleep(610);
    };
    await host.server.propose({ leaseGrant: SHORT_LEASE }, PATIENT);
    const livedMs = await lifeOfShortLease(host, world, block);
    expect(livedMs).toBeGreaterThan(11_000);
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

test("a leader that cannot apply a committed entry shows that in its status, and its leases do not age", () =>
  play([INITIAL_MEMBERS, "--election-timeout=10000"], async (hosts, { world, sleep }) => {
    const [leader] = await startAll(hosts);
    await grant(leader);
    const { appliedIndex } = leader.server.state;
    leader.pod.diskState.stalledUntil = world.now + 8_000;
    const writing = tryPut(leader, "key");
    await sleep(1_000);
    expect(leader.server.status().raftIndex).toBeGreaterThan(appliedIndex);
    expect(leader.server.status().raftAppliedIndex).toBe(appliedIndex);
    await writing;
    expect(await secondsLeft(leader)).toBeGreaterThan(56);
  }));

test("leases do not age while the leader is not ready, because a balancer would let no renewal through", () =>
  play([INITIAL_MEMBERS], async (hosts, { world, sleep }) => {
    const [leader, ...followers] = await startAll(hosts);
    await grant(leader);
    for (const { pod } of followers) pod.diskState.stalledUntil = world.now + 40_000;
    void tryPut(leader, "key");
    await sleep(39_000);
    expect(leader.server.service.whyUnready).toContain("commits nothing");
    await sleep(2_000);
    expect(leader.isLeader).toBe(true);
    expect(await secondsLeft(leader)).toBeGreaterThan(49);
  }));
