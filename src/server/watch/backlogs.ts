import type { ResponseHeader } from "../../../proto/generated/etcdserverpb.ts";
import type { Mvcc, RevisionLimits } from "../../../storage/mvcc/mvcc.ts";
import { type CollectLimits, collect, type RevisionBatch } from "./batches.ts";
import { RangeSet } from "./range-set.ts";
import { headerOf } from "./responses.ts";
import type { Backlog, StreamLimits, Watcher } from "./stream.ts";

export type History = Pick<Mvcc, "compactRevision" | "history" | "historyOf" | "previous">;

export interface SliceLimits extends Pick<StreamLimits, "sliceRevisions">, RevisionLimits, CollectLimits {
  /**
   * Limits for one slice of history, besides sliceRevisions: bytes to read, bytes to queue for all watchers together, and
   * watchers to serve.
   */
  readonly sliceBytes: number;
  readonly sliceWatchers: number;
  /** The limit besides sliceRevisions for watchers of single keys. Their revisions are far apart in the store. */
  readonly sliceKeyRevisions: number;
}

interface Hub {
  /** The last published revision. */
  readonly current: () => number;
  /** Delivers the events below `end`, and then adds, parks or deletes the watcher. */
  readonly advance: (watcher: Watcher, batch: RevisionBatch | undefined, end: number, header: ResponseHeader) => void;
  /** Has the watcher's next revision, which is large, delivered in parts. Parks or deletes the watcher. */
  readonly defer: (watcher: Watcher, header: ResponseHeader) => void;
  /** Ends and deletes a watcher whose next events a compaction has removed. */
  readonly kill: (watcher: Watcher) => void;
}

/** Watchers that are considered for one slice of history. Others of the same backlog follow when these have moved on. */
const MAX_CANDIDATES = 1_024;
/** For one call of `serve`, however much clients write. */
const MAX_SLICES = 32;

/** What is left of the limits for one slice. */
interface SliceBudget {
  revisions: number;
  bytes: number;
  watchers: number;
  /** The events that were served, if the limit of bytes or of time has ended the slice. */
  cutAfter?: number;
  readonly isLate: () => boolean;
}

/** The unsynced watchers whose streams had room at the last check. Decides which slice of history is read next, and for whom. */
export class Backlogs {
  readonly #source: History;
  readonly #limits: SliceLimits;
  readonly #hub: Hub;
  readonly #rangeBacklog: Backlog = { key: undefined, watchers: new Set(), sweep: false };
  readonly #keyBacklogs = new Map<string, Backlog>();
  #servesKeys = false;

  constructor(source: History, limits: SliceLimits, hub: Hub) {
    this.#source = source;
    this.#limits = limits;
    this.#hub = hub;
  }

  get isEmpty(): boolean {
    return this.#rangeBacklog.watchers.size + this.#keyBacklogs.size === 0;
  }

  /** Adds the watcher behind those that have waited longer. Moves it there if it is waiting already. */
  add(watcher: Watcher): void {
    const backlog = this.#backlogOf(watcher);
    if (watcher.backlog === backlog) backlog.watchers.delete(watcher);
    else this.delete(watcher);
    backlog.watchers.add(watcher);
    watcher.backlog = backlog;
  }

  delete(watcher: Watcher): void {
    const { backlog } = watcher;
    if (backlog === undefined) return;
    watcher.backlog = undefined;
    backlog.watchers.delete(watcher);
    if (backlog.watchers.size === 0 && backlog.key !== undefined) this.#keyBacklogs.delete(backlog.key);
  }

  /** Takes out a watcher whose stream has no room. The hub adds it again when the stream has recovered. */
  park(watcher: Watcher): void {
    this.delete(watcher);
    watcher.stream.park(watcher);
  }

  /**
   * Serves one slice of history. If clients write faster than that, further slices follow, until they have twice the events
   * that were added since the last call. Once `isLate`, it only finishes the revision that it is reading.
   */
  serve(addedEvents: number, isLate: () => boolean): void {
    let owed = 2 * addedEvents;
    let slices = 0;
    do owed -= this.#serveNext(isLate);
    while (owed > 0 && !this.isEmpty && ++slices < MAX_SLICES && !isLate());
  }

  /**
   * A watcher at exactly the compact revision waits with those of ranges, even if it has a single key: the index may lack
   * a delete at that revision.
   */
  #backlogOf({ range, next }: Watcher): Backlog {
    const { start: key, end } = range;
    if (end !== undefined || next <= this.#source.compactRevision) return this.#rangeBacklog;
    const known = this.#keyBacklogs.get(key);
    if (known !== undefined) return known;
    const backlog = { key, watchers: new Set<Watcher>(), sweep: false };
    this.#keyBacklogs.set(key, backlog);
    return backlog;
  }

