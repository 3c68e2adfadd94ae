import type { Message, NodeId } from "../../../raft/types.ts";
import { microtask } from "../../platform/microtask.ts";
import { PeerDialer } from "./dialer.ts";
import { formatId, header, requestHeaders } from "./headers.ts";
import { PeerHttpClient, type SocketLimits } from "./http-client.ts";
import { Peer, type PeerContext } from "./peer.ts";
import type { PeerListener } from "./peer-listener.ts";
import { PeerRouter } from "./peer-router.ts";
import { Pipeline } from "./pipeline.ts";
import { releaseFile } from "./snapshot-upload.ts";
import { refusesResponse, TIMELINE_MISMATCH, TIMELINE_PATH } from "./timeline-claim.ts";
import {
  ForeignPeerError,
  type OutgoingSnapshot,
  type PeerAddress,
  type PeerCallbacks,
  PeerCallError,
  type PeerIdentity,
  type PeerRequest,
  type PeerResponse,
  type PeerTraffic,
  type PeerTransport,
  SnapshotRefusedError,
} from "./transport.ts";
import { UrlPicker } from "./url-picker.ts";

export interface PeerTransportOptions {
  /** The transport has its limits and certificates. */
  readonly listener: PeerListener;
  readonly identity: PeerIdentity;
  /** Connections to peers come from this IP address. */
  readonly ownAddress?: string | undefined;
  readonly callbacks: PeerCallbacks;
}

/** Rejects if one of the URLs cannot be listened on. Peers are dialled after the first call of `setPeers`. */
export async function openPeerTransport(options: PeerTransportOptions): Promise<PeerTransport> {
  await options.listener.open();
  return new HttpPeerTransport(options);
}

class HttpPeerTransport implements PeerTransport {
  readonly #context: PeerContext;
  readonly #callbacks: PeerCallbacks;
  readonly #peers = new Map<NodeId, Peer>();
  /**
   * Senders that are not members as far as this member knows. They get responses through a pipeline. The oldest is
   * first.
   */
  readonly #remotes = new Map<NodeId, { readonly urls: UrlPicker; readonly pipeline: Pipeline }>();
  readonly #remoteClient: PeerHttpClient;
  readonly #lost = new Set<NodeId>();
  readonly #listener: PeerListener;
  readonly #detach: () => Promise<void>;
  #removed = false;
  #closed = false;

