import { expect, test } from "vitest";
import { ClusterClock } from "../../../src/server/archive/member/cluster-clock.ts";
import type { Context } from "../../../src/server/archive/member/context.ts";
import { KnownPeers } from "../../../src/server/replication/known-peers.ts";
import type { Replicator } from "../../../src/server/replication/replicator.ts";
import { FakeEnv } from "../../support/fake-env.ts";
import { clusterOf, memberOf } from "../member/fakes.ts";

const HOUR_MS = 3_600_000;

test.each([
  ["voters correct", "voter", HOUR_MS],
  ["replicas do not correct", "replica", 0],
] as const)("the clocks of two %s the time of the leader", async (_, role, correctionMs) => {
  const env = new FakeEnv();
  const request = async (id: bigint) => {
    const answer = { member: `${id}`, settings: {}, now: env.wallClock() + HOUR_MS };
    return { status: 200, headers: {}, body: Buffer.from(JSON.stringify(answer)) };
  };
  const replicator = {
    env,
    memberId: 1n,
    electionMs: 1_000,
    scope: new AbortController(),
    machine: { cluster: clusterOf(() => [memberOf(1n), memberOf(2n, { role }), memberOf(3n, { role })]) },
    transport: { request, activeSince: () => 1 },
  };
  const peers = new KnownPeers(replicator as unknown as Replicator);
  const clock = new ClusterClock({ replicator, peers, problems: new Map() } as unknown as Context);
  await clock.compare(true, () => undefined);
  expect(clock.time() - env.wallClock()).toBe(correctionMs);
});
