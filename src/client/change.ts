import { decode } from "../../proto/codec.ts";
import type { WatchResponse } from "../../proto/generated/etcdserverpb.ts";
import { Event, KeyValue } from "../../proto/generated/mvccpb.ts";
import { withJsonForm } from "./json-form.ts";
import type { KeyContext } from "./key-context.ts";
import { keyBytes, keyText } from "./key-range.ts";
import { type Pair, pairOf } from "./pair.ts";
import { CompactedError, errorOfStatusText } from "./request-error.ts";

export type Change<Value> = PutChange<Value> | DeleteChange<Value>;

export interface PutChange<Value> extends Pair<Value> {
  readonly type: "put";
  /** With `withPrevious`, if the key was there and its history is not compacted. */
  readonly previous?: Pair<Value>;
}

export interface DeleteChange<Value> {
  readonly type: "delete";
  readonly key: string;
  /** The exact bytes of a key that is no UTF-8 text. */
  readonly keyBytes?: Uint8Array;
  /** The revision of the deletion. */
  readonly modRevision: number;
  readonly previous?: Pair<Value>;
}

const DELETE = 1;

export function changeOf<Value>(encoded: Uint8Array, context: KeyContext<Value>): Change<Value> {
  const { type, kv, prevKv } = decode(Event, encoded);
  const before = prevKv.length > 0 && { previous: pairOf(prevKv, context) };
  if (type !== DELETE) {
    const change: PutChange<Value> = { type: "put", ...pairOf(kv, context), ...before };
    return change.lease === undefined ? change : withJsonForm(change);
  }
  const { key: stored, modRevision } = decode(KeyValue, kv);
  const wire = context.prefix.strip(stored);
  const key = keyText(wire);
  return { type: "delete", key, ...(key.includes("\ufffd") && { keyBytes: keyBytes(wire) }), modRevision, ...before };
}

/** Throws an error if the member has canceled the watch. */
export function checkedResponse(response: WatchResponse): WatchResponse {
  if (response.compactRevision > 0) throw new CompactedError(response.compactRevision);
  if (response.canceled) throw errorOfStatusText(response.cancelReason);
  return response;
}

/** Returns the revision up to which a watch has returned everything after this response. */
export function reachedRevision({ events, header }: WatchResponse): number {
  // While a member reads the history for a watch, headers have the newest revision, so only the changes count.
  const last = events.at(-1);
  return last === undefined ? (header?.revision ?? 0) : revisionOf(last);
}

export function revisionOf(event: Uint8Array): number {
  return decode(KeyValue, decode(Event, event).kv).modRevision;
}
