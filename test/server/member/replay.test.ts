import { expect, test } from "vitest";
import { encode } from "../../../proto/codec.ts";
import { InternalRaftRequest, RequestHeader } from "../../../proto/generated/etcdserverpb.ts";
import { ENTRY_NORMAL } from "../../../raft/types.ts";
import type { MemberData } from "../../../src/server/datadir/start/member-data.ts";
import { replayCheck } from "../../../src/server/member/replay.ts";

test.each([
  ["before the commit index", 4, { authStatus: {} }, true, false],
  ["at the commit index", 5, { authStatus: {} }, true, true],
  ["before its own addition", 5, { authStatus: {} }, false, false],
  ["before an auth enable that may be committed", 5, { authEnable: {} }, true, false],
  ["before a role is revoked", 5, { authUserRevokeRole: { name: "a", role: "root" } }, true, false],
  ["before a role is deleted", 5, { authRoleDelete: { role: "a" } }, true, false],
  ["after that entry", 6, { authEnable: {} }, true, true],
])("whether a member has replayed enough: %s", (_, appliedIndex, command, isMember, expected) => {
  const request = InternalRaftRequest.create({ header: RequestHeader.create({}), ...command });
  const entries = [{ index: 6, term: 2, type: ENTRY_NORMAL, data: encode(InternalRaftRequest, request) }];
  const machine = { appliedIndex, cluster: { member: () => (isMember ? {} : undefined) } };
  const data = { restored: { hardState: { commit: 5 }, before: { index: 5 }, entries }, machine, memberId: 1n };
  expect(replayCheck(data as unknown as MemberData)()).toBe(expected);
});
