import type { ResponseHeader } from "../../../proto/generated/etcdserverpb.ts";
import type { SoftState } from "../../../raft/types.ts";
import type { KeyVersion } from "../../../storage/mvcc/mvcc.ts";
import type { CallLimits } from "../../api/call-limits.ts";
import type { Credentials, Origin } from "../../api/caller.ts";
import type { ErrorKind, ReportedProblem } from "../../api/condition.ts";
import type { Waiter } from "../../api/waiter.ts";
import type { Meter, Sliced } from "../../platform/scheduling/meter.ts";
import type { Obstacle } from "../datadir/start/next-start.ts";
import type { DatabaseFile } from "../replication/snapshots/databases.ts";
import type { Command } from "../state/command.ts";
import type { ApplyResult, StateMachine } from "../state/machine.ts";
import type { WatchHub } from "../watch/watch-hub.ts";
import type { AuditTrail } from "./audit/audit-trail.ts";
import type { AccessControl } from "./auth/access-control.ts";
import type { Membership } from "./cluster/membership.ts";
import type { SettingsCheck } from "./cluster/settings-check.ts";
import type { Versions } from "./cluster/versions.ts";
import type { LeaseTime } from "./leases/lease-batch.ts";
import type { Measurements } from "./measurements.ts";
import type { PrefixUse } from "./prefix-quotas.ts";
import type { ReadinessCheck } from "./readiness/readiness-check.ts";
import type { MemberStatus } from "./status.ts";
import type { KvHash } from "./upkeep/kv-hashes.ts";

/**
 * The member as services see it. Requests that are refused or fail get an ApiError. Any other error is a failure of the
 * disk or a bug.
 */
export interface Server {
  readonly memberId: bigint;
  readonly clusterId: bigint;
  /** Services only read it: for local (serializable) reads, and to list leases and members. */
  readonly state: StateMachine;
  readonly watch: WatchHub;
  /** Finds out who makes a call, and what the caller may do. */
  readonly access: Pick<
    AccessControl,
    "check" | "callerOf" | "nameOf" | "awaitLogin" | "lacksLogin" | "login" | "loginLocally" | "hash"
  >;

  /** Undefined without --audit-log. */
  readonly audit?: AuditTrail | undefined;

  versions(): Versions;

  /** Returns a header with this member's ids, the term and the given revision (H-1). */
  header(revision: number): ResponseHeader;

  /**
   * Replicates the command. `waiter` receives the command's response message, with a complete header (H-1), when this
   * member has applied the command. The command is then on the disks of a quorum. The limits of size, time and backlog
   * are those of G-6 to G-9 and G-14. Throws an ApiError if the command is refused at once.
   */
  submit(command: Command, call: CallLimits & Credentials & Origin, waiter: Waiter<unknown>): void;
  /** Like `submit`, but returns a promise, which rejects with any error. */
  propose(
    command: Command,
    call: CallLimits & Credentials & Origin,
  ): Promise<Extract<ApplyResult, { kind: "response" }>["response"]>;

  /**
   * Returns the stored pairs of versions from `state.mvcc`, in their order. The caller must have pinned their revision.
   * It blocks the event loop only for a few milliseconds, even if the disk is slow.
   */
  values(versions: readonly KeyVersion[]): Promise<readonly Uint8Array[]>;
  /** Whether `Mvcc.value` would probably wait for the disk. */
  wouldWait(version: KeyVersion): boolean;

  /**
   * Notifies `waiter` when this member has applied every write that any member acknowledged before the call. Throws an
   * ApiError if the read is refused at once.
   */
  awaitReadBarrier(limits: CallLimits, waiter: Waiter<void>): void;
  /** Like `awaitReadBarrier`, but returns a promise, which rejects with any error. */
  readBarrier(limits: CallLimits): Promise<void>;
  /**
   * Precedes a serializable read at a revision that this member lacks. The client may have that revision from a member
   * that is a moment ahead. Like `readBarrier`, but resolves anyway if the barrier fails, or after `readRetryMs`.
   */
  catchUp(limits: CallLimits): Promise<void>;

