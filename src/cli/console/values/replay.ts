/** Reads past changes. The API has no call for that, so a watch begins in the past and ends when it has caught up. */
import { decode } from "../../../../proto/codec.ts";
import { WatchCreateRequest, type WatchResponse } from "../../../../proto/generated/etcdserverpb.ts";
import { Event, KeyValue } from "../../../../proto/generated/mvccpb.ts";
import { rpcs } from "../../../../proto/generated/services.ts";
import { onAbort } from "../../../connect/abortable.ts";
import { checkedResponse } from "../../../connect/change.ts";
import type { Connection } from "../../../connect/connection.ts";
import type { WireRange } from "../../../connect/key-range.ts";
import { CompactedError, RequestError } from "../../../connect/request-error.ts";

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

const DELETE = 1;
const NO_PUT = 0;
/** A member ignores a request for progress until the watch has caught up. */
const PROGRESS_EVERY_MS = 40;
const SILENCE_MS = 60_000;
const ATTEMPTS = 8;

/**
 * Gives the changes to `collect`, oldest first, and returns its result. If the member fails, `collect` is called again and
 * gets all changes from another member. Rejects with a CompactedError if `from` is compacted.
 */
export async function replay<Result>(
  connection: Connection,
  { range, from, to, onlyDeletes = false }: Replay,
  collect: (changes: AsyncIterable<PastChange>) => Promise<Result>,
  signal?: AbortSignal,
): Promise<Result> {
  const filters = onlyDeletes ? [NO_PUT] : [];
  const request = WatchCreateRequest.create({ ...range, startRevision: from, filters });
  for (let attempt = 0; ; attempt++) {
    const stream = await connection.open(rpcs.WatchWatch, signal);
    const { call } = stream;
    const forget = onAbort(signal, () => call.cancel());
    const asking = setInterval(
      () => call.write({ requestUnion: { kind: "progressRequest", value: {} } }),
      PROGRESS_EVERY_MS,
    );
    const silence = setTimeout(() => call.cancel(), SILENCE_MS);
    try {
      call.write({ requestUnion: { kind: "createRequest", value: request } });
      return await collect(changesUpTo(to, call, () => silence.refresh()));
    } catch (error) {
      if (attempt === ATTEMPTS) throw error;
      clearInterval(asking);
      if (error instanceof CompactedError) throw error;
      await connection.recover(error, stream, attempt, signal);
    } finally {
      clearInterval(asking);
      clearTimeout(silence);
      forget();
      call.cancel();
    }
  }
}

async function* changesUpTo(
  last: number,
  responses: AsyncIterable<WatchResponse>,
  onResponse: () => void,
): AsyncGenerator<PastChange> {
  for await (const response of responses) {
    onResponse();
    const { created, events, header } = checkedResponse(response);
    let reached = created || events.length > 0 ? 0 : (header?.revision ?? 0);
    for (const encoded of events) {
      const { type, kv } = decode(Event, encoded);
      const pair = decode(KeyValue, kv);
      if (pair.modRevision > last) return;
      yield { isDelete: type === DELETE, pair };
      reached = pair.modRevision;
    }
    if (reached >= last) return;
  }
  throw new RequestError("Unavailable", "the member ended the watch");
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

/**
 * Replays ever earlier stretches of the history, for a few seconds. `collect` gets each stretch, and `isEnough` its result.
 */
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
      const found = await replay(connection, { ...search, from: end + 1, to: next }, collect, signal);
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
    await replay(connection, { range, from: gone, to: gone }, firstOf, signal);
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
