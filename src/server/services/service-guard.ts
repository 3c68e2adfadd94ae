import type { MemberListRequest, RangeRequest, TxnRequest } from "../../../proto/generated/etcdserverpb.ts";
import { rpcs } from "../../../proto/generated/services.ts";
import type { AnyHandler, StreamHandler, UnaryHandler } from "../../api/rpc.ts";
import type { Server } from "../member/server.ts";
import { isSerializable } from "./kv.ts";
import { refuseStream, StreamLife } from "./stream-call.ts";

const pathsOf = (...methods: { readonly path: string }[]) => new Set(methods.map(({ path }) => path));

/** These methods need only this member's own state. A range stream that needs more is refused by its read barrier. */
const UNGUARDED = pathsOf(
  rpcs.MaintenanceStatus,
  rpcs.MaintenanceSnapshot,
  rpcs.MaintenanceHash,
  rpcs.MaintenanceHashKV,
  rpcs.MaintenanceDefragment,
  rpcs.MaintenanceMoveLeader,
  rpcs.LeaseLeaseLeases,
  rpcs.UsageReport,
  rpcs.HealthCheck,
  rpcs.HealthWatch,
  rpcs.KVRangeStream,
);

/** Each function says whether the request accepts a stale answer. */
const MAY_BE_STALE = new Map<string, (request: unknown) => boolean>([
  [rpcs.KVRange.path, (request) => (request as RangeRequest).serializable],
  [rpcs.KVTxn.path, (request) => isSerializable(request as TxnRequest)],
  [rpcs.ClusterMemberList.path, (request) => !(request as MemberListRequest).linearizable],
]);

/** Whether a member needs more than its own state for the call. */
export const needsCluster = (path: string, request: unknown): boolean =>
  !UNGUARDED.has(path) && MAY_BE_STALE.get(path)?.(request) !== true;

/**
 * While the member has a `refusal` (service-check.ts), it refuses all calls that need the cluster, and ends their streams. No handler
 * has seen a refused call, so its client can repeat even a write at another member.
 */
export function guardService({ service }: Pick<Server, "service">, handlers: readonly AnyHandler[]): AnyHandler[] {
  const guardUnary = (handler: UnaryHandler): AnyHandler => ({
    ...handler,
    handle(request, context, reply) {
      if (service.refusal !== undefined && needsCluster(handler.rpc.path, request)) throw service.refusal;
      handler.handle(request, context, reply);
    },
  });

  const guardStream = (handler: StreamHandler): AnyHandler => ({
    ...handler,
    open(responses, context) {
      if (service.refusal !== undefined) return refuseStream(responses, service.refusal);
      const receiver = handler.open(responses, context);
      const life = new StreamLife(
        service.onRefusal((refusal) => {
          responses.end(refusal);
          life.end();
        }),
      );
      return life.wrap(receiver);
    },
  });

  return handlers.map((handler) => {
    if (UNGUARDED.has(handler.rpc.path)) return handler;
    return handler.kind === "unary" ? guardUnary(handler) : guardStream(handler);
  });
}
