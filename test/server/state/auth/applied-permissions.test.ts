import { beforeEach, expect, test } from "vitest";
import { encode } from "../../../../proto/codec.ts";
import { PermissionType } from "../../../../proto/generated/authpb.ts";
import {
  AuthUserAddRequest,
  InternalRaftRequest,
  RequestHeader,
  TxnRequest,
} from "../../../../proto/generated/etcdserverpb.ts";
import { errors } from "../../../../src/api/errors.ts";
import type { Command } from "../../../../src/server/state/command.ts";
import { op, putRequest, Session } from "../harness.ts";

let session: Session;

/** Returns the error, if there is one. */
function applyAs(username: string, command: Command, authRevision = session.machine.auth.revision) {
  const header = RequestHeader.create({ ID: 1n, username, authRevision });
  const { result } = session.apply(encode(InternalRaftRequest, InternalRaftRequest.create({ ...command, header })));
  return result.kind === "error" ? result.error : undefined;
}

beforeEach(async () => {
  session = await Session.open();
  for (const name of ["root", "app"]) {
    session.answer({ authUserAdd: AuthUserAddRequest.create({ name, options: { noPassword: true } }) });
    session.answer({ authRoleAdd: { name } });
    session.answer({ authUserGrantRole: { user: name, role: name } });
  }
  const perm = { permType: PermissionType.READWRITE, key: "own", rangeEnd: "" };
  session.answer({ authRoleGrantPermission: { name: "app", perm } });
  session.answer({ authEnable: {} });
  expect(applyAs("app", { put: putRequest("own") })).toBeUndefined();
});

test("a nested transaction needs the permissions for its keys", () => {
  const txn = TxnRequest.create({ success: [op.txn({ success: [op.put("other")] })] });
  expect(applyAs("app", { txn })).toBe(errors.permissionDenied);
});

test("a permission that was used ends with its revocation", () => {
  applyAs("root", { authRoleRevokePermission: { role: "app", key: "own", rangeEnd: "" } });
  expect(applyAs("app", { put: putRequest("own") })).toBe(errors.permissionDenied);
});

test("a command from before a change of the roles is refused", () => {
  const { revision } = session.machine.auth;
  applyAs("root", { authRoleAdd: { name: "other" } });
  expect(applyAs("app", { put: putRequest("own") }, revision)).toBe(errors.oldAuthRevision);
});
