/** Draws a request of each method. A new method or field does not compile without a decision here. */

import type { rpcs } from "../../proto/generated/services.ts";
import type { LeaderKey } from "../../proto/generated/v3electionpb.ts";
import type { MethodName } from "../support/every-method.ts";
import { KEYS, LARGE_LEASE, LONG_TTL, PASSWORD, PREFIX, USER } from "./contents.ts";
import { type Draw, deleteRange, put, range, someLease, someRevision, txn, watch } from "./key-requests.ts";

/** What earlier responses have told. */
export interface Known {
  memberIds: readonly bigint[];
  /** A member that a request has added. It never runs. */
  addedId: bigint;
  /** A port that the test has reserved for that member. */
  addedUrl: string;
  leaderKey: LeaderKey;
  lockKey: string;
}

type RequestOf<Name extends MethodName> = ReturnType<(typeof rpcs)[Name]["request"]["create"]>;

const GUEST = "guest";
const SPARE_LEASE = 3n;
const HASH = btoa(`$2a$04$${"a".repeat(53)}`);
const nothing = () => ({});
const victim = ({ destroys }: Draw): string => (destroys ? USER : GUEST);
/** The first queue has all keys ahead of the caller, and the second is empty. */
const queue = ({ random }: Draw): string => random.pick([PREFIX, `${KEYS.key}queue`]);
const secret = ({ random }: Draw) =>
  random.chance(0.5) ? { password: PASSWORD, hashedPassword: "" } : { password: "", hashedPassword: HASH };
const service = ({ random }: Draw) => ({ service: random.pick(["", "etcdserverpb.KV"]) });

export const REQUESTS: { readonly [Name in MethodName]: (draw: Draw & Known) => RequestOf<Name> } = {
  KVRange: range,
  KVRangeStream: (draw) => range(draw, draw.random.chance(0.9)),
  KVPut: put,
  KVDeleteRange: deleteRange,
  KVTxn: txn,
  // The hash of a compacted revision is that of the compaction, which a restart forgets (N-5). So one revision must follow.
  KVCompact: ({ random, revision, destroys }) => ({
    revision: destroys ? revision - 1 : 1,
    physical: random.chance(0.5),
  }),
  WatchWatch: watch,

  LeaseLeaseGrant: () => ({ ID: SPARE_LEASE, TTL: LONG_TTL }),
  LeaseLeaseRevoke: ({ destroys }) => ({ ID: destroys ? LARGE_LEASE : SPARE_LEASE }),
  LeaseLeaseKeepAlive: () => ({ ID: LARGE_LEASE }),
  LeaseLeaseTimeToLive: ({ random }) => ({ ID: LARGE_LEASE, keys: random.chance(0.8) }),
  LeaseLeaseLeases: nothing,

  ClusterMemberAdd: ({ random, addedUrl }) => ({ peerURLs: [addedUrl], isLearner: random.chance(0.7) }),
  ClusterMemberUpdate: ({ addedId, addedUrl }) => ({ ID: addedId, peerURLs: [addedUrl] }),
  ClusterMemberPromote: ({ addedId }) => ({ ID: addedId }),
  ClusterMemberRemove: ({ addedId }) => ({ ID: addedId }),
  ClusterMemberList: ({ random }) => ({ linearizable: random.chance(0.5) }),

  MaintenanceAlarm: ({ random, memberIds }) => ({
    action: random.below(3),
    memberID: random.pick(memberIds),
    alarm: random.below(3),
  }),
  MaintenanceStatus: ({ random }) => ({ withTimeline: random.chance(0.5) }),
  MaintenanceDefragment: nothing,
  MaintenanceHash: nothing,
  MaintenanceHashKV: (draw) => ({ revision: draw.random.pick([0, someRevision(draw)]) }),
  MaintenanceSnapshot: nothing,
  MaintenanceMoveLeader: ({ random, memberIds }) => ({ targetID: random.pick(memberIds) }),
  MaintenanceDowngrade: ({ random }) => ({ action: random.below(3), version: random.pick(["3.5", "3.6"]) }),

  AuthAuthEnable: nothing,
  AuthAuthDisable: nothing,
  AuthAuthStatus: nothing,
  AuthAuthenticate: () => ({ name: USER, password: PASSWORD }),
  AuthUserAdd: (draw) => ({ name: GUEST, ...secret(draw), options: { noPassword: draw.random.chance(0.2) } }),
  AuthUserGet: () => ({ name: USER }),
  AuthUserList: nothing,
  AuthUserDelete: (draw) => ({ name: victim(draw) }),
  AuthUserChangePassword: (draw) => ({ name: victim(draw), ...secret(draw) }),
  AuthUserGrantRole: () => ({ user: USER, role: GUEST }),
  AuthUserRevokeRole: (draw) => ({ name: USER, role: victim(draw) }),
  AuthRoleAdd: () => ({ name: GUEST }),
  AuthRoleGet: () => ({ role: USER }),
  AuthRoleList: nothing,
  AuthRoleDelete: (draw) => ({ role: victim(draw) }),
  AuthRoleGrantPermission: ({ random }) => ({
    name: USER,
    perm: { permType: random.below(3), key: "a", rangeEnd: "b" },
  }),
  AuthRoleRevokePermission: ({ destroys }) => ({ role: USER, ...(destroys ? KEYS : { key: "a", rangeEnd: "b" }) }),

  HealthCheck: service,
  HealthWatch: service,
  UsageReport: nothing,

  ElectionCampaign: (draw) => ({ name: queue(draw), lease: someLease(draw), value: Buffer.from("first") }),
  ElectionProclaim: ({ leaderKey }) => ({ leader: leaderKey, value: Buffer.from("second") }),
  ElectionLeader: () => ({ name: PREFIX }),
  ElectionObserve: () => ({ name: PREFIX }),
  ElectionResign: ({ leaderKey }) => ({ leader: leaderKey }),
  LockLock: (draw) => ({ name: queue(draw), lease: someLease(draw) }),
  LockUnlock: ({ lockKey }) => ({ key: lockKey }),
};
