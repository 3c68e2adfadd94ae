import { encode, Slabs } from "../../proto/codec.ts";
import { KeyValue } from "../../proto/generated/mvccpb.ts";
import { assert, fail, must } from "../../raft/assert.ts";
import type { Backend } from "../backend.ts";
import {
  encodeRevision,
  FINISHED_COMPACT_REVISION,
  revisionKey,
  SCHEDULED_COMPACT_REVISION,
  tombstoneKey,
} from "../schema.ts";
import { Compaction, type LoneTombstones } from "./compaction.ts";
import { eventAt, type Gap, gapAt, readPut, readRevision } from "./history.ts";
import { HistorySizes } from "./history-sizes.ts";
import {
  addedHeapBytes,
  isLive,
  type KeyIndex,
  latest,
  put,
  restorePut,
  tombstone,
  versionAt,
  visitRevisions,
} from "./key-index.ts";
import type { KeyTree } from "./key-tree.ts";
import type {
  CountSlice,
  HeldRevision,
  HistorySlice,
  HistorySurvey,
  KeyEvent,
  KeyVersion,
  Mvcc,
  Operations,
  RevisionLimits,
} from "./mvcc.ts";
import { Pins } from "./pins.ts";
import { PrefixTallies } from "./prefix-tallies.ts";
import { DeleteEvent, decodeRow, missingRow } from "./stored-pair.ts";

/** The state that a restore has read. */
export interface StoreContent {
  readonly tree: KeyTree;
  readonly gaps: readonly Gap[];
  readonly tombstones: LoneTombstones[];
  readonly liveCount: number;
  readonly heapBytes: number;
  readonly currentRevision: number;
  readonly compactRevision: number;
  readonly pendingCompaction: number | undefined;
  readonly highestSubAtCompactRevision: number;
}

/** Returns the upper bound of a range that is not a single key. */
function boundOf(end: string): string | undefined {
  return end === "\0" ? undefined : end;
}

interface Change {
  readonly main: number;
  readonly operationsBefore: number;
  /** The next sub-revision. */
  sub: number;
  addedKeys: number;
  events: KeyEvent[];
}

/** Shared by all changes without events. Most changes have one, and `push` would allocate room for many. */
const NO_EVENTS = Object.freeze<KeyEvent[]>([]) as KeyEvent[];

function addEvent(change: Change, event: KeyEvent): void {
  change.sub++;
  if (change.events === NO_EVENTS) change.events = [event];
  else change.events.push(event);
}

/**
 * The update of the index for a put. All puts share one object, because a closure for each put would cost as much as
 * the update.
 */
class PutStep {
  main = 0;
  sub = 0;
  wasLive = false;
  key = "";
  addedHeapBytes = 0;
  isTallied = false;
  /** The version that the put replaces, if the key is tallied. */
  replaced: KeyVersion | undefined;

  readonly update = (before: KeyIndex | undefined): KeyIndex => {
    this.wasLive = before !== undefined && isLive(before);
    this.replaced = this.isTallied && before !== undefined ? versionAt(before, this.key, this.main) : undefined;
    const after = put(before, this.main, this.sub);
    this.addedHeapBytes = addedHeapBytes(this.key, before, after);
    return after;
  };
}

/** Created by restore.ts. */
export class Store implements Mvcc {
  readonly #backend: Backend;
  readonly #tree: KeyTree;
  readonly #gaps: readonly Gap[];
  readonly #tombstones: LoneTombstones[];
  keyCount: number;
  visitedKeys = 0;
  heapBytes: number;
  currentRevision: number;
  compactRevision: number;
  pendingCompaction: number | undefined;
  #highestSubAtCompactRevision: number;
  #compaction: Compaction | undefined;
  /** Reads below this revision fail, because a compaction has started to drop the revisions that they need. */
  #trimmedTo: number;
  #change: Change | undefined;
  /** Pairs have slabs of their own, because they stay in memory until they are flushed. */
  readonly #pairSlabs = new Slabs();
  readonly #putStep = new PutStep();
  readonly operations: Operations = { ranges: 0, puts: 0, putBytes: 0, deletes: 0, txns: 0, compactedRows: 0 };
  readonly #pins = new Pins();
  #tallies: PrefixTallies | undefined;

