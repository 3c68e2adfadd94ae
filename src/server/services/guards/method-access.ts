import { type AlarmRequest, AlarmRequestAlarmAction } from "../../../../proto/generated/etcdserverpb.ts";
import { rpcs } from "../../../../proto/generated/services.ts";
import { type Access, AS_ANY_USER, AS_ROOT } from "../../state/auth/access.ts";

type MethodAccess = Access | ((request: unknown) => Access) | undefined;

/**
 * Anyone may call the method. The service or the state machine then checks each key that the request reads or changes, or
 * has rules of its own, such as the services for users and logins.
 */
const CHECKED_LATER = undefined;

const alarmAccess = (request: unknown): Access =>
  (request as AlarmRequest).action === AlarmRequestAlarmAction.GET ? AS_ANY_USER : AS_ROOT;

/** The permission that each method requires. A new method does not compile without a decision here. */
const accessByMethod: Readonly<Record<keyof typeof rpcs, MethodAccess>> = {
  KVRange: CHECKED_LATER,
  KVPut: CHECKED_LATER,
  KVDeleteRange: CHECKED_LATER,
  KVTxn: CHECKED_LATER,
  KVCompact: AS_ROOT,
  KVRangeStream: CHECKED_LATER,
  WatchWatch: CHECKED_LATER,
  LeaseLeaseGrant: AS_ANY_USER,
  LeaseLeaseRevoke: AS_ANY_USER,
  LeaseLeaseKeepAlive: CHECKED_LATER,
  LeaseLeaseTimeToLive: AS_ANY_USER,
  LeaseLeaseLeases: AS_ANY_USER,
  ClusterMemberAdd: CHECKED_LATER,
  ClusterMemberRemove: AS_ROOT,
  ClusterMemberUpdate: AS_ROOT,
  ClusterMemberList: AS_ANY_USER,
  ClusterMemberPromote: AS_ROOT,
  MaintenanceAlarm: alarmAccess,
  MaintenanceStatus: AS_ANY_USER,
  MaintenanceDefragment: AS_ROOT,
  MaintenanceHash: AS_ROOT,
  MaintenanceHashKV: AS_ROOT,
  MaintenanceSnapshot: AS_ROOT,
  MaintenanceMoveLeader: AS_ROOT,
  MaintenanceDowngrade: AS_ROOT,
  AuthAuthEnable: CHECKED_LATER,
  AuthAuthDisable: CHECKED_LATER,
  AuthAuthStatus: CHECKED_LATER,
  AuthAuthenticate: CHECKED_LATER,
  AuthUserAdd: CHECKED_LATER,
  AuthUserGet: CHECKED_LATER,
  AuthUserList: CHECKED_LATER,
  AuthUserDelete: CHECKED_LATER,
  AuthUserChangePassword: CHECKED_LATER,
  AuthUserGrantRole: CHECKED_LATER,
  AuthUserRevokeRole: CHECKED_LATER,
  AuthRoleAdd: CHECKED_LATER,
  AuthRoleGet: CHECKED_LATER,
  AuthRoleList: CHECKED_LATER,
  AuthRoleDelete: CHECKED_LATER,
  AuthRoleGrantPermission: CHECKED_LATER,
  AuthRoleRevokePermission: CHECKED_LATER,
  HealthCheck: CHECKED_LATER,
  HealthWatch: CHECKED_LATER,
  ElectionCampaign: CHECKED_LATER,
  ElectionProclaim: CHECKED_LATER,
  ElectionLeader: CHECKED_LATER,
  ElectionObserve: CHECKED_LATER,
  ElectionResign: CHECKED_LATER,
  LockLock: CHECKED_LATER,
  LockUnlock: CHECKED_LATER,
  UsageReport: AS_ROOT,
};

const accessByPath: ReadonlyMap<string, MethodAccess> = new Map(
  Object.entries(rpcs).map(([name, { path }]) => [path, accessByMethod[name as keyof typeof rpcs]]),
);

/** Returns what a caller of the method needs for a request, which is undefined for streams. */
export function accessTo(path: string): (request: unknown) => Access | undefined {
  const access = accessByPath.get(path);
  return typeof access === "function" ? access : () => access;
}
