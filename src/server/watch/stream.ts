import type { ResponseHeader, WatchCreateRequest, WatchResponse } from "../../../proto/generated/etcdserverpb.ts";
import type { EventBatch, RevisionBatch, Selection } from "./batches.ts";
import type { KeyRange } from "./range-set.ts";
import { eventResponse, isSplit, NO_WATCH, type Outgoing, progressResponse, split } from "./responses.ts";

/** The defined numbers of EventFilter. Other numbers in a create request are ignored. */
export const NO_PUT = 0;
export const NO_DELETE = 1;

/**
 * Returns why the client of a stream may not watch a range, or undefined if it may. Called for each new watch, and again by
 * `recheck` for running ones.
 */
export type WatchRefusal = (key: string, rangeEnd: string, isRunning: boolean) => string | undefined;

/**
 * Returns whether the client of a stream has room for events of this size. `isTight` means that all streams together hold too
 * much. After false, the service must call `take` when there is room.
 */
export type WatchBudget = (bytes: number, isTight: boolean) => boolean;

/**
 * One watch of one stream. Its states:
 *
 * - `synced`: all events up to the hub's current revision are queued, from `next` on. New events are queued as they are
 *   published.
 * - `unsynced`: all events below `next` are queued, and none from `next` on. The watcher reads those from history.
 * - `dead`: a compaction deleted events that the watcher still needed, and the client was notified. The watcher only
 *   keeps its id until the client cancels it. A watcher that was removed is dead too.
 */
export interface Watcher extends Selection {
  readonly id: bigint;
  readonly stream: StreamState;
  /** As requested. 0 means the revision after the current one. */
  readonly startRevision: number;
  readonly fragment: boolean;
  next: number;
  /** A client that has read all queued responses resumes the watch at this revision, or at a later one. */
  resumesAt: number;
  state: "synced" | "unsynced" | "dead";
  /** The number of changes of permissions that the hub had seen when it last checked this watcher. */
  checkedAt: number;
  /** Whether no event was queued since the last round of progress notifications. */
  quiet: boolean;
  /**
   * Whether a progress notification is queued. There is at most one per watcher, which limits the memory for clients
   * that do not read.
   */
  notified: boolean;
  /** The last queued response with events of this watcher, if more events may be added to it. */
  waiting: Queued | undefined;
  /** Where an unsynced watcher waits for its next slice of history. Undefined if its stream has no room, or has yet to get a large revision for it. */
  backlog: Backlog | undefined;
}

/** Unsynced watchers that share slices of history. The watcher that has waited longest is first. */
export interface Backlog {
  /** All watch this single key, whose events are found in the index. Undefined for all other watchers. */
  readonly key: string | undefined;
  readonly watchers: Set<Watcher>;
  /** Whether the last slice started at the watcher that is furthest behind. */
  sweep: boolean;
}

export function keyBytes(watcher: Watcher): number {
  return watcher.range.start.length + (watcher.range.end?.length ?? 0);
}

/** The memory that a response takes in addition to its events. */
const RESPONSE_OVERHEAD_BYTES = 256;
/** The same for an event. Watchers often share it, so it only counts for the limit of all streams together. */
export const EVENT_OVERHEAD_BYTES = 160;
/** The memory that the delivery of a large revision takes in addition, without the watcher's keys. */
const PLACE_BYTES = 256;
/** Unread replies to create and cancel requests of one stream. */
const MAX_QUEUED_REPLIES = 16_384;
const NO_RESPONSE = progressResponse(NO_WATCH, 0);

/** A place in the queue for the responses of a large revision (large-revisions.ts). */
export interface Place {
  /** What is ready, and was not taken yet. */
  parts: { readonly response: Outgoing; readonly bytes: number }[] | undefined;
  isComplete: boolean;
}

/** Queued bytes of all streams together. While they exceed `maxBytes`, each stream may hold only its equal share. */
export interface QueueBudget {
  queuedBytes: number;
  /** Events in the queues, and events taken from them since the start. */
  queuedEvents: number;
  takenEvents: number;
  queuedReplies: number;
  streams: number;
  readonly maxBytes: number;
}

