import type { ResponseHeader } from "../../../proto/generated/etcdserverpb.ts";
import { must } from "../../../raft/assert.ts";
import type { HeldRevision, Mvcc } from "../../../storage/mvcc/mvcc.ts";
import { SMALL_RESPONSE_BYTES } from "../../api/response-budget.ts";
import { BYTES_PER_WORK, Meter, type Sliced } from "../../platform/scheduling/meter.ts";
import { SharedEvent } from "./batches.ts";
import { Excerpt, type Part } from "./excerpt.ts";
import { RangeSet } from "./range-set.ts";
import { eventResponse, fragmentEventBytes } from "./responses.ts";
import { EVENT_OVERHEAD_BYTES, type Place, type StreamLimits, type StreamState, type Watcher } from "./stream.ts";

export interface LargeLimits extends Pick<StreamLimits, "fragmentBytes"> {
  /** The work of one slice. */
  readonly sliceWork: number;
  /** A response is passed to its stream in parts of about this size. */
  readonly partBytes: number;
  /** Parts that are kept for other watchers of the same events. */
  readonly partCacheBytes: number;
}

/** A stream gets so many full parts before it has to ask again. */
const PARTS_AT_ONCE = 4;
/** A turn has this many slices for each revision that waits, until it is late. So watchers keep up with writers. */
const SLICES_PER_REVISION = 2;
/** Limits the parts that are queued in one turn. They are encoded later, so they do not make the turn late. */
const MAX_SLICES = 8;

interface LargeRevision {
  readonly main: number;
  readonly held: HeldRevision;
  readonly excerpts: Map<string, Excerpt>;
  /** The deliveries that wait for the next scan. */
  readonly unmeasured: Set<Delivery>;
  deliveries: number;
}

/** One revision on its way to one watcher. */
interface Delivery extends Place {
  readonly watcher: Watcher;
  readonly revision: LargeRevision;
  readonly header: ResponseHeader;
  readonly onDone: (() => void) | undefined;
  excerpt: Excerpt | undefined;
  /** The position: the next sub-revision, the number of the response, and the bytes of its events that were sent. */
  sub: number;
  response: number;
  sentBytes: number;
}

/**
 * Delivers revisions that are too large for one turn of the event loop, or for the memory.
 *
 * 1. The watcher gets a place in the queue of its stream. Later responses wait behind it, so they keep their order, and
 *    nothing comes between two fragments. Compactions wait too.
 * 2. One scan of the revision measures the responses of all waiting watchers, because a gRPC message begins with its size.
 * 3. Whenever the stream has sent all that it had, the next events are read again, and passed on as a part of the response.
 */
export class LargeRevisions {
  readonly #source: Pick<Mvcc, "hold">;
  readonly #limits: LargeLimits;
  readonly #revisions = new Map<number, LargeRevision>();
  readonly #scans = new Map<LargeRevision, Sliced<void>>();
  /** The unfinished deliveries of each stream, in the order of its queue. */
  readonly #deliveries = new Map<StreamState, Set<Delivery>>();
  /** The streams that have asked for more. They take turns. */
  readonly #asking = new Set<StreamState>();
  /** The cached parts, oldest first. */
  readonly #cache = new Set<{ readonly excerpt: Excerpt; readonly from: number; readonly bytes: number }>();
  #cachedBytes = 0;
  readonly #meter = new Meter();
  #isLate = (): boolean => false;

  constructor(source: Pick<Mvcc, "hold">, limits: LargeLimits) {
    this.#source = source;
    this.#limits = limits;
  }

  get hasWork(): boolean {
    return this.#scans.size + this.#asking.size > 0;
  }