  readonly membership: Pick<Membership, "add" | "remove" | "update" | "promote">;

  /**
   * Transfers the leadership to a voter, and resolves when that member leads. Rejects if this member does not lead
   * (N-14).
   */
  moveLeader(target: bigint, limits: CallLimits): Promise<void>;

  /** Returns an id that no lease has. It has 52 random bits, so that readers of JSON get the exact number. */
  nextLeaseId(): bigint;
  /** The ids of all leases. The leader sorts them by expiry, and other members by id (L-7). */
  leaseIds(meter: Meter): Sliced<readonly bigint[]>;
  /**
   * Renews a lease at the leader. `waiter` receives the time-to-live in seconds, or 0 if the lease is unknown or has
   * expired (L-4).
   */
  leaseKeepAlive(id: bigint, limits: CallLimits, waiter: Waiter<number>): void;
  /** Asks the leader for the remaining time of a lease. Returns undefined if the lease is unknown (L-6). */
  leaseTimeToLive(id: bigint, withKeys: boolean, limits: CallLimits): Promise<LeaseTime | undefined>;

  /** Computes the hash of the key space at a revision (N-4, N-5). 0 means the current revision. */
  hashKv(revision: number, limits: CallLimits): Promise<KvHash>;
  /** Computes the hash of the whole store (N-6). */
  hashStore(limits: CallLimits): Promise<number>;
  /**
   * Returns the store at the time of the call as a database file, which the caller must close. Reads the whole store
   * before it resolves.
   */
  openDatabase(signal: AbortSignal, takesSegments?: boolean): Promise<DatabaseFile>;
  /** Resolves when the compactions that were accepted so far have removed their rows from the disk (C-3). */
  compactionFinished(limits: CallLimits): Promise<void>;

  /** Reclaims the disk space of deleted rows of this member. Reads and writes continue (N-3). */
  defragment(limits: CallLimits): Promise<void>;
  /** Returns the cluster version (N-15). `action` and `version` are those of the request. */
  downgrade(action: number, version: string, limits: CallLimits): Promise<string>;

  /** Whether this member's store may differ from those of the other members. It then refuses reads (N-13). */
  isCorrupt(): boolean;
  /** Calls `callback` each time this is found, until the returned function is called. */
  onCorrupt(callback: () => void): () => void;

  /** Aborted when this member has lost its data directory. Its state no longer changes, and can still be saved. */
  readonly withdrawn: AbortSignal;
  /** Returns what the last check has found, and begins the next one. */
  restartObstacles(): readonly Obstacle[];
  /** Returns the peer URLs in the settings, if the member list has none of them. */
  movedTo?(): readonly string[] | undefined;
  readonly settings?: Pick<SettingsCheck, "own" | "peers" | "heals" | "hasReplicaFlag"> | undefined;

  /** Whether this member is stalled or stuck, and which calls it refuses. */
  readonly readiness: Readonly<
    Pick<
      ReadinessCheck,
      | "stall"
      | "whyNotReady"
      | "stalledPeers"
      | "refusal"
      | "onRefusal"
      | "servesOwnState"
      | "sendingAway"
      | "onSendAway"
    >
  >;

  status(): MemberStatus;
  /** Why this member runs, but cannot do all of its work. */
  problems(): readonly ReportedProblem<ErrorKind>[];
  /** See `ReadProbe.lagMs`. Undefined for other roles than the replica. */
  replicaLagMs(): number | undefined;
  /** The current values of the gauges among the metrics. */
  measure(): Measurements;
  prefixUses(): readonly PrefixUse[];
  /**
   * Calls `callback` on every change of the leader, the term or this member's role, until the returned function is
   * called.
   */
  onLeaderChange(callback: (state: SoftState) => void): () => void;
}
