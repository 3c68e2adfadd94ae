import { forDistance } from "../platform/distance.ts";

/** The limits of the peer transport, each with its reason. */
export interface PeerLimits {
  /** A stream that delivers nothing for this long is dead. Its writer sends link heartbeats three times as often. */
  readonly readTimeoutMs: number;
  /** Timeout of a write to a stream. If the kernel does not accept it, the peer does not read. */
  readonly writeTimeoutMs: number;
  /** Timeout for the TCP connection of a stream. It is short, so that a stream is back soon after a partition. */
  readonly dialTimeoutMs: number;
  /** Timeout of a probe, and for the TLS handshake and the response headers of a stream. They take several round trips. */
  readonly answerTimeoutMs: number;
  /** Minimum interval between two attempts to dial a stream. */
  readonly dialIntervalMs: number;
  readonly probeIntervalMs: number;
  /** Messages that wait on one stream, as in etcd. */
  readonly streamQueueMessages: number;
  /** Size of these messages. A single larger message is accepted if the queue is empty. */
  readonly streamQueueBytes: number;
  /** Size of one write. It must be possible within the write timeout. */
  readonly writeChunkBytes: number;
  readonly pipelineQueueMessages: number;
  readonly pipelineInFlight: number;
  /** Size of a received message, as in etcd. Memory is allocated as data arrives, not by the announced length. */
  readonly messageBytes: number;
  /**
   * Size of the request bodies that are being received on all connections. Snapshots do not count, because they are not
   * kept in memory.
   */
  readonly receivingBytes: number;
  /** Size of a request body for a path outside /raft. */
  readonly handlerBodyBytes: number;
  /** Size of the response to a call. */
  readonly responseBytes: number;
  /**
   * Timeout from the connection to the end of the request's headers. Slower headers come from a dead peer or an
   * attacker.
   */
  readonly headerTimeoutMs: number;
  /** Timeout from the headers to the end of the body. For a snapshot, to the end of the message before the file. */
  readonly bodyTimeoutMs: number;
  /** Time for the sender to read a refusal before its connection is closed while it still sends. */
  readonly lingerMs: number;
  /** Timeout of an idle connection from a peer. */
  readonly idleTimeoutMs: number;
  /**
   * Connections from peers on all listeners. Without calls for clients, a member opens about a dozen to each other
   * member.
   */
  readonly connections: number;
  /**
   * Connections to each other member for calls on behalf of clients. A call uses a connection until its response, so
   * without a limit one client could use up the open files of this member and of the leader. 128 are enough for 2,500
   * lease renewals per second with a latency of 50 ms, and the leader can accept as many from six other members.
   */
  readonly callSockets: number;
  /** Connections to all unknown senders. They choose their own addresses. */
  readonly remoteSockets: number;
  /** Unknown senders that are remembered for responses. */
  readonly remotes: number;
  /** Size of the message before a snapshot's file, as in etcd. */
  readonly snapshotMessageBytes: number;
  /**
   * Either side aborts a snapshot transfer if no data was transferred for this long. The total time is not limited,
   * because it depends on the size. For the same reason the sender waits for the response as long as the peer is active
   * on other connections.
   */
  readonly snapshotIdleMs: number;
}

const MIB = 1024 * 1024;

export const DEFAULT_PEER_LIMITS: PeerLimits = {
  readTimeoutMs: 5_000,
  writeTimeoutMs: 5_000,
  dialTimeoutMs: 2_000,
  answerTimeoutMs: 5_000,
  dialIntervalMs: 100,
  probeIntervalMs: 4_000,
  streamQueueMessages: 4_096,
  streamQueueBytes: 64 * MIB,
  writeChunkBytes: MIB,
  pipelineQueueMessages: 64,
  pipelineInFlight: 4,
  messageBytes: 512 * MIB,
  receivingBytes: 512 * MIB,
  handlerBodyBytes: 64 * 1024,
  responseBytes: 64 * MIB,
  headerTimeoutMs: 10_000,
  bodyTimeoutMs: 300_000,
  lingerMs: 500,
  idleTimeoutMs: 65_000,
  connections: 1_024,
  callSockets: 128,
  remoteSockets: 16,
  remotes: 32,
  snapshotMessageBytes: 64 * MIB,
  snapshotIdleMs: 30_000,
};

/**
 * The limits that depend on the round trip. `readTimeoutMs` does not, because the distance delays all link heartbeats by the
 * same time.
 */
export function timeoutsFor(electionMs: number): Partial<PeerLimits> {
  const names = ["writeTimeoutMs", "dialTimeoutMs", "answerTimeoutMs", "headerTimeoutMs", "snapshotIdleMs"] as const;
  return Object.fromEntries(names.map((name) => [name, forDistance(DEFAULT_PEER_LIMITS[name], electionMs)]));
}
