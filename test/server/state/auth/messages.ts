import { PermissionType } from "../../../../proto/generated/authpb.ts";
import * as pb from "../../../../proto/generated/etcdserverpb.ts";
import { rpcs } from "../../../../proto/generated/services.ts";
import type { Rpc } from "../../../../src/api/rpc.ts";
import type { Change, Grant, KeyRequest, Request } from "./rules.ts";

/** A call of one method. */
export interface Call {
  readonly rpc: Rpc<never, never>;
  readonly request: unknown;
}

function call<Message, Response>(rpc: Rpc<Message, Response>, request: Partial<Message>): Call {
  return { rpc: rpc as unknown as Call["rpc"], request: rpc.request.create(request) };
}

/** The password of a user never matters: the tests check permissions, not passwords. */
export const PASSWORD = "secret";

export function callOf(request: Request): Call {
  switch (request.kind) {
    case "range":
      return call(rpcs.KVRange, { key: request.key, rangeEnd: request.end });
    case "put":
      return call(rpcs.KVPut, putOf(request));
    case "delete":
      return call(rpcs.KVDeleteRange, { key: request.key, rangeEnd: request.end, prevKv: request.previous });
    case "txn":
      return call(rpcs.KVTxn, txnOf(request));
    case "watch": {
      const value = pb.WatchCreateRequest.create({ key: request.key, rangeEnd: request.end });
      return call(rpcs.WatchWatch, { requestUnion: { kind: "createRequest", value } });
    }
    case "revokeLease":
      return call(rpcs.LeaseLeaseRevoke, { ID: BigInt(request.lease) });
    case "renewLease":
      return call(rpcs.LeaseLeaseKeepAlive, { ID: BigInt(request.lease) });
    case "leaseTime":
    case "leaseKeys":
      return call(rpcs.LeaseLeaseTimeToLive, { ID: BigInt(request.lease), keys: request.kind === "leaseKeys" });
    case "listLeases":
      return call(rpcs.LeaseLeaseLeases, {});
    case "readUser":
      return call(rpcs.AuthUserGet, { name: request.user });
    case "readRole":
      return call(rpcs.AuthRoleGet, { role: request.role });
    case "change":
      return changeOf(request.change);
    case "method": {
      const found = methods.get(request.method);
      if (found === undefined) throw new Error(`no method ${request.method}`);
      return found;
    }
    default:
      throw new Error(`unknown request ${request satisfies never}`);
  }
}

/** None of them changes what later requests may do. */
export const methods: ReadonlyMap<string, Call> = new Map([
  // There is no such revision, so no key is compacted.
  ["KV.Compact", call(rpcs.KVCompact, { revision: -1 })],
  ["Cluster.MemberAdd", call(rpcs.ClusterMemberAdd, { peerURLs: ["http://127.0.0.1:1"] })],
  ["Cluster.MemberRemove", call(rpcs.ClusterMemberRemove, { ID: 1n })],
  ["Cluster.MemberUpdate", call(rpcs.ClusterMemberUpdate, { ID: 1n })],
  ["Cluster.MemberPromote", call(rpcs.ClusterMemberPromote, { ID: 1n })],
  ["Cluster.MemberList", call(rpcs.ClusterMemberList, {})],
  ["Maintenance.Status", call(rpcs.MaintenanceStatus, {})],
  ["Maintenance.Defragment", call(rpcs.MaintenanceDefragment, {})],
  ["Maintenance.Hash", call(rpcs.MaintenanceHash, {})],
  ["Maintenance.HashKV", call(rpcs.MaintenanceHashKV, {})],
  ["Maintenance.Snapshot", call(rpcs.MaintenanceSnapshot, {})],
  ["Maintenance.MoveLeader", call(rpcs.MaintenanceMoveLeader, { targetID: 1n })],
  ["Maintenance.Downgrade", call(rpcs.MaintenanceDowngrade, {})],
  ["Maintenance.Alarm get", call(rpcs.MaintenanceAlarm, { action: pb.AlarmRequestAlarmAction.GET })],
  ["Maintenance.Alarm activate", call(rpcs.MaintenanceAlarm, { action: pb.AlarmRequestAlarmAction.ACTIVATE })],
  ["Maintenance.Alarm deactivate", call(rpcs.MaintenanceAlarm, { action: pb.AlarmRequestAlarmAction.DEACTIVATE })],
  ["Auth.AuthStatus", call(rpcs.AuthAuthStatus, {})],
  ["Auth.UserList", call(rpcs.AuthUserList, {})],
  ["Auth.RoleList", call(rpcs.AuthRoleList, {})],
  ["Lease.LeaseGrant", call(rpcs.LeaseLeaseGrant, { ID: 1n, TTL: 60 })],
]);

function changeOf(change: Change): Call {
  switch (change.kind) {
    case "addUser":
      return call(rpcs.AuthUserAdd, { name: change.user, password: PASSWORD });
    case "deleteUser":
      return call(rpcs.AuthUserDelete, { name: change.user });
    case "changePassword":
      return call(rpcs.AuthUserChangePassword, { name: change.user, password: PASSWORD });
    case "addRole":
      return call(rpcs.AuthRoleAdd, { name: change.role });
    case "deleteRole":
      return call(rpcs.AuthRoleDelete, { role: change.role });
    case "grantRole":
      return call(rpcs.AuthUserGrantRole, { user: change.user, role: change.role });
    case "revokeRole":
      return call(rpcs.AuthUserRevokeRole, { name: change.user, role: change.role });
    case "grant":
      return call(rpcs.AuthRoleGrantPermission, { name: change.role, perm: permissionOf(change.grant) });
    case "revoke":
      return call(rpcs.AuthRoleRevokePermission, {
        role: change.role,
        key: change.keys.key,
        rangeEnd: change.keys.end,
      });
    case "enable":
      return call(rpcs.AuthAuthEnable, {});
    case "disable":
      return call(rpcs.AuthAuthDisable, {});
    default:
      throw new Error(`unknown change ${change satisfies never}`);
  }
}

const TYPES = { read: PermissionType.READ, write: PermissionType.WRITE, both: PermissionType.READWRITE } as const;

function permissionOf({ type, key, end }: Grant) {
  return { permType: TYPES[type], key, rangeEnd: end };
}

type RequestOf<Kind> = Extract<KeyRequest, { kind: Kind }>;

function putOf({ key, previous, lease }: RequestOf<"put">): pb.PutRequest {
  return pb.PutRequest.create({ key, prevKv: previous, lease: BigInt(lease) });
}

function txnOf({ compare, success, failure }: RequestOf<"txn">): pb.TxnRequest {
  return pb.TxnRequest.create({
    compare: compare.map(({ key, end }) => pb.Compare.create({ key, rangeEnd: end })),
    success: success.map(opOf),
    failure: failure.map(opOf),
  });
}

function opOf(request: KeyRequest): pb.RequestOp {
  switch (request.kind) {
    case "range":
      return {
        request: { kind: "requestRange", value: pb.RangeRequest.create({ key: request.key, rangeEnd: request.end }) },
      };
    case "put":
      return { request: { kind: "requestPut", value: putOf(request) } };
    case "delete": {
      const { key, end: rangeEnd, previous: prevKv } = request;
      return {
        request: { kind: "requestDeleteRange", value: pb.DeleteRangeRequest.create({ key, rangeEnd, prevKv }) },
      };
    }
    case "txn":
      return { request: { kind: "requestTxn", value: txnOf(request) } };
    default:
      throw new Error(`unknown request ${request satisfies never}`);
  }
}
