/**
 * The multi-version store, as the state machine, reads and watchers use it.
 *
 * Every change-set has one main revision, and each key that it changes gets the next sub-revision. Ranges are given as
 * in the API: end "" selects the single key, end "\0" selects all keys >= key, any other end selects key <= k < end.
 * All methods are synchronous. Values are the stored bytes of mvccpb.KeyValue and must not be modified.
 */
import type { PrefixTallies } from "./prefix-tallies.ts";

export interface Revision {
  readonly main: number;
  readonly sub: number;
}

/** One version of an existing key, read from the index alone. */
export interface KeyVersion {
  /** May be read from the index each time. */
  readonly key: string;
  /** If the key is in the index, these give its length and its bytes without a string. `copyKey` returns the position after it. */
  readonly keyBytes?: number;
  copyKey?(out: Buffer, at: number): number;
  readonly mod: Revision;
  readonly createRevision: number;
  readonly version: number;
}

/** A change of one key, as watchers see it. */
export interface KeyEvent {
  readonly type: "put" | "delete";
  readonly key: string;
  readonly revision: Revision;
  /** The encoded mvccpb.KeyValue. It contains the whole pair for a put, and only key and mod_revision for a delete. */
  readonly kv: Uint8Array;
}

export interface CountSlice {
  readonly count: number;
  /** The keys that were looked at one by one. The others were counted by the totals of the index. */
  readonly seen: number;
  /** The key with which to continue. Undefined at the end of the range. */
  readonly next: string | undefined;
}

export interface HistorySlice {
  readonly events: readonly KeyEvent[];
  /** The revision with which to continue, or `through` + 1 at the end. */
  readonly next: number;
}

/** A revision with more events or bytes is not read at once. */
export interface RevisionLimits {
  readonly revisionEvents: number;
  readonly revisionBytes: number;
}

/** A revision that is read over many turns. Its events and previous pairs stay the same until `release`: compactions wait. */
export interface HeldRevision {
  /** Returns "none" for a sub-revision without an event that others may follow. */
  event(sub: number): KeyEvent | "none" | "end";
  previous(event: KeyEvent): Uint8Array | undefined;
  /** The length of `previous`, or 0 if there is none. It needs no read. */
  previousBytes(event: KeyEvent): number;
  release(): void;
}

/** Counts of operations since the store was opened, for measurements. The state does not depend on them. */
export interface Operations {
  /** Counted by the code that reads, because one range can take several visits. */
  ranges: number;
  puts: number;
  /** The size of the keys and values of all puts. */
  putBytes: number;
  /** Calls of `deleteRange`, whether they found a key or not. */
  deletes: number;
  /** Change-sets and reads with more than one of these operations. */
  txns: number;
  compactedRows: number;
}

/** The estimated bytes that a compaction to this revision frees. */
export interface CompactionGain {
  readonly revision: number;
  readonly disk: number;
  readonly memory: number;
}

export interface HistorySurvey {
  /** Visits about `maxItems` keys and as many revisions. Returns true when the survey is complete. */
  slice(maxItems: number): boolean;
  /** In ascending order. The last gain is the size of the whole history. */
  gains(): readonly CompactionGain[];
}

export interface Mvcc {
  /** The revision of the last completed change-set, or 1 if there was none. */
  readonly currentRevision: number;
  /** Reads below this revision are refused. -1 if the store was never compacted. */
  readonly compactRevision: number;

  /**
   * Visits the keys of the range that exist at `revision`, in ascending order, until the visitor returns false. Inside
   * an open change, currentRevision + 1 shows the changes so far.
   *
   * Visits at most `maxEntries` keys of the index, whether they exist at `revision` or not. Returns the key with which
   * to continue, or undefined if the visit is complete. The store may change between two slices if `revision` is
   * pinned: new keys do not exist at `revision`, and removed keys did not exist at it either.
   */
  visit(
    key: string,
    end: string,
    revision: number,
    visitor: (version: KeyVersion) => boolean,
    maxEntries?: number,
  ): string | undefined;
  /**
   * The same in descending order, for the keys with from <= key < before. `before` undefined means no upper bound. Returns the
   * `before` with which to continue.
   */
  visitBackwards(
    from: string,
    before: string | undefined,
    revision: number,
    visitor: (version: KeyVersion) => boolean,
    maxEntries: number,
  ): string | undefined;
  /** The keys of the index that all visits and counts of ranges have looked at so far. */
  readonly visitedKeys: number;
  /**
   * Takes logarithmic time. The first count at a revision adds a constant for each key of the range that was created or deleted
   * after it.
   */
  count(key: string, end: string, revision: number): number;
  /** Counts keys in slices, like `visit`, because one request can delete millions of keys after `revision`. */
  countSlice(key: string, end: string, revision: number, maxEntries: number): CountSlice;
  /** The keys that a visit of the range passes, including deleted ones. Takes logarithmic time. `end` must not be "". */
  indexedKeys(key: string, end: string): number;
  get(key: string, revision: number): KeyVersion | undefined;
  /** Returns the encoded KeyValue of a version that `visit` or `get` returned. */
  value(version: KeyVersion): Uint8Array;
  /** The length of `value`, which the state store knows without a read. */
  valueBytes(version: KeyVersion): number;

