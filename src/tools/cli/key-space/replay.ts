/** Reads past changes. The API has no call for that, so a watch begins in the past and ends when it has caught up. */
import type { KeyValue } from "../../../../proto/generated/mvccpb.ts";
import type { Connection } from "../../../client/connection.ts";
import type { WireRange } from "../../../client/key-range.ts";
import { CompactedError, RequestError } from "../../../client/request-error.ts";
import { follow } from "./follow.ts";

export interface PastChange {
  readonly isDelete: boolean;
  readonly pair: KeyValue;
}

export interface Replay {
  readonly range: WireRange;
  /** The first and the last revision. */
  readonly from: number;
  readonly to: number;
  readonly onlyDeletes?: boolean;
}

const NO_PUT = 0;
/** A member ignores a request for progress until the watch has caught up. */
const TIMING = { progressMs: 40, silenceMs: 60_000 };
const RETRIES = 8;

/** Yields the changes, oldest first, also if a member fails. Rejects if no member answers, or with a CompactedError. */
export async function* replay(
  connection: Connection,
  { range, from, to, onlyDeletes = false }: Replay,
  signal: AbortSignal = new AbortController().signal,
): AsyncGenerator<PastChange> {
  // etcd is slow at dividing a response with many small changes into fragments.
  const request = { ...range, filters: onlyDeletes ? [NO_PUT] : [], fragment: false };
  let failures = 0;
  for await (const step of follow(connection, request, { revision: from - 1, changes: 0 }, signal, TIMING)) {
    if (step.kind === "compacted") throw new CompactedError(step.position.revision + 1);
    if (step.kind === "broken" && (!step.wasOpen || ++failures > RETRIES)) throw step.error;
    if (step.kind === "change") {
      if (step.pair.modRevision > to) return;
      yield step;
    }
    if (step.position.revision >= to) return;
  }
}

/** Where a search into the past has stopped. */
export interface Reach {
  /** The search has not looked at this revision and earlier ones. 0 if nothing is left. */
  readonly next: number;
  /** Set if the search has ended at the revision of the last compaction. */
  readonly compacted?: number;
}

export interface Search extends Omit<Replay, "from"> {
  /** The current revision. */
  readonly now: number;
  /** The user has asked for this search, so it may go beyond the recent revisions. */
  readonly isThorough: boolean;
}

/**
 * etcd reads everything from the start of a watch to the present, and delays writes meanwhile. So a search that the user
 * has not asked for is limited to these revisions.
 */
const RECENT_REVISIONS = 10_000;
/** One response contains up to 1,000 revisions with their values. Deletions have none. */
const FIRST_STEP = { all: 32, deletes: 1_000 };
const QUICK_STEP_MS = 500;
const SEARCH_MS = 3_000;

/** Replays ever earlier parts of the history, for a few seconds. `collect` gets each part, and `isEnough` its result. */
export async function searchBack<Found>(
  connection: Connection,
  { now, isThorough, ...search }: Search,
  collect: (changes: AsyncIterable<PastChange>) => Promise<Found>,
  isEnough: (found: Found) => boolean | Promise<boolean>,
  signal: AbortSignal,
): Promise<Reach> {
  const deadline = performance.now() + SEARCH_MS;
  const floor = isThorough ? 1 : Math.max(1, now - RECENT_REVISIONS);
  let [next, step, compacted] = [search.to, search.onlyDeletes ? FIRST_STEP.deletes : FIRST_STEP.all, 0];
  while (next > Math.max(floor, compacted) && performance.now() < deadline) {
    const began = performance.now();
    const end = Math.max(next - step, floor, compacted);
    try {
      const found = await collect(replay(connection, { ...search, from: end + 1, to: next }, signal));
      next = end;
      if (await isEnough(found)) break;
      if (performance.now() - began < QUICK_STEP_MS) step *= 4;
    } catch (error) {
      if (!(error instanceof CompactedError)) throw error;
      compacted = error.compactRevision;
    }
  }
  if (next <= compacted) return { next: 0, compacted };
  // Revision 1 is the empty store.
  return { next: next > 1 ? next : 0 };
}

/** Returns the revision of the last compaction. `gone` is a revision that can no longer be read. */
export async function compactedRevision(
  connection: Connection,
  range: WireRange,
  gone: number,
  signal: AbortSignal,
): Promise<number> {
  try {
    await firstOf(replay(connection, { range, from: gone, to: gone }, signal));
    // This member has not applied the compaction yet.
    return gone + 1;
  } catch (error) {
    if (error instanceof CompactedError) return error.compactRevision;
    throw error;
  }
}

export async function firstOf(changes: AsyncIterable<PastChange>): Promise<PastChange | undefined> {
  for await (const change of changes) return change;
  return undefined;
}

export const isCompacted = (error: unknown): boolean => error instanceof RequestError && error.reason === "compacted";
