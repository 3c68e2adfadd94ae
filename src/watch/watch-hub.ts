import type { ResponseHeader, WatchCreateRequest, WatchResponse } from "../../proto/generated/etcdserverpb.ts";
import { fail } from "../../raft/assert.ts";
import type { KeyEvent, Mvcc } from "../../storage/mvcc/mvcc.ts";
import { errors } from "../api/errors.ts";
import { Backlogs, type History, type SliceLimits } from "./backlogs.ts";
import { collect, collectOne, type EventBatch } from "./batches.ts";
import { type KeyRange, RangeSet, rangeEndOf, watchedRange } from "./range-set.ts";
import {
  canceledResponse,
  compactedResponse,
  createdResponse,
  endedResponse,
  eventResponse,
  headerOf,
  isSplit,
  NO_WATCH,
  progressResponse,
  refusedResponse,
  split,
} from "./responses.ts";
import {
  keyBytes,
  NO_DELETE,
  NO_PUT,
  type QueueBudget,
  type StreamLimits,
  StreamState,
  type Watcher,
  type WatchRefusal,
  type WatchRoom,
} from "./stream.ts";

/** The part of the store that the hub needs. After a snapshot was installed, it must read the new store. */
type WatchSource = History & Pick<Mvcc, "currentRevision">;

export interface WatchLimits extends StreamLimits, SliceLimits {
  /** Limit for the queued bytes of all streams together. Above it, each stream may hold only its equal share. */
  readonly maxQueuedBytes: number;
  /** Limits for the watches of all streams and the bytes of their keys. Further create requests are refused. */
  readonly maxWatchers: number;
  readonly maxWatcherKeyBytes: number;
  /** Responses of this size or more are split for watches that requested fragments. */
  readonly fragmentBytes: number;
}

const never = (): boolean => false;

export type WatchStream = ReturnType<WatchHub["openStream"]>;

/**
 * All watchers of this member. The code is pure and synchronous. The driver passes the events of applied entries to
 * `publish` and calls `catchUp` for history, and services read the responses of their stream with `take`.
 *
 * A synced watcher gets events as they are applied. An unsynced watcher reads history in bounded slices (backlogs.ts)
 * until it has caught up. When a stream holds more than its limit, its watchers become unsynced. They then hold no events
 * in memory, only the revision at which they continue.
 *
 * The hub keeps this invariant for each live watcher W and each revision r that W should see: r is queued on W's
 * stream, or was taken, if and only if r <= #current and (W is synced or r < W.next).
 *
 * `publish` and each slice of `catchUp` advance W by whole revisions, and only when they queue the events. So no event
 * is lost or sent twice, and no revision is split, whenever a stream blocks.
 */
export class WatchHub {
  /** Whether a watcher has asked for previous values. */
  hasSeenPrevKv = false;
  readonly #source: WatchSource;
  readonly #limits: WatchLimits;
  readonly #onWork: () => void;
  readonly #budget: QueueBudget;
  readonly #streams = new Set<StreamState>();
  readonly #synced = new RangeSet<Watcher>();
  readonly #backlogs: Backlogs;
  readonly #progressWatchers = new Set<Watcher>();
  /** The last published revision. The hub reports no later revision, although the store may already have one. */
  #current: number;
  #live = 0;
  #held = 0;
  #heldKeyBytes = 0;
  #unsynced = 0;
  #armed = false;
  /** Published since the last call of `catchUp`, while watchers waited for the next. */
  #addedEvents = 0;

