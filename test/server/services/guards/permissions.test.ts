import { expect, test } from "vitest";
import { AlarmRequest, AlarmRequestAlarmAction } from "../../../../proto/generated/etcdserverpb.ts";
import { rpcs } from "../../../../proto/generated/services.ts";
import { errors } from "../../../../src/api/errors.ts";
import type { Server } from "../../../../src/server/member/server.ts";
import { guardAccess } from "../../../../src/server/services/guards/access-guard.ts";
import { accessTo } from "../../../../src/server/services/guards/method-access.ts";
import { watchService } from "../../../../src/server/services/watch.ts";
import { type Access, AS_ANY_USER, AS_ROOT } from "../../../../src/server/state/auth/access.ts";
import { noUsers } from "../no-users.ts";
import { createFakeMember, createWatch, openWatch } from "../stream-harness.ts";

test("C-5 N-2 N-16 maintenance and compactions need root; Status and the list of alarms need any user", () => {
  const { KVCompact, MaintenanceSnapshot, MaintenanceHashKV, MaintenanceStatus, MaintenanceAlarm } = rpcs;
  for (const { path } of [KVCompact, MaintenanceSnapshot, MaintenanceHashKV]) {
    expect(accessTo(path)({}), path).toBe(AS_ROOT);
  }
  expect(accessTo(MaintenanceStatus.path)({})).toBe(AS_ANY_USER);
  const alarm = (action: number) => accessTo(MaintenanceAlarm.path)(AlarmRequest.create({ action }));
  expect(alarm(AlarmRequestAlarmAction.GET)).toBe(AS_ANY_USER);
  expect(alarm(AlarmRequestAlarmAction.DEACTIVATE)).toBe(AS_ROOT);
});

test("W-4 W-16 a watch needs the permission for its whole range; a refusal leaves the stream open", async () => {
  const member = createFakeMember();
  const mayRead = (access: Access): boolean => access.kind === "read" && access.key === "a" && access.rangeEnd === "b";
  const server = {
    ...member.server,
    access: { ...noUsers, callerOf: () => ({ user: "ann", revision: 1 }) },
    state: {
      ...member.server.state,
      auth: {
        isEnabled: true,
        revision: 1,
        refusal: (_: unknown, access: Access) => (mayRead(access) ? undefined : errors.permissionDenied),
      },
    },
  } as unknown as Server;
  const call = openWatch(watchService(server, member.options));
  for (const rangeEnd of ["\0", "b"]) call.send(createWatch("a", { rangeEnd }));
  await member.env.settle();
  expect(call.take().map(({ created, canceled, cancelReason }) => [created, canceled, cancelReason])).toEqual([
    [true, true, expect.stringContaining("permission denied")],
    [true, false, ""],
  ]);
  expect(call.ended).toBeUndefined();
});

test("requests that wait for a login are kept up to a limit, and sent afterwards", async () => {
  const member = createFakeMember();
  let loggedIn = (): void => undefined;
  const awaitLogin = (): Promise<void> => new Promise((resolve) => (loggedIn = resolve));
  const server = { ...member.server, readiness: {} as Server["readiness"], access: { ...noUsers, awaitLogin } };
  const handlers = guardAccess(server, watchService(server, member.options));
  // The second one shows that the memory of the first one is free again.
  for (const call of [openWatch(handlers), openWatch(handlers)]) {
    const large = createWatch("k".repeat(1 << 20));
    let sent = 0;
    for (; call.ended === undefined && sent < 200; sent++) call.send(large);
    expect([call.ended, sent]).toEqual([errors.tooManyRequests, 64]);
    await member.env.settle();
  }
  const call = openWatch(handlers);
  call.send(createWatch("k"));
  expect(call.take()).toEqual([]);
  loggedIn();
  await member.env.settle();
  expect(call.take()).toMatchObject([{ created: true, canceled: false }]);
});

test("a member that cannot serve sends away a call whose login it lacks", () => {
  const member = createFakeMember();
  const readiness = { refusal: errors.noLeader } as Server["readiness"];
  const server = {
    ...member.server,
    readiness,
    access: { ...noUsers, awaitLogin: () => new Promise<void>(() => undefined) },
  };
  expect(openWatch(guardAccess(server, watchService(server, member.options))).ended).toBe(errors.noLeader);
});
