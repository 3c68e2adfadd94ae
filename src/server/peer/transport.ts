/**
 * The interface of the peer transport, which speaks etcd's peer protocol over HTTP/1.1.
 *
 * Messages may be lost. A receiver may get a message twice, except for a proposal. Messages of one stream keep their order, but a message on
 * another stream or in a POST may overtake them. Nothing that a peer sends makes a method throw or block.
 */

import type { Message, NodeId } from "../../../raft/types.ts";
import type { MemberRole } from "../../../storage/member-role.ts";
import type { Distribution } from "../../platform/metrics/distribution.ts";

export interface PeerIdentity {
  readonly memberId: NodeId;
  readonly clusterId: bigint;
  /** The version that this member reports, as X.Y.Z. It changes with that of the cluster. */
  readonly serverVersion: string;
  readonly peerUrls: readonly string[];
  /** Without it, the member talks to members of every timeline. */
  readonly timeline?: PeerTimeline | undefined;
}

/** Claims are compared for each request and each new stream (timeline-claim.ts). An open stream stays when a claim changes. */
export interface PeerTimeline {
  readonly claim: string;
  /** A peer has made this claim, which may be any text. Must not call the transport synchronously. */
  onClaim?(peer: NodeId, claim: string | undefined): void;
}

export interface PeerAddress {
  readonly id: NodeId;
  readonly urls: readonly string[];
  readonly role?: MemberRole | undefined;
}

export type HttpHeaders = Readonly<Record<string, string | readonly string[] | undefined>>;

export interface PeerRequest {
  readonly method: string;
  /** An absolute path, which may have a query. */
  readonly path: string;
  readonly headers?: Readonly<Record<string, string>>;
  readonly body?: Uint8Array;
  /** For the whole call, including the attempts at other URLs. */
  readonly timeoutMs: number;
  /** A longer body makes the call fail. The default is `responseBytes` in limits.ts. */
  readonly maxResponseBytes?: number;
  readonly signal?: AbortSignal;
  /** The call may use a cheaper client (call-connection.ts), which ignores `signal` and repeats nothing. */
  readonly isFrequent?: boolean;
}

export interface PeerResponse {
  readonly status: number;
  readonly headers: HttpHeaders;
  readonly body: Buffer;
}

export interface PeerHttpAnswer {
  readonly status: number;
  /** The default is text/plain; charset=utf-8. */
  readonly contentType?: string;
  readonly headers?: Readonly<Record<string, string>>;
  readonly body: string | Uint8Array;
}

/** Serves peer paths outside /raft. `path` has no query. Returns undefined for an unknown path. */
export type PeerHttpHandler = (
  method: string,
  path: string,
  body: Buffer,
  headers: HttpHeaders,
  /** "127.0.0.1:53122". A network in memory has no addresses. */
  address?: string,
) => Promise<PeerHttpAnswer | undefined>;

export type SnapshotMessage = Message & { readonly type: "MsgSnap" };

export interface OutgoingSnapshot {
  readonly message: SnapshotMessage;
  /**
   * The database file. The transport asks for the next piece when the receiver has read the previous one. A piece must
   * not change after it was returned. `return` is called however the transfer ends, and not awaited.
   */
  readonly file: AsyncIterable<Uint8Array>;
  /** The file is not bbolt. It goes to a path that etcd refuses, in case etcd has replaced the receiver. */
  readonly hasSegments?: boolean;
}

/** The transport never calls these from inside one of its own methods, and never after `close` was called. */
export interface PeerCallbacks {
  /**
   * Receives a valid message for this member. Its sender is verified. Byte arrays in it are views of a buffer that
   * nothing else uses.
   */
  onMessage(message: Message): void;
  /** Messages to this member were lost, or may have been. Called at most once per turn for each member. */
  onUnreachable(id: NodeId): void;
  /**
   * The peer's process has ended: its connections are closed, and all its ports refuse connections. May be called
   * repeatedly.
   */
  onGone(id: NodeId): void;
  /**
   * Receives a snapshot for this member, after the same checks as for messages. `file` can be read once. Reading throws
   * if the transfer breaks off, so a file that was read to its end is complete. A piece stays valid as long as it is
   * referenced, and keeps a socket's buffer in memory as long.
   *
   * The next call starts only after the promise has settled. If it resolves, the sender is told that the snapshot was
   * accepted. If it rejects with SnapshotRefusedError, the sender gets this status and text. With any other error it gets
   * status 500.
   */
  onSnapshot(message: SnapshotMessage, file: AsyncIterable<Buffer>): Promise<void>;
  /** A peer has responded that this member was removed from the cluster. */
  onRemoved(): void;
  /** Whether the member with this id was removed from the cluster. Called for each sender. */
  isRemoved(id: NodeId): boolean;
  handle: PeerHttpHandler;
  /** The state of a member that has no open data. Messages and streams are refused with it, so that peers count the member as inactive. */
  readonly placeholderText?: string | undefined;
}

