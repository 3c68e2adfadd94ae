import { rpcs } from "../../../../proto/generated/services.ts";
import type { Rpc } from "../../../api/rpc.ts";
import { decodedOf, movedTo } from "../request-target.ts";

/** The HTTP paths of etcd's JSON gateway. All take POST, and the whole body is the request. */
const paths: readonly (readonly [rpc: { readonly path: string }, ...paths: string[]])[] = [
  [rpcs.KVRange, "kv/range"],
  [rpcs.KVPut, "kv/put"],
  [rpcs.KVDeleteRange, "kv/deleterange"],
  [rpcs.KVTxn, "kv/txn"],
  [rpcs.KVCompact, "kv/compaction"],
  [rpcs.WatchWatch, "watch"],
  [rpcs.LeaseLeaseGrant, "lease/grant"],
  [rpcs.LeaseLeaseRevoke, "lease/revoke", "kv/lease/revoke"],
  [rpcs.LeaseLeaseKeepAlive, "lease/keepalive"],
  [rpcs.LeaseLeaseTimeToLive, "lease/timetolive", "kv/lease/timetolive"],
  [rpcs.LeaseLeaseLeases, "lease/leases", "kv/lease/leases"],
  [rpcs.ClusterMemberAdd, "cluster/member/add"],
  [rpcs.ClusterMemberRemove, "cluster/member/remove"],
  [rpcs.ClusterMemberUpdate, "cluster/member/update"],
  [rpcs.ClusterMemberList, "cluster/member/list"],
  [rpcs.ClusterMemberPromote, "cluster/member/promote"],
  [rpcs.MaintenanceAlarm, "maintenance/alarm"],
  [rpcs.MaintenanceStatus, "maintenance/status"],
  [rpcs.MaintenanceDefragment, "maintenance/defragment"],
  [rpcs.MaintenanceHash, "maintenance/hash"],
  [rpcs.MaintenanceHashKV, "maintenance/hashkv"],
  [rpcs.MaintenanceSnapshot, "maintenance/snapshot"],
  [rpcs.MaintenanceMoveLeader, "maintenance/transfer-leadership"],
  [rpcs.MaintenanceDowngrade, "maintenance/downgrade"],
  [rpcs.AuthAuthEnable, "auth/enable"],
  [rpcs.AuthAuthDisable, "auth/disable"],
  [rpcs.AuthAuthStatus, "auth/status"],
  [rpcs.AuthAuthenticate, "auth/authenticate"],
  [rpcs.AuthUserAdd, "auth/user/add"],
  [rpcs.AuthUserGet, "auth/user/get"],
  [rpcs.AuthUserList, "auth/user/list"],
  [rpcs.AuthUserDelete, "auth/user/delete"],
  [rpcs.AuthUserChangePassword, "auth/user/changepw"],
  [rpcs.AuthUserGrantRole, "auth/user/grant"],
  [rpcs.AuthUserRevokeRole, "auth/user/revoke"],
  [rpcs.AuthRoleAdd, "auth/role/add"],
  [rpcs.AuthRoleGet, "auth/role/get"],
  [rpcs.AuthRoleList, "auth/role/list"],
  [rpcs.AuthRoleDelete, "auth/role/delete"],
  [rpcs.AuthRoleGrantPermission, "auth/role/grant"],
  [rpcs.AuthRoleRevokePermission, "auth/role/revoke"],
  [rpcs.ElectionCampaign, "election/campaign"],
  [rpcs.ElectionProclaim, "election/proclaim"],
  [rpcs.ElectionLeader, "election/leader"],
  [rpcs.ElectionObserve, "election/observe"],
  [rpcs.ElectionResign, "election/resign"],
  [rpcs.LockLock, "lock/lock"],
  [rpcs.LockUnlock, "lock/unlock"],
];

/** Paths of gRPC methods by the path of the gateway. */
export const gatewayRoutes: ReadonlyMap<string, Rpc["path"]> = new Map(
  paths.flatMap(([rpc, ...suffixes]) => suffixes.map((suffix) => [`/v3/${suffix}`, rpc.path] as const)),
);

/** Whether the gateway answers requests to this path. Others are redirected or refused like those to unknown paths. */
export function isGatewayPath(path: string): boolean {
  return /^\/v3(beta)?\//.test(path) && movedTo(path) === undefined;
}

export function rpcOf(path: string): Rpc["path"] | undefined {
  return gatewayRoutes.get(decodedOf(path)?.replace(/^\/v3beta\//, "/v3/") ?? "");
}
