/** Schedules in which a mistake would end a lease early, and so delete its keys. */
import { expect, test } from "vitest";
import { must } from "../../../raft/assert.ts";
import { PATIENT } from "../../../src/api/call-limits.ts";
import { promised } from "../../../src/api/waiter.ts";
import { FOUNDERS, type Host, play } from "../../member/lifecycle/history/branch-scene.ts";
import { joining, startAll, tryPut } from "./steps.ts";

const LEASE = { ID: 7n, TTL: 60 };

const grant = ({ server }: Host) => server.propose({ leaseGrant: LEASE }, PATIENT);

async function secondsLeft({ server }: Host): Promise<number> {
  return must(await server.leaseTimeToLive(LEASE.ID, false, PATIENT), "the lease").remainingSeconds;
}

test("a renewal at a follower extends the lease at the leader", () =>
  play([FOUNDERS], async (hosts, { sleep }) => {
    const [leader, follower] = await startAll(hosts);
    await grant(leader);
    await sleep(5_000);
    await promised<number>((waiter) => follower.server.leaseKeepAlive(LEASE.ID, PATIENT, waiter));
    expect(await secondsLeft(leader)).toBeGreaterThan(58);
  }));

test.each([
  ["one long pause", 1, 12_000],
  ["many short blocks", 20, 600],
])("a lease ages by less than half of the time of %s", (_, count, milliseconds) =>
  play(joining(1), async ([host], { world, sleep }) => {
    host.start();
    await host.serves();
    await grant(host);
    for (let block = 0; block < count; block++) {
      world.hold(must(host.pod.process, "a process"), milliseconds);
      await sleep(milliseconds + 1);
    }
    expect(await secondsLeft(host)).toBeGreaterThan(54);
  }),
);

test("a leader that cannot apply a committed entry shows that in its status, and its leases do not age", () =>
  play([FOUNDERS, "--election-timeout=10000"], async (hosts, { world, sleep }) => {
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
