/** A follower has acknowledged a write to its client, and the leader does not know that the write is committed. */
import { expect, test } from "vitest";
import { PutRequest } from "../../../proto/generated/etcdserverpb.ts";
import { PATIENT } from "../../../src/api/call-limits.ts";
import { promised } from "../../../src/api/waiter.ts";
import { FOUNDERS, type Host, type Hosts, play } from "../../member/lifecycle/history/branch-scene.ts";
import type { Stage } from "../joining/stage.ts";
import { startAll, tryPut } from "./steps.ts";

const ID = 7n;
const grant = ({ server }: Host) => server.propose({ leaseGrant: { ID, TTL: 60 } }, PATIENT);
const renew = ({ server }: Host) => promised<number>((waiter) => server.leaseKeepAlive(ID, PATIENT, waiter));

/** Returns what `ask` learns after the write. The leader gets no acknowledgements until well after the question. */
async function afterEarlyCommit<T>({ network, sleep }: Stage, write: () => Promise<unknown>, ask: () => Promise<T>) {
  await sleep(1_000);
  network.loses = ({ type }) => type === "MsgAppResp";
  await write();
  const answer = ask();
  await sleep(300);
  network.loses = undefined;
  return await answer;
}

function withCluster(script: (hosts: Hosts, stage: Stage) => Promise<void>) {
  return play([FOUNDERS], async (hosts, stage) => script(await startAll(hosts), stage));
}

const PLACES = [
  ["the leader", 0],
  ["the other follower", 2],
] as const;

test.each(PLACES)("a read at %s sees the write", (_, at) =>
  withCluster(async (hosts, stage) => {
    const count = () => hosts[at].server.readBarrier(PATIENT).then(() => hosts[at].count("key"));
    expect(await afterEarlyCommit(stage, () => hosts[1].put("key", 1), count)).toBe(1);
  }),
);

test.each(PLACES)("a renewal at %s sees the grant, and then the revoke", (_, at) =>
  withCluster(async (hosts, stage) => {
    const revoke = () => hosts[1].server.propose({ leaseRevoke: { ID } }, PATIENT);
    const ask = () => renew(hosts[at]);
    expect(await afterEarlyCommit(stage, () => grant(hosts[1]), ask)).toBe(60);
    expect(await afterEarlyCommit(stage, revoke, ask)).toBe(0);
  }),
);

test("the list of a lease's keys has the write", () =>
  withCluster(async ([leader, follower], stage) => {
    await grant(leader);
    const put = () => follower.server.propose({ put: PutRequest.create({ key: "key", lease: ID }) }, PATIENT);
    const lease = await afterEarlyCommit(stage, put, () => leader.server.leaseTimeToLive(ID, true, PATIENT));
    expect(lease?.keys).toEqual(["key"]);
  }));

test("the write survives the loss of the follower and a power cut at the leader", () =>
  withCluster(async ([leader, follower, third], { network, sleep }) => {
    await sleep(1_000);
    third.kill();
    network.loses = ({ type }) => type === "MsgAppResp";
    expect(await tryPut(follower, "key0")).toBe("acknowledged");
    follower.kill();
    leader.pod.process?.end("power loss");
    network.loses = undefined;
    for (const host of [leader, third]) host.start();
    await third.serves();
    expect(third.count("key")).toBe(1);
  }));

test("requests for a lease go on to the next leader if the old one never learns of the commit", () =>
  withCluster(async ([leader, follower], { network, sleep }) => {
    await sleep(1_000);
    const { memberId } = leader.server;
    network.loses = ({ type, to }) => to === memberId && (type === "MsgAppResp" || type === "MsgHeartbeatResp");
    await grant(follower);
    const [seconds, lease] = await Promise.all([renew(leader), leader.server.leaseTimeToLive(ID, true, PATIENT)]);
    expect([seconds, lease?.grantedSeconds, leader.isLeader]).toEqual([60, 60, false]);
  }));

test("other leases do not age while a renewal waits for the commit", () =>
  withCluster(async ([leader, follower], { network, sleep }) => {
    await leader.server.propose({ leaseGrant: { ID: 8n, TTL: 60 } }, PATIENT);
    await sleep(1_000);
    network.loses = ({ type }) => type === "MsgAppResp";
    await grant(follower);
    const renewal = renew(leader);
    await sleep(5_000);
    network.loses = undefined;
    expect(await renewal).toBe(60);
    expect((await leader.server.leaseTimeToLive(8n, false, PATIENT))?.remainingSeconds).toBeGreaterThan(56);
  }));
