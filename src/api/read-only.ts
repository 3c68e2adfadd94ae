import { type AlarmRequest, AlarmRequestAlarmAction, type TxnRequest } from "../../proto/generated/etcdserverpb.ts";
import { rpcs } from "../../proto/generated/services.ts";

const READS: ReadonlySet<string> = new Set(
  [
    rpcs.KVRange,
    rpcs.LeaseLeaseTimeToLive,
    rpcs.LeaseLeaseLeases,
    rpcs.ClusterMemberList,
    rpcs.MaintenanceStatus,
    rpcs.MaintenanceHash,
    rpcs.MaintenanceHashKV,
    rpcs.AuthAuthStatus,
    rpcs.AuthUserGet,
    rpcs.AuthUserList,
    rpcs.AuthRoleGet,
    rpcs.AuthRoleList,
    rpcs.ElectionLeader,
    rpcs.UsageReport,
  ].map(({ path }) => path),
);

/** Whether a request changes nothing. */
export function isReadOnly(path: string, request: unknown): boolean {
  if (path === rpcs.KVTxn.path) return onlyReads(request as Partial<TxnRequest>);
  if (path === rpcs.MaintenanceAlarm.path) {
    const { action = AlarmRequestAlarmAction.GET } = request as Partial<AlarmRequest>;
    return action === AlarmRequestAlarmAction.GET;
  }
  return READS.has(path);
}

function onlyReads({ success = [], failure = [] }: Partial<TxnRequest>): boolean {
  return [...success, ...failure].every(
    ({ request }) => request?.kind === "requestRange" || (request?.kind === "requestTxn" && onlyReads(request.value)),
  );
}
