import { expect, test, vi } from "vitest";
import { PutRequest } from "../../proto/generated/etcdserverpb.ts";
import { PATIENT } from "../../src/api/call-limits.ts";
import { DEFAULT_LIMITS } from "../../src/config/limits.ts";
import type { AccessControl } from "../../src/member/auth/access-control.ts";
import { ClientWrites } from "../../src/member/client-writes.ts";
import type { Upkeep } from "../../src/member/upkeep/upkeep.ts";
import type { Replica } from "../../src/replica/replica.ts";
import { noUsers } from "../services/no-users.ts";
import { FakeEnv } from "../support/fake-env.ts";
import { silent } from "../support/silent-logger.ts";
import { gate } from "./fakes.ts";

function put(writes: ClientWrites): void {
  writes.submit({ put: PutRequest.create({ key: "k" }) }, PATIENT, { succeed: vi.fn(), fail: vi.fn() });
}

function open(env: FakeEnv, replica: object, hasRoom: () => boolean, waitForRoom: () => Promise<void>) {
  const upkeep = { hasRoom, quota: { waitForRoom } } as unknown as Upkeep;
  return new ClientWrites(env, silent, replica as Replica, noUsers as AccessControl, upkeep);
}

test("N-11: of the writers that wait for the same measurement, only as many are proposed as there is room for", async () => {
  const env = new FakeEnv();
  let [room, measured] = [0, gate()];
  const replica = { config: { limits: DEFAULT_LIMITS }, proposals: { propose: vi.fn(() => room--) } };
  const writes = open(
    env,
    replica,
    () => room > 0,
    () => measured,
  );
  for (let i = 0; i < 5; i++) put(writes);
  for (const total of [2, 4]) {
    measured.open();
    [room, measured] = [2, gate()];
    await env.settle();
    expect(replica.proposals.propose).toHaveBeenCalledTimes(total);
  }
});
