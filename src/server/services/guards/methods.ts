import {
  AlarmType,
  type MemberListRequest,
  type RangeRequest,
  type TxnRequest,
} from "../../../../proto/generated/etcdserverpb.ts";
import { rpcs } from "../../../../proto/generated/services.ts";
import { SUPERSEDED, WITHDRAWAL_ADVICE } from "../../../api/data-lost.ts";
import { REBUILD_METADATA } from "../../../api/rebuild-metadata.ts";
import type { CallContext } from "../../../api/rpc.ts";
import type { Server } from "../../member/server.ts";
import { isSerializable } from "../kv.ts";
import { requiresLeader } from "./leader-guard.ts";

/** The request is undefined when a stream opens. */
type Condition = (request: unknown, server: Server, context: CallContext) => boolean;

/** What the admission (admission.ts) has to know about a method. */
export interface Method {
  /** The call needs only this member's own state. */
  readonly isLocal: Condition;
  readonly isServedByLearner: Condition;
  readonly isServedWhileStarting: Condition;
  readonly isServedAfterWithdrawal: Condition;
  /** A backup needs the method, so a member that has withdrawn serves it without any check, even if it requires a leader. */
  readonly isForBackup: boolean;
  /** The call fails when the member's store was found to differ from those of the other members (N-13). */
  readonly dependsOnStore: Condition;
  /** The store is checked again before the response is sent. */
  readonly returnsPairs: boolean;
  /**
   * How a stuck member can send the call away.
   * - "step": until it has had an effect.
   * - "steps": only before it begins.
   * - "request": a stream, when its only request has arrived.
   * - "watch" and "renewal": a stream, at any time, because its client resumes it.
   */
  readonly moves: "step" | "steps" | "request" | "watch" | "renewal" | "never";
}

const yes = (): boolean => true;
const no = (): boolean => false;

const isStaleRange = (request: unknown): boolean => (request as RangeRequest).serializable;
const isStaleTxn = (request: unknown): boolean => isSerializable(request as TxnRequest);
const isStaleList = (request: unknown): boolean => !(request as MemberListRequest).linearizable;

/** Any other call is repeated at a ready member, where it neither fails for lack of a leader nor waits for its login. */
const offersOwnState: Condition = (_, { readiness, access }, context) =>
  readiness.servesOwnState && !requiresLeader(context) && !access.lacksLogin(context);

const offersSnapshotWhileStarting: Condition = (request, server, context) => {
  if (offersOwnState(request, server, context) || WITHDRAWAL_ADVICE.has(server.withdrawn.reason)) return true;
  // The store may be old or of another timeline. A rebuild checks that, but a backup would not.
  if (context.metadata(REBUILD_METADATA) === undefined) return false;
  // Without a leader, this may be the last copy. With one, it is an old copy. A member that has never served has none.
  const hasServed = (server.state.cluster.member(server.memberId)?.clientURLs.length ?? 0) > 0;
  return hasServed && server.status().leader === 0n;
};

/**
 * Whether the alarm CORRUPT is for all members, and does not name this one. Snapshots are still served then: the operator
 * compares the stores, and copies the correct one to the other members.
 */
function isUndecided({ state, memberId }: Server): boolean {
  const named = state.alarms.list(AlarmType.CORRUPT).map(({ memberID }) => memberID);
  return named.includes(0n) && !named.includes(memberId);
}

/** A method without a row needs the cluster, and only a voter that is ready serves it. */
const ORDINARY: Method = {
  isLocal: no,
  isServedByLearner: no,
  isServedWhileStarting: no,
  isServedAfterWithdrawal: no,
  isForBackup: false,
  dependsOnStore: no,
  returnsPairs: false,
  moves: "step",
};

const ROWS: { readonly [name in keyof typeof rpcs]?: Partial<Method> } = {
  KVRange: {
    isLocal: isStaleRange,
    isServedByLearner: isStaleRange,
    isServedWhileStarting: (request, ...call) => isStaleRange(request) && offersOwnState(request, ...call),
    // Clients that still call the former site must go to its successor, even for reads that may be stale.
    isServedAfterWithdrawal: (request, { withdrawn }) => isStaleRange(request) && withdrawn.reason !== SUPERSEDED,
    dependsOnStore: yes,
    returnsPairs: true,
  },
  KVTxn: {
    isLocal: isStaleTxn,
    isServedWhileStarting: (request, ...call) => isStaleTxn(request) && offersOwnState(request, ...call),
    dependsOnStore: yes,
    returnsPairs: true,
  },
  KVRangeStream: {
    isLocal: (request) => request === undefined || isStaleRange(request),
    dependsOnStore: yes,
    moves: "request",
  },
  KVPut: { dependsOnStore: yes },
  KVDeleteRange: { dependsOnStore: yes },
  KVCompact: { dependsOnStore: yes },
  WatchWatch: { dependsOnStore: yes, moves: "watch" },
  LeaseLeaseKeepAlive: { moves: "renewal" },
  LeaseLeaseTimeToLive: { dependsOnStore: yes },
  LeaseLeaseLeases: { isLocal: yes, dependsOnStore: yes },
  ClusterMemberList: { isLocal: isStaleList, isServedWhileStarting: isStaleList, isForBackup: true },
  MaintenanceStatus: { isLocal: yes, isServedByLearner: yes, isServedWhileStarting: yes, isForBackup: true },
  MaintenanceSnapshot: {
    isLocal: yes,
    isServedByLearner: yes,
    isServedWhileStarting: offersSnapshotWhileStarting,
    isServedAfterWithdrawal: yes,
    dependsOnStore: (_, server) => !isUndecided(server),
    moves: "never",
  },
  MaintenanceHash: { isLocal: yes },
  MaintenanceHashKV: { isLocal: yes, isServedAfterWithdrawal: yes },
  MaintenanceDefragment: { isLocal: yes },
  MaintenanceMoveLeader: { isLocal: yes },
  AuthAuthenticate: { isForBackup: true },
  // A failed liveness probe would end the process, and with it the data.
  HealthCheck: { isLocal: yes, isServedAfterWithdrawal: yes },
  HealthWatch: { isLocal: yes, isServedAfterWithdrawal: yes, moves: "never" },
  ElectionCampaign: { dependsOnStore: yes, moves: "steps" },
  ElectionProclaim: { dependsOnStore: yes, moves: "steps" },
  ElectionLeader: { dependsOnStore: yes, moves: "steps" },
  ElectionResign: { dependsOnStore: yes, moves: "steps" },
  ElectionObserve: { dependsOnStore: yes, moves: "never" },
  LockLock: { dependsOnStore: yes, moves: "steps" },
  LockUnlock: { dependsOnStore: yes, moves: "steps" },
  UsageReport: { isLocal: yes, isServedByLearner: yes },
};

const rowByPath = new Map<string, Partial<Method> | undefined>(
  Object.entries(rpcs).map(([name, { path }]) => [path, ROWS[name as keyof typeof rpcs]]),
);

export const methodAt = (path: string): Method => ({ ...ORDINARY, ...rowByPath.get(path) });
