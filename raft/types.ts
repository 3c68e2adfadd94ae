/**
 * The types of the core: inputs (Input), outputs (Ready), and the messages between members (Message).
 *
 * Term and index are safe integers, and node ids have 64 bits. `0n` means "no node". The core does not interpret bytes.
 */

export type NodeId = bigint;
export const NONE: NodeId = 0n;

/**
 * The numbers of raftpb: 0 is a command of the state machine, or the empty entry with which a new leader starts its
 * term. 1 is a ConfChange.
 */
export type EntryType = 0 | 1 | 2;
export const ENTRY_NORMAL: EntryType = 0;
export const ENTRY_CONF_CHANGE: EntryType = 1;

export interface Entry {
  readonly type: EntryType;
  readonly term: number;
  readonly index: number;
  readonly data: Uint8Array;
}

/** Consecutive entries. Unless the list is an array, it reads them on demand, and they may not fit into memory together. */
export interface EntryList extends Iterable<Entry> {
  readonly length: number;
  /** The membership changes among them, if they are known without a read. */
  readonly confChanges?: readonly Entry[];
  /** A negative offset counts from the end. */
  at(offset: number): Entry | undefined;
}

/** Returns a list that calls `read` for each access, with an offset from 0 to `length` - 1. */
export function lazyEntries(length: number, read: (offset: number) => Entry): EntryList {
  return {
    length,
    at: (offset) => (offset < -length || offset >= length ? undefined : read(offset < 0 ? length + offset : offset)),
    *[Symbol.iterator]() {
      for (let offset = 0; offset < length; offset++) yield read(offset);
    },
  };
}

/** The memory of an entry besides its data. The object and the view of its data take 160 bytes of heap, or 248 with their own buffer. */
export const ENTRY_OVERHEAD_BYTES = 256;

/** The size of an entry for every limit in bytes, so that many small entries take no more memory than a few large ones. */
export function entryBytes(entry: { readonly data: Uint8Array }): number {
  return entry.data.byteLength + ENTRY_OVERHEAD_BYTES;
}

/** A proposed entry. The leader sets its term and index. */
export interface Proposal {
  readonly type: EntryType;
  readonly data: Uint8Array;
}

export interface HardState {
  readonly term: number;
  readonly vote: NodeId;
  readonly commit: number;
}

/** Both lists are in ascending order and have no common member. */
export interface ConfState {
  readonly voters: readonly NodeId[];
  readonly learners: readonly NodeId[];
}

export interface SnapshotMetadata {
  readonly index: number;
  readonly term: number;
  readonly confState: ConfState;
}

export interface Snapshot {
  readonly metadata: SnapshotMetadata;
  readonly data: Uint8Array;
}

/**
 * Identifies a log up to an index: a checksum of its last command up to there. Each command has a unique request id, and is appended
 * only to a log that equals the leader's. So it stands for all entries before it. Undefined if it is unknown.
 */
export type Digest = number | undefined;

interface Envelope {
  /** Of the sender's log at `index`, or at `commit` in a message without an index. etcd sends none. */
  readonly digest?: Digest;
  readonly from: NodeId;
  readonly to: NodeId;
  /** 0 in messages that are forwarded and belong to no term: an unbound MsgProp, MsgTransferLeader, and etcd's MsgReadIndex. */
  readonly term: number;
}

/** As leader of this term, the sender accepts a MsgProp that is bound to the term. etcd does not. */
type BindingOffer = true | undefined;