  /** Whether a compaction to this revision has to wait. */
  holdsUp(compaction: number): boolean {
    for (const main of this.#revisions.keys()) if (main <= compaction) return true;
    return false;
  }

  streamsHoldingUp(compaction: number): StreamState[] {
    const holds = ({ revision }: Delivery): boolean => revision.main <= compaction;
    return [...this.#deliveries].filter(([, deliveries]) => [...deliveries].some(holds)).map(([stream]) => stream);
  }

  /** `onDone` is called when the stream has got the last part. */
  add(watcher: Watcher, main: number, header: ResponseHeader, onDone?: Delivery["onDone"]): void {
    const { stream } = watcher;
    let revision = this.#revisions.get(main);
    if (revision === undefined) {
      revision = { main, held: this.#source.hold(main), excerpts: new Map(), unmeasured: new Set(), deliveries: 0 };
      this.#revisions.set(main, revision);
    }
    const delivery: Delivery = {
      watcher,
      revision,
      header,
      onDone,
      excerpt: undefined,
      sub: 0,
      response: 0,
      sentBytes: 0,
      parts: undefined,
      isComplete: false,
    };
    revision.deliveries++;
    revision.unmeasured.add(delivery);
    if (!this.#scans.has(revision)) this.#scans.set(revision, this.#measure(revision));
    this.#deliveries.set(stream, (this.#deliveries.get(stream) ?? new Set<Delivery>()).add(delivery));
    stream.reserve(watcher, delivery);
  }

  /** Called when the stream can send, and its queue begins with an empty place. */
  ask(stream: StreamState): void {
    const [first] = this.#deliveries.get(stream) ?? [];
    if (first?.excerpt?.isMeasured) this.#asking.add(stream);
  }

  close(stream: StreamState): void {
    for (const delivery of this.#deliveries.get(stream) ?? []) this.#end(delivery);
    this.#asking.delete(stream);
  }

  serve(isLate: () => boolean): void {
    if (!this.hasWork) return;
    const work = this.#limits.sliceWork * Math.min(MAX_SLICES, SLICES_PER_REVISION * this.#revisions.size);
    this.#isLate = isLate;
    this.#meter.refill(work);
    for (const [revision, scan] of this.#scans) {
      this.#scans.delete(revision);
      if (!scan.next().done) this.#scans.set(revision, scan);
      if (this.#meter.isSpent) break;
    }
    this.#meter.refill(work);
    for (const stream of this.#asking) {
      this.#asking.delete(stream);
      this.#feed(stream);
      if (this.#meter.isSpent) break;
    }
  }

  /** Returns whether the slice goes on. */
  readonly #chargeRow = (bytes: number): boolean => {
    this.#meter.passed(1, bytes);
    if (this.#isLate()) this.#meter.endSlice();
    return !this.#meter.isSpent;
  };

  *#measure(revision: LargeRevision): Sliced<void> {
    while (revision.unmeasured.size > 0) {
      const excerpts = new Set<Excerpt>();
      const ranges = new RangeSet<Excerpt>();
      const streams = new Set<StreamState>();
      let left = revision.unmeasured.size;
      for (const delivery of revision.unmeasured) {
        if (left-- === 0) break;
        revision.unmeasured.delete(delivery);
        const excerpt = this.#excerptFor(delivery);
        delivery.excerpt = excerpt;
        excerpt.users++;
        if (!excerpt.isMeasured) {
          excerpts.add(excerpt);
          ranges.add(excerpt);
        }
        streams.add(delivery.watcher.stream);
        this.#chargeRow(excerpt.name.length);
        if (this.#meter.isSpent) yield;
      }
      if (excerpts.size > 0) yield* this.#scan(revision.held, ranges);
      for (const excerpt of excerpts) excerpt.isMeasured = true;
      for (const stream of streams) if (stream.isAsking) this.ask(stream);
    }
  }

  #excerptFor({ watcher, revision: { excerpts } }: Delivery): Excerpt {
    const { range, noPut, noDelete, prevKv } = watcher;
    const fragmentBytes = fragmentEventBytes(watcher, this.#limits.fragmentBytes);
    const name = [+noPut, +noDelete, +prevKv, fragmentBytes, range.start.length, range.start, range.end].join();
    const excerpt = excerpts.get(name) ?? new Excerpt(name, watcher, fragmentBytes);
    excerpts.set(name, excerpt);
    return excerpt;
  }

  *#scan(held: HeldRevision, excerpts: RangeSet<Excerpt>): Sliced<void> {
    let sub = 0;
    let shared: SharedEvent;
    const measure = (excerpt: Excerpt): void => {
      this.#meter.charge(1);
      excerpt.measure(held, shared, sub);
    };
    for (let event = held.event(sub); event !== "end"; event = held.event(++sub)) {
      if (event === "none") this.#chargeRow(0);
      else {
        shared = new SharedEvent(held, event);
        excerpts.visit(event.key, measure);
        this.#chargeRow(shared.readBytes);
      }
      if (this.#meter.isSpent) yield;
    }
  }

  /** Fills the next places of the stream. It asks again when it has sent that, or when its client has room again. */
  #feed(stream: StreamState): void {
    const { partBytes } = this.#limits;
    let leftBytes = PARTS_AT_ONCE * partBytes;
    // Small responses need no room, so they are added up.
    let unclaimedBytes = stream.isTight ? SMALL_RESPONSE_BYTES : 0;
    stream.isAsking = false;
    for (const delivery of this.#deliveries.get(stream) ?? []) {
      const { excerpt } = delivery;
      if (!excerpt?.isMeasured) return;
      while (delivery.response < excerpt.responseBytes.length) {
        if (leftBytes <= 0 || this.#meter.isSpent) return;
        const restBytes = (excerpt.responseBytes[delivery.response] as number) - delivery.sentBytes;
        // The first part claims room for the whole response, because a transport may have to collect it.
        unclaimedBytes +=
          delivery.sentBytes === 0 ? restBytes : Math.min(restBytes, partBytes + excerpt.largestEventBytes);
        if (stream.hasRoom?.(unclaimedBytes, stream.isTight) === false) return;
        if (unclaimedBytes > SMALL_RESPONSE_BYTES) unclaimedBytes = 0;
        leftBytes -= this.#sendPart(delivery, excerpt, restBytes);
        stream.wake();
      }
      this.#end(delivery);
      delivery.onDone?.();
      stream.wake();
      this.#chargeRow(0);
      if (this.#meter.isSpent) return;
    }
  }

  /** Returns the size of the part. */
  #sendPart(delivery: Delivery, excerpt: Excerpt, restBytes: number): number {
    const { watcher, header, sub, sentBytes } = delivery;
    const { events, bytes, next } = excerpt.cached?.get(sub) ?? this.#read(delivery, excerpt, restBytes);
    this.#meter.charge(1 + events.length + bytes / BYTES_PER_WORK);
    delivery.sub = next;
    if (bytes === 0) return 0;
    const response = eventResponse(watcher.id, header, events, delivery.response < excerpt.responseBytes.length - 1);
    const isLast = bytes === restBytes;
    const part = { isFirst: sentBytes === 0, restBytes: restBytes - bytes };
    watcher.stream.fill(delivery, part.isFirst && isLast ? response : { ...response, part }, bytes);
    watcher.quiet = false;
    delivery.sentBytes = isLast ? 0 : sentBytes + bytes;
    if (isLast) delivery.response++;
    return bytes;
  }

  #read({ revision, sub: from }: Delivery, excerpt: Excerpt, restBytes: number): Part {
    const { partBytes, partCacheBytes } = this.#limits;
    const part = excerpt.read(revision.held, from, Math.min(partBytes, restBytes), this.#chargeRow);
    if (excerpt.users === 1) return part;
    const bytes = part.bytes + excerpt.name.length + EVENT_OVERHEAD_BYTES * (4 + part.events.length);
    excerpt.cached ??= new Map();
    excerpt.cached.set(from, part);
    this.#cache.add({ excerpt, from, bytes });
    this.#cachedBytes += bytes;
    this.#trimCache(partCacheBytes);
    return part;
  }

  #trimCache(maxBytes: number): void {
    for (const entry of this.#cache) {
      if (this.#cachedBytes <= maxBytes) return;
      this.#cache.delete(entry);
      entry.excerpt.cached?.delete(entry.from);
      this.#cachedBytes -= entry.bytes;
    }
  }

  #end(delivery: Delivery): void {
    const { watcher, revision, excerpt } = delivery;
    delivery.isComplete = true;
    const ofStream = must(this.#deliveries.get(watcher.stream), "a delivery has ended twice");
    ofStream.delete(delivery);
    if (ofStream.size === 0) this.#deliveries.delete(watcher.stream);
    revision.unmeasured.delete(delivery);
    if (excerpt !== undefined && --excerpt.users === 0) revision.excerpts.delete(excerpt.name);
    if (--revision.deliveries > 0) return;
    revision.held.release();
    this.#revisions.delete(revision.main);
    this.#scans.delete(revision);
    if (this.#revisions.size === 0) this.#trimCache(0);
  }
}
