/** The calls whose requests and responses a history records. The clients of chaos rounds use them, too. */

import type * as pb from "../../proto/generated/etcdserverpb.ts";
import { rpcs } from "../../proto/generated/services.ts";
import type { Rpc } from "../../src/api/rpc.ts";
import { roleOf } from "../../storage/member-role.ts";
import type { MembersRequest, Outcome, Request, Response } from "./history.ts";
import type { CallResult } from "./sim-rpc.ts";
import * as wire from "./wire.ts";

export interface Call {
  readonly rpc: Rpc<unknown, unknown>;
  readonly message: unknown;
  readonly recorded: Request;
  readonly read: (response: unknown) => Response;
}

type WithoutRevision<Of> = Of extends unknown ? Omit<Of, "revision"> : never;

/** Defines a call by the conversions of its request and its response. The revision comes from the header. */
function define<Q, A extends { readonly header: pb.ResponseHeader | undefined }>(
  rpc: Rpc<Q, A>,
  record: (request: Q) => Request,
  read: (response: A) => WithoutRevision<Response>,
): (fields?: Partial<Q>) => Call {
  return (fields = {}) => {
    const message = rpc.request.create(fields);
    const withRevision = (response: A): Response => ({ revision: wire.revisionOf(response), ...read(response) });
    return { rpc, message, recorded: record(message), read: withRevision } as unknown as Call;
  };
}

export const calls = {
  range: define(rpcs.KVRange, wire.rangeRequestOf, wire.rangeResponseOf),
  put: define(rpcs.KVPut, wire.putRequestOf, wire.putResponseOf),
  deleteRange: define(rpcs.KVDeleteRange, wire.deleteRangeRequestOf, wire.deleteRangeResponseOf),
  txn: define(rpcs.KVTxn, wire.txnRequestOf, wire.txnResponseOf),
  compact: define(rpcs.KVCompact, wire.compactRequestOf, () => ({ kind: "compact" })),
  grant: define(rpcs.LeaseLeaseGrant, wire.leaseGrantRequestOf, ({ ID, TTL }) => ({
    kind: "leaseGrant",
    id: ID,
    ttlSeconds: TTL,
  })),
  revoke: define(
    rpcs.LeaseLeaseRevoke,
    ({ ID }) => ({ kind: "leaseRevoke", id: ID }),
    () => ({ kind: "leaseRevoke" }),
  ),
  keepAlive: define(
    rpcs.LeaseLeaseKeepAlive,
    ({ ID }) => ({ kind: "leaseKeepAlive", id: ID }),
    ({ ID, TTL }) => ({ kind: "leaseKeepAlive", id: ID, ttlSeconds: TTL }),
  ),
  timeToLive: define(
    rpcs.LeaseLeaseTimeToLive,
    ({ ID, keys }) => ({ kind: "leaseTimeToLive", id: ID, keys }),
    ({ TTL, grantedTTL, keys }) => ({ kind: "leaseTimeToLive", ttlSeconds: TTL, grantedSeconds: grantedTTL, keys }),
  ),
  leases: define(
    rpcs.LeaseLeaseLeases,
    () => ({ kind: "leaseLeases" }),
    ({ leases }) => ({ kind: "leaseLeases", ids: leases.map(({ ID }) => ID) }),
  ),
  hashKv: define(
    rpcs.MaintenanceHashKV,
    ({ revision }) => ({ kind: "hashKv", revision }),
    ({ hash, hashRevision, compactRevision }) => ({ kind: "hashKv", hash, hashRevision, compactRevision }),
  ),
  alarm: define(rpcs.MaintenanceAlarm, wire.alarmRequestOf, ({ alarms }) => ({ kind: "alarm", alarms })),
  moveLeader: define(
    rpcs.MaintenanceMoveLeader,
    ({ targetID }) => ({ kind: "moveLeader", target: targetID }),
    () => ({ kind: "moveLeader" }),
  ),
  status: define(
    rpcs.MaintenanceStatus,
    () => ({ kind: "status" }),
    ({ raftTerm: term, leader, raftIndex: commitIndex, raftAppliedIndex: appliedIndex }) => {
      return { kind: "status", term, leader: BigInt.asUintN(64, leader), commitIndex, appliedIndex };
    },
  ),
};

/** A call of the service Cluster. */
export function membersCall(request: Exclude<MembersRequest, { change: "demote" }>): Call {
  const call = <Q, A extends pb.MemberListResponse & { member?: pb.Member | undefined }>(
    rpc: Rpc<Q, A>,
    fields: Partial<Q>,
  ) => define(rpc, () => request, membersResponseOf)(fields);
  switch (request.change) {
    case "list":
      return call(rpcs.ClusterMemberList, { linearizable: request.linearizable });
    case "add":
      return call(rpcs.ClusterMemberAdd, { peerURLs: [request.peerURL], isLearner: request.isLearner });
    case "update":
      return call(rpcs.ClusterMemberUpdate, { ID: request.id, peerURLs: [request.peerURL] });
    case "promote":
      return call(rpcs.ClusterMemberPromote, { ID: request.id });
    case "remove":
      return call(rpcs.ClusterMemberRemove, { ID: request.id });
  }
}

/** Its header has no revision (H-3). */
function membersResponseOf({ members, member }: pb.MemberListResponse & { member?: pb.Member | undefined }): Response {
  const list = members.map(({ ID, isLearner, isReplica, ...rest }) => ({
    id: BigInt.asUintN(64, ID),
    ...rest,
    role: roleOf({ isLearner, isReplica }),
  }));
  return { kind: "members", revision: 0, list, added: member && BigInt.asUintN(64, member.ID) };
}

export function outcomeOf({ read }: Call, result: CallResult<unknown>): Outcome {
  if (result.kind !== "ok") return wire.outcomeOfError(result.code, result.message);
  return { kind: "ok", response: read(result.response), header: wire.headerOf(result.response) };
}

export function keepAliveOutcomeOf(response: pb.LeaseKeepAliveResponse): Outcome {
  return outcomeOf(calls.keepAlive(), { kind: "ok", response });
}