  constructor(backend: Backend, restored: StoreContent) {
    this.#backend = backend;
    this.#tree = restored.tree;
    this.#gaps = restored.gaps;
    this.#tombstones = restored.tombstones;
    this.keyCount = restored.liveCount;
    this.heapBytes = restored.heapBytes;
    this.currentRevision = restored.currentRevision;
    this.compactRevision = restored.compactRevision;
    this.pendingCompaction = restored.pendingCompaction;
    this.#highestSubAtCompactRevision = restored.highestSubAtCompactRevision;
    this.#trimmedTo = restored.compactRevision;
  }

  visit(
    key: string,
    end: string,
    revision: number,
    visitor: (version: KeyVersion) => boolean,
    maxEntries: number = Number.POSITIVE_INFINITY,
  ): string | undefined {
    if (end === "") {
      const version = this.get(key, revision);
      if (version !== undefined) visitor(version);
      return undefined;
    }
    this.#checkReadable(revision);
    let seen = 0;
    let next: string | undefined;
    this.#tree.visit(key, boundOf(end), (entry) => {
      if (seen++ >= maxEntries) {
        next = entry.key;
        return false;
      }
      const version = entry.versionAt(revision);
      return version === undefined || visitor(version);
    });
    this.visitedKeys += seen;
    return next;
  }

  visitBackwards(
    from: string,
    before: string | undefined,
    revision: number,
    visitor: (version: KeyVersion) => boolean,
    maxEntries: number,
  ): string | undefined {
    this.#checkReadable(revision);
    let seen = 0;
    let next: string | undefined;
    this.#tree.visitBackwards(from, before, (entry) => {
      const version = entry.versionAt(revision);
      seen++;
      if (version !== undefined && !visitor(version)) return false;
      if (seen >= maxEntries) next = entry.key;
      return next === undefined;
    });
    this.visitedKeys += seen;
    return next;
  }

  count(key: string, end: string, revision: number): number {
    return this.countSlice(key, end, revision, Number.POSITIVE_INFINITY).count;
  }

  countSlice(key: string, end: string, revision: number, maxEntries: number): CountSlice {
    if (end === "") return { count: this.get(key, revision) === undefined ? 0 : 1, seen: 1, next: undefined };
    this.#checkReadable(revision);
    const slice = this.#tree.countVisible(key, boundOf(end), revision, maxEntries);
    this.visitedKeys += slice.seen;
    return slice;
  }

  indexedKeys(key: string, end: string): number {
    return this.#tree.countAll(key, boundOf(end));
  }

  get(key: string, revision: number): KeyVersion | undefined {
    this.#checkReadable(revision);
    const index = this.#tree.get(key);
    return index === undefined ? undefined : versionAt(index, key, revision);
  }

  value(version: KeyVersion): Uint8Array {
    const { main, sub } = version.mod;
    return this.#backend.get("key", revisionKey(main, sub)) ?? missingRow(version);
  }

  valueBytes(version: KeyVersion): number {
    const { main, sub } = version.mod;
    return this.#backend.lengthOf?.(revisionKey(main, sub)) ?? this.value(version).length;
  }

  #checkReadable(revision: number): void {
    if (revision < this.#trimmedTo) {
      fail(
        `a read as of revision ${revision} came after a compaction to ${this.#trimmedTo} began to drop what it needs`,
      );
    }
  }

  beginChange(): void {
    assert(this.#change === undefined, "a change was begun inside another one");
    const operationsBefore = sumOf(this.operations);
    this.#change = { main: this.currentRevision + 1, operationsBefore, sub: 0, addedKeys: 0, events: NO_EVENTS };
  }

  put(key: string, value: Uint8Array, lease: bigint): Uint8Array {
    const change = this.#openChange();
    this.operations.puts++;
    this.operations.putBytes += key.length + value.length;
    const { main, sub } = change;
    const step = this.#putStep;
    step.main = main;
    step.sub = sub;
    step.key = key;
    const tally = this.#tallies?.of(key);
    step.isTallied = tally !== undefined;
    const index = this.#tree.update(key, step.update);
    this.heapBytes += step.addedHeapBytes;
    if (!step.wasLive) change.addedKeys++;
    const { createRevision, version } = latest(index);
    const kv = encode(KeyValue, { key, createRevision, modRevision: main, version, value, lease }, this.#pairSlabs);
    this.#backend.put("key", revisionKey(main, sub), kv);
    if (tally !== undefined) {
      const { replaced } = step;
      this.#tallies?.add(tally, replaced ? 0 : 1, kv.length - (replaced ? this.valueBytes(replaced) : 0));
    }
    addEvent(change, { type: "put", key, revision: { main, sub }, kv });
    return kv;
  }

  deleteRange(key: string, end: string): readonly string[] {
    const change = this.#openChange();
    this.operations.deletes++;
    const keys: string[] = [];
    if (end === "") {
      const index = this.#tree.get(key);
      if (index !== undefined && isLive(index)) keys.push(key);
    } else {
      this.#tree.visit(key, boundOf(end), (entry) => {
        if (isLive(entry.index)) keys.push(entry.key);
        return true;
      });
    }
    for (const found of keys) this.#delete(found, change);
    return keys;
  }

  #delete(key: string, change: Change): void {
    const { main, sub } = change;
    const tally = this.#tallies?.of(key);
    this.#tree.update(key, (before) => {
      const deleted = tally && before && versionAt(before, key, main);
      if (tally && deleted) this.#tallies?.add(tally, -1, -this.valueBytes(deleted));
      const after = tombstone(before, main, sub);
      this.heapBytes += addedHeapBytes(key, before, after);
      return after;
    });
    change.addedKeys--;
    const row = encode(KeyValue, KeyValue.create({ key }), this.#pairSlabs);
    this.#backend.put("key", tombstoneKey(main, sub), row);
    addEvent(change, new DeleteEvent(key, main, sub));
  }

  get hasEvents(): boolean {
    return this.#change !== undefined && this.#change.events.length > 0;
  }

  takeEvents(): readonly KeyEvent[] {
    const change = this.#openChange();
    const { events } = change;
    change.events = NO_EVENTS;
    return events;
  }

  endChange(): { readonly revision: number; readonly events: readonly KeyEvent[] } {
    const { main, sub, addedKeys, events, operationsBefore } = this.#openChange();
    if (sumOf(this.operations) > operationsBefore + 1) this.operations.txns++;
    this.#change = undefined;
    this.keyCount += addedKeys;
    this.#tallies?.endChange();
    if (sub > 0) this.currentRevision = main;
    return { revision: this.currentRevision, events };
  }

  #openChange(): Change {
    return must(this.#change, "the store was written to outside a change");
  }

  history(
    from: number,
    through: number,
    maxRevisions: number,
    maxBytes: number,
    isLate?: () => boolean,
    limits?: RevisionLimits,
  ): HistorySlice {
    this.#checkHistory(from, through);
    const events: KeyEvent[] = [];
    let next = from;
    let bytes = 0;
    for (let revisions = 0; next <= through; revisions++) {
      if (revisions > 0 && (revisions >= maxRevisions || bytes >= maxBytes || isLate?.())) break;
      const gap = gapAt(this.#gaps, next);
      if (gap !== undefined) {
        next = Math.min(gap.before, through + 1);
        continue;
      }
      const revisionBytes = readRevision(this.#backend, next, this.#holesThrough(next), events, limits);
      if (revisionBytes === undefined) break;
      bytes += revisionBytes;
      next++;
      if (limits !== undefined && events.length >= limits.revisionEvents) break;
    }
    return { events, next };
  }

  #holesThrough(revision: number): number {
    return revision === this.compactRevision ? this.#highestSubAtCompactRevision : -1;
  }

  hold(revision: number): HeldRevision {
    this.#checkHistory(revision, revision);
    const holesThrough = this.#holesThrough(revision);
    const hasPrevious = revision > this.compactRevision;
    return {
      event: (sub) => eventAt(this.#backend, revision, sub, holesThrough),
      previous: (event) => (hasPrevious ? this.#previous(event) : undefined),
      previousBytes: (event) => {
        const version = hasPrevious ? this.#previousVersion(event) : undefined;
        return version === undefined ? 0 : this.valueBytes(version);
      },
      release: this.pin(revision - 1).release,
    };
  }

  #checkHistory(from: number, through: number): void {
    if (from < this.compactRevision) fail(`history from ${from} is compacted to ${this.compactRevision}`);
    if (through > this.currentRevision) fail(`history through ${through} is beyond ${this.currentRevision}`);
  }

  historyOf(
    key: string,
    from: number,
    through: number,
    maxRevisions: number,
    maxBytes: number,
    isLate?: () => boolean,
  ): HistorySlice {
    this.#checkHistory(from, through);
    assert(from > this.compactRevision, "the index may lack a delete at the compact revision");
    const events: KeyEvent[] = [];
    const index = this.#tree.get(key);
    if (index === undefined) return { events, next: through + 1 };
    let next = through + 1;
    let last = 0;
    let revisions = 0;
    let bytes = 0;
    visitRevisions(index, from, (main, sub, isTombstone) => {
      if (main > through) return false;
      if (main !== last) {
        if (revisions > 0 && (revisions >= maxRevisions || bytes >= maxBytes || isLate?.())) {
          next = main;
          return false;
        }
        last = main;
        revisions++;
      }
      const event = isTombstone ? new DeleteEvent(key, main, sub) : readPut(this.#backend, key, main, sub);
      bytes += isTombstone ? key.length : event.kv.length;
      events.push(event);
      return true;
    });
    return { events, next };
  }

  previous(event: KeyEvent): Uint8Array | undefined {
    return event.revision.main > this.compactRevision ? this.#previous(event) : undefined;
  }

  #previous(event: KeyEvent): Uint8Array | undefined {
    const version = this.#previousVersion(event);
    return version && this.value(version);
  }

  #previousVersion(event: KeyEvent): KeyVersion | undefined {
    const { type, key, revision } = event;
    const version = this.get(key, revision.main - 1);
    if (version === undefined) return undefined;
    if (type === "put" && decodeRow(event.kv).createRevision === revision.main) return undefined;
    return version;
  }

  compact(revision: number): void {
    assert(this.#change === undefined, "a compaction was accepted inside a change");
    assert(
      revision > this.compactRevision && revision <= this.currentRevision,
      `a compaction to ${revision} is not within ${this.compactRevision} and ${this.currentRevision}`,
    );
    this.compactRevision = revision;
    this.pendingCompaction = revision;
    this.#highestSubAtCompactRevision = -1;
    this.#backend.put("meta", SCHEDULED_COMPACT_REVISION, encodeRevision(revision));
    this.#pins.notifyBelow(revision);
  }

  skipTo(revision: number): void {
    assert(Number.isSafeInteger(revision) && revision > this.currentRevision, `a skip to revision ${revision}`);
    this.currentRevision = revision;
    this.compact(revision);
    // etcdutl takes the revision of a snapshot from its last row. For its own raise it adds such a row without a key, too.
    this.#backend.put("key", revisionKey(revision, 0), Buffer.alloc(0));
    this.#tree.update("", (before) => {
      const after = restorePut(before, revision, 0, 0, 0);
      this.heapBytes += addedHeapBytes("", before, after);
      if (before === undefined) this.keyCount++;
      return after;
    });
  }

  compactSlice(maxKeys: number, target = this.pendingCompaction): boolean {
    assert(maxKeys > 0, "a compaction slice of no keys was asked for");
    if (target === undefined) return true;
    assert(target >= this.#trimmedTo && target <= this.compactRevision, "a compaction ran out of its order");
    assert((this.oldestPin ?? target) >= target, "a compaction dropped versions while a read held them");
    this.#trimmedTo = target;
    if (this.#compaction?.target !== target)
      this.#compaction = new Compaction(target, this.#tree, this.#backend, this.#tombstones);
    const { freedHeapBytes: freedBefore, droppedRows: droppedBefore } = this.#compaction;
    const isOver = this.#compaction.slice(maxKeys);
    this.operations.compactedRows += this.#compaction.droppedRows - droppedBefore;
    this.heapBytes -= this.#compaction.freedHeapBytes - freedBefore;
    const isLatest = target === this.compactRevision;
    if (isLatest) {
      const { highestSubAtTarget } = this.#compaction;
      this.#highestSubAtCompactRevision = Math.max(this.#highestSubAtCompactRevision, highestSubAtTarget);
    }
    if (!isOver) return false;
    this.#backend.put("meta", FINISHED_COMPACT_REVISION, encodeRevision(target));
    this.#compaction = undefined;
    if (isLatest) this.pendingCompaction = undefined;
    return true;
  }

  tally(prefixes: readonly string[]): PrefixTallies {
    assert(this.#change === undefined, "a tally was begun inside a change");
    this.#tallies = new PrefixTallies(prefixes);
    return this.#tallies;
  }

  surveyHistory(): HistorySurvey {
    return new HistorySizes(this.#tree, this.#backend, this.currentRevision);
  }

  pin(revision: number, onCompacted?: () => void): { release(): void } {
    return this.#pins.add(revision, onCompacted);
  }

  get oldestPin(): number | undefined {
    return this.#pins.oldest;
  }
}

function sumOf({ ranges, puts, deletes }: Operations): number {
  return ranges + puts + deletes;
}
