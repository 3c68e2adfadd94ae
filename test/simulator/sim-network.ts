import { encode } from "../../proto/codec.ts";
import * as raftpb from "../../proto/generated/raftpb.ts";
import type { Message, NodeId } from "../../raft/types.ts";
import type { Env } from "../../src/platform/env.ts";
import { decodeMessage, isForwarded, toWire } from "../../src/server/peer/message-codec.ts";
import {
  claimHeaders,
  isForeign,
  isProcessPath,
  isTimelineId,
  JOIN_PATH,
  refusesRequest,
  refusesResponse,
  TIMELINE_MISMATCH,
} from "../../src/server/peer/timeline-claim.ts";
import {
  type OutgoingSnapshot,
  type PeerCallbacks,
  PeerCallError,
  type PeerHttpAnswer,
  type PeerIdentity,
  type PeerRequest,
  type PeerResponse,
  type PeerTransport,
} from "../../src/server/peer/transport.ts";
import { SNAPSHOT_FORMAT } from "../../src/server/replication/snapshots/snapshot-format.ts";
import { append, type Counter } from "./collections.ts";
import { type LinkLimits, type Load, NarrowLink } from "./narrow-link.ts";
import type { Random } from "./random.ts";
import { Transfer } from "./sim-transfer.ts";
import { distanceMsOf, type Plan } from "./swarm.ts";
import { hashBytes } from "./trace.ts";
import type { Owner, World } from "./world.ts";

/** The current faults of the links. Probabilities apply to each message. */
export interface LinkWeather {
  meanMs: number;
  drop: number;
  duplicate: number;
  /** The message may arrive before earlier ones or after later ones. */
  reorder: number;
  /** The message arrives up to `delayMs` later. */
  delay: number;
  delayMs: number;
  /** The probability that the sender learns of a lost message. */
  tellsLoss: number;
}

export function calmWeather({ meanLatencyMs, tellsLoss }: Plan): LinkWeather {
  return { meanMs: meanLatencyMs, drop: 0, duplicate: 0, reorder: 0, delay: 0, delayMs: 0, tellsLoss };
}

/** One life that takes part in the network. */
interface Station {
  readonly host: number;
  readonly owner: Owner;
  readonly env: Env;
  readonly identity: PeerIdentity;
  readonly callbacks: PeerCallbacks;
  readonly lost: Set<NodeId>;
  /**
   * When the last message of an ordered lane arrives. Each receiver has two lanes, for appends and for other messages.
   */
  readonly lanes: Map<number, number>;
  readonly activeSince: Map<number, number>;
  peers: ReadonlyMap<NodeId, readonly string[]>;
  /** Senders that this member does not know as members. They get responses. */
  readonly met: Map<NodeId, number>;
  toldRemoved: boolean;
  receivesSnapshot: boolean;
  isClosed: boolean;
}

/** A message on a link that holds its messages. */
interface Held {
  readonly sender: Station;
  readonly receiver: Station;
  readonly id: NodeId;
  readonly bytes: Uint8Array;
  readonly lane: number;
}

export interface NetworkDeps {
  readonly world: World;
  readonly random: Random;
  readonly counts: Counter;
  readonly plan: Plan;
  /** Called for each message that a member sends. */
  readonly onSend: (host: number, message: Message) => void;
  /** Called for each message that a member has just received. */
  readonly onReceived: (host: number, message: Message) => void;
  /** Called when a snapshot begins to arrive. */
  readonly onSnapshot: (host: number) => void;
  /** The host to which a URL leads, or NOWHERE. With it, a connection also depends on who answers there. */
  readonly resolve?: (from: number, url: string) => number;
}

/** A host on which no process runs. */
export const NOWHERE = 0;

/** The delay of a message increases by this time per millisecond of the lag. */
const LAG_GROWTH = 0.6;
const NOTICE_MS = 2;
const CONNECT_MS = 1;
const PORT_CLOSED = Object.assign(new Error("connection refused"), { code: "ECONNREFUSED" });
/** The HTTP headers of a call or of its response. */
const HEAD_BYTES = 200;
/** A receiver waits for this time for a sender of a snapshot whose power failed. */
const SILENT_MS = 5_000;
/** The members that are connected to a process notice its end after this time. */
const GONE_MS = 3;

