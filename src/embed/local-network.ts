import { encode } from "../../proto/codec.ts";
import * as raftpb from "../../proto/generated/raftpb.ts";
import type { Message, NodeId } from "../../raft/types.ts";
import type { Env } from "../platform/env.ts";
import { microtask } from "../platform/microtask.ts";
import { decodeMessage, isForwarded, toWire } from "../server/peer/message-codec.ts";
import { releaseFile } from "../server/peer/snapshot-upload.ts";
import {
  type OutgoingSnapshot,
  type PeerAddress,
  type PeerCallbacks,
  PeerCallError,
  type PeerIdentity,
  type PeerRequest,
  type PeerResponse,
  type PeerTransport,
} from "../server/peer/transport.ts";

const POLL_MS = 1;

/** Connects the members of a test cluster, which are in one process. Needs no ports. A member can be partitioned. */
export class LocalNetwork {
  readonly #env: Env;
  /** By the first URL of the member. */
  readonly #transports = new Map<string, LocalTransport>();
  readonly #isolated = new Set<string>();
  /** The members that have not started yet. */
  readonly #awaited: Set<string>;

  /** `urls`: of the members that will start. */
  constructor(env: Env, urls: readonly string[]) {
    this.#env = env;
    this.#awaited = new Set(urls);
  }