  /** Returns the number of events that the slice counts for. */
  #serveNext(isLate: () => boolean): number {
    const { sliceRevisions, sliceKeyRevisions, sliceBytes, sliceWatchers } = this.#limits;
    this.#servesKeys = !this.#servesKeys;
    const isOfKeys = this.#keyBacklogs.size > 0 && (this.#servesKeys || this.#rangeBacklog.watchers.size === 0);
    const revisions = isOfKeys ? Math.min(sliceRevisions, sliceKeyRevisions) : sliceRevisions;
    const budget: SliceBudget = { revisions, bytes: sliceBytes, watchers: sliceWatchers, isLate };
    if (isOfKeys) this.#serveKeys(budget);
    else this.#serveBacklog(this.#rangeBacklog, budget);
    return budget.cutAfter ?? Math.max(revisions, revisions - budget.revisions);
  }

  /** Serves one key after the other until the budget is used up. */
  #serveKeys(budget: SliceBudget): void {
    for (const [key, backlog] of this.#keyBacklogs) {
      this.#serveBacklog(backlog, budget);
      // The other keys are next.
      if (this.#keyBacklogs.delete(key)) this.#keyBacklogs.set(key, backlog);
      if (budget.revisions <= 0 || budget.bytes <= 0 || budget.watchers <= 0 || budget.isLate()) return;
    }
  }

  #serveBacklog(backlog: Backlog, budget: SliceBudget): void {
    backlog.sweep = !backlog.sweep;
    const lead = chooseLead(this.#pruneBacklog(backlog), backlog.sweep);
    if (lead === undefined) budget.watchers--;
    else this.#serveSlice(lead, backlog, budget);
  }

  /**
   * Removes the candidates that this backlog cannot serve, and returns the others. A watcher is parked if its stream is
   * blocked, ended if a compaction overtook it, and moved if it belongs to the backlog of ranges (see #backlogOf).
   */
  #pruneBacklog(backlog: Backlog): Watcher[] {
    const { compactRevision } = this.#source;
    const ready: Watcher[] = [];
    let candidates = 0;
    for (const watcher of backlog.watchers) {
      if (candidates++ === MAX_CANDIDATES) break;
      if (watcher.stream.blocked) this.park(watcher);
      else if (watcher.next < compactRevision) this.#hub.kill(watcher);
      else if (watcher.next === compactRevision && backlog.key !== undefined) this.add(watcher);
      else ready.push(watcher);
    }
    return ready;
  }

  /** Reads one slice of history from the lead's position, and serves all watchers whose position lies in it. */
  #serveSlice(lead: Watcher, backlog: Backlog, budget: SliceBudget): void {
    const { key, watchers } = backlog;
    const { revisions, bytes, isLate } = budget;
    const current = this.#hub.current();
    const slice =
      key === undefined
        ? this.#source.history(lead.next, current, revisions, bytes, isLate, this.#limits)
        : this.#source.historyOf(key, lead.next, current, revisions, bytes, isLate);
    const from = lead.next;
    const groupEnd = Math.max(slice.next, from + 1);
    const group = [lead];
    let candidates = 0;
    for (const watcher of watchers) {
      if (group.length >= budget.watchers || candidates++ === MAX_CANDIDATES) break;
      if (watcher !== lead && watcher.next >= from && watcher.next < groupEnd) group.push(watcher);
    }
    const set = new RangeSet<Watcher>();
    for (const watcher of group) set.add(watcher);
    const readsMore = group.some(({ prevKv }) => prevKv);
    const isEnough = (given: number): boolean => given >= bytes || (readsMore && isLate());
    const { batches, givenBytes, stoppedBefore } = collect(this.#source, slice.events, set, isEnough, this.#limits);
    const end = stoppedBefore ?? slice.next;
    const header = headerOf(current);
    if (end === from) {
      for (const watcher of group) if (watcher.next === from) this.#hub.defer(watcher, header);
      budget.cutAfter = Number.POSITIVE_INFINITY;
      budget.revisions = 0;
      return;
    }
    for (const watcher of group) this.#hub.advance(watcher, batches.get(watcher), end, header);
    if (stoppedBefore !== undefined || (end <= current && slice.events.length < budget.revisions))
      budget.cutAfter = slice.events.filter(({ revision }) => revision.main < end).length;
    budget.revisions -= Math.max(1, slice.events.length);
    budget.bytes -= givenBytes;
    budget.watchers -= group.length;
  }
}

/**
 * Chooses the watcher at whose position the next slice of history starts: in a sweep the one that is furthest behind,
 * otherwise the one that has waited longest. A backlog alternates between them, because each rule alone has a flaw:
 *
 * - Furthest behind: each revision is read about once for all watchers, because the slices move forward and include the
 *   watchers that they pass. But one watcher far behind would delay all that need only the newest revisions.
 * - Longest waiting: every watcher gets its turn, but history is read again for each position.
 */
function chooseLead(ready: readonly Watcher[], sweep: boolean): Watcher | undefined {
  if (!sweep || ready.length === 0) return ready[0];
  return ready.reduce((furthest, watcher) => (watcher.next < furthest.next ? watcher : furthest));
}
