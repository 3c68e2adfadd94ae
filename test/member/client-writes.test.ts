import { expect, test } from "vitest";
import { PutRequest } from "../../proto/generated/etcdserverpb.ts";
import { PATIENT } from "../../src/api/call-limits.ts";
import { errors } from "../../src/api/errors.ts";
import { programLog } from "../../src/library/program-log.ts";
import type { AccessControl } from "../../src/member/auth/access-control.ts";
import { ClientWrites } from "../../src/member/client-writes.ts";
import type { Upkeep } from "../../src/member/upkeep/upkeep.ts";
import type { Replica } from "../../src/replica/replica.ts";
import { FakeEnv } from "../platform/fake-env.ts";
import { noUsers } from "../services/no-users.ts";

test("G-8: a command that is refused for the backlog is not checked against the quota, whose error would be unhandled", () => {
  let admitted = 0;
  const upkeep = {
    hasRoom: () => false,
    admit: () => {
      admitted++;
      return Promise.reject(errors.noSpace);
    },
  };
  const replica = {
    checkBacklog: () => {
      throw errors.tooManyRequests;
    },
  };
  const writes = new ClientWrites(
    new FakeEnv(),
    programLog(undefined, "info"),
    replica as unknown as Replica,
    noUsers as AccessControl,
    upkeep as unknown as Upkeep,
  );
  const caller = { succeed: () => undefined, fail: () => undefined };
  expect(() => writes.submit({ put: PutRequest.create({ key: "k" }) }, PATIENT, caller)).toThrow(
    errors.tooManyRequests,
  );
  expect(admitted).toBe(0);
});