  /** `onWork` must only schedule calls of `catchUp`, until it returns false. It is called when there is work again. */
  constructor(source: WatchSource, limits: WatchLimits, onWork: () => void) {
    this.#source = source;
    this.#limits = limits;
    this.#onWork = onWork;
    this.#budget = { queuedBytes: 0, queuedEvents: 0, takenEvents: 0, streams: 0, maxBytes: limits.maxQueuedBytes };
    this.#current = source.currentRevision;
    this.#backlogs = new Backlogs(source, limits, {
      current: () => this.#current,
      advance: (watcher, batch, end, header) => this.#advance(watcher, batch, end, header),
      kill: (watcher) => this.#kill(watcher),
    });
  }

  get streamCount(): number {
    return this.#streams.size;
  }

  get queuedEvents(): number {
    return this.#budget.queuedEvents;
  }

  get takenEvents(): number {
    return this.#budget.takenEvents;
  }

  get watcherCount(): number {
    return this.#live;
  }

  get unsyncedCount(): number {
    return this.#unsynced;
  }

  /** `wake` is called when a response is queued on an empty stream. It may schedule a call of `take`, but not make it. */
  openStream(wake: () => void, refusal: WatchRefusal = () => undefined, hasRoom?: WatchRoom) {
    const stream = new StreamState(this.#limits, this.#budget, wake, refusal);
    stream.hasRoom = hasRoom;
    this.#streams.add(stream);
    this.#budget.streams = this.#streams.size;
    return {
      watchers: stream.watchers as ReadonlyMap<bigint, Pick<Watcher, "range">>,
      create: (request: WatchCreateRequest) => this.#create(stream, request),
      cancel: (watchId: bigint) => this.#cancel(stream, watchId),
      /**
       * Queues a progress response behind the events, if every live watch of the stream has started and caught up, and the
       * stream has room. Otherwise there is no response, and the client has to ask again.
       */
      requestProgress: () => this.#requestProgress(stream),
      /**
       * Returns the next responses in order, about `maxBytes` of them. Their headers contain only the revision, which is 0
       * where etcd sends none.
       */
      take: (maxBytes: number) => this.#take(stream, maxBytes),
      /**
       * The number of queued responses to create and cancel requests. The hub does not limit them, so the caller must stop
       * reading requests.
       */
      get queuedReplies() {
        return stream.queuedReplies;
      },
      close: () => this.#close(stream),
    };
  }

  /** Publishes the events of one applied entry, which is one revision, in the order of their sub-revisions. */
  publish(revision: number, events: readonly KeyEvent[]): void {
    if (events.length === 0) return;
    if (revision !== this.#current + 1) fail(`revision ${revision} is published after ${this.#current}`);
    this.#current = revision;
    if (this.#armed) this.#addedEvents += events.length;
    if (this.#live === this.#unsynced) return;
    const header = headerOf(revision);
    // Collected first, because #fallBehind removes watchers from the set that the loop visits.
    const behind: Watcher[] = [];
    const give = (watcher: Watcher, batch: EventBatch): void => {
      if (!this.#deliver(watcher, batch, header)) behind.push(watcher);
    };
    const [only] = events;
    if (events.length === 1 && only !== undefined) collectOne(this.#source, only, this.#synced, give);
    else {
      const { batches } = collect(this.#source, events, this.#synced, never);
      for (const [watcher, batch] of batches) give(watcher, batch);
    }
    for (const watcher of behind) this.#fallBehind(watcher, revision);
    this.#arm();
  }

  /** Serves unsynced watchers from a bounded part of the history. Returns whether there is more to do. See Backlogs.serve. */
  catchUp(isLate = never): boolean {
    const added = this.#addedEvents;
    this.#addedEvents = 0;
    this.#backlogs.serve(added, isLate);
    this.#armed = !this.#backlogs.isEmpty;
    return this.#armed;
  }

  /** Ends the watches that are no longer permitted. Called when permissions have changed. */
  recheck(): void {
    for (const stream of this.#streams) {
      for (const watcher of stream.watchers.values()) {
        if (watcher.state === "dead") continue;
        const reason = stream.refusal(watcher.range.start, rangeEndOf(watcher.range), true);
        if (reason === undefined) continue;
        this.#remove(watcher);
        stream.notify(endedResponse(watcher.id, reason, this.#current));
      }
    }
  }

  /** Queues a progress notification for each synced watcher that requested them and had no event since the last call. */
  notifyProgress(): void {
    for (const watcher of this.#progressWatchers) {
      if (watcher.quiet && !watcher.notified && this.#isCurrent(watcher)) {
        watcher.notified = true;
        watcher.stream.notify(progressResponse(watcher.id, this.#current), watcher);
      }
      watcher.quiet = true;
    }
  }

  #create(stream: StreamState, request: WatchCreateRequest): void {
    if (stream.closed) return;
    const admission = this.#admit(stream, request);
    if (typeof admission === "string") {
      stream.reply(refusedResponse(admission, this.#current));
      return;
    }
    const { id, range } = admission;
    const { startRevision } = request;
    this.hasSeenPrevKv ||= request.prevKv;
    const watcher: Watcher = {
      id,
      stream,
      range,
      startRevision,
      noPut: request.filters.includes(NO_PUT),
      noDelete: request.filters.includes(NO_DELETE),
      prevKv: request.prevKv,
      fragment: request.fragment,
      next: startRevision === 0 ? this.#current + 1 : startRevision,
      state: "synced",
      quiet: true,
      notified: false,
      waiting: undefined,
      backlog: undefined,
    };
    stream.watchers.set(id, watcher);
    if (request.progressNotify) this.#progressWatchers.add(watcher);
    this.#live++;
    this.#held++;
    this.#heldKeyBytes += keyBytes(watcher);
    this.#synced.add(watcher);
    stream.reply(createdResponse(id, this.#current));
    if (watcher.next < this.#source.compactRevision) this.#kill(watcher);
    else if (watcher.next <= this.#current) this.#fallBehind(watcher, watcher.next);
    this.#arm();
  }

  /** Returns the id and the range of the new watch, or the reason for a refusal. */
  #admit(stream: StreamState, request: WatchCreateRequest): { id: bigint; range: KeyRange } | string {
    // Like etcd, check this before the permission.
    if (request.startRevision < 0) return errors.compacted.message;
    const range = watchedRange(request.key, request.rangeEnd);
    const refusal = stream.refusal(range?.start ?? request.key, range === undefined ? "" : rangeEndOf(range), false);
    if (refusal !== undefined) return refusal;
    if (range === undefined) return "mvcc: watcher range is empty";
    if (this.#held >= this.#limits.maxWatchers || this.#heldKeyBytes >= this.#limits.maxWatcherKeyBytes) {
      return errors.tooManyRequests.message;
    }
    const id = stream.allocateId(request.watchId);
    return id === undefined ? "mvcc: duplicate watch ID provided on the WatchStream" : { id, range };
  }

  #cancel(stream: StreamState, watchId: bigint): void {
    const watcher = stream.watchers.get(watchId);
    if (watcher === undefined) return;
    this.#remove(watcher);
    stream.reply(canceledResponse(watchId, this.#current));
  }

  /**
   * Sends no response if the stream is full. A response would take more memory for a client that does not read, and
   * clients ask again. Dead watches are ignored; in etcd they block progress responses.
   */
  #requestProgress(stream: StreamState): void {
    let live = 0;
    for (const watcher of stream.watchers.values()) {
      if (watcher.state === "dead") continue;
      if (!this.#isCurrent(watcher)) return;
      live++;
    }
    if (live > 0 && stream.accepts) stream.notify(progressResponse(NO_WATCH, this.#current));
  }

  #take(stream: StreamState, maxBytes: number): readonly WatchResponse[] {
    const taken = stream.take(maxBytes);
    if (stream.recovered) {
      stream.blocked = false;
      for (const watcher of stream.parked) this.#backlogs.add(watcher);
      stream.parked.clear();
      this.#arm();
    }
    return taken;
  }

  #close(stream: StreamState): void {
    if (!this.#streams.delete(stream)) return;
    for (const watcher of stream.watchers.values()) this.#forget(watcher);
    stream.close();
    this.#budget.streams = this.#streams.size;
  }

  /**
   * Whether the watch has started and all events up to the current revision are queued. Only then may it report that
   * revision.
   */
  #isCurrent(watcher: Watcher): boolean {
    return watcher.state === "synced" && watcher.startRevision <= this.#current;
  }

  #arm(): void {
    if (this.#armed || this.#backlogs.isEmpty) return;
    this.#armed = true;
    this.#onWork();
  }

  /** Queues the batch. If there is no room, blocks the stream and returns false. */
  #deliver(watcher: Watcher, batch: EventBatch, header: ResponseHeader): boolean {
    const { stream } = watcher;
    const { queuedBytes, maxBytes } = this.#budget;
    if (!stream.accepts || stream.hasRoom?.(batch.bytes, queuedBytes >= maxBytes) === false) {
      stream.blocked = true;
      return false;
    }
    const { fragmentBytes } = this.#limits;
    if (isSplit(watcher, batch, fragmentBytes)) {
      const parts = split(watcher, batch, fragmentBytes);
      for (const [i, { events, bytes }] of parts.entries()) {
        stream.push(eventResponse(watcher.id, header, events, i < parts.length - 1), bytes);
      }
    } else stream.pushEvents(watcher, batch, header);
    watcher.quiet = false;
    return true;
  }

  /** Changes a synced watcher to unsynced. It continues with history at `next`. */
  #fallBehind(watcher: Watcher, next: number): void {
    this.#synced.delete(watcher);
    watcher.state = "unsynced";
    watcher.next = next;
    this.#unsynced++;
    if (watcher.stream.blocked) watcher.stream.parked.add(watcher);
    else this.#backlogs.add(watcher);
  }

  /** Removes a live watcher from the sets of its state. */
  #detach(watcher: Watcher): void {
    if (watcher.state === "synced") this.#synced.delete(watcher);
    if (watcher.state === "unsynced") {
      this.#backlogs.delete(watcher);
      watcher.stream.parked.delete(watcher);
      this.#unsynced--;
    }
    if (watcher.state !== "dead") this.#live--;
    this.#progressWatchers.delete(watcher);
  }

  /** Ends a watch whose events were deleted by a compaction. */
  #kill(watcher: Watcher): void {
    this.#detach(watcher);
    watcher.state = "dead";
    watcher.stream.notify(compactedResponse(watcher.id, this.#source.compactRevision));
  }

  #remove(watcher: Watcher): void {
    this.#forget(watcher);
    watcher.stream.watchers.delete(watcher.id);
  }

  #forget(watcher: Watcher): void {
    this.#detach(watcher);
    this.#held--;
    this.#heldKeyBytes -= keyBytes(watcher);
  }

  /** Delivers `batch` and moves the watcher to `end`. If the stream has no room, the watcher stays at its position. */
  #advance(watcher: Watcher, batch: EventBatch | undefined, end: number, header: ResponseHeader): void {
    if (batch !== undefined && !this.#deliver(watcher, batch, header)) {
      this.#backlogs.park(watcher);
      return;
    }
    watcher.next = Math.max(watcher.next, end);
    if (watcher.next <= this.#current) {
      this.#backlogs.add(watcher);
      return;
    }
    this.#backlogs.delete(watcher);
    watcher.state = "synced";
    this.#unsynced--;
    this.#synced.add(watcher);
  }
}
