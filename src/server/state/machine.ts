import type { User } from "../../../proto/generated/authpb.ts";
import type { AlarmMember } from "../../../proto/generated/etcdserverpb.ts";
import type { ConfChange, ConfState, Entry } from "../../../raft/types.ts";
import type { KeyEvent, Mvcc } from "../../../storage/mvcc/mvcc.ts";
import type { MemberRecord } from "../../../storage/stored-json.ts";
import type { Caller } from "../../api/caller.ts";
import type { ApiError } from "../../api/errors.ts";
import type { Access } from "./auth/access.ts";
import type { ReadonlySortedKeys } from "./sorted-keys.ts";

/**
 * The replicated state machine. All members apply the same entries in the same order, and so have the same state.
 *
 * Each method is synchronous and calls no other part of the member. The state is the content of the backend plus indexes
 * that are derived from it. The index and term of an entry are staged in the same batch as its effect, so that an entry
 * with index <= appliedIndex has no effect when it is replayed. A user's error is returned, and is decided before the
 * first change. An exception is a fault of this member, which must then stop.
 */
export interface StateMachine {
  readonly appliedIndex: number;
  readonly appliedTerm: number;
  /** As of appliedIndex. Raft restarts with it. */
  readonly confState: ConfState;
  readonly mvcc: Mvcc;
  readonly leases: Leases;
  readonly cluster: Cluster;
  readonly alarms: Alarms;
  readonly auth: Auth;
  /** Whether the last call of `apply` has left its entry unfinished. */
  readonly isInEntry: boolean;

  /**
   * Applies the entry, or one slice of it if it takes more than `sliceWork` (slices.ts). The caller must then call `apply`
   * with the same entry until it is finished. Meanwhile, all reads, snapshots and flushes find the state before the entry.
   *
   * `wanted` returns whether a client of this member waits for the request with that id. If not, `apply` builds no
   * response and skips reads. The state depends neither on `wanted` nor on `sliceWork`.
   */
  apply(entry: Entry, wanted: (requestId: bigint) => boolean, sliceWork: number): Applied | AppliedInPart;
  /** Applies the whole entry at once. Its changes must fit into memory. */
  apply(entry: Entry, wanted: (requestId: bigint) => boolean): Applied;
}

/** The result of a slice that has not finished its entry. */
export interface AppliedInPart {
  readonly result?: undefined;
  readonly requestId: bigint;
  /** The next events of the entry, if any. The state machine does not keep them, and clients must not see them yet. */
  readonly events: readonly KeyEvent[];
}

export interface Applied {
  readonly index: number;
  /** The name of the command. Undefined if the entry has none. */
  readonly command: string | undefined;
  /** The id in the header of the request, or ConfChange.id. 0n for entries without a proposer. */
  readonly requestId: bigint;
  readonly result: ApplyResult;
  /** The revision after the entry. */
  readonly revision: number;
  /** The events of the entry, except the first `earlierEvents`, which slices have returned. The history has all of them. */
  readonly events: readonly KeyEvent[];
  readonly earlierEvents: number;
  /** The change that the caller must pass to raft. Defined for every ConfChange entry. */
  readonly confChange: ConfChange | undefined;
  /** Whether this is the empty entry with which a new leader starts its term. */
  readonly leaderEntry: boolean;
  /** Whether the entry writes a key of the v2 API, which only members of etcd store. */
  readonly isV2Write?: boolean;
  /** The leases that were granted, revoked or checkpointed, for the timers of a leader. */
  readonly leases: readonly LeaseFact[];
  /** What the entry changed about users, roles and logins. */
  readonly auth: AuthFact | undefined;
}

export type AuthFact =
  /** The token is valid from now on. It is "" if the cluster uses signed tokens. */
  | { readonly kind: "loggedIn"; readonly user: string; readonly token: string }
  /** The tokens of this user are invalid, because the password changed or the user was deleted. */
  | { readonly kind: "signedOut"; readonly user: string }
  /** Authentication was disabled, so all tokens are invalid. */
  | { readonly kind: "disabled" }
  /** Authentication was enabled, or a user, role or permission changed. */
  | { readonly kind: "changed" };

