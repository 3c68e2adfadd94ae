import { expect, test } from "vitest";
import { pruneExpired } from "../../../src/server/archive/member/steps/pruning.ts";
import { Scope } from "../../../src/server/replication/scope.ts";
import { FakeEnv } from "../../support/fake-env.ts";

test("a leader prunes nothing if its stop has ended the questions for the retentions", async () => {
  const scope = new Scope(new FakeEnv());
  const upkeep = { expired: { kept: "base", retentionMs: 1, isKeptIntact: true } };
  const retentions = { areAllKnown: true, longestKnownMs: 1, askAll: async () => scope.end() };
  const archive = new Proxy({}, { get: () => expect.unreachable("the archive was used") });

  await pruneExpired({ archive, retentions, replicator: { scope }, state: { leadership: { upkeep } } } as never);
  expect(upkeep.expired).toBeUndefined();
});
