import { expect, test, vi } from "vitest";
import { PutRequest } from "../../../proto/generated/etcdserverpb.ts";
import { PATIENT } from "../../../src/api/call-limits.ts";
import { ANONYMOUS } from "../../../src/api/caller.ts";
import { errors } from "../../../src/api/errors.ts";
import { DEFAULT_LIMITS } from "../../../src/server/config/limits.ts";
import type { AccessControl } from "../../../src/server/member/auth/access-control.ts";
import { ClientWrites } from "../../../src/server/member/client-writes.ts";
import type { Upkeep } from "../../../src/server/member/upkeep/upkeep.ts";
import type { Replicator } from "../../../src/server/replication/replicator.ts";
import { FakeEnv } from "../../support/fake-env.ts";
import { silent } from "../../support/silent-logger.ts";
import { noUsers } from "../services/no-users.ts";
import { gate } from "./fakes.ts";

function put(writes: ClientWrites) {
  const waiter = { succeed: vi.fn(), fail: vi.fn() };
  writes.submit({ put: PutRequest.create({ key: "k" }) }, PATIENT, waiter);
  return waiter;
}

function open(env: FakeEnv, replicator: object, hasRoom: () => boolean, waitForRoom: () => Promise<void>) {
  const upkeep = { hasRoom, quota: { waitForRoom } } as unknown as Upkeep;
  return new ClientWrites(
    env,
    silent,
    replicator as Replicator,
    { proposerOf: noUsers.callerOf } as unknown as AccessControl,
    upkeep,
  );
}

test("N-11: of the writers that wait for the same measurement, only as many are proposed as there is room for", async () => {
  const env = new FakeEnv();
  let [room, measured] = [0, gate()];
  const replicator = { config: { limits: DEFAULT_LIMITS }, proposals: { propose: vi.fn(() => room--) } };
  const writes = open(
    env,
    replicator,
    () => room > 0,
    () => measured,
  );
  for (let i = 0; i < 5; i++) put(writes);
  for (const total of [2, 4]) {
    measured.open();
    [room, measured] = [2, gate()];
    await env.settle();
    expect(replicator.proposals.propose).toHaveBeenCalledTimes(total);
  }
});

test("a caller without a login is refused only after the member has caught up, and its waiting bytes are limited", async () => {
  const env = new FakeEnv();
  let [isEnabled, caughtUp] = [true, gate()];
  const replicator = {
    config: { maxRequestBytes: 100, limits: { pendingProposalBytes: 1 } },
    proposals: { propose: vi.fn() },
    reads: { barrier: () => caughtUp },
  };
  const access = {
    proposerOf: () => (isEnabled ? undefined : ANONYMOUS),
    answerWithoutLog() {
      throw errors.userEmpty;
    },
  } as unknown as AccessControl;
  const upkeep = { hasRoom: () => true } as unknown as Upkeep;
  const writes = new ClientWrites(env, silent, replicator as unknown as Replicator, access, upkeep);
  const refused = put(writes);
  expect(() => put(writes)).toThrow(errors.tooManyRequests);
  caughtUp.open();
  await env.settle();
  expect(refused.fail).toHaveBeenCalledWith(errors.userEmpty);
  expect(replicator.proposals.propose).not.toHaveBeenCalled();

  caughtUp = gate();
  const served = put(writes);
  await env.settle();
  isEnabled = false;
  caughtUp.open();
  await env.settle();
  expect(served.fail).not.toHaveBeenCalled();
  expect(replicator.proposals.propose).toHaveBeenCalledOnce();
});

test("tiny commands that wait for room count with their memory", () => {
  const replicator = { config: { limits: { pendingProposalBytes: 10_000 } } };
  const writes = open(
    new FakeEnv(),
    replicator,
    () => false,
    () => gate(),
  );
  for (let i = 0; i < 5; i++) put(writes);
  expect(() => put(writes)).toThrow(errors.tooManyRequests);
});
