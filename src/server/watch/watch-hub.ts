import type { ResponseHeader, WatchCreateRequest } from "../../../proto/generated/etcdserverpb.ts";
import { fail } from "../../../raft/assert.ts";
import type { KeyEvent, Mvcc } from "../../../storage/mvcc/mvcc.ts";
import { errors } from "../../api/errors.ts";
import type { Meter, Sliced } from "../../platform/scheduling/meter.ts";
import { Backlogs, type History, type SliceLimits } from "./backlogs.ts";
import type { RevisionBatch } from "./batches.ts";
import { type LargeLimits, LargeRevisions } from "./large-revisions.ts";
import { Publisher, type PublishLimits } from "./publisher.ts";
import { type KeyRange, RangeSet, rangeEndOf, watchedRange } from "./range-set.ts";
import {
  canceledResponse,
  compactedResponse,
  createdResponse,
  endedResponse,
  NO_WATCH,
  type Outgoing,
  progressResponse,
  refusedResponse,
} from "./responses.ts";
import {
  keyBytes,
  type QueueBudget,
  type StreamLimits,
  StreamState,
  type WatchBudget,
  type Watcher,
  type WatchRefusal,
} from "./stream.ts";
import { type StreamHub, WatchStream } from "./watch-stream.ts";

/** The part of the store that the hub needs. After a snapshot was installed, it must read the new store. */
type WatchSource = History & Pick<Mvcc, "currentRevision" | "hold">;

export interface WatchLimits extends StreamLimits, SliceLimits, LargeLimits, PublishLimits {
  /** Limit for the queued bytes of all streams together. Above it, each stream may hold only its equal share. */
  readonly maxQueuedBytes: number;
  /** Limit for the keys of all watches. Further create requests are refused. */
  readonly maxWatcherKeyBytes: number;
}

/** How the hub has its long work done. */
export interface WatchDriver {
  /** Must only schedule calls of `catchUp`, until that returns false. It is called when there is work again. */
  onWork(): void;
  /** Runs a loop over watchers in slices. It may begin within this call. */
  run(work: (meter: Meter) => Sliced<void>): void;
}

const never = (): boolean => false;

/**
 * All watchers of this member. The code is pure and synchronous. The driver passes the events of applied entries to
 * `publish` and calls `catchUp` for history, and services read the responses of their stream with `take`.
 *
 * A synced watcher gets events as they are applied. An unsynced watcher reads history in bounded slices (backlogs.ts)
 * until it has caught up. When a stream holds more than its limit, its watchers become unsynced. They then hold no events
 * in memory, only the revision at which they continue. For a large revision, a stream only queues a place, which is
 * filled from the history (large-revisions.ts).
 *
 * The hub keeps this invariant for each live watcher W and each revision r that W should see: r is queued on W's
 * stream, or was taken, if and only if r <= #current and (W is synced or r < W.next). While a revision is `unfinished`,
 * its synced watchers may still lack it, and get no progress response.
 *
 * `publish` and each slice of `catchUp` advance W by whole revisions, and only when they queue the events. So no event
 * is lost or sent twice, and no revision is split, whenever a stream blocks.
 */