  constructor({ listener, identity, ownAddress, callbacks }: PeerTransportOptions) {
    const { env, logger, tls, limits } = listener.options;
    const dialer = new PeerDialer(listener.names, tls, ownAddress);
    const client = (sockets: SocketLimits): PeerHttpClient =>
      new PeerHttpClient(env, limits.responseBytes, dialer, sockets);
    this.#remoteClient = client({ perHost: limits.pipelineInFlight, total: limits.remoteSockets, kept: false });
    this.#callbacks = callbacks;
    this.#context = {
      env,
      limits,
      logger,
      identity,
      // Each peer's pipeline has its own limit.
      pipelineClient: client({ perHost: Number.POSITIVE_INFINITY, total: Number.POSITIVE_INFINITY, kept: true }),
      callClient: client({
        perHost: limits.callSockets,
        total: Number.POSITIVE_INFINITY,
        kept: true,
        acceptMs: limits.callAcceptMs,
      }),
      // Probes measure the latency, so they must not wait behind calls.
      probeClient: client({ perHost: 1, total: Number.POSITIVE_INFINITY, kept: true }),
      dialer,
      receive: (message) => this.#receive(message),
      lost: (id) => this.#reportLost(id),
      gone: (id) => {
        if (!this.#closed) callbacks.onGone(id);
      },
      removed: () => this.#reportRemoved(),
    };
    const router = new PeerRouter({
      ...this.#context,
      hooks: {
        placeholderText: this.#callbacks.placeholderText,
        isRemoved: (id) => this.#callbacks.isRemoved(id),
        isPeer: (id) => this.#peers.has(id),
        acceptStream: (from, type, response) => this.#peers.get(from)?.acceptStream(type, response),
        addRemote: (from, urls) => this.#addRemote(from, urls),
        onMessage: (message) => {
          this.#peers.get(message.from)?.heard();
          this.#receive(message);
        },
        onSnapshot: async (message, file) => {
          if (this.#closed) throw new SnapshotRefusedError(503, "the member is stopping");
          await this.#callbacks.onSnapshot(message, file);
        },
        handle: (...request) => this.#callbacks.handle(...request),
      },
    });
    this.#listener = listener;
    this.#detach = listener.attach(router);
  }

  send(messages: readonly Message[]): void {
    if (this.#closed) return;
    for (const message of withNewestAcks(messages)) {
      if (message.type === "MsgSnap") {
        this.#context.logger.error({ to: formatId(message.to) }, "dropped a snapshot that was sent as a message");
        this.#reportLost(message.to);
        continue;
      }
      const peer = this.#peers.get(message.to);
      const queued = peer?.send(message) ?? this.#remotes.get(message.to)?.pipeline.enqueue(message);
      if (queued === false) this.#reportLost(message.to);
      if (queued !== undefined) continue;
      this.#context.logger.debug(
        { type: message.type, to: formatId(message.to) },
        "dropped a message to an unknown member",
      );
    }
  }

  async sendSnapshot(to: NodeId, snapshot: OutgoingSnapshot, signal: AbortSignal): Promise<void> {
    const peer = this.#peers.get(to);
    if (peer !== undefined) return peer.sendSnapshot(snapshot, signal);
    releaseFile(snapshot.file);
    throw new PeerCallError(`member ${formatId(to)} is not known`, false);
  }

  setPeers(peers: readonly PeerAddress[]): void {
    if (this.#closed) return;
    const wanted = new Map(peers.map(({ id, urls }) => [id, urls]));
    wanted.delete(this.#context.identity.memberId);
    if (wanted.size > 0) this.#listener.expectPeers();
    for (const [id, peer] of this.#peers) {
      if (wanted.has(id)) continue;
      peer.retire();
      this.#peers.delete(id);
      this.#lost.delete(id);
    }
    for (const [id, urls] of wanted) {
      const peer = this.#peers.get(id);
      if (peer === undefined) {
        this.#removeRemote(id);
        this.#peers.set(id, new Peer(this.#context, id, urls));
      } else peer.urls.update(urls);
    }
    const { streamQueueBytes, replicaQueues } = this.#context.limits;
    const replicas = peers.filter(({ role }) => role === "replica").map(({ id }) => id);
    for (const [id, peer] of this.#peers) {
      const share = replicas.includes(id) ? Math.min(1, replicaQueues / replicas.length) : 1;
      peer.queueBytes = share * streamQueueBytes;
    }
  }

  activeSince(id: NodeId): number | undefined {
    return this.#peers.get(id)?.reachability.activeSince;
  }

  roundTripMs(id: NodeId): number | undefined {
    return this.#peers.get(id)?.roundTripMs;
  }

  traffic(id: NodeId): PeerTraffic | undefined {
    return this.#peers.get(id)?.traffic;
  }

  async request(id: NodeId, request: PeerRequest): Promise<PeerResponse> {
    const peer = this.#peers.get(id) ?? (request.path === TIMELINE_PATH ? this.#remotes.get(id) : undefined);
    if (peer === undefined) throw new PeerCallError(`member ${formatId(id)} is not known`, false);
    const { callClient, identity } = this.#context;
    const headers = { ...requestHeaders(identity), ...request.headers };
    const answer = await callClient.callAny(peer.urls.inOrder(), { ...request, headers });
    const cluster = header(answer.headers, "x-etcd-cluster-id");
    if (cluster !== undefined && cluster !== formatId(identity.clusterId)) {
      throw new ForeignPeerError(`the URL of member ${formatId(id)} belongs to a member of cluster ${cluster}`);
    }
    if (refusesResponse(identity, request.path, answer.headers)) throw new ForeignPeerError(TIMELINE_MISMATCH);
    return answer;
  }

  async close(): Promise<void> {
    this.#closed = true;
    for (const peer of this.#peers.values()) peer.close();
    for (const remote of this.#remotes.values()) remote.pipeline.close();
    this.#peers.clear();
    this.#remotes.clear();
    this.#context.pipelineClient.close();
    this.#context.callClient.close();
    this.#context.probeClient.close();
    this.#remoteClient.close();
    await this.#detach();
  }

  #receive(message: Message): void {
    if (!this.#closed) this.#callbacks.onMessage(message);
  }

  /** Reports once per turn. Otherwise a full queue would cause a report for each message. */
  #reportLost(id: NodeId): void {
    if (this.#lost.size === 0) microtask(() => this.#flushLost());
    this.#lost.add(id);
  }

  #flushLost(): void {
    const lost = [...this.#lost];
    this.#lost.clear();
    for (const id of lost) {
      if (!this.#closed) this.#callbacks.onUnreachable(id);
    }
  }

  #reportRemoved(): void {
    if (this.#removed || this.#closed) return;
    this.#removed = true;
    this.#context.logger.error(
      { "local-member-id": formatId(this.#context.identity.memberId) },
      "the member has been permanently removed from the cluster",
    );
    this.#callbacks.onRemoved();
  }

  #addRemote(from: NodeId, urls: readonly string[]): void {
    if (this.#closed || from === this.#context.identity.memberId || this.#remotes.has(from)) return;
    const { limits, logger } = this.#context;
    const [oldest] = this.#remotes.keys();
    if (oldest !== undefined && this.#remotes.size >= limits.remotes) this.#removeRemote(oldest);
    logger.info(
      { "remote-peer-id": formatId(from), "remote-peer-urls": urls },
      "received a request from an unknown member",
    );
    const picker = new UrlPicker(urls);
    const pipeline = new Pipeline({
      ...this.#context,
      client: this.#remoteClient,
      urls: picker,
      onFailure: () => this.#reportLost(from),
    });
    this.#remotes.set(from, { urls: picker, pipeline });
  }

  #removeRemote(id: NodeId): void {
    this.#remotes.get(id)?.pipeline.close();
    this.#remotes.delete(id);
  }
}

/** Drops acknowledgements that are implied by a later one to the same member in the same term. */
function withNewestAcks(messages: readonly Message[]): readonly Message[] {
  let count = 0;
  for (const { type } of messages) if (type === "MsgAppResp") count++;
  if (count < 2) return messages;

  const kept: Message[] = [];
  const highest = new Map<NodeId, { readonly term: number; readonly index: number }>();
  for (const message of messages.toReversed()) {
    if (message.type === "MsgAppResp" && !message.reject) {
      const later = highest.get(message.to);
      const sameTerm = later === undefined || later.term === message.term;
      if (later !== undefined && sameTerm && later.index >= message.index) continue;
      if (sameTerm) highest.set(message.to, message);
    }
    kept.push(message);
  }
  return kept.reverse();
}