export interface StreamLimits {
  /** Limit for the watches of all streams. Further create requests are refused. */
  readonly maxWatchers: number;
  readonly maxStreamBytes: number;
  readonly maxStreamResponses: number;
  /**
   * If this many responses are queued, events of the same watcher are merged into one response, up to mergedBytes and
   * sliceRevisions.
   */
  readonly mergeFromResponses: number;
  readonly mergedBytes: number;
  /** The maximum number of revisions in one response, read from history or merged. */
  readonly sliceRevisions: number;
  /** Responses of this size or more are split for watches that requested fragments. */
  readonly fragmentBytes: number;
}

/** A queued response. It belongs to one stream only. */
export interface Queued {
  readonly response: { -readonly [Name in keyof WatchResponse]: WatchResponse[Name] };
  bytes: number;
  readonly isReply: boolean;
  /** The watcher whose progress notification this is. */
  readonly notice: Watcher | undefined;
  /** The watcher whose events these are, if more may be added. */
  readonly watcher: Watcher | undefined;
  /** If defined, its parts are sent instead of `response`. */
  readonly place: Place | undefined;
  /** The value of StreamState.#era when the response was queued. */
  readonly era: number;
  /** Whether no other response shares the list of events. */
  hasOwnEvents: boolean;
}

/**
 * One stream: its watch ids, and its queue of responses in the order in which the client gets them.
 *
 * Because there is only one queue, a progress response comes after all events up to its revision, and the response to a
 * create request comes before all events of the watch.
 *
 * The stream accepts events until the queue exceeds a limit. The last response may be as large as one slice of history
 * or one small revision. The stream is then `blocked` until half of the queue was taken. Without this distance, the watchers
 * of a slow client would change their state with every response.
 */
export class StreamState {
  readonly watchers = new Map<bigint, Watcher>();
  /** Unsynced watchers that wait until the stream has room. */
  parked: Set<Watcher> | undefined;
  /** Includes all live watchers whose start revision is in the future. */
  early: Set<Watcher> | undefined;
  liveCount = 0;
  unsyncedCount = 0;
  /** The last `take` has found nothing but an empty place. */
  isAsking = false;
  blocked = false;
  closed = false;
  queuedReplies = 0;
  hasRoom: WatchBudget | undefined;
  readonly refusal: WatchRefusal;
  readonly #limits: StreamLimits;
  readonly #budget: QueueBudget;
  readonly wake: () => void;
  #queue: Queued[] = [];
  #bytes = 0;
  #events = 0;
  /**
   * Increases with every response that is not just events: replies, progress, and the end of a watch. Events are not
   * merged across such a response.
   */
  #era = 0;
  #nextId = 0n;

  constructor(limits: StreamLimits, budget: QueueBudget, wake: () => void, refusal: WatchRefusal) {
    this.refusal = refusal;
    this.#limits = limits;
    this.#budget = budget;
    this.wake = wake;
  }

