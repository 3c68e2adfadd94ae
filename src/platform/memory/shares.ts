/**
 * Divides the memory of a member. Each share is the most that one cache, window or queue may hold. Few of them are full at the
 * same time, so their sum may exceed the memory: pressure.ts watches the total.
 */
const MIB = 1024 ** 2;

/** With less, a member starts, but a heavy load can get it killed. */
export const MIN_MEMORY_BYTES = 256 * MIB;
/** Node and the code of a member. */
const PROGRAM_BYTES = 64 * MIB;
const MIN_SCALE = 1 / 4;

interface Share {
  /** The value for MIN_MEMORY_BYTES. It grows in proportion to the memory. */
  readonly small: number;
  /** More is of no use, however large the machine is. */
  readonly most: number;
  /** So many of the largest requests must fit, however small the machine is. */
  readonly requests: number;
}

const count = (small: number, most: number): Share => ({ small, most, requests: 0 });
const mib = (small: number, most: number, requests = 0): Share => ({ small: small * MIB, most: most * MIB, requests });

const SHARES = {
  /** A process that may open only a few files accepts fewer (open-files.ts). */
  clientConnections: count(2_500, 10_000),
  /** The cost of all open calls, in KiB (src/server/client-port/rpc/stream-share.ts). */
  memberStreams: count(32_768, 5_000_000),
  /** Incomplete messages, and the headers and requests of running calls: of one connection, and of all. */
  connectionReceivingBytes: mib(24, 512, 6),
  memberReceivingBytes: mib(32, 1_024, 8),
  /** The bodies of all JSON requests that are being received. */
  gatewayHeldBytes: mib(16, 64, 4),
  /** The operations of all running transactions (src/api/txn-size.ts). Each takes about 250 bytes with its response. */
  txnOperations: count(160_000, 2_500_000),
  /** Threads that hash passwords. Each takes about 10 MiB. */
  passwordThreads: count(1, 32),
  /** Requests of streams that wait until their login is applied. */
  heldRequestBytes: mib(4, 64, 1),

  /**
   * Requests that wait for their entry to be applied, and the size of their entries. Connections are paused at half of this,
   * which must come before the limits for receiving refuse their requests.
   */
  pendingProposals: count(20_000, 50_000),
  pendingProposalBytes: mib(20, 128, 5),
  /**
   * Proposals that this member has passed to Raft and not applied. Those of several members must fit into `peerQueueBytes`
   * and `raftUncommittedBytes`.
   */
  submittedProposalBytes: mib(2, 8),
  /** Entries in a leader's log that are not applied. Above this limit, proposals wait in the queue of their member. */
  raftUncommittedBytes: mib(16, 64, 4),
  /** Entries in flight to one follower. */
  raftInflightBytes: mib(4, 16),
  /** Messages that wait on one stream to a peer. */
  peerQueueBytes: mib(16, 64, 4),
  /** Request bodies that are being received from all peers. Snapshots are not kept in memory. */
  peerReceivingBytes: mib(32, 512, 4),
  /** Applied entries that stay in memory for followers. Older entries are read from the log on disk. */
  windowBytes: mib(6, 64),

  /** Staged changes that start a flush at once. */
  flushAtBytes: mib(2, 8),
  /** Staged changes above which no entry is applied until a flush has ended. */
  stagedBytes: mib(8, 128),
  /** The rows that were read last. */
  cacheBytes: mib(4, 16),
  /** The same for a minute after a large range. Lists of 10,000 objects of 2 KB fit into half of the most. */
  listCacheBytes: mib(5, 128),

  /** Linearizable reads that wait for their read index. */
  pendingReads: count(20_000, 50_000),
  /** Responses that are being built, including a charge for each pair. One read may use half. */
  readBytes: mib(32, 512, 4),
  /** The same for range streams. It is separate, because they may wait for slow clients. */
  rangeStreamBytes: mib(32, 256, 12),
  /** The response to one write. It is built in a single turn of the event loop, which for the most can take seconds. */
  answerBytes: mib(16, 64, 2),
  /** A connection gets errors instead of unary responses while more than this is unread. */
  connectionQueueBytes: mib(32, 256, 4),
  /** The same for all connections together. It only affects those with more than a stream's queue. */
  memberQueueBytes: mib(32, 1_024, 4),

  /** Watchers of all clients, and the size of their keys. */
  watchers: count(65_536, 1_000_000),
  watcherKeyBytes: mib(8, 256),
  /** Responses that wait on all watch streams. Half as much again caches parts of large revisions. */
  watchQueuedBytes: mib(12, 256),
};

export type Shares = { readonly [Name in keyof typeof SHARES]: number };

/** `requestBytes` is the size of the largest request. */
export function sharesOf(memoryBytes: number, requestBytes: number): Shares {
  const belowMinimum = (memoryBytes - PROGRAM_BYTES) / (MIN_MEMORY_BYTES - PROGRAM_BYTES);
  const scale = Math.max(MIN_SCALE, Math.min(memoryBytes / MIN_MEMORY_BYTES, belowMinimum));
  const sizeOf = ({ small, most, requests }: Share): number =>
    Math.floor(Math.min(most, Math.max(1, small * scale, requests * requestBytes)));
  return Object.fromEntries(Object.entries(SHARES).map(([name, share]) => [name, sizeOf(share)])) as Shares;
}

/** For components that run without a member. */
export const LARGEST_SHARES = sharesOf(Number.POSITIVE_INFINITY, 0);

/** The limit for long-lived objects: a quarter of the memory, or half of it up to 2 GiB. Less would lock out existing data. */
export function heapShareBytes(memoryBytes: number): number {
  return Math.max(memoryBytes / 4, Math.min(memoryBytes / 2, 2_048 * MIB));
}

/** V8 takes up to three times this for young objects, and rounds it up to a power of two. */
export function semiSpaceBytes(memoryBytes: number): number {
  const wanted = memoryBytes / (memoryBytes < 2 * MIN_MEMORY_BYTES ? 64 : 32);
  return Math.min(8 * MIB, Math.max(MIB, 2 ** Math.floor(Math.log2(wanted))));
}
