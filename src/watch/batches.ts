import { EMPTY, encode, sizeDelimited } from "../../proto/codec.ts";
import { Event, EventEventType } from "../../proto/generated/mvccpb.ts";
import type { KeyEvent, Mvcc } from "../../storage/mvcc/mvcc.ts";
import type { KeyRange, RangeSet } from "./range-set.ts";

/** Encoded events, in the order of revision and sub-revision. */
export interface EventBatch {
  readonly events: readonly Uint8Array[];
  /** The size of the events as fields of a response. */
  readonly bytes: number;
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

export interface Collected<Watcher> {
  readonly batches: ReadonlyMap<Watcher, EventBatch>;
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
 * be sent to hundreds of watchers.
 */
export function collect<Watcher extends Selection>(
  source: Pick<Mvcc, "previous">,
  events: readonly KeyEvent[],
  watchers: RangeSet<Watcher>,
  isEnough: (givenBytes: number) => boolean,
): Collected<Watcher> {
  const batches = new Map<Watcher, { events: Uint8Array[]; bytes: number }>();
  let givenBytes = 0;
  let shared: SharedEvent;
  const give = (watcher: Watcher): void => {
    if (!wants(watcher, shared.event)) return;
    const encoded = watcher.prevKv ? shared.withPrevious() : shared.plain();
    const bytes = eventFieldBytes(encoded);
    givenBytes += bytes;
    const batch = batches.get(watcher);
    if (batch === undefined) batches.set(watcher, { events: [encoded], bytes });
    else {
      batch.events.push(encoded);
      batch.bytes += bytes;
    }
  };
  let revision = events[0]?.revision.main;
  for (const event of events) {
    if (event.revision.main !== revision) {
      revision = event.revision.main;
      if (isEnough(givenBytes)) return { batches, givenBytes, stoppedBefore: revision };
    }
    shared = new SharedEvent(source, event);
    watchers.visit(event.key, give);
  }
  return { batches, givenBytes, stoppedBefore: undefined };
}

function wants(watcher: Selection, event: KeyEvent): boolean {
  return event.revision.main >= watcher.next && !(event.type === "put" ? watcher.noPut : watcher.noDelete);
}

/**
 * Like `collect`, for a revision with one event. Most revisions have one. All watchers share two batches, and nothing
 * else is allocated per watcher.
 */
export function collectOne<Watcher extends Selection>(
  source: Pick<Mvcc, "previous">,
  event: KeyEvent,
  watchers: RangeSet<Watcher>,
  give: (watcher: Watcher, batch: EventBatch) => void,
): void {
  const shared = new SharedEvent(source, event);
  let plain: EventBatch | undefined;
  let withPrevious: EventBatch | undefined;
  watchers.visit(event.key, (watcher) => {
    if (!wants(watcher, event)) return;
    if (watcher.prevKv) {
      withPrevious ??= batchOf(shared.withPrevious());
      give(watcher, withPrevious);
    } else {
      plain ??= batchOf(shared.plain());
      give(watcher, plain);
    }
  });
}

function batchOf(event: Uint8Array): EventBatch {
  return { events: [event], bytes: eventFieldBytes(event) };
}

/** An event and its encoded forms. Each form is encoded when it is first needed. */
class SharedEvent {
  readonly event: KeyEvent;
  readonly #source: Pick<Mvcc, "previous">;
  #plain: Uint8Array | undefined;
  #withPrevious: Uint8Array | undefined;

  constructor(source: Pick<Mvcc, "previous">, event: KeyEvent) {
    this.#source = source;
    this.event = event;
  }

  plain(): Uint8Array {
    this.#plain ??= this.#encode(undefined);
    return this.#plain;
  }

  withPrevious(): Uint8Array {
    if (this.#withPrevious === undefined) {
      const previous = this.#source.previous(this.event);
      this.#withPrevious = previous === undefined ? this.plain() : this.#encode(previous);
    }
    return this.#withPrevious;
  }

  #encode(previous: Uint8Array | undefined): Uint8Array {
    const { type, kv } = this.event;
    return encode(Event, {
      type: type === "put" ? EventEventType.PUT : EventEventType.DELETE,
      kv,
      prevKv: previous ?? EMPTY,
    });
  }
}

export function eventFieldBytes(event: Uint8Array): number {
  return 1 + sizeDelimited(event.length);
}
