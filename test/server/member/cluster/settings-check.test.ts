import { expect, test } from "vitest";
import { SettingsCheck } from "../../../../src/server/member/cluster/settings-check.ts";
import { KnownPeers } from "../../../../src/server/replication/known-peers.ts";
import type { Replicator } from "../../../../src/server/replication/replicator.ts";
import { sleep } from "../../../../src/server/replication/timers.ts";
import { FakeEnv } from "../../../support/fake-env.ts";
import { silent } from "../../../support/silent-logger.ts";
import { clusterOf, memberOf } from "../fakes.ts";

/** Member 1, whose archive is "a", and its peer. */
function setUp() {
  const env = new FakeEnv();
  const peer = { archive: "a" as unknown, aheadMs: 0, delayMs: 0, status: 200, body: "", since: 1, requests: 0 };
  const members = [memberOf(1n), memberOf(2n)];
  const lines: object[] = [];
  const write = (fields: object, message: string) => lines.push({ ...fields, message });
  const request = async () => {
    peer.requests++;
    await sleep(env, peer.delayMs);
    const answer = {
      member: "2",
      settings: { archive: peer.archive, later: "x" },
      now: env.wallClock() + peer.aheadMs,
    };
    await sleep(env, peer.delayMs);
    return { status: peer.status, headers: {}, body: Buffer.from(peer.body || JSON.stringify(answer)) };
  };
  const replicator = {
    env,
    memberId: 1n,
    electionMs: 1_000,
    scope: new AbortController(),
    log: { ...silent, warn: write, info: write },
    machine: { cluster: clusterOf(() => members) },
    transport: { request, activeSince: () => peer.since || undefined },
  };
  const known = new KnownPeers(replicator as unknown as Replicator);
  const check = new SettingsCheck(replicator as unknown as Replicator, known, () => new Map([["archive", "a"]]));
  const differingAfter = async (seconds: number, changes: Partial<typeof peer> = {}) => {
    Object.assign(peer, changes);
    for (let second = 0; second < seconds; second++) {
      known.ticked();
      check.ticked();
      await env.advance(1_000);
    }
    return check.peers()[0]?.differing;
  };
  return { env, known, peer, members, lines, differingAfter };
}

test("a difference is logged once, is unknown while the peer is down, and ends with its restart", async () => {
  const { lines, members, differingAfter } = setUp();
  members[1] = memberOf(2n, { name: "" });
  await differingAfter(1, { archive: "b" });
  members[1] = memberOf(2n);
  expect(await differingAfter(30)).toEqual(["archive"]);
  expect(await differingAfter(1, { since: 0 })).toBeUndefined();
  expect(await differingAfter(1, { since: 2, archive: "a" })).toEqual([]);
  expect(lines).toMatchObject([
    { message: "a setting differs between members", "remote-peer-name": "m2", setting: "archive", "remote-value": "b" },
    { message: "a setting no longer differs between members" },
  ]);
  members.pop();
  expect(await differingAfter(1)).toBeUndefined();
});

test.each([200, 404])("a peer that answers with %i is asked once a minute", async (status) => {
  const { peer, lines, differingAfter } = setUp();
  expect(await differingAfter(180, { status })).toEqual(status === 200 ? [] : undefined);
  expect([peer.requests, lines]).toEqual([3, []]);
});

test("a wrong clock is a difference, and a slow answer is none", async () => {
  const { differingAfter } = setUp();
  expect(await differingAfter(10, { delayMs: 4_000 })).toEqual([]);
  expect(await differingAfter(60, { delayMs: 0, aheadMs: 1_500 })).toEqual(["clock"]);
  expect(await differingAfter(10, { aheadMs: -1_500 })).toEqual(["clock"]);
  expect(await differingAfter(10, { aheadMs: 900 })).toEqual([]);
});

test("nonsense is no difference", async () => {
  const { lines, differingAfter } = setUp();
  const wrong = [{ member: "3" }, { now: "1" }, { now: 1e300 }, { settings: null }].map((field) =>
    JSON.stringify({ member: "2", settings: { archive: "b" }, now: 1, ...field }),
  );
  for (const body of ["<html>", "null", "[]", ...wrong]) expect(await differingAfter(10, { body })).toBeUndefined();
  for (const archive of [undefined, {}, "x".repeat(600)])
    expect(await differingAfter(60, { body: "", archive })).toEqual([]);
  expect(lines).toEqual([]);
});

test("a decision that asks afresh gets no old answer", async () => {
  const { env, known, peer, differingAfter } = setUp();
  const askAfresh = async () => (await Promise.all([known.askAfresh(), env.advance(10)]))[0];
  await differingAfter(1);
  peer.archive = "b";
  expect(await askAfresh()).toMatchObject([{ settings: { archive: "b" } }]);
  peer.status = 503;
  expect(await askAfresh()).toEqual([]);
});

test("a late answer of a peer's former process replaces nothing", async () => {
  const { lines, differingAfter } = setUp();
  await differingAfter(3, { archive: "b", delayMs: 2_500 });
  expect(await differingAfter(5, { archive: "a", delayMs: 0, since: 2 })).toEqual([]);
  expect(lines).toEqual([]);
});
