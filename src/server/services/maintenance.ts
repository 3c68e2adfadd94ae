import {
  type AlarmMember,
  AlarmRequestAlarmAction,
  type AlarmResponse,
  AlarmType,
} from "../../../proto/generated/etcdserverpb.ts";
import { rpcs } from "../../../proto/generated/services.ts";
import { ApiError, Code } from "../../api/errors.ts";
import { type AnyHandler, unary } from "../../api/rpc.ts";
import { validateAlarm } from "../../api/validate.ts";
import { compareVersions } from "../../api/versions.ts";
import type { Server } from "../member/server.ts";
import { alarmProposal } from "../state/alarms.ts";
import type { ServiceOptions } from "./options.ts";
import { sendDatabase } from "./streams/snapshot.ts";
import { stoppableStream } from "./streams/stream-call.ts";

/** Clients can raise alarms for any id, and no quota counts them. Members need two each. */
const MAX_ALARMS = 1_024;
const tooManyAlarms = new ApiError(
  Code.ResourceExhausted,
  `quorate: ${MAX_ALARMS} alarms are active: disarm some before you raise another`,
);

export function maintenanceService(server: Server, options: ServiceOptions): AnyHandler[] {
  const { mvcc, cluster, alarms } = server.state;
  /** Members that report 3.5 leave out the fields that etcd 3.5 does not have. */
  const hasFieldsOf36 = (): boolean => compareVersions(server.versions().server, "3.6") >= 0;
  return [
    unary(rpcs.MaintenanceStatus, async ({ withTimeline }) => {
      const { errors, dbSizeQuota, ...status } = server.status();
      const isCatchingUp = options.isStarting?.() === true && status.leader !== 0n;
      const isOf36 = hasFieldsOf36();
      return {
        header: server.header(mvcc.currentRevision),
        version: server.versions().server,
        storageVersion: server.versions().storage ?? "",
        dbSizeQuota: isOf36 ? dbSizeQuota : 0,
        downgradeInfo: isOf36 ? cluster.downgrade : undefined,
        timeline: (withTimeline && server.measure().histories[0]?.history?.id) || "",
        errors: [
          ...errors,
          ...(isCatchingUp ? ["etcdserver: the member is starting"] : []),
          ...alarms.list(AlarmType.NONE, server.memberId).map(alarmText),
        ],
        ...status,
      };
    }),

    unary(rpcs.MaintenanceHashKV, async ({ revision }, context) => {
      const { hash, compactRevision, hashRevision } = await server.hashKv(revision, context);
      return {
        header: server.header(mvcc.currentRevision),
        hash,
        compactRevision,
        hashRevision: hasFieldsOf36() ? hashRevision : 0,
      };
    }),

    unary(rpcs.MaintenanceHash, async (_request, context) => {
      const hash = await server.hashStore(context);
      return { header: server.header(mvcc.currentRevision), hash };
    }),

    stoppableStream(rpcs.MaintenanceSnapshot, options.stopping, (call) => sendDatabase(server, call, options)),

    // The response has no header (H-4).
    unary(rpcs.MaintenanceMoveLeader, async ({ targetID }, context) => {
      await server.moveLeader(targetID, context);
      return { header: undefined };
    }),

    // The response has no header (H-4).
    unary(rpcs.MaintenanceDefragment, async (_request, context) => {
      await server.defragment(context);
      return { header: undefined };
    }),

    unary(rpcs.MaintenanceDowngrade, async ({ action, version }, context) => ({
      version: await server.downgrade(action, version, context),
      header: server.header(mvcc.currentRevision),
    })),

    unary(rpcs.MaintenanceAlarm, async (request, context) => {
      validateAlarm(request);
      const isRaised = request.action === AlarmRequestAlarmAction.ACTIVATE;
      if (isRaised && alarms.list(AlarmType.NONE).length >= MAX_ALARMS) throw tooManyAlarms;
      // A request that only lists alarms also goes through the log, so the response includes earlier changes (N-10).
      const response = (await server.propose({ alarm: alarmProposal(request, cluster) }, context)) as AlarmResponse;
      if (request.action !== AlarmRequestAlarmAction.GET) return response;
      return { ...response, alarms: response.alarms.filter((alarm) => concerns(server, alarm)) };
    }),
  ];
}

/** `etcdctl endpoint health` fails at a member that lists any alarm, so only a replica itself lists its alarms. */
function concerns({ state, memberId }: Server, { alarm, memberID }: AlarmMember): boolean {
  if (state.cluster.member(memberID)?.role !== "replica") return true;
  return state.alarms.list(alarm, memberId).some((each) => each.memberID === memberID);
}

const alarmNames = new Map<number, string>(Object.entries(AlarmType).map(([name, number]) => [number, name]));

/** Formats an alarm in protobuf's text format, as in etcd (N-1). It omits zeros and ends every field with a space. */
function alarmText({ memberID, alarm }: AlarmMember): string {
  const member = memberID === 0n ? "" : `memberID:${memberID} `;
  return alarm === AlarmType.NONE ? member : `${member}alarm:${alarmNames.get(alarm) ?? alarm} `;
}