  /** Returns the id of a new watch, or undefined if `wanted` is in use. With 0 the stream chooses the id. */
  allocateId(wanted: bigint): bigint | undefined {
    if (wanted !== 0n) return this.watchers.has(wanted) ? undefined : wanted;
    while (this.watchers.has(this.#nextId)) this.#nextId++;
    return this.#nextId++;
  }

  addWatcher(id: bigint, range: KeyRange, request: WatchCreateRequest, next: number, checkedAt: number): Watcher {
    const watcher: Watcher = {
      id,
      stream: this,
      range,
      startRevision: request.startRevision,
      noPut: request.filters.includes(NO_PUT),
      noDelete: request.filters.includes(NO_DELETE),
      prevKv: request.prevKv,
      fragment: request.fragment,
      next,
      // Without a start revision, etcd's Go client resumes at the revision in the response to its request.
      resumesAt: request.startRevision === 0 ? next - 1 : next,
      state: "synced",
      checkedAt,
      quiet: true,
      notified: false,
      waiting: undefined,
      backlog: undefined,
    };
    this.watchers.set(id, watcher);
    this.liveCount++;
    return watcher;
  }

  /**
   * Whether events may be queued. An empty stream always accepts events, even if the other streams exceed the budget.
   * Otherwise its queue could stay empty, `take` would never be called, and the stream would stay blocked.
   */
  get accepts(): boolean {
    if (this.blocked) return false;
    if (this.#queue.length === 0) return true;
    return this.#fullness() < 1 && this.#queue.length < this.#limits.maxStreamResponses;
  }

  /** Whether all streams together hold too much. */
  get isTight(): boolean {
    const { queuedBytes, queuedEvents, maxBytes } = this.#budget;
    return queuedBytes + EVENT_OVERHEAD_BYTES * queuedEvents >= maxBytes;
  }

  get hasQueued(): boolean {
    return this.#queue.length > 0;
  }

  park(watcher: Watcher): void {
    this.parked ??= new Set();
    this.parked.add(watcher);
  }

  /** Whether the stream has live watches, and all of them have started and caught up. */
  isCurrent(revision: number): boolean {
    for (const watcher of this.early ?? []) {
      if (watcher.startRevision > revision) return false;
      this.early?.delete(watcher);
    }
    return this.liveCount > 0 && this.unsyncedCount === 0;
  }

  reserve(watcher: Watcher, place: Place): void {
    watcher.waiting = undefined;
    this.#push(NO_RESPONSE, PLACE_BYTES + keyBytes(watcher), { place });
  }

  fill(place: Place, response: Outgoing, bytes: number): void {
    place.parts ??= [];
    place.parts.push({ response, bytes });
    this.#change(bytes, response.events.length);
  }

  /**
   * Behind a large revision, replies wait although the client reads. Then only the limit for all streams applies, which has
   * room for a reply to each watch.
   */
  get hasTooManyReplies(): boolean {
    if (this.queuedReplies > MAX_QUEUED_REPLIES && this.#queue[0]?.place === undefined) return true;
    const maxOfAll = Math.max(this.#limits.maxWatchers, MAX_QUEUED_REPLIES);
    return this.#budget.queuedReplies > maxOfAll && this.queuedReplies > maxOfAll / this.#budget.streams;
  }

  #countReplies(count: number): void {
    this.queuedReplies += count;
    this.#budget.queuedReplies += count;
  }

  /** Queues the response to a create or cancel request. */
  reply(response: WatchResponse): void {
    this.#countReplies(1);
    this.#era++;
    this.#push(response, 0, { isReply: true });
  }

  /**
   * Queues a response that reports progress or ends a watch. `notice` is the watcher whose progress notification it is.
   */
  notify(response: WatchResponse, notice?: Watcher): void {
    this.#era++;
    this.#push(response, 0, { notice });
  }

  /** Queues the batch. If there is no room, blocks the stream and returns false. */
  deliver(watcher: Watcher, batch: RevisionBatch, header: ResponseHeader): boolean {
    if (!this.accepts || this.hasRoom?.(batch.bytes, this.isTight) === false) {
      this.blocked = true;
      return false;
    }
    const { fragmentBytes } = this.#limits;
    if (isSplit(watcher, batch, fragmentBytes)) {
      const parts = split(watcher, batch, fragmentBytes);
      for (const [i, { events, bytes }] of parts.entries()) {
        this.#push(eventResponse(watcher.id, header, events, i < parts.length - 1), bytes, {});
      }
    } else this.pushEvents(watcher, batch, header);
    watcher.quiet = false;
    watcher.resumesAt = batch.lastRevision + 1;
    return true;
  }

  /**
   * Queues whole revisions of a watcher. If many responses are queued, adds the events to the last response of this
   * watcher. Headers of one watch are in ascending order. Headers of different watches on a stream may not be, because
   * merged events overtake others.
   */
  pushEvents(watcher: Watcher, { events, bytes }: EventBatch, header: ResponseHeader): void {
    const { waiting } = watcher;
    if (waiting !== undefined && this.#mayAdd(waiting, events.length, bytes)) {
      const { response } = waiting;
      const own = waiting.hasOwnEvents ? (response.events as Uint8Array[]) : [...response.events];
      for (const event of events) own.push(event);
      waiting.hasOwnEvents = true;
      response.events = own;
      response.header = header;
      waiting.bytes += bytes;
      this.#change(bytes, events.length);
    } else this.#push(eventResponse(watcher.id, header, events, false), bytes, { watcher });
  }

  #mayAdd(waiting: Queued, events: number, bytes: number): boolean {
    const { mergeFromResponses, mergedBytes, sliceRevisions } = this.#limits;
    return (
      this.#queue.length >= mergeFromResponses &&
      waiting.era === this.#era &&
      waiting.bytes + bytes <= mergedBytes &&
      waiting.response.events.length + events <= sliceRevisions
    );
  }

  #push(
    response: WatchResponse,
    eventBytes: number,
    { isReply = false, notice, watcher, place }: Partial<Pick<Queued, "isReply" | "notice" | "watcher" | "place">>,
  ): void {
    if (this.closed) return;
    const bytes = RESPONSE_OVERHEAD_BYTES + eventBytes;
    const queued = { response, bytes, isReply, notice, watcher, place, era: this.#era, hasOwnEvents: false };
    this.#queue.push(queued);
    this.#change(bytes, response.events.length);
    // A fragment contains events of a single revision, so nothing may be added to it.
    if (watcher !== undefined && !watcher.fragment) watcher.waiting = queued;
    if (this.#queue.length === 1) this.wake();
  }

  #change(bytes: number, events: number): void {
    this.#bytes += bytes;
    this.#events += events;
    this.#budget.queuedEvents += events;
    this.#budget.queuedBytes += bytes;
  }

  /** Returns at least one response, unless the queue is empty or begins with an empty place. */
  take(maxBytes: number): readonly Outgoing[] {
    const taken: Outgoing[] = [];
    let bytes = 0;
    let events = 0;
    let finished = 0;
    for (const queued of this.#queue) {
      if (taken.length > 0 && bytes + queued.bytes > maxBytes) break;
      const { place } = queued;
      if (place === undefined) taken.push(queued.response);
      else {
        for (const part of place.parts ?? []) {
          taken.push(part.response);
          bytes += part.bytes;
          events += part.response.events.length;
        }
        place.parts = undefined;
        if (!place.isComplete) break;
      }
      finished++;
      bytes += queued.bytes;
      events += queued.response.events.length;
      if (queued.isReply) this.#countReplies(-1);
      if (queued.notice !== undefined) queued.notice.notified = false;
      if (queued.watcher?.waiting === queued) queued.watcher.waiting = undefined;
    }
    if (finished === this.#queue.length) this.#queue = [];
    else this.#queue.splice(0, finished);
    this.isAsking = taken.length === 0 && this.#queue.length > 0;
    if (taken.length > 0 && this.#queue[0]?.place !== undefined) this.wake();
    this.#change(-bytes, -events);
    this.#budget.takenEvents += events;
    return taken;
  }

  /** Whether a blocked stream has room again. */
  get recovered(): boolean {
    if (!this.blocked || this.closed) return false;
    if (this.#queue.length === 0) return true;
    return this.#fullness() <= 1 / 2 && this.#queue.length <= this.#limits.maxStreamResponses / 2;
  }

  /** The part of its limit in bytes that the queue takes. */
  #fullness(): number {
    const own = this.#bytes / this.#limits.maxStreamBytes;
    if (!this.isTight) return own;
    const { maxBytes, streams } = this.#budget;
    return Math.max(own, ((this.#bytes + EVENT_OVERHEAD_BYTES * this.#events) * streams) / maxBytes);
  }

  /** The stream stays blocked, so its watchers get nothing while the hub removes them. */
  close(): void {
    this.closed = true;
    this.#change(-this.#bytes, -this.#events);
    this.#countReplies(-this.queuedReplies);
    this.#queue = [];
    this.blocked = true;
  }
}