/** The messages of the peer protocol, with the fields that etcd uses for each type. */
export type Message = Envelope &
  (
    | {
        readonly type: "MsgApp";
        /** The index and term of the entry before `entries`. */
        readonly index: number;
        readonly logTerm: number;
        readonly entries: readonly Entry[];
        readonly commit: number;
      }
    | {
        readonly type: "MsgAppResp";
        /** The last matching index. In a rejection: the `index` of the rejected MsgApp. */
        readonly index: number;
        readonly reject: boolean;
        /** In a rejection: the highest index at which the logs may agree, and the follower's term there. */
        readonly rejectHint: number;
        readonly logTerm: number;
      }
    | {
        readonly type: "MsgHeartbeat";
        readonly commit: number;
        readonly context: Uint8Array;
        readonly binds?: BindingOffer;
        /**
         * Above each serial number that the leader has accepted from the receiver in this term. etcd sends none,
         * and appends every copy of a MsgProp.
         */
        readonly nextSerial?: number | undefined;
      }
    | { readonly type: "MsgHeartbeatResp"; readonly context: Uint8Array }
    | {
        readonly type: "MsgPreVote" | "MsgVote";
        readonly index: number;
        readonly logTerm: number;
        /**
         * Whether a leader requested this election to transfer its leadership. Voters then answer although they hear
         * from a leader.
         */
        readonly transfer: boolean;
        readonly binds?: BindingOffer;
      }
    | {
        readonly type: "MsgPreVoteResp" | "MsgVoteResp";
        readonly reject: boolean;
        /** The commit index of the voter, and the term of its entry there. etcd sends 0 and 0. */
        readonly commit: number;
        readonly logTerm: number;
      }
    | {
        readonly type: "MsgProp";
        readonly entries: readonly Proposal[];
        /** Only in a bound MsgProp. The leader appends at most one message of the sender with this number. */
        readonly serial?: number | undefined;
      }
    | {
        readonly type: "MsgReadIndex";
        readonly id: Uint8Array;
        /** The sender has the leader confirmed by a poll (follower-reads.ts), so the leader need not start a round. */
        readonly polls?: true | undefined;
      }
    | {
        readonly type: "MsgReadIndexResp";
        readonly id: Uint8Array;
        readonly index: number;
        /** If defined, the index is valid only when a majority of these members has answered the poll. */
        readonly voters?: readonly NodeId[] | undefined;
      }
    /** Asks whether the receiver still follows `leader` in this term. It responds only if it does. etcd has neither message. */
    | { readonly type: "MsgPoll"; readonly id: Uint8Array; readonly leader: NodeId }
    | { readonly type: "MsgPollResp"; readonly id: Uint8Array }
    | { readonly type: "MsgSnap"; readonly snapshot: Snapshot }
    | { readonly type: "MsgTransferLeader" }
    | { readonly type: "MsgTimeoutNow" }
  );

export type MessageType = Message["type"];

export type Role = "follower" | "precandidate" | "candidate" | "leader";

/** The membership change of an applied ConfChange entry. `none` if the change was invalid when it was applied. */
export type ConfChange =
  | { readonly kind: "none" }
  | { readonly kind: "addVoter"; readonly node: NodeId }
  | { readonly kind: "addLearner"; readonly node: NodeId }
  | { readonly kind: "remove"; readonly node: NodeId };

export type Input =
  | { readonly kind: "tick" }
  | { readonly kind: "message"; readonly message: Message }
  /**
   * Allowed only while `canPropose` is true. A follower forwards the proposals to its leader once, and they may be
   * lost. While `dropsCopies` is true, bound proposals of the current term may be proposed again with their first `serial`.
   */
  | { readonly kind: "propose"; readonly proposals: readonly Proposal[]; readonly serial?: number | undefined }
  /** Requests a linearizable read. The result is in Ready.reads. If there is none, request again with a new id. */
  | { readonly kind: "readIndex"; readonly id: Uint8Array }
  /** The Ready.persist with this seq and all before it are on disk. */
  | { readonly kind: "persisted"; readonly seq: number }
  /** The state machine has applied every entry up to this index. */
  | { readonly kind: "applied"; readonly index: number }
  /** Required for each applied ConfChange entry, after the state machine has checked the change. */
  | { readonly kind: "confChange"; readonly change: ConfChange }
  /** The result of a request in Ready.logReads: the entries, or `compacted` if the log on disk no longer has them. */
  | {
      readonly kind: "logRead";
      readonly to: NodeId;
      readonly result:
        | {
            readonly kind: "entries";
            readonly prevTerm: number;
            readonly prevDigest?: Digest;
            readonly entries: readonly Entry[];
          }
        | { readonly kind: "compacted" };
    }
  /** Removes entries up to `index` from memory. They must be applied. They can still be read through logReads. */
  | { readonly kind: "trim"; readonly index: number }
  /** The state machine can provide a snapshot for this point, and the log on disk now starts at `storedFrom`. */
  | { readonly kind: "snapshotAvailable"; readonly metadata: SnapshotMetadata; readonly storedFrom: number }
  /**
   * The result of sending a MsgSnap. `index` is the index of the state that was sent, if it differs from the announced
   * one.
   */
  | { readonly kind: "snapshotReport"; readonly to: NodeId; readonly ok: boolean; readonly index?: number }
  /** A message to this node was lost or could not be sent. */
  | { readonly kind: "unreachable"; readonly node: NodeId }
  /**
   * The process of this member has ended: its connections are closed, and no process listens at its addresses. This is
   * a hint that starts an election sooner. A false hint costs at most an unnecessary pre-vote. It has no effect without
   * preVote, because it could then depose a leader.
   */
  | { readonly kind: "gone"; readonly node: NodeId }
  /** A leader becomes a follower in the same term. The others elect a new leader when they miss its heartbeats. */
  | { readonly kind: "stepDown" }
  /** While a member is unfit to lead, it campaigns an election timeout later, so only if no other member was elected. Needs preVote. */
  | { readonly kind: "fitness"; readonly isFit: boolean }
  /**
   * On a leader, transfers the leadership to this voter. On a follower that names itself, asks the leader for it.
   * Otherwise it has no effect.
   */
  | { readonly kind: "transferLeader"; readonly to: NodeId }
  /** Sends the current commit index to the followers (`isCommitUntold`), even if there is nothing else to send. */
  | { readonly kind: "tellCommit" }
  | { readonly kind: "campaign" };

