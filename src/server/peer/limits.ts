import { LARGEST_SHARES } from "../../platform/memory/shares.ts";
import { forDistance } from "../../platform/network/distance.ts";

const MIB = 1024 * 1024;

/** The limits of the peer transport, each with its reason. */
export const DEFAULT_PEER_LIMITS = {
  /** A stream that delivers nothing for this long is dead. Its writer sends link heartbeats three times as often. */
  readTimeoutMs: 5_000,
  /** Timeout of a small POST, and of a write to a stream whose peer is silent. */
  writeTimeoutMs: 5_000,
  /**
   * A sender cannot see how far its bytes have come, so it gives them time for this speed: 1 Mbit/s, shared by eight transfers.
   * The receiver of a stream sees each byte, and dials again after `readTimeoutMs` without one.
   */
  slowestBytesPerMs: 16,
  /** Timeout for the TCP connection of a stream. It is short, so that a stream is back soon after a partition. */
  dialTimeoutMs: 2_000,
  /** Timeout of a probe, and for the TLS handshake and the response headers of a stream. They take several round trips. */
  answerTimeoutMs: 5_000,
  /** Minimum interval between two attempts to dial a stream. */
  dialIntervalMs: 100,
  probeIntervalMs: 4_000,
  /** Messages that wait on one stream, as in etcd. */
  streamQueueMessages: 4_096,
  /** Size of these messages, or of those that wait for a POST. A single larger message is accepted if the queue is empty. */
  streamQueueBytes: LARGEST_SHARES.peerQueueBytes,
  /** All replicas share this many times that size. Slow ones would otherwise fill the memory of the leader. */
  replicaQueues: 2,
  /** Size of one write. */
  writeChunkBytes: MIB,
  pipelineQueueMessages: 64,
  pipelineInFlight: 4,
  /** Size of a received message, as in etcd. Memory is allocated as data arrives, not by the announced length. */
  messageBytes: 512 * MIB,
  receivingBytes: LARGEST_SHARES.peerReceivingBytes,
  /** Size of a request body for a path outside /raft. */
  handlerBodyBytes: 64 * 1024,
  /** Size of the response to a call. */
  responseBytes: 64 * MIB,
  /**
   * Timeout from the connection to the end of the request's headers. Slower headers come from a dead peer or an
   * attacker.
   */
  headerTimeoutMs: 10_000,
  /** Timeout from the headers to the end of the body. For a snapshot, to the end of the message before the file. */
  bodyTimeoutMs: 300_000,
  /** Time for the sender to read a refusal before its connection is closed while it still sends. */
  lingerMs: 500,
  /** Timeout of an idle connection from a peer. */
  idleTimeoutMs: 65_000,
  /**
   * Connections from peers on all listeners. Without calls for clients, a member opens about a dozen to each other
   * member.
   */
  connections: 1_024,
  /**
   * Connections to each other member for calls on behalf of clients. A call uses a connection until its response, so
   * without a limit one client could use up the open files of this member and of the leader. 128 are enough for 2,500
   * single renewals per second with a latency of 50 ms, and the leader can accept as many from six other members.
   */
  callSockets: 128,
  /** The same with --replica. The calls of 16 replicas must leave the leader enough `connections` for the voters. */
  replicaCallSockets: 24,
  /**
   * How long such a connection waits for its first response, although its call has timed out. Node accepts one connection
   * in each turn of its event loop, even a closed one. If each timeout led to another connection, the accept queue of an
   * overloaded leader would grow without end. This is the time for those of four members at 200 ms a turn.
   */
  callAcceptMs: 120_000,
  /** Connections to all unknown senders. They choose their own addresses. */
  remoteSockets: 16,
  /** Unknown senders that are remembered for responses. */
  remotes: 32,
  /** Size of the message before a snapshot's file, as in etcd. */
  snapshotMessageBytes: 64 * MIB,
  /**
   * Either side aborts a snapshot transfer if no data was transferred for this long. The total time is not limited,
   * because it depends on the size. For the same reason the sender waits for the response as long as the peer is active
   * on other connections, or answers probes.
   */
  snapshotIdleMs: 30_000,
};

export type PeerLimits = Readonly<typeof DEFAULT_PEER_LIMITS>;

/**
 * The limits that depend on the round trip. `readTimeoutMs` does not, because the distance delays all link heartbeats by the
 * same time.
 */
export function timeoutsFor(electionMs: number): Partial<PeerLimits> {
  const names = ["writeTimeoutMs", "dialTimeoutMs", "answerTimeoutMs", "headerTimeoutMs", "snapshotIdleMs"] as const;
  return Object.fromEntries(names.map((name) => [name, forDistance(DEFAULT_PEER_LIMITS[name], electionMs)]));
}