  open(identity: PeerIdentity, callbacks: PeerCallbacks): PeerTransport {
    const transport = new LocalTransport(this, this.#env, identity, callbacks);
    this.#transports.set(transport.url, transport);
    // In the next turn, the member is ready for requests.
    this.#env.nextTurn(() => this.#awaited.delete(transport.url));
    return transport;
  }

  hasStarted(url: string | undefined): boolean {
    return url !== undefined && !this.#awaited.has(url);
  }

  /** Partitions the member at this URL from the others. Messages in both directions are lost. */
  isolate(url: string): void {
    this.#isolated.add(url);
  }

  rejoin(url: string): void {
    this.#isolated.delete(url);
    const transport = this.#transports.get(url);
    if (transport !== undefined) transport.since = this.#env.now();
  }

  /** Returns undefined if no member runs there, or if no message would arrive. */
  find(url: string | undefined, from?: LocalTransport): LocalTransport | undefined {
    const transport = url === undefined ? undefined : this.#transports.get(url);
    const isCut = (end: LocalTransport): boolean => this.#isolated.has(end.url);
    return transport === undefined || isCut(transport) || (from !== undefined && isCut(from)) ? undefined : transport;
  }

  /** The member has ended. The others notice that, as they would from its closed connections. */
  leave(transport: LocalTransport): void {
    if (this.#transports.get(transport.url) !== transport) return;
    const others = [...this.#transports.values()].filter((other) => this.find(transport.url, other) !== undefined);
    this.#transports.delete(transport.url);
    microtask(() => {
      for (const other of others) other.peerGone(transport.identity.memberId);
    });
  }

  /** Calls the member at this URL. Rejects with PeerCallError. */
  async call(url: string | undefined, request: PeerRequest, from?: LocalTransport): Promise<PeerResponse> {
    const transport = this.find(url, from);
    if (transport !== undefined) return await transport.answer(request);
    const isRunning = url !== undefined && this.#transports.has(url);
    throw new PeerCallError(`no member answers at ${url}`, false, { code: isRunning ? "ETIMEDOUT" : "ECONNREFUSED" });
  }
}

/** The connections of one member. */
class LocalTransport implements PeerTransport {
  readonly url: string;
  readonly identity: PeerIdentity;
  /** When the member could last be reached again (env.now()). */
  since: number;
  readonly #network: LocalNetwork;
  readonly #env: Env;
  readonly #callbacks: PeerCallbacks;
  #peers = new Map<NodeId, string | undefined>();
  /** Senders that this member does not know as members. They get responses. */
  readonly #unknownSenders = new Map<NodeId, string>();
  readonly #lost = new Set<NodeId>();
  #isReceivingSnapshot = false;
  #isClosed = false;

  constructor(network: LocalNetwork, env: Env, identity: PeerIdentity, callbacks: PeerCallbacks) {
    this.#network = network;
    this.#env = env;
    this.identity = identity;
    this.url = identity.peerUrls[0] ?? "";
    this.since = env.now();
    this.#callbacks = callbacks;
  }

  send(messages: readonly Message[]): void {
    if (this.#isClosed || messages.length === 0) return;
    // A copy for each receiver, as from a connection: members must not share buffers.
    const sent = messages.map((message) => ({ to: message.to, bytes: encode(raftpb.Message, toWire(message)) }));
    microtask(() => {
      for (const { to, bytes } of sent) {
        const receiver = this.#find(to);
        if (receiver === undefined) this.#lose(to);
        else receiver.#receive(this, bytes);
      }
    });
  }

  async sendSnapshot(to: NodeId, { message, file }: OutgoingSnapshot, signal: AbortSignal): Promise<void> {
    const receiver = this.#find(to);
    if (receiver === undefined || receiver.#isReceivingSnapshot) {
      releaseFile(file);
      throw new PeerCallError("the member cannot be reached, or receives another snapshot", false);
    }
    const copy = decodeMessage(encode(raftpb.Message, toWire(message)));
    if (copy.type !== "MsgSnap") throw new Error("not a snapshot");
    const check = (): void => {
      if (signal.aborted || this.#find(to) !== receiver) throw new PeerCallError("the connection broke", true);
    };
    receiver.#isReceivingSnapshot = true;
    try {
      await receiver.#callbacks.onSnapshot(copy, copied(file, check));
    } catch (error) {
      throw error instanceof PeerCallError ? error : new PeerCallError(String(error), true, error);
    } finally {
      receiver.#isReceivingSnapshot = false;
    }
  }

  setPeers(peers: readonly PeerAddress[]): void {
    this.#peers = new Map(peers.map(({ id, urls }) => [id, urls[0]]));
    this.#peers.delete(this.identity.memberId);
    for (const id of this.#peers.keys()) this.#unknownSenders.delete(id);
  }

  activeSince(id: NodeId): number | undefined {
    const peer = this.#find(id);
    return peer && Math.max(peer.since, this.since);
  }

  roundTripMs(id: NodeId): number | undefined {
    return this.#find(id) && 0;
  }

  traffic(): undefined {
    return undefined;
  }

  async request(id: NodeId, request: PeerRequest): Promise<PeerResponse> {
    // The members start at the same time, and would repeat a refused request only after a quarter of a second.
    const giveUpAt = this.#env.now() + request.timeoutMs;
    while (!this.#network.hasStarted(this.#peers.get(id)) && !this.#isClosed && this.#env.now() < giveUpAt) {
      await new Promise<void>((resolve) => this.#env.setTimer(() => resolve(), POLL_MS));
    }
    return await this.#network.call(this.#peers.get(id), request, this);
  }

  async close(): Promise<void> {
    this.#isClosed = true;
    this.#network.leave(this);
  }

  peerGone(id: NodeId): void {
    if (!this.#isClosed && this.#peers.has(id)) this.#callbacks.onGone(id);
  }

  /** Answers a request of another member. */
  answer(request: PeerRequest): Promise<PeerResponse> {
    const { method, path, headers = {}, body = new Uint8Array(), timeoutMs, signal } = request;
    return new Promise((resolve, reject) => {
      const fail = (reason: string): void => reject(new PeerCallError(reason, true));
      const abort = (): void => fail("the request was aborted");
      const timer = this.#env.setTimer(() => fail("the member did not answer in time"), timeoutMs);
      signal?.addEventListener("abort", abort, { once: true });
      this.#callbacks
        .handle(method, path.replace(/\?.*/s, ""), Buffer.from(body), headers)
        .then(
          (answer) =>
            resolve({
              status: answer?.status ?? 404,
              headers: lowered(answer?.headers),
              body: Buffer.from(answer?.body ?? ""),
            }),
          (error: unknown) => fail(String(error)),
        )
        .finally(() => {
          timer.cancel();
          signal?.removeEventListener("abort", abort);
        });
    });
  }

  #find(id: NodeId): LocalTransport | undefined {
    const found = this.#isClosed
      ? undefined
      : this.#network.find(this.#peers.get(id) ?? this.#unknownSenders.get(id), this);
    return found?.identity.memberId === id ? found : undefined;
  }

  #receive(from: LocalTransport, bytes: Uint8Array): void {
    const { memberId } = from.identity;
    if (this.#isClosed) return;
    if (this.#callbacks.isRemoved(memberId)) {
      from.#callbacks.onRemoved();
      return;
    }
    const message = decodeMessage(bytes);
    if (!this.#peers.has(memberId)) {
      if (isForwarded(message)) return;
      this.#unknownSenders.set(memberId, from.url);
    }
    this.#callbacks.onMessage(message);
  }

  /** Reports a member once per turn, however many messages to it are lost. */
  #lose(id: NodeId): void {
    if (this.#lost.has(id)) return;
    this.#lost.add(id);
    this.#env.nextTurn(() => {
      this.#lost.delete(id);
      if (!this.#isClosed) this.#callbacks.onUnreachable(id);
    });
  }
}

/** A connection gives the names of headers in lower case. */
function lowered(headers: Readonly<Record<string, string>> = {}): Readonly<Record<string, string>> {
  return Object.fromEntries(Object.entries(headers).map(([name, value]) => [name.toLowerCase(), value]));
}

async function* copied(file: AsyncIterable<Uint8Array>, check: () => void): AsyncGenerator<Buffer, void, undefined> {
  for await (const piece of file) {
    check();
    yield Buffer.from(piece);
  }
}