export type LeaseFact =
  | { readonly kind: "granted"; readonly id: bigint; readonly ttlSeconds: number }
  | { readonly kind: "revoked"; readonly id: bigint }
  | { readonly kind: "checkpointed"; readonly id: bigint; readonly remainingSeconds: number };

/**
 * `response` is the API's response message of the command, such as PutResponse. Its header contains only `revision`;
 * the server adds the other fields. The kind is "none" if no client waits. An `error` means that the entry had no
 * effect, with one exception: after answerTooLarge (answer.ts) the entry was applied.
 */
export type ApplyResult =
  | { readonly kind: "response"; readonly response: unknown }
  /** `isDenial`: the caller lacks a permission. */
  | { readonly kind: "error"; readonly error: ApiError; readonly isDenial?: true }
  | { readonly kind: "none" };

/** The replicated lease records. They contain no deadlines, only the granted time and the attached keys. */
export interface Leases {
  readonly size: number;
  /** Estimated V8 heap that the leases take, including the deadlines that a leader keeps for them. */
  readonly heapBytes: number;
  /** Returns the same object until the lease is revoked. */
  get(id: bigint): Lease | undefined;
  /** In ascending order, compared as signed 64-bit integers. */
  ids(): readonly bigint[];
  /** Does not sort them first. Leases may be granted and removed during the iteration. */
  unsortedIds(): IterableIterator<bigint>;
  /** The lease that the key is attached to, or 0n. */
  ofKey(key: string): bigint;
  /**
   * Whether `ofKey` agrees with the pairs at the current revision. It does not while an unfinished entry has attached or
   * detached keys, or if a pair names a lease that does not exist, as in some restored stores.
   */
  readonly knowsEveryKey: boolean;
}

export interface Lease {
  readonly id: bigint;
  /** The time in the log. A leader applies at least its own minimum (lease-clock.ts). */
  readonly ttlSeconds: number;
  /** 0 if no checkpoint was made. Negative for a marked checkpoint (member/leases/checkpoint-marks.ts). */
  readonly remainingSeconds: number;
  /** As of the last finished entry. */
  readonly keys: ReadonlySortedKeys;
}

/** The replicated member list and the cluster version. */
export interface Cluster {
  /** In ascending order of their ids. */
  members(): readonly ClusterMember[];
  member(id: bigint): ClusterMember | undefined;
  isRemoved(id: bigint): boolean;
  /** In ascending order. */
  removed(): readonly bigint[];
  /** For example "3.6.0". Undefined until the members have agreed on a version. */
  readonly version: string | undefined;
  /** False while the version is not known. */
  isAtLeast(major: number, minor: number): boolean;
  /** `targetVersion` is "" unless a downgrade is enabled. */
  readonly downgrade: { readonly enabled: boolean; readonly targetVersion: string };
}

/** The replicated users and roles. */
export interface Auth {
  readonly isEnabled: boolean;
  /** Increases with every change of a user, role or permission. */
  readonly revision: number;
  /** The estimated heap of the users and roles. */
  readonly heapBytes: number;
  userNames(): readonly string[];
  roleNames(): readonly string[];
  user(name: string): User | undefined;
  /** Returns the reason why the caller may not do this, or undefined if it is allowed. */
  refusal(caller: Caller, access: Access): ApiError | undefined;
}

export interface Alarms {
  /**
   * In ascending order of type, then member. AlarmType.NONE selects all types. With `seenBy`, it leaves out the alarms that
   * concern only another member, which is a replica.
   */
  list(type: number, seenBy?: bigint): readonly AlarmMember[];
  /** Whether an alarm concerns the whole cluster, or the member `seenBy`. */
  isActive(type: number, seenBy?: bigint): boolean;
}

export type ClusterMember = MemberRecord;