/** The network between the machines: which machines reach each other, and which messages are in flight. */
export class Network {
  /** Chooses messages that are lost. */
  loses: ((message: Message) => boolean) | undefined;
  readonly weather: LinkWeather;
  /** Added to the transit time between two members. */
  readonly #distanceMs: number;
  #lastSpike = 0;
  readonly #deps: NetworkDeps;
  /** By number of the host. A host has at most one life. */
  readonly #stations = new Map<number, Station>();
  readonly #listeners = new Map<number, { readonly owner: Owner; readonly handle: PeerCallbacks["handle"] }>();
  /**
   * The number of faults that cut each direction, and the number of those that hold messages instead of dropping them.
   */
  readonly #cuts = new Map<number, number>();
  readonly #holds = new Map<number, number>();
  /** The held messages of each direction, in the order in which they were sent. */
  readonly #held = new Map<number, Held[]>();
  /** Directions with an increasing delay, its maximum, and the start time. */
  readonly #lags = new Map<number, { readonly since: number; readonly maxMs: number }>();
  readonly #narrow = new Map<number, NarrowLink>();
  readonly #transfers = new Set<{ readonly from: Station; readonly to: Station; readonly transfer: Transfer }>();
  /** Called whenever a life or a link changes. */
  onChange: () => void = () => undefined;

  constructor(deps: NetworkDeps) {
    this.#deps = deps;
    this.weather = calmWeather(deps.plan);
    this.#distanceMs = distanceMsOf(deps.plan);
  }

