import { EMPTY, encode, type Slabs, sizeDelimited } from "../../../proto/codec.ts";
import { Event, EventEventType } from "../../../proto/generated/mvccpb.ts";
import type { HeldRevision, KeyEvent, Mvcc } from "../../../storage/mvcc/mvcc.ts";
import type { KeyRange, RangeSet } from "./range-set.ts";

/** Encoded events, in the order of revision and sub-revision. */
export interface EventBatch {
  readonly events: readonly Uint8Array[];
  /** The size of the events as fields of a response. */
  readonly bytes: number;
}

/** A batch of whole revisions. */
export interface RevisionBatch extends EventBatch {
  readonly lastRevision: number;
}

/** The part of a watcher that decides which events it gets, and in which form. */
export interface Selection {
  readonly range: KeyRange;
  /** The revision of the next event that the watcher needs. */
  readonly next: number;
  readonly noPut: boolean;
  readonly noDelete: boolean;
  readonly prevKv: boolean;
}

/** A revision is large if its events times their watchers exceed `revisionMatches`, or its pairs exceed `revisionBytes`. */
export interface CollectLimits {
  readonly revisionMatches: number;
  readonly revisionBytes: number;
}

export interface Collected<Watcher> {
  readonly batches: ReadonlyMap<Watcher, RevisionBatch>;
  /** The size of all batches together. */
  readonly givenBytes: number;
  /**
   * The revision before which collecting stopped. Undefined if all events were processed.
   */
  readonly stoppedBefore: number | undefined;
}

/**
 * Collects the events for each watcher in the set: events in its range, from its `next` revision on, that no filter
 * drops.
 *
 * An event is encoded when the first watcher needs it, at most once with and once without the previous pair. All
 * watchers share the bytes. Collecting stops between two revisions when the size of all batches `isEnough`. The limit on
 * the history that is read is not enough: a previous pair can be a thousand times larger than its event, and each event may
 * be sent to hundreds of watchers. It also stops before a large revision, even if that is the first.
 */
export function collect<Watcher extends Selection>(
  source: Pick<Mvcc, "previous">,
  events: readonly KeyEvent[],
  watchers: RangeSet<Watcher>,
  isEnough: (givenBytes: number) => boolean,
  limits: CollectLimits,
): Collected<Watcher> {
  const batches = new Map<Watcher, { events: Uint8Array[]; bytes: number; lastRevision: number }>();
  let givenBytes = 0;
  let shared: SharedEvent;
  let matches = 0;
  let readBytes = 0;
  const give = (watcher: Watcher): void => {
    matches++;
    if (!wants(watcher, shared.event)) return;
    const encoded = watcher.prevKv ? shared.withPrevious() : shared.plain();
    const bytes = eventFieldBytes(encoded);
    givenBytes += bytes;
    const batch = batches.get(watcher);
    const lastRevision = shared.event.revision.main;
    if (batch === undefined) batches.set(watcher, { events: [encoded], bytes, lastRevision });
    else {
      batch.events.push(encoded);
      batch.bytes += bytes;
      batch.lastRevision = lastRevision;
    }
  };
  let revision = events[0]?.revision.main;
  for (const event of events) {
    if (event.revision.main !== revision) {
      revision = event.revision.main;
      if (isEnough(givenBytes)) return { batches, givenBytes, stoppedBefore: revision };
      matches = 0;
      readBytes = 0;
    } else if (matches > limits.revisionMatches || readBytes > limits.revisionBytes) {
      const earlier = events.filter((other) => other.revision.main < event.revision.main);
      return { ...collect(source, earlier, watchers, () => false, limits), stoppedBefore: revision };
    }
    shared = new SharedEvent(source, event);
    watchers.visit(event.key, give);
    readBytes += shared.readBytes;
  }
  return { batches, givenBytes, stoppedBefore: undefined };
}

export function wants(watcher: Selection, event: KeyEvent): boolean {
  return event.revision.main >= watcher.next && !(event.type === "put" ? watcher.noPut : watcher.noDelete);
}

/**
 * Like `collect`, for a revision with one event. Most revisions have one. Returns the function to call for each watcher of
 * the key. All watchers share two batches, and nothing else is allocated per watcher.
 */
export function shareOne<Watcher extends Selection>(
  source: Pick<Mvcc, "previous">,
  event: KeyEvent,
  give: (watcher: Watcher, batch: RevisionBatch) => void,
): (watcher: Watcher) => void {
  const shared = new SharedEvent(source, event);
  let plain: RevisionBatch | undefined;
  let withPrevious: RevisionBatch | undefined;
  return (watcher) => {
    if (!wants(watcher, event)) return;
    if (watcher.prevKv) {
      withPrevious ??= batchOf(shared.withPrevious(), event);
      give(watcher, withPrevious);
    } else {
      plain ??= batchOf(shared.plain(), event);
      give(watcher, plain);
    }
  };
}

function batchOf(encoded: Uint8Array, { revision }: KeyEvent): RevisionBatch {
  return { events: [encoded], bytes: eventFieldBytes(encoded), lastRevision: revision.main };
}

/** An event and its encoded forms. Each form is encoded when it is first needed. */
export class SharedEvent {
  readonly event: KeyEvent;
  readonly #source: Pick<Mvcc, "previous">;
  readonly #slabs: Slabs | undefined;
  #kv: Uint8Array | undefined;
  #previous: Uint8Array | undefined;
  #previousBytes: number | undefined;
  #plain: Uint8Array | undefined;
  #withPrevious: Uint8Array | undefined;

  constructor(source: Pick<Mvcc, "previous">, event: KeyEvent, slabs?: Slabs) {
    this.#source = source;
    this.event = event;
    this.#slabs = slabs;
  }

  /** The size of the event's row, and of the previous pair if that was needed. */
  get readBytes(): number {
    const { event } = this;
    return (event.type === "put" ? event.kv : event.key).length + (this.#previous?.length ?? 0);
  }

  plain(): Uint8Array {
    this.#plain ??= encode(Event, this.#message(false), this.#slabs);
    return this.#plain;
  }

  withPrevious(): Uint8Array {
    if (this.#withPrevious === undefined) {
      const message = this.#message(true);
      this.#withPrevious = message.prevKv === EMPTY ? this.plain() : encode(Event, message, this.#slabs);
    }
    return this.#withPrevious;
  }

  /** Like `eventFieldBytes`, without encoding the event or reading the previous pair. */
  fieldBytes(hasPrevious: boolean, revision: HeldRevision): number {
    let bytes = Event.size(this.#message(false));
    if (hasPrevious) {
      this.#previousBytes ??= revision.previousBytes(this.event);
      if (this.#previousBytes > 0) bytes += 1 + sizeDelimited(this.#previousBytes);
    }
    return 1 + sizeDelimited(bytes);
  }

  #message(hasPrevious: boolean): Event {
    this.#kv ??= this.event.kv;
    if (hasPrevious) this.#previous ??= this.#source.previous(this.event) ?? EMPTY;
    return {
      type: this.event.type === "put" ? EventEventType.PUT : EventEventType.DELETE,
      kv: this.#kv,
      prevKv: (hasPrevious && this.#previous) || EMPTY,
    };
  }
}

export function eventFieldBytes(event: Uint8Array): number {
  return 1 + sizeDelimited(event.length);
}