export class WatchHub {
  /** Whether a watcher has asked for previous values. */
  hasSeenPrevKv = false;
  readonly #source: WatchSource;
  readonly #limits: WatchLimits;
  readonly #driver: WatchDriver;
  readonly #budget: QueueBudget;
  readonly #streams = new Map<StreamState, WatchStream>();
  readonly #synced = new RangeSet<Watcher>();
  readonly #backlogs: Backlogs;
  readonly #large: LargeRevisions;
  readonly #publisher: Publisher;
  readonly #forStreams: StreamHub = {
    create: (stream, request) => this.#create(stream, request),
    cancel: (stream, watchId) => this.#cancel(stream, watchId),
    requestProgress: (stream) => this.#publisher.requestProgress(stream),
    prepareResumption: (stream) => this.#prepareResumption(stream),
    take: (stream, maxBytes) => this.#take(stream, maxBytes),
    close: (stream) => this.#close(stream),
  };
  #permissionChanges = 0;
  #isRechecking = false;
  #isNotifying = false;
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

  constructor(source: WatchSource, limits: WatchLimits, driver: WatchDriver) {
    this.#source = source;
    this.#limits = limits;
    this.#driver = driver;
    this.#budget = {
      queuedBytes: 0,
      queuedEvents: 0,
      takenEvents: 0,
      queuedReplies: 0,
      streams: 0,
      maxBytes: limits.maxQueuedBytes,
    };
    this.#current = source.currentRevision;
    this.#large = new LargeRevisions(source, limits);
    this.#publisher = new Publisher(source, limits, this.#synced, {
      streams: () => this.#streams.keys(),
      deliver: (watcher, batch, header) => this.#isChecked(watcher) && watcher.stream.deliver(watcher, batch, header),
      defer: (watcher, header) => this.#isChecked(watcher) && this.#defer(watcher, this.#current, header),
      fallBehind: (watcher) => this.#fallBehind(watcher, this.#current),
      answerProgress: (stream) => this.#answerProgress(stream),
      onQueued: () => this.#arm(),
    });
    this.#backlogs = new Backlogs(source, limits, {
      current: () => this.#current,
      advance: (watcher, batch, end, header) => this.#advance(watcher, batch, end, header),
      defer: (watcher, header) => this.#deferHistory(watcher, header),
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

  /** `wake` is called when a response is queued on an empty stream, and for each step of a large revision.
   * It may schedule a call of `take`, but not make it. */
  openStream(wake: () => void, refusal: WatchRefusal = () => undefined, hasRoom?: WatchBudget): WatchStream {
    const stream = new StreamState(this.#limits, this.#budget, wake, refusal);
    stream.hasRoom = hasRoom;
    const handle = new WatchStream(this.#forStreams, stream);
    this.#streams.set(stream, handle);
    this.#budget.streams = this.#streams.size;
    return handle;
  }

  /** Takes note of some events of the revision that is being applied. `publish` follows with the last ones. */
  announce(events: readonly KeyEvent[]): void {
    this.#publisher.announce(events);
  }

  /** Publishes the events of one applied entry, which is one revision, in the order of their sub-revisions. */
  publish(revision: number, events: readonly KeyEvent[]): void {
    const { isAnnounced } = this.#publisher;
    if (events.length === 0 && !isAnnounced) return;
    if (revision !== this.#current + 1) fail(`revision ${revision} is published after ${this.#current}`);
    this.#current = revision;
    if (this.#armed) this.#addedEvents += events.length;
    if (isAnnounced || this.#live > this.#unsynced) this.#publisher.publish(revision, events);
  }

  /** The rest of `publish`, if the revision has many watchers. The driver must finish it before the store changes again. */
  get unfinished(): Sliced<void> | undefined {
    return this.#publisher.unfinished;
  }

  /** Does one slice of each kind of work that waits. Returns whether there is more to do. See Backlogs.serve. */
  catchUp(isLate = never): boolean {
    const added = this.#addedEvents;
    this.#addedEvents = 0;
    this.#backlogs.serve(added, isLate);
    this.#large.serve(isLate);
    this.#armed = this.#hasWork;
    return this.#armed;
  }

  /** Whether a compaction to this revision waits for a stream that has not sent a large revision yet. */
  holdsUp(compaction: number): boolean {
    return this.#large.holdsUp(compaction);
  }

  /** Ends those streams. To cancel a watch is not enough, because the client may have a part of a message. */
  giveWayTo(compaction: number, reason: string): void {
    for (const stream of this.#large.streamsHoldingUp(compaction)) this.#streams.get(stream)?.breakOff(reason);
  }

  /**
   * Ends the watches that are no longer permitted, in slices. Called when permissions have changed. Nothing is queued for a
   * watcher until it was checked.
   */
  recheck(): void {
    this.#permissionChanges++;
    if (this.#isRechecking) return;
    this.#isRechecking = true;
    this.#driver.run((meter) => this.#recheckAll(meter));
  }

  *#recheckAll(meter: Meter): Sliced<void> {
    for (let seen = 0; seen < this.#permissionChanges; ) {
      seen = this.#permissionChanges;
      for (const stream of this.#streams.keys()) {
        for (const watcher of stream.watchers.values()) {
          if (watcher.state !== "dead") this.#check(watcher);
          meter.visited(0);
          if (meter.isSpent) yield;
        }
      }
    }
    this.#isRechecking = false;
  }

  #isChecked(watcher: Watcher): boolean {
    return watcher.checkedAt === this.#permissionChanges;
  }

  /** Ends the watch and returns false if it is no longer permitted. */
  #check(watcher: Watcher): boolean {
    const { stream, range } = watcher;
    if (this.#isChecked(watcher) || stream.closed) return true;
    watcher.checkedAt = this.#permissionChanges;
    const reason = stream.refusal(range.start, rangeEndOf(range), true);
    if (reason === undefined) return true;
    this.#remove(watcher);
    stream.notify(endedResponse(watcher.id, reason, this.#current));
    return false;
  }

  /** Queues a progress notification for each synced watcher that requested them and had no event since the last call. */
  notifyProgress(): void {
    if (this.#isNotifying) return;
    this.#isNotifying = true;
    this.#driver.run((meter) => this.#notifyAll(meter));
  }

  *#notifyAll(meter: Meter): Sliced<void> {
    for (const watcher of this.#progressWatchers) {
      if (watcher.quiet && !watcher.notified && this.#isCurrent(watcher)) {
        watcher.notified = true;
        watcher.stream.notify(progressResponse(watcher.id, this.#current), watcher);
      }
      watcher.quiet = true;
      meter.visited(0);
      if (meter.isSpent) yield;
    }
    this.#isNotifying = false;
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
    const next = startRevision === 0 ? this.#current + 1 : startRevision;
    const watcher = stream.addWatcher(id, range, request, next, this.#permissionChanges);
    if (request.progressNotify) this.#progressWatchers.add(watcher);
    if (startRevision > this.#current) stream.early = (stream.early ?? new Set<Watcher>()).add(watcher);
    this.#live++;
    this.#held++;
    this.#heldKeyBytes += keyBytes(watcher);
    this.#synced.add(watcher);
    this.#publisher.addLatecomer(watcher);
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
    if (watcher === undefined || stream.closed) return;
    this.#remove(watcher);
    stream.reply(canceledResponse(watchId, this.#current));
  }

  /**
   * Sends no response if the stream is full. A response would take more memory for a client that does not read, and
   * clients ask again. Dead watches are ignored; in etcd they block progress responses.
   */
  #answerProgress(stream: StreamState): void {
    if (stream.isCurrent(this.#current) && stream.accepts) stream.notify(progressResponse(NO_WATCH, this.#current));
  }

  #prepareResumption(stream: StreamState): void {
    for (const watcher of stream.watchers.values()) {
      // etcd's Go client up to 3.5.7 resumes at the revision of a progress response, and would get the events of that revision again.
      if (watcher.resumesAt > this.#current) continue;
      const isWanted = watcher.resumesAt < this.#source.compactRevision || this.#progressWatchers.has(watcher);
      if (isWanted && this.#isCurrent(watcher)) stream.notify(progressResponse(watcher.id, this.#current));
    }
  }

  #take(stream: StreamState, maxBytes: number): readonly Outgoing[] {
    const taken = stream.take(maxBytes);
    if (stream.isAsking) {
      this.#large.ask(stream);
      this.#arm();
    }
    if (stream.recovered) {
      stream.blocked = false;
      this.#driver.run((meter) => this.#unpark(stream, meter));
    }
    return taken;
  }

  *#unpark(stream: StreamState, meter: Meter): Sliced<void> {
    for (const watcher of stream.parked ?? []) {
      if (stream.blocked) return;
      stream.parked?.delete(watcher);
      this.#backlogs.add(watcher);
      this.#arm();
      meter.visited(0);
      if (meter.isSpent) yield;
    }
  }

  #close(stream: StreamState): void {
    if (!this.#streams.delete(stream)) return;
    this.#large.close(stream);
    stream.close();
    this.#budget.streams = this.#streams.size;
    this.#driver.run((meter) => this.#removeAll(stream, meter));
  }

  *#removeAll(stream: StreamState, meter: Meter): Sliced<void> {
    for (const watcher of stream.watchers.values()) {
      this.#remove(watcher);
      meter.visited(0);
      if (meter.isSpent) yield;
    }
  }

  get #hasWork(): boolean {
    return !this.#backlogs.isEmpty || this.#large.hasWork;
  }

  /**
   * Whether the watch has started and all events up to the current revision are queued. Only then may it report that
   * revision.
   */
  #isCurrent(watcher: Watcher): boolean {
    return watcher.state === "synced" && watcher.startRevision <= this.#current && !this.#publisher.mayOwe(watcher);
  }

  #arm(): void {
    if (this.#armed || !this.#hasWork) return;
    this.#armed = true;
    this.#driver.onWork();
  }

  /** Queues a place for a large revision. If there is no room, blocks the stream and returns false. */
  #defer(watcher: Watcher, revision: number, header: ResponseHeader, onDone?: () => void): boolean {
    const { stream } = watcher;
    if (stream.accepts) {
      this.#large.add(watcher, revision, header, onDone);
      watcher.resumesAt = revision + 1;
    } else stream.blocked = true;
    return !stream.blocked;
  }

  /** The watcher reads no further history until its stream has got this revision. */
  #deferHistory(watcher: Watcher, header: ResponseHeader): void {
    if (!this.#check(watcher)) return;
    const onDone = (): void => {
      if (watcher.state !== "dead") this.#advance(watcher, undefined, watcher.next + 1, header);
    };
    if (this.#defer(watcher, watcher.next, header, onDone)) this.#backlogs.delete(watcher);
    else this.#backlogs.park(watcher);
  }

  /** Changes a synced watcher to unsynced. It continues with history at `next`. */
  #fallBehind(watcher: Watcher, next: number): void {
    this.#synced.delete(watcher);
    watcher.state = "unsynced";
    watcher.next = next;
    this.#unsynced++;
    watcher.stream.unsyncedCount++;
    if (watcher.stream.blocked) watcher.stream.park(watcher);
    else this.#backlogs.add(watcher);
  }

  /** Removes a live watcher from the sets of its state, which makes it dead. */
  #detach(watcher: Watcher): void {
    if (watcher.state === "dead") return;
    if (watcher.state === "synced") this.#synced.delete(watcher);
    if (watcher.state === "unsynced") {
      this.#backlogs.delete(watcher);
      watcher.stream.parked?.delete(watcher);
      watcher.stream.unsyncedCount--;
      this.#unsynced--;
    }
    watcher.state = "dead";
    this.#live--;
    watcher.stream.liveCount--;
    watcher.stream.early?.delete(watcher);
    this.#progressWatchers.delete(watcher);
  }

  /** Ends a watch whose events were deleted by a compaction. */
  #kill(watcher: Watcher): void {
    this.#detach(watcher);
    watcher.stream.notify(compactedResponse(watcher.id, this.#source.compactRevision));
  }

  #remove(watcher: Watcher): void {
    watcher.stream.watchers.delete(watcher.id);
    this.#detach(watcher);
    this.#held--;
    this.#heldKeyBytes -= keyBytes(watcher);
  }

  /** Delivers `batch` and moves the watcher to `end`. If the stream has no room, the watcher stays at its position. */
  #advance(watcher: Watcher, batch: RevisionBatch | undefined, end: number, header: ResponseHeader): void {
    if (!this.#check(watcher)) return;
    if (batch !== undefined && !watcher.stream.deliver(watcher, batch, header)) {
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
    watcher.stream.unsyncedCount--;
    this.#synced.add(watcher);
    this.#publisher.addLatecomer(watcher);
  }
}
