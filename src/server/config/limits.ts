import { LARGEST_SHARES, type Shares } from "../../platform/memory/shares.ts";
import { SLICE_WORK } from "../../platform/scheduling/meter.ts";

/**
 * The limits of a member that no flag sets, each with its reason. `Config` carries them, so that members in one process
 * can have different ones. The shares depend on the memory.
 */
export type Limits = Shares & { readonly [Name in keyof typeof defaults]: number };

const defaults = {
  /** Entries of one MsgApp, as in etcd. A larger message would delay the other messages on a peer's stream. */
  raftMessageBytes: 1 << 20,
  /** MsgApps in flight to one follower, as in etcd. With fewer, writes would wait for acknowledgements of a distant one. */
  raftInflight: 512,
  /**
   * Longest time until an idle leader tells the followers that an entry is committed. Under load, the next entries carry
   * the commit index.
   */
  commitNewsMs: 3,
  /** Longest time that a leader collects proposals while it writes the entries before them. */
  gatherMs: 5,
  /** Committed entries that Raft returns at a time. If a start finds more entries to apply, it reads them in parts. */
  raftCommittedBytes: 1 << 20,
  /** The work after which a large entry can be interrupted. */
  applySliceWork: SLICE_WORK,
  /** A member may clear its own NOSPACE alarm when it uses less than this share of its quota. */
  disarmShare: 0.9,
  /** Interval at which a member measures its disk, and checks its quota again while it is exceeded or there is a NOSPACE alarm. */
  quotaCheckMs: 1_000,
  /** Longest time that a member above its quota waits for the removal of compacted revisions before it raises NOSPACE. */
  freeWaitMs: 300_000,
  /** It also stops waiting when its store has doubled, or has grown by this share of its memory quota. */
  freeGrowthShare: 0.25,
  /** Above this share of its memory quota, a member applies no entries while it removes compacted revisions. */
  holdApplyShare: 1.5,
  /** Largest share of the time in which a leader reads its store for a comparison, however short its interval is. */
  corruptCheckShare: 0.05,
  /** Delay before the leader repeats a comparison that found a difference. */
  corruptAskAgainMs: 3_000,
  /** Delay before the leader asks again for the hash of a member that has not applied the revision yet. */
  hashRetryMs: 250,
  /** Timeout of a request for a member's hash in the comparison before a member serves clients. Other members may be down at that time. */
  initialCheckMs: 30_000,
  /** The smallest write window (src/server/replication/write-window.ts). It holds 400 small puts, or two of 1 MiB. */
  writeWindowCost: 1_088 << 10,
  /** A leader that has been behind with applying for this long takes no proposals until it has caught up. */
  applyLagMs: 50,
  /** Snapshots that a leader sends at a time, and as many again to replicas. Each reads the whole store. */
  outgoingSnapshots: 2,
  /** Longest time that the log behind a sent snapshot is kept for its receiver. */
  snapshotHoldMs: 300_000,
  /** The most log that is kept for replicas behind their snapshots. The size of the store applies if that is larger. */
  replicaLogBytes: 1 << 30,
  /** Delay before the next attempt to send a snapshot after a failure. */
  snapshotRetryMs: 3_000,
  /** The scrub reads the default quota in 35 minutes, with about half a percent of a core. */
  scrubBytesPerSecond: 1 << 20,
  /** The scrub of a larger store is faster, so that a pass takes this long. */
  longestScrubMs: 3_600_000,
  /** From this size on, a start and a hash read key files instead of values (storage/store/README.md). */
  largeStoreBytes: 128 << 20,
  /** HashKV calls that wait. Only one hash is computed at a time. */
  pendingHashes: 64,
  /** Maintenance.Snapshot calls at a time. Each reads the whole store twice and keeps its disk space from being reclaimed. */
  openDatabases: 8,
  /** A backup of this size is hashed on another thread. For a smaller one, the start of the thread costs more than it saves. */
  threadedHashBytes: 128 << 20,
  /** A client that reads less than this of a snapshot or a range stream in `databasePaceMs` may lose its place to another client. */
  databasePaceBytes: 1 << 20,
  databasePaceMs: 60_000,
  /** Interval at which the leader looks for expired leases. */
  leaseScanMs: 500,
  /** Leases that the leader revokes after one such scan, as in etcd. */
  leaseExpiriesPerScan: 500,
  /** LeaseRevoke proposals for expired leases that are in flight at a time, as in etcd. */
  leaseRevokesInFlight: 16,
  /** Delay before the leader proposes a failed revoke again. */
  leaseRevokeRetryMs: 3_000,
  /** A new leader counts at most this much of a lease again, as in etcd with the feature LeaseCheckpoint. */
  leaseCheckpointSeconds: 300,
  /** Interval at which the leader looks for leases without a recent checkpoint. */
  leaseCheckpointScanMs: 10_000,
  /** Checkpoints in one entry of the log, as in etcd. */
  leaseCheckpointsPerEntry: 1_000,
  /** Interval at which the leader asks the members for their versions, as in etcd. */
  versionPollMs: 4_000,
  /**
   * Delay before a member repeats a request for a read index that got no answer. If the last answer took longer than half of
   * this, the delay is longer, up to an election timeout.
   */
  readRetryMs: 500,
  /** Responses that wait on one watch stream. A client that reads at all receives 4 MiB in well under a second. */
  watchStreamBytes: 4 << 20,
  /** Enough for ten thousand watches of the same key on one stream: each gets an event without a read of the history. */
  watchStreamResponses: 16_384,
  /** Waiting responses from which several revisions are merged. Clients that read promptly rarely have that many. */
  watchMergeFromResponses: 256,
  /** Size of a merged response. A larger one would make the client wait for its first event. */
  watchMergedBytes: 64 << 10,
  /** History that is read for watchers in one slice. To read a revision takes 5 to 10 us. */
  watchSliceRevisions: 256,
  /** Its size, and that of the responses for all watchers together. */
  watchSliceBytes: 1 << 20,
  watchSliceWatchers: 512,
  /** The same for watchers of single keys. To read a revision far from the last one takes 10 to 20 us. */
  watchSliceKeyRevisions: 64,
  /** The work after which the delivery of a revision can be interrupted. */
  watchSliceWork: SLICE_WORK,
  /** An event with more watchers is queued for them in slices. */
  watchEventWatchers: 4_096,
  /** Events times watchers that are matched at once, in a few ms. A revision with more is sent in parts (src/server/watch/large-revisions.ts). */
  watchRevisionMatches: 32_768,
  /** A revision is also sent in parts if it has more events than this in the history, or more bytes with its previous pairs. */
  watchRevisionEvents: 1_024,
  watchRevisionBytes: 2 << 20,
  /** The size of such a part. */
  watchPartBytes: 64 << 10,
  /** Responses larger than a request by this much are split for watches that ask for fragments. */
  watchFragmentOverheadBytes: 512 << 10,
  /** Size by which a gRPC message may exceed `maxRequestBytes`, as in etcd. */
  grpcOverheadBytes: 512 << 10,
};

export const DEFAULT_LIMITS: Limits = Object.freeze({ ...defaults, ...LARGEST_SHARES });
