import { sizeBits } from "../../../proto/codec.ts";
import type { ResponseHeader, WatchResponse } from "../../../proto/generated/etcdserverpb.ts";
import { type EventBatch, eventFieldBytes } from "./batches.ts";

/** A response, or some of its events. The parts of a response follow each other, and the client gets them as one message. */
export interface Outgoing extends WatchResponse {
  /** `restBytes` is the size of the events in the later parts. */
  readonly part?: { readonly isFirst: boolean; readonly restBytes: number };
}

/** The watch_id of responses that belong to no watch: refused creates, and progress responses. */
export const NO_WATCH = -1n;

/**
 * Maximum size of an encoded header: tag and length, two ids of ten bytes, revision and term of eight bytes, and their
 * tags.
 */
const HEADER_BYTES = 2 + 2 * 11 + 2 * 9;

const NO_EVENTS: readonly Uint8Array[] = [];

/** Returns a header that contains only the revision. The service adds the ids and the term of the member. */
export function headerOf(revision: number): ResponseHeader {
  return { clusterId: 0n, memberId: 0n, revision, raftTerm: 0 };
}

/** A response without events or flags reports progress. */
export function progressResponse(id: bigint, revision: number): WatchResponse {
  return eventResponse(id, headerOf(revision), NO_EVENTS, false);
}

export function createdResponse(id: bigint, revision: number): WatchResponse {
  return { ...progressResponse(id, revision), created: true };
}

export function refusedResponse(reason: string, revision: number): WatchResponse {
  return { ...progressResponse(NO_WATCH, revision), created: true, canceled: true, cancelReason: reason };
}

export function canceledResponse(id: bigint, revision: number): WatchResponse {
  return { ...progressResponse(id, revision), canceled: true };
}

/** Ends a watch that the client did not cancel. */
export function endedResponse(id: bigint, reason: string, revision: number): WatchResponse {
  return { ...canceledResponse(id, revision), cancelReason: reason };
}

/** Has no reason and revision 0, as in etcd. Clients read compact_revision. */
export function compactedResponse(id: bigint, compactRevision: number): WatchResponse {
  return { ...progressResponse(id, 0), canceled: true, compactRevision };
}

/** Returns one response with these events. All responses of one revision may share the header. */
export function eventResponse(
  id: bigint,
  header: ResponseHeader,
  events: readonly Uint8Array[],
  fragment: boolean,
): WatchResponse {
  return {
    header,
    watchId: id,
    created: false,
    canceled: false,
    compactRevision: 0,
    cancelReason: "",
    fragment,
    events,
  };
}

/** The part of a watcher that decides whether its responses are split. */
interface Recipient {
  readonly id: bigint;
  readonly fragment: boolean;
}

/**
 * Whether the batch is sent in fragments. This is the case if the watch requested fragments and a single response would
 * have `fragmentBytes` or more.
 */
export function isSplit(watcher: Recipient, batch: EventBatch, fragmentBytes: number): boolean {
  return watcher.fragment && batch.events.length > 1 && fixedBytesOf(watcher) + batch.bytes >= fragmentBytes;
}

function fixedBytesOf({ id }: Recipient): number {
  return HEADER_BYTES + 1 + sizeBits(id);
}

/** The events of one fragment stay below this size. */
export function fragmentEventBytes(watcher: Recipient, fragmentBytes: number): number {
  const flagBytes = 2;
  return watcher.fragment ? fragmentBytes - fixedBytesOf(watcher) - flagBytes : Number.POSITIVE_INFINITY;
}

/** Splits a batch into fragments. Each fragment is smaller than `fragmentBytes`, unless it has a single event. */
export function split(watcher: Recipient, batch: EventBatch, fragmentBytes: number): readonly EventBatch[] {
  const maxBytes = fragmentEventBytes(watcher, fragmentBytes);
  const parts: EventBatch[] = [];
  let part: { events: Uint8Array[]; bytes: number } = { events: [], bytes: 0 };
  for (const event of batch.events) {
    const bytes = eventFieldBytes(event);
    if (part.events.length > 0 && part.bytes + bytes >= maxBytes) {
      parts.push(part);
      part = { events: [], bytes: 0 };
    }
    part.events.push(event);
    part.bytes += bytes;
  }
  parts.push(part);
  return parts;
}
