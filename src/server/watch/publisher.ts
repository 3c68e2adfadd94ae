import type { ResponseHeader } from "../../../proto/generated/etcdserverpb.ts";
import { assert } from "../../../raft/assert.ts";
import type { KeyEvent, Mvcc } from "../../../storage/mvcc/mvcc.ts";
import { ITEM_WORK, Meter, type Sliced } from "../../platform/scheduling/meter.ts";
import { Audience } from "./audience.ts";
import { type CollectLimits, collect, type RevisionBatch, shareOne } from "./batches.ts";
import { contains, type RangeSet } from "./range-set.ts";
import { headerOf } from "./responses.ts";
import type { StreamState, Watcher } from "./stream.ts";

/** A response is queued, encoded and sent. */
export const RESPONSE_WORK = 3 * ITEM_WORK;

export interface PublishLimits extends CollectLimits {
  readonly sliceWork: number;
  /** An event with more watchers is queued for them in slices. */
  readonly eventWatchers: number;
}

interface Hub {
  readonly streams: () => Iterable<StreamState>;
  /** These two queue the events, or a place for a large revision. They return false if the watcher cannot have them now. */
  readonly deliver: (watcher: Watcher, batch: RevisionBatch, header: ResponseHeader) => boolean;
  readonly defer: (watcher: Watcher, header: ResponseHeader) => boolean;
  /** Has the watcher read the revision from the history later. */
  readonly fallBehind: (watcher: Watcher) => void;
  readonly answerProgress: (stream: StreamState) => void;
  /** Called when all watchers have the revision, or have fallen behind. */
  readonly onQueued: () => void;
}

/**
 * Queues a new revision for the synced watchers: usually at once, and in slices if they are many. No later entry is applied
 * between the slices, so the events stay in order, and no compaction can overtake them.
 */
export class Publisher {
  /** The remaining slices of the last revision. */
  unfinished: Sliced<void> | undefined;
  readonly #source: Pick<Mvcc, "previous">;
  readonly #limits: PublishLimits;
  readonly #synced: RangeSet<Watcher>;
  readonly #hub: Hub;
  /** Defined while a large revision is being applied. */
  #announced: Audience<Watcher> | undefined;
  /** Defined while some of these watchers lack the last revision. */
  #owed: Audience<Watcher> | undefined;
  readonly #progressRequests = new Set<StreamState>();

  constructor(source: Pick<Mvcc, "previous">, limits: PublishLimits, synced: RangeSet<Watcher>, hub: Hub) {
    this.#source = source;
    this.#limits = limits;
    this.#synced = synced;
    this.#hub = hub;
  }

  get isAnnounced(): boolean {
    return this.#announced !== undefined;
  }

  announce(events: readonly KeyEvent[]): void {
    if (events.length === 0) return;
    this.#announced ??= new Audience(this.#synced);
    this.#announced.addEvents(events, this.#limits.revisionMatches);
  }

  /** Called for each watcher that becomes synced. */
  addLatecomer(watcher: Watcher): void {
    this.#announced?.addLatecomer(watcher);
  }

  /** Whether a synced watcher may still lack the last revision. */
  mayOwe(watcher: Watcher): boolean {
    return this.#owed?.mayInclude(watcher) === true;
  }

  /** The answer waits until all watchers have the last revision. */
  requestProgress(stream: StreamState): void {
    if (this.#owed === undefined) this.#hub.answerProgress(stream);
    else this.#progressRequests.add(stream);
  }

  publish(revision: number, events: readonly KeyEvent[]): void {
    assert(this.unfinished === undefined, "a revision is published before the last one is finished");
    const header = headerOf(revision);
    const announced = this.#announced;
    this.#announced = undefined;
    if (announced === undefined && this.#hasFewWatchers(events) && this.#giveAtOnce(events, header)) return;
    const audience = announced ?? new Audience(this.#synced);
    audience.addEvents(events, this.#limits.revisionMatches);
    const only = announced === undefined && events.length === 1 ? events[0] : undefined;
    this.unfinished = this.#giveInSlices(audience, header, only);
    this.unfinished.next();
  }

  #hasFewWatchers(events: readonly KeyEvent[]): boolean {
    const { eventWatchers, revisionMatches } = this.#limits;
    let matches = 0;
    for (const { key } of events) {
      const watchers = this.#synced.count(key, eventWatchers);
      matches += watchers;
      if (watchers > eventWatchers || matches > revisionMatches) return false;
    }
    return true;
  }

  /** Returns false, and gives nothing, if the revision is large. */
  #giveAtOnce(events: readonly KeyEvent[], header: ResponseHeader): boolean {
    // Collected first, because `fallBehind` changes the tree that the loop visits.
    const behind: Watcher[] = [];
    const give = (watcher: Watcher, batch: RevisionBatch): void => {
      if (!this.#hub.deliver(watcher, batch, header)) behind.push(watcher);
    };
    const [only] = events;
    if (events.length === 1 && only !== undefined) this.#synced.visit(only.key, shareOne(this.#source, only, give));
    else {
      const { batches, stoppedBefore } = collect(this.#source, events, this.#synced, () => false, this.#limits);
      if (stoppedBefore !== undefined) return false;
      for (const [watcher, batch] of batches) give(watcher, batch);
    }
    for (const watcher of behind) this.#hub.fallBehind(watcher);
    this.#hub.onQueued();
    return true;
  }

  /**
   * A revision with several events is sent as a large revision. A watcher that is created or catches up between the slices
   * has a `next` beyond the revision, so it is skipped.
   */
  *#giveInSlices(audience: Audience<Watcher>, header: ResponseHeader, only: KeyEvent | undefined): Sliced<void> {
    const hub = this.#hub;
    const meter = new Meter(this.#limits.sliceWork);
    const give = only === undefined ? this.#deferring(header) : this.#delivering(only, header);
    this.#owed = audience;
    for (const group of audience.groups ?? this.#everyone()) {
      for (const watcher of group) {
        const lacksRevision = watcher.state === "synced" && watcher.next <= header.revision;
        if (lacksRevision && audience.passesFilters(watcher)) give(watcher);
        meter.charge(RESPONSE_WORK);
        if (meter.isSpent) yield* this.#pause(meter);
      }
    }
    this.#owed = undefined;
    hub.onQueued();
    for (const stream of this.#progressRequests) {
      this.#progressRequests.delete(stream);
      hub.answerProgress(stream);
      meter.charge(RESPONSE_WORK);
      if (meter.isSpent) yield* this.#pause(meter);
    }
    this.unfinished = undefined;
  }

  *#pause(meter: Meter): Sliced<void> {
    yield;
    meter.refill(this.#limits.sliceWork);
  }

  *#everyone(): Iterable<Iterable<Watcher>> {
    for (const stream of this.#hub.streams()) yield stream.watchers.values();
  }

  #deferring(header: ResponseHeader): (watcher: Watcher) => void {
    return (watcher) => {
      if (!this.#hub.defer(watcher, header)) this.#hub.fallBehind(watcher);
    };
  }

  #delivering(event: KeyEvent, header: ResponseHeader): (watcher: Watcher) => void {
    const give = shareOne(this.#source, event, (watcher: Watcher, batch) => {
      if (!this.#hub.deliver(watcher, batch, header)) this.#hub.fallBehind(watcher);
    });
    return (watcher) => {
      if (contains(watcher.range, event.key)) give(watcher);
    };
  }
}