  /**
   * If `holds`, messages are not lost. They arrive when the link is repaired, like those of a connection that did not
   * break.
   */
  cut(from: number, to: number, holds = false): void {
    const key = direction(from, to);
    count(this.#cuts, key, 1);
    if (holds) count(this.#holds, key, 1);
    this.#changed();
  }

  mend(from: number, to: number, holds = false): void {
    const key = direction(from, to);
    count(this.#cuts, key, -1);
    if (holds) count(this.#holds, key, -1);
    this.#changed();
    if (this.isCut(from, to)) return;
    const held = this.#held.get(key) ?? [];
    this.#held.delete(key);
    for (const { sender, receiver, id, bytes, lane } of held) {
      // A connection ends with the processes at its ends.
      if (sender.isClosed || receiver.isClosed) continue;
      this.#deliver(sender, to, id, bytes, lane, this.#inOrder(sender, lane, this.transit(from, to) ?? 0));
    }
  }

  /** Lets a queue grow in one direction. No message is lost, but each arrives later than the one before. */
  lag(from: number, to: number, maxMs: number): void {
    this.#lags.set(direction(from, to), { since: this.#deps.world.now, maxMs });
    this.onChange();
  }

  /** Messages in flight still arrive late, and later ones after them. */
  unlag(from: number, to: number): void {
    const { world } = this.#deps;
    const key = direction(from, to);
    const leftMs = this.#lagOf(from, to) + 2 * this.weather.meanMs + this.#distanceMs;
    const over = { since: world.now, maxMs: 0 };
    this.#lags.set(key, over);
    world.schedule(undefined, leftMs, "lag is over", () => {
      if (this.#lags.get(key) !== over) return;
      this.#lags.delete(key);
      this.onChange();
    });
  }

  /** Replaces the earlier limits of this direction. */
  narrow(from: number, to: number, limits: LinkLimits): void {
    this.widen(from, to);
    this.#narrow.set(direction(from, to), new NarrowLink(this.#deps.world, limits));
    this.onChange();
  }

  widen(from: number, to: number): void {
    this.#narrow.get(direction(from, to))?.drain();
    this.#narrow.delete(direction(from, to));
    this.onChange();
  }

  /** Lets bytes wait for a narrow link. Their transit time begins when they have passed. */
  #queue(from: number, to: number, load: Load): void {
    const link = this.#narrow.get(direction(from, to));
    if (link === undefined) load.onPassed();
    else link.send(load);
  }

  /** Whether messages on links that are not cut arrive, and in the usual time. */
  get isCalm(): boolean {
    return this.weather.drop === 0 && this.weather.delay === 0 && this.#lags.size === 0 && this.#narrow.size === 0;
  }

  #lagOf(from: number, to: number): number {
    const lag = this.#lags.size === 0 ? undefined : this.#lags.get(direction(from, to));
    return lag === undefined ? 0 : Math.min(lag.maxMs, LAG_GROWTH * (this.#deps.world.now - lag.since));
  }

  isCut(from: number, to: number): boolean {
    return this.#cuts.size > 0 && this.#cuts.has(direction(from, to));
  }

  /** Returns false if the message is lost. */
  #hold(message: Held): boolean {
    const key = direction(message.sender.host, message.receiver.host);
    if (!this.#holds.has(key) || this.#holds.get(key) !== this.#cuts.get(key)) return false;
    this.#deps.counts.add("message held back");
    append(this.#held, key, message);
    return true;
  }

  isConnected(a: number, b: number): boolean {
    return !this.isCut(a, b) && !this.isCut(b, a);
  }

  open(host: number, owner: Owner, env: Env, identity: PeerIdentity, callbacks: PeerCallbacks): PeerTransport {
    const station: Station = {
      host,
      owner,
      env,
      identity,
      callbacks,
      lost: new Set(),
      lanes: new Map(),
      activeSince: new Map(),
      peers: new Map(),
      met: new Map(),
      toldRemoved: false,
      receivesSnapshot: false,
      isClosed: false,
    };
    this.#stations.set(host, station);
    this.#changed();
    return {
      send: (messages) => {
        for (const message of messages) this.#send(station, message);
      },
      sendSnapshot: (id, snapshot, signal) => this.#sendSnapshot(station, id, snapshot, signal),
      setPeers: (peers) => {
        if (station.isClosed) return;
        station.peers = new Map(
          peers.filter(({ id }) => id !== identity.memberId).map(({ id, urls }) => [id, [...urls]]),
        );
        for (const id of station.peers.keys()) station.met.delete(id);
        this.#changed();
        this.#turnAway();
      },
      activeSince: (id) => {
        const to = this.#routeOf(station, id);
        if (to === undefined) return undefined;
        // Members of different timelines refuse each other's streams.
        const claims = [station, this.#stations.get(to)].map((each) => each?.identity.timeline?.claim);
        return claims.every(isTimelineId) && claims[0] !== claims[1] ? undefined : station.activeSince.get(to);
      },
      roundTripMs: () => 2 * (this.weather.meanMs + this.#distanceMs),
      traffic: () => undefined,
      request: (id, request) => this.#request(station, id, request),
      close: async () => this.#close(station, true),
    };
  }

  /** See Host.answerPeers. */
  listen(host: number, owner: Owner, handle: PeerCallbacks["handle"]): void {
    this.#listeners.set(host, { owner, handle });
  }

  /** The life has ended. If `isNoticed`, its operating system closes its connections and refuses new ones. */
  leave(host: number, isNoticed: boolean): void {
    this.#listeners.delete(host);
    const station = this.#stations.get(host);
    if (station !== undefined) this.#close(station, isNoticed);
  }

  /** Sends a request to the member that listens at the URL. */
  ask(from: number, owner: Owner, url: string, path: string, timeoutMs: number, body?: Buffer): Promise<PeerResponse> {
    const request = { path, timeoutMs, method: path === JOIN_PATH ? "POST" : "GET", ...(body && { body }) };
    return this.#call(from, owner, this.#resolve(from, url), request);
  }

  /** Must be called when `resolve` has new results. */
  namesChanged(): void {
    this.#changed();
  }

  /** A member asks the leader to transfer the leadership to it. */
  askForTransfer(from: number, leader: number): void {
    const station = this.#stations.get(from);
    const to = this.#stations.get(leader);
    if (station === undefined || to === undefined) return;
    const { memberId } = station.identity;
    this.#send(station, { type: "MsgTransferLeader", from: memberId, to: to.identity.memberId, term: 0 });
  }

  /** Whether a message is in flight whose delay is longer than the current ones. */
  get awaitsDelayed(): boolean {
    return this.#lastSpike > this.#deps.world.now;
  }

  /** The current transit time of a message between two machines. Undefined if it never arrives. */
  transit(from: number, to: number): number | undefined {
    const { random } = this.#deps;
    const { meanMs, delay, delayMs } = this.weather;
    if (this.isCut(from, to)) return undefined;
    const spike = delay > 0 && random.chance(delay) ? random.real(0, delayMs) : 0;
    this.#lastSpike = Math.max(this.#lastSpike, this.#deps.world.now + spike);
    const distanceMs = from > 0 && to > 0 ? this.#distanceMs : 0;
    return distanceMs + meanMs * (0.5 + random.fraction()) + spike + this.#lagOf(from, to);
  }

  #send(station: Station, message: Message): void {
    const { world } = this.#deps;
    if (station.isClosed || station.owner.dead) return;
    if (message.type === "MsgSnap") throw new Error("a snapshot among messages");
    const to = this.#routeOf(station, message.to);
    if (to === undefined) return;
    this.#deps.onSend(station.host, message);
    if (world.trace.onLine !== undefined)
      world.trace.say(world.now, station.owner.name, "sends", describe(message, to));
    const bytes = encode(raftpb.Message, toWire(message));
    world.trace.observer?.sent(station.host, to, message, bytes);
    const lane = 2 * to + (message.type === "MsgApp" ? 1 : 0);
    const onPassed = (): void => this.#transmit(station, to, message, bytes, lane);
    // The sender always learns that its stream broke, or that its queue is full.
    const onLost = (): void => this.#lose(station, message.to, 1);
    const link = this.#narrow.get(direction(station.host, to));
    if (link === undefined) onPassed();
    else link.send({ bytes: bytes.length, onPassed, onLost }, `${station.owner.name} ${lane}`);
  }

  #transmit(station: Station, to: number, message: Message, bytes: Uint8Array, lane: number): void {
    const { world, counts, random } = this.#deps;
    const { drop, duplicate, reorder } = this.weather;
    if (this.loses?.(message) === true || (drop > 0 && random.chance(drop))) {
      counts.add("message dropped");
      this.#lose(station, message.to);
      return;
    }
    const transit = this.transit(station.host, to);
    if (transit === undefined) {
      const receiver = this.#stations.get(to);
      if (receiver !== undefined && this.#hold({ sender: station, receiver, id: message.to, bytes, lane })) return;
      counts.add("message into a cut");
      this.#lose(station, message.to);
      return;
    }
    const isFree = reorder > 0 && random.chance(reorder);
    if (isFree) counts.add("message reordered");
    const delayMs = isFree ? transit : this.#inOrder(station, lane, transit);
    this.#deliver(station, to, message.to, bytes, lane, delayMs);
    // A duplicated proposal would be a second one. No transport repeats it (G-7).
    if (duplicate > 0 && message.type !== "MsgProp" && random.chance(duplicate)) {
      counts.add("message duplicated");
      const later = delayMs + random.real(0, 10 * this.weather.meanMs);
      const copy = Buffer.from(bytes);
      world.trace.observer?.sent(station.host, to, message, copy);
      this.#deliver(station, to, message.to, copy, lane, later);
    }
  }

  /** No message overtakes an earlier one in its lane. */
  #inOrder(station: Station, lane: number, transit: number): number {
    const { now } = this.#deps.world;
    const arrival = Math.max(now + transit, station.lanes.get(lane) ?? 0);
    station.lanes.set(lane, arrival);
    return arrival - now;
  }

  /** The receiver gets its own copy of the bytes, so that changes do not affect other members. */
  #deliver(from: Station, to: number, id: NodeId, bytes: Uint8Array, lane: number, delayMs: number): void {
    const receiver = this.#stations.get(to);
    // If no process listens there, the connection is refused.
    if (receiver?.identity.memberId !== id) {
      this.#lose(from, id);
      return;
    }
    const arrive = (): void => {
      if (!this.isCut(from.host, to)) this.#receive(receiver, from, bytes);
      else if (!this.#hold({ sender: from, receiver, id, bytes, lane })) {
        this.#deps.counts.add("message into a cut");
        this.#lose(from, id);
      }
    };
    this.#deps.world.schedule(receiver.owner, delayMs, "message", arrive, hashBytes(bytes));
  }

  #receive(station: Station, from: Station, bytes: Uint8Array): void {
    if (station.isClosed) return;
    const sender = from.identity.memberId;
    if (areForeign(station, from)) {
      this.#deps.counts.add("message of another history");
      this.#lose(from, station.identity.memberId);
      return;
    }
    if (station.callbacks.isRemoved(sender)) {
      this.#tellRemoved(from);
      return;
    }
    const message = decodeMessage(bytes);
    if (!station.peers.has(sender)) {
      if (isForwarded(message)) return;
      station.met.set(sender, from.host);
    }
    this.#deps.world.trace.observer?.arrived(bytes);
    station.callbacks.onMessage(message);
    this.#deps.onReceived(station.host, message);
  }

  async #sendSnapshot(
    station: Station,
    id: NodeId,
    { message, file }: OutgoingSnapshot,
    signal: AbortSignal,
  ): Promise<void> {
    const { world, counts } = this.#deps;
    const to = this.#hostOf(station, id);
    const receiver = to === undefined ? undefined : this.#stations.get(to);
    if (receiver?.identity.memberId !== id) throw new PeerCallError("connection refused", false);
    if (receiver.receivesSnapshot) throw new PeerCallError("another snapshot is being received", true);
    const bytes = encode(raftpb.Message, toWire(message));
    world.trace.observer?.sent(station.host, receiver.host, message, bytes);
    const deliver = async (chunks: AsyncIterable<Buffer>): Promise<void> => {
      const sender = station.identity.memberId;
      if (areForeign(receiver, station)) throw new Error(TIMELINE_MISMATCH);
      if (receiver.callbacks.isRemoved(sender)) {
        this.#tellRemoved(station);
        throw new Error("the sender was removed");
      }
      const decoded = decodeMessage(bytes);
      if (decoded.type !== "MsgSnap") throw new Error("no snapshot");
      if (!receiver.peers.has(sender)) receiver.met.set(sender, station.host);
      world.trace.observer?.arrived(bytes);
      this.#deps.onSnapshot(receiver.host);
      await receiver.callbacks.onSnapshot(decoded, chunks);
    };
    const transfer = new Transfer({
      world,
      sender: station.owner,
      receiver: receiver.owner,
      there: () => this.#connected(station.host, receiver.host),
      back: () => this.#connected(receiver.host, station.host),
      narrowLink: () => this.#narrow.get(direction(station.host, receiver.host)),
      isOpen: () => !receiver.isClosed && !station.isClosed,
      file,
      signal,
      deliver,
    });
    receiver.receivesSnapshot = true;
    const underWay = { from: station, to: receiver, transfer };
    this.#transfers.add(underWay);
    try {
      await transfer.run();
      counts.add("snapshot taken");
    } catch (error) {
      counts.add("snapshot failed");
      throw error;
    } finally {
      this.#transfers.delete(underWay);
      receiver.receivesSnapshot = false;
    }
  }

  /** Like `transit`, for a connection, which repeats lost packets or breaks. */
  #connected(from: number, to: number): number | undefined {
    if (this.#deps.random.chance(this.weather.drop / 4)) return undefined;
    return this.transit(from, to);
  }

  #tellRemoved(station: Station): void {
    if (station.toldRemoved || station.isClosed) return;
    station.toldRemoved = true;
    this.#deps.world.schedule(station.owner, NOTICE_MS, "removed", () => {
      if (!station.isClosed) station.callbacks.onRemoved();
    });
  }

