import type { ResponseHeader, WatchResponse } from "../../proto/generated/etcdserverpb.ts";
import type { EventBatch, Selection } from "./batches.ts";
import { eventResponse } from "./responses.ts";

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
export type WatchRoom = (bytes: number, isTight: boolean) => boolean;

/**
 * One watch of one stream. Its states:
 *
 * - `synced`: all events up to the hub's current revision are queued, from `next` on. New events are queued as they are
 *   published.
 * - `unsynced`: all events below `next` are queued, and none from `next` on. The watcher reads those from history.
 * - `dead`: a compaction deleted events that the watcher still needed, and the client was notified. The watcher only
 *   keeps its id until the client cancels it.
 */
export interface Watcher extends Selection {
  readonly id: bigint;
  readonly stream: StreamState;
  /** As requested. 0 means the revision after the current one. */
  readonly startRevision: number;
  readonly fragment: boolean;
  next: number;
  state: "synced" | "unsynced" | "dead";
  /** Whether no event was queued since the last round of progress notifications. */
  quiet: boolean;
  /**
   * Whether a progress notification is queued. There is at most one per watcher, which limits the memory for clients
   * that do not read.
   */
  notified: boolean;
  /** The last queued response with events of this watcher, if more events may be added to it. */
  waiting: Queued | undefined;
  /** Where an unsynced watcher waits for its next slice of history. Undefined if its stream has no room. */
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

/** Queued bytes of all streams together. While they exceed `maxBytes`, each stream may hold only its equal share. */
export interface QueueBudget {
  queuedBytes: number;
  /** Events in the queues, and events taken from them since the start. Only counted, not limited. */
  queuedEvents: number;
  takenEvents: number;
  streams: number;
  readonly maxBytes: number;
}

export interface StreamLimits {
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
 * or one revision. The stream is then `blocked` until half of the queue was taken. Without this distance, the watchers
 * of a slow client would change their state with every response.
 */
export class StreamState {
  readonly watchers = new Map<bigint, Watcher>();
  /** Unsynced watchers that wait until the stream has room. */
  readonly parked = new Set<Watcher>();
  blocked = false;
  closed = false;
  queuedReplies = 0;
  hasRoom: WatchRoom | undefined;
  readonly refusal: WatchRefusal;
  readonly #limits: StreamLimits;
  readonly #budget: QueueBudget;
  readonly #wake: () => void;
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
    this.#wake = wake;
  }

  /** Returns the id of a new watch, or undefined if `wanted` is in use. With 0 the stream chooses the id. */
  allocateId(wanted: bigint): bigint | undefined {
    if (wanted !== 0n) return this.watchers.has(wanted) ? undefined : wanted;
    while (this.watchers.has(this.#nextId)) this.#nextId++;
    return this.#nextId++;
  }

  /**
   * Whether events may be queued. An empty stream always accepts events, even if the other streams exceed the budget.
   * Otherwise its queue could stay empty, `take` would never be called, and the stream would stay blocked.
   */
  get accepts(): boolean {
    if (this.blocked) return false;
    if (this.#queue.length === 0) return true;
    return this.#bytes < this.#byteLimit() && this.#queue.length < this.#limits.maxStreamResponses;
  }

  /** Queues the response to a create or cancel request. */
  reply(response: WatchResponse): void {
    this.queuedReplies++;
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

  /** Queues a response with events that is not merged with others. */
  push(response: WatchResponse, eventBytes: number): void {
    this.#push(response, eventBytes, {});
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
    { isReply = false, notice, watcher }: Partial<Pick<Queued, "isReply" | "notice" | "watcher">>,
  ): void {
    const bytes = RESPONSE_OVERHEAD_BYTES + eventBytes;
    const queued = { response, bytes, isReply, notice, watcher, era: this.#era, hasOwnEvents: false };
    this.#queue.push(queued);
    this.#change(bytes, response.events.length);
    // A fragment contains events of a single revision, so nothing may be added to it.
    if (watcher !== undefined && !watcher.fragment) watcher.waiting = queued;
    if (this.#queue.length === 1) this.#wake();
  }

  #change(bytes: number, events: number): void {
    this.#bytes += bytes;
    this.#events += events;
    this.#budget.queuedEvents += events;
    this.#budget.queuedBytes += bytes;
  }

  /** Returns at least one response if the queue is not empty. */
  take(maxBytes: number): readonly WatchResponse[] {
    const taken: WatchResponse[] = [];
    let bytes = 0;
    let events = 0;
    for (const queued of this.#queue) {
      if (taken.length > 0 && bytes + queued.bytes > maxBytes) break;
      bytes += queued.bytes;
      events += queued.response.events.length;
      taken.push(queued.response);
      if (queued.isReply) this.queuedReplies--;
      if (queued.notice !== undefined) queued.notice.notified = false;
      if (queued.watcher?.waiting === queued) queued.watcher.waiting = undefined;
    }
    if (taken.length === this.#queue.length) this.#queue = [];
    else this.#queue.splice(0, taken.length);
    this.#change(-bytes, -events);
    this.#budget.takenEvents += events;
    return taken;
  }

  /** Whether a blocked stream has room again. */
  get recovered(): boolean {
    if (!this.blocked) return false;
    if (this.#queue.length === 0) return true;
    return this.#bytes <= this.#byteLimit() / 2 && this.#queue.length <= this.#limits.maxStreamResponses / 2;
  }

  #byteLimit(): number {
    const { maxStreamBytes } = this.#limits;
    const { queuedBytes, maxBytes, streams } = this.#budget;
    return queuedBytes < maxBytes ? maxStreamBytes : Math.min(maxStreamBytes, maxBytes / streams);
  }

  close(): void {
    this.closed = true;
    this.#change(-this.#bytes, -this.#events);
    this.queuedReplies = 0;
    this.#queue = [];
    this.watchers.clear();
    this.parked.clear();
  }
}
