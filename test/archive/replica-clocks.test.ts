import { expect, test } from "vitest";
import { ClusterClock } from "../../src/archive/member/cluster-clock.ts";
import type { Context } from "../../src/archive/member/context.ts";
import { clusterOf, memberOf } from "../member/fakes.ts";
import { FakeEnv } from "../support/fake-env.ts";

const HOUR_MS = 3_600_000;

test.each([
  ["voters correct", "voter", HOUR_MS],
  ["replicas do not correct", "replica", 0],
] as const)("the clocks of two %s the time of the leader", async (_, role, correctionMs) => {
  const env = new FakeEnv();
  const report = { time: env.wallClock() + HOUR_MS, ageMs: 0, writers: [], isFit: true, hasKeys: false };
  const replicator = {
    env,
    memberId: 1n,
    config: { electionMs: 1_000 },
    machine: { cluster: clusterOf(() => [memberOf(1n), memberOf(2n, { role }), memberOf(3n, { role })]) },
    transport: { request: async () => ({ status: 200, headers: {}, body: Buffer.from(JSON.stringify(report)) }) },
  };
  const clock = new ClusterClock({ replicator, problems: new Map() } as unknown as Context);
  await clock.compare(true, () => undefined);
  expect(clock.time() - env.wallClock()).toBe(correctionMs);
});