  /**
   * Opens the change-set currentRevision + 1. Only one may be open. Reads of earlier revisions and slices of a compaction may
   * run meanwhile. A failure inside it is a bug of this member.
   */
  beginChange(): void;
  /** Returns the stored KeyValue. */
  put(key: string, value: Uint8Array, lease: bigint): Uint8Array;
  /** Deletes the existing keys of the range in ascending order, and returns them. */
  deleteRange(key: string, end: string): readonly string[];
  /** Whether an open change has events that were not taken. */
  readonly hasEvents: boolean;
  /** Returns the events of the open change so far, so that a large change need not keep them. */
  takeEvents(): readonly KeyEvent[];
  /** Closes the change-set, and returns the events that were not taken. If nothing was written, there is no new revision. */
  endChange(): { readonly revision: number; readonly events: readonly KeyEvent[] };

  /**
   * Returns the events of the revisions `from` to `through`, where compactRevision <= from and through <=
   * currentRevision. Returns whole revisions: at least one, at most maxRevisions, and about maxBytes. No further
   * one is read once `isLate`. The slice ends before a revision that exceeds `limits`, even if it is the first.
   */
  history(
    from: number,
    through: number,
    maxRevisions: number,
    maxBytes: number,
    isLate?: () => boolean,
    limits?: RevisionLimits,
  ): HistorySlice;
  /**
   * The same for the events of one key, which are found in the index. So the cost does not depend on the number of
   * revisions in between. Only the revisions that changed the key count. `from` must be above the compact revision,
   * because a compaction removes a key from the index that was deleted at exactly that revision.
   */
  historyOf(
    key: string,
    from: number,
    through: number,
    maxRevisions: number,
    maxBytes: number,
    isLate?: () => boolean,
  ): HistorySlice;
  /**
   * Returns the pair before the event, as of revision.main - 1. Returns undefined if there was none, if it was
   * compacted, or if the same change deleted the key first and the event creates it again.
   */
  previous(event: KeyEvent): Uint8Array | undefined;
  /** For a revision from compactRevision to currentRevision. */
  hold(revision: number): HeldRevision;

  /**
   * Accepts a compaction whose bounds were checked. Reads below `revision` fail from now on. Stages
   * scheduledCompactRev, so that the compaction continues after a restart.
   */
  compact(revision: number): void;
  /** Makes a higher revision the current one, and accepts a compaction to it. No key changes. */
  skipTo(revision: number): void;
  /** The target of the latest compaction, while that is unfinished. */
  readonly pendingCompaction: number | undefined;
  /**
   * Drops old versions of up to maxKeys keys from the index and from the backend. Returns true when the compaction to
   * `target` is complete; finishedCompactRev is then staged. Must not be called while a revision below the target is
   * pinned. `target` is the pending compaction, or an earlier one that is unfinished. It must never decrease.
   */
  compactSlice(maxKeys: number, target?: number): boolean;
  /**
   * Keeps everything that a read as of `revision` needs, while the read takes several turns of the event loop. Only a
   * compaction with a target above `revision` has to wait for the pin. So a compaction waits only for reads that
   * started before it was accepted, not for later ones. `onCompacted` is called when such a compaction is accepted, and
   * must not throw.
   */
  pin(revision: number, onCompacted?: () => void): { release(): void };
  /** The lowest pinned revision. */
  readonly oldestPin: number | undefined;

  /** Follows the growth of these different prefixes from now on, instead of any earlier ones. No change may be open. */
  tally(prefixes: readonly string[]): PrefixTallies;

  /** Measures the history up to currentRevision. No compaction may be pending until the survey is complete. */
  surveyHistory(): HistorySurvey;

  readonly operations: Operations;
  /** As of currentRevision. */
  readonly keyCount: number;
  /** The estimated heap size of keys and their revisions, without values (key-index.ts). */
  readonly heapBytes: number;
}