  /** A removed member connects again when its connections are closed, and gets the reason (410 Gone). */
  #turnAway(): void {
    for (const station of this.#stations.values()) {
      if (station.toldRemoved) continue;
      for (const [url] of station.peers.values()) {
        const other = url === undefined ? undefined : this.#stations.get(this.#resolve(station.host, url));
        if (other === undefined || !this.isConnected(station.host, other.host)) continue;
        if (!areForeign(other, station) && other.callbacks.isRemoved(station.identity.memberId))
          this.#tellRemoved(station);
      }
    }
  }

  /** Reports a lost message at most once per turn, and never synchronously within `send`. */
  #lose(station: Station, id: NodeId, tellsLoss = this.weather.tellsLoss): void {
    const { random, world } = this.#deps;
    if (station.isClosed || station.lost.has(id) || !random.chance(tellsLoss)) return;
    station.lost.add(id);
    world.schedule(station.owner, NOTICE_MS, "unreachable", () => {
      station.lost.delete(id);
      if (!station.isClosed && station.peers.has(id)) station.callbacks.onUnreachable(id);
    });
  }

  #close(station: Station, isNoticed: boolean): void {
    if (station.isClosed) return;
    station.isClosed = true;
    if (this.#stations.get(station.host) === station) this.#stations.delete(station.host);
    this.#changed();
    for (const { from, to, transfer } of this.#transfers) {
      if (from !== station) continue;
      to.receivesSnapshot = false;
      const heardIn = isNoticed ? GONE_MS : SILENT_MS;
      this.#deps.world.schedule(to.owner, heardIn, "snapshot broke off", () => transfer.breakOff());
    }
    if (!isNoticed) return;
    for (const other of this.#stations.values()) {
      if (!other.peers.has(station.identity.memberId) || !this.isConnected(other.host, station.host)) continue;
      this.#deps.world.schedule(other.owner, GONE_MS, "gone", () => {
        if (!other.isClosed && this.isConnected(other.host, station.host) && !this.#stations.has(station.host)) {
          other.callbacks.onGone(station.identity.memberId);
        }
      });
    }
  }

  async #request(station: Station, id: NodeId, request: PeerRequest): Promise<PeerResponse> {
    const to = this.#hostOf(station, id);
    if (to === undefined || station.isClosed) throw new PeerCallError(`member ${id.toString(16)} is not known`, false);
    const headers = { ...claimHeaders(station.identity), ...request.headers };
    const response = await this.#call(station.host, station.owner, to, { ...request, headers });
    if (refusesResponse(station.identity, request.path, response.headers))
      throw new PeerCallError(TIMELINE_MISMATCH, true);
    return response;
  }

  #call(from: number, owner: Owner, to: number, request: PeerRequest): Promise<PeerResponse> {
    const { world, random } = this.#deps;
    return new Promise((resolve, reject) => {
      const aborted = (): void => fail("aborted", wasSent);
      const settled = (): void => {
        timer.cancel();
        request.signal?.removeEventListener("abort", aborted);
      };
      const fail = (message: string, connected: boolean, cause?: Error): void => {
        settled();
        reject(new PeerCallError(message, connected, cause));
      };
      let wasSent = false;
      const timer = world.schedule(owner, request.timeoutMs, "call timed out", () => fail("timed out", wasSent));
      if (request.signal?.aborted) return fail("aborted", false);
      request.signal?.addEventListener("abort", aborted);
      const answer = ({ status, body = "", headers = {} }: Partial<PeerHttpAnswer> & { status: number }): void => {
        const back = this.transit(to, from);
        if (back === undefined || random.chance(this.weather.drop)) return;
        const bytes = Buffer.from(body);
        const arrive = (): void => {
          settled();
          resolve({ status, headers: inLowerCase(headers), body: bytes });
        };
        const onPassed = () => world.schedule(owner, back, "call answered", arrive, hashBytes(bytes));
        this.#queue(to, from, { bytes: HEAD_BYTES + bytes.length, onPassed });
      };
      const there = this.transit(from, to);
      if (there === undefined || random.chance(this.weather.drop)) return;
      const station = this.#stations.get(to);
      const listener = this.#listeners.get(to);
      const body = Buffer.from(request.body ?? []);
      const sendTo = (receiver: Owner, handle: () => void): void => {
        const onPassed = () => world.schedule(receiver, there, "call", handle, hashBytes(body));
        this.#queue(from, to, { bytes: HEAD_BYTES + body.length, onPassed });
      };
      if (listener !== undefined && (station === undefined || isProcessPath(request.path))) {
        const handle = (): void => {
          wasSent = true;
          void listener
            .handle(request.method, request.path, body, {})
            .then((answered) => answer({ status: 404, ...answered }));
        };
        sendTo(listener.owner, handle);
        return;
      }
      if (station === undefined) {
        world.schedule(owner, CONNECT_MS, "call refused", () => fail("connection refused", false, PORT_CLOSED));
        return;
      }
      const handle = (): void => {
        if (station.isClosed) return;
        wasSent = true;
        // Every third machine takes only bbolt files, like a member of etcd.
        const path = request.path === SNAPSHOT_FORMAT.path && to % 3 === 0 ? "/unknown" : request.path;
        const headers = inLowerCase(request.headers ?? {});
        const claim = claimHeaders(station.identity);
        if (refusesRequest(station.identity, path, headers)) {
          answer({ status: 412, headers: claim, body: TIMELINE_MISMATCH });
          return;
        }
        station.callbacks.handle(request.method, path, body, headers).then(
          (answered) => answer({ status: 404, ...answered, headers: { ...claim, ...answered?.headers } }),
          () => answer({ status: 500, body: "Internal Server Error\n" }),
        );
      };
      sendTo(station.owner, handle);
    });
  }

  #hostOf(station: Station, id: NodeId): number | undefined {
    const hosts = station.peers.get(id)?.map((url) => this.#resolve(station.host, url)) ?? [];
    return hosts.find((host) => this.#stations.get(host)?.identity.memberId === id) ?? hosts[0] ?? station.met.get(id);
  }

  #resolve(from: number, url: string): number {
    return this.#deps.resolve?.(from, url) ?? hostOf(url);
  }

  /** Like `#hostOf`, for messages. They also travel on a stream that their receiver has opened. */
  #routeOf(station: Station, id: NodeId): number | undefined {
    const host = this.#hostOf(station, id);
    if (this.#deps.resolve === undefined || !station.peers.has(id)) return host;
    const { memberId, clusterId } = station.identity;
    for (const other of this.#stations.values()) {
      if (other.identity.memberId !== id || other.identity.clusterId !== clusterId || other.callbacks.placeholderText)
        continue;
      if (other.host === host) return host;
      if (other.peers.has(memberId) && this.#hostOf(other, memberId) === station.host) return other.host;
    }
    return NOWHERE;
  }

  /** Connections follow the state of the links at once. */
  #changed(): void {
    let isNew = false;
    for (const station of this.#stations.values()) {
      const hosts = [...station.peers.keys()].flatMap((id) => this.#routeOf(station, id) ?? []);
      if (this.#deps.resolve !== undefined) {
        for (const host of station.activeSince.keys()) if (!hosts.includes(host)) station.activeSince.delete(host);
      }
      for (const host of hosts) {
        const isUp = this.#stations.has(host) && this.isConnected(station.host, host);
        if (!isUp) station.activeSince.delete(host);
        else if (!station.activeSince.has(host)) {
          station.activeSince.set(host, station.env.now());
          isNew = true;
        }
      }
    }
    if (isNew || this.#deps.resolve !== undefined) this.#turnAway();
    this.onChange();
  }
}

/** Compares the timelines as a connection does, so that both members learn the claim of the other. */
function areForeign(receiver: Station, sender: Station): boolean {
  const { memberId } = sender.identity;
  if (receiver.identity.timeline?.claim === sender.identity.timeline?.claim && receiver.peers.has(memberId))
    return false;
  if (!receiver.peers.has(memberId)) receiver.met.set(memberId, sender.host);
  isForeign(sender.identity, claimHeaders(receiver.identity), receiver.identity.memberId);
  return isForeign(receiver.identity, claimHeaders(sender.identity), memberId);
}

function inLowerCase(headers: Readonly<Record<string, string>>): Record<string, string> {
  return Object.fromEntries(Object.entries(headers).map(([name, value]) => [name.toLowerCase(), value]));
}

function count(counts: Map<number, number>, key: number, by: number): void {
  const left = (counts.get(key) ?? 0) + by;
  if (left <= 0) counts.delete(key);
  else counts.set(key, left);
}

/** One number for the two hosts. Clients have negative numbers. */
function direction(from: number, to: number): number {
  return from * 65_536 + to;
}

/**
 * Members listen at http://m1:2380, http://m2:2380, and so on. A machine has more addresses, such as http://m1-1:2380.
 */
export function peerUrl(host: number, address = 0): string {
  return `http://m${host}${address === 0 ? "" : `-${address}`}:2380`;
}

/** The host of a peer URL. */
export function hostOf(url: string): number {
  const match = /^http:\/\/m(\d+)(?:-\d+)?:2380(?:\/|$)/.exec(url);
  if (match === null) throw new Error(`no simulated machine has the URL ${url}`);
  return Number(match[1]);
}

/** Describes a message for the trace. */
function describe(message: Message, to: number): string {
  const facts = Object.entries(message).filter(([name]) => name !== "type" && name !== "from" && name !== "to");
  const words = facts.map(([name, value]) => `${name}=${Array.isArray(value) ? value.length : value}`);
  return `${message.type} to m${to} ${words.join(" ")}`;
}