export interface Persist {
  /** Increases by one. The driver reports it with `persisted`. */
  readonly seq: number;
  readonly hardState: HardState | undefined;
  /** Replace everything in the log from entries[0].index on. */
  readonly entries: readonly Entry[];
  /** Received from a leader. Replaces the log and the state. */
  readonly snapshot: Snapshot | undefined;
  /** False if only `commit` changed and covers no new membership change. The write then needs no sync of its own. */
  readonly mustSync: boolean;
  /** Votes and acknowledgements. They must not be sent before this write is on disk. */
  readonly thenSend: readonly Message[];
}

export interface LogRead {
  readonly to: NodeId;
  /** The first requested index. The result also contains the term of the entry before it. */
  readonly from: number;
  /** The last requested index. All requested entries are committed. */
  readonly through: number;
  readonly maxBytes: number;
}

export interface ReadPoint {
  readonly id: Uint8Array;
  /** A read that waits until this index is applied sees every write that was acknowledged before the read was requested. */
  readonly index: number;
}

export interface SoftState {
  readonly role: Role;
  readonly term: number;
  readonly leader: NodeId;
}

/** Work for the driver. Every list is in order. Absent fields mean that there is nothing to do. */
export interface Ready {
  readonly messages: readonly Message[];
  readonly persist: Persist | undefined;
  /**
   * The next entries to apply: committed, on this member's disk and not returned before. Limited by maxCommittedBytes.
   */
  readonly committed: readonly Entry[];
  readonly reads: readonly ReadPoint[];
  readonly logReads: readonly LogRead[];
  /** Defined if role, term or leader changed. */
  readonly softState: SoftState | undefined;
}

export interface RaftConfig {
  readonly id: NodeId;
  readonly electionTicks: number;
  readonly heartbeatTicks: number;
  readonly preVote: boolean;
  readonly checkQuorum: boolean;
  /** Maximum size of the entries in one MsgApp. A single entry may be larger. */
  readonly maxMessageBytes: number;
  /** Maximum number and size of the MsgApps that one follower has not acknowledged. */
  readonly maxInflight: number;
  readonly maxInflightBytes: number;
  /** Maximum size of the entries in one Ready.committed. A single entry may be larger. */
  readonly maxCommittedBytes: number;
  /**
   * Limit for the bytes of entries that are in the log and not applied, committed or not. Above it, canPropose is false
   * on a leader, and forwarded proposals are dropped. A follower that has twice as many bytes, and committed entries to
   * apply, accepts no entries until it has applied some. So memory is limited to this plus one message, regardless of
   * whether the log's disk or the state machine is slow.
   */
  readonly maxUncommittedBytes: number;
  /** Returns the digest of a log that ends with this entry, or undefined if the entry is no command. */
  readonly digestOf?: (entry: Entry) => Digest;
  /** Selects the rare entries that `unappliedMarked` returns. */
  readonly isMarked?: (entry: Entry) => boolean;
  /** Returns an integer in [0, n). It is the only source of randomness, and used for election timeouts. */
  readonly random: (n: number) => number;
}

/**
 * The state that was read from disk. A new member starts with its bootstrap entries, as if they had been read from
 * disk.
 */
export interface Restored {
  readonly hardState: HardState;
  /** The membership as of `applied`. */
  readonly confState: ConfState;
  readonly applied: number;
  /**
   * The index and term just before `entries`, which is where the entries in memory start. 0 and 0 for a complete log.
   */
  readonly before: { readonly index: number; readonly term: number; readonly digest?: Digest };
  /** The cluster is known to have committed entries that this log lacks. */
  readonly isBehind?: boolean | undefined;
  /** The rest of the log, contiguous from before.index + 1. All of it is on disk. */
  readonly entries: EntryList;
  /** The first index that logReads can read from disk. before.index + 1 if the disk has nothing older. */
  readonly storedFrom: number;
}