/** Counted since the peer was added. */
export interface PeerTraffic {
  readonly sentBytes: number;
  readonly receivedBytes: number;
  readonly sentFailures: number;
  readonly receivedFailures: number;
  /** How often the peer became unreachable. */
  readonly disconnections: number;
  /** In milliseconds since 1970. 0 while the peer is reachable, and if it has never been. */
  readonly lostAt: number;
  /** The peer has opened a stream, so it reaches this member's peer URL. */
  readonly hasDialed: boolean;
  /** In seconds. */
  readonly roundTrips: Distribution;
}

export interface PeerTransport {
  /**
   * Queues messages. Never blocks and never throws. Each peer has a bounded queue per stream. If it is full, the
   * message is dropped and `onUnreachable` is called. Snapshots have to be sent with `sendSnapshot`.
   */
  send(messages: readonly Message[]): void;
  /**
   * Resolves when the receiver has accepted the snapshot. Rejects with PeerCallError if the member is unreachable, refuses
   * (the error has its text), stops responding or is removed from the peers, and if `file` fails or the signal is
   * aborted. Only one snapshot at a time can be sent to a peer; a second one is rejected. Another URL is tried only if
   * nothing was read from `file` yet.
   */
  sendSnapshot(to: NodeId, snapshot: OutgoingSnapshot, signal: AbortSignal): Promise<void>;
  /** Sets the list of all other members. Adds, updates and removes peers. The own id is ignored. */
  setPeers(peers: readonly PeerAddress[]): void;
  /**
   * The time (`env.now()`) since which the peer is reachable. Undefined while it is unreachable or was never reached.
   */
  activeSince(id: NodeId): number | undefined;
  /** Measured by the last probe. Undefined if it failed. */
  roundTripMs(id: NodeId): number | undefined;
  traffic(id: NodeId): PeerTraffic | undefined;
  /**
   * Makes an HTTP call to the peer URLs of a member. The next URL is tried if no connection was made, or if the method
   * is GET, so that a member executes other requests at most once. Resolves with any HTTP status. Rejects with
   * PeerCallError if there is no response, or if a member of another cluster or timeline responds.
   */
  request(id: NodeId, request: PeerRequest): Promise<PeerResponse>;
  close(): Promise<void>;
}

export class PeerCallError extends Error {
  override readonly name = "PeerCallError";
  /** False if no byte of the request was or will be sent, so it cannot have had an effect. */
  readonly connected: boolean;

  constructor(message: string, connected: boolean, cause?: unknown) {
    super(message, { cause });
    this.connected = connected;
  }

  /** Whether one side has refused the certificate of the other. */
  get isTlsFailure(): boolean {
    const code = (this.cause as { readonly code?: unknown } | undefined)?.code;
    return typeof code === "string" && /CERT|^UNABLE_TO_|^ERR_(SSL|TLS)_/.test(code);
  }

  /** Whether the peer's machine has answered that no process listens. ENOENT is that answer for a Unix socket. */
  get isPortClosed(): boolean {
    const code = (this.cause as { readonly code?: unknown } | undefined)?.code;
    return code === "ECONNREFUSED" || code === "ENOENT";
  }
}

/** A member of another cluster or timeline has responded. */
export class ForeignPeerError extends PeerCallError {
  constructor(message: string) {
    super(message, true);
  }
}

/** Thrown by `onSnapshot` to refuse a snapshot. */
export class SnapshotRefusedError extends Error {
  override readonly name = "SnapshotRefusedError";
  /** An HTTP status from 400 on, except 403 and 410, which tell the sender that it was removed. */
  readonly status: number;

  constructor(status: number, message: string) {
    super(message);
    this.status = status;
  }
}
