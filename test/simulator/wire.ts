/**
 * Converts messages of the API and entries of the log for the history. Only this file of the history knows the product.
 */

import { isDeepStrictEqual } from "node:util";
import { decode } from "../../proto/codec.ts";
import type * as pb from "../../proto/generated/etcdserverpb.ts";
import { InternalRaftRequest } from "../../proto/generated/etcdserverpb.ts";
import { Event, EventEventType, KeyValue as StoredKeyValue } from "../../proto/generated/mvccpb.ts";
import { ENTRY_NORMAL, type Entry } from "../../raft/types.ts";
import { hasOnlyNestedPuts, withOuterPut } from "../../src/server/state/nested-puts.ts";
import type {
  Command,
  Compare,
  DeleteRangeRequest,
  DeleteRangeResponse,
  Header,
  KeyValue,
  LogEntry,
  Outcome,
  PutRequest,
  PutResponse,
  RangeRequest,
  RangeResponse,
  TxnOp,
  TxnOpResponse,
  TxnRequest,
  TxnResponse,
  WatchEvent,
  WatchRequest,
  WatchResponse,
} from "./history.ts";
import { hashBytes } from "./trace.ts";

const latin1 = (bytes: Uint8Array): string =>
  Buffer.from(bytes.buffer, bytes.byteOffset, bytes.byteLength).toString("latin1");

export function logEntryOf(entry: Entry): LogEntry {
  const mark = { index: entry.index, term: entry.term, hash: hashBytes(entry.data, entry.type + 1) };
  return entry.type === ENTRY_NORMAL ? mark : { ...mark, isChange: true };
}

/** Returns the command of an entry if it concerns keys, leases, alarms or the compact revision. */
export function commandOf(entry: Entry): Command | undefined {
  if (entry.type !== 0 || entry.data.length === 0) return undefined;
  return commandOfRequest(decode(InternalRaftRequest, entry.data));
}

export function commandOfRequest(request: InternalRaftRequest): Command | undefined {
  if (request.put !== undefined) return putRequestOf(request.put);
  if (request.deleteRange !== undefined) return deleteRangeRequestOf(request.deleteRange);
  if (request.txn !== undefined) return txnRequestOf(asSent(request.txn));
  if (request.compaction !== undefined) return compactRequestOf(request.compaction);
  if (request.leaseGrant !== undefined) return leaseGrantRequestOf(request.leaseGrant);
  if (request.leaseRevoke !== undefined) return { kind: "leaseRevoke", id: request.leaseRevoke.ID };
  if (request.alarm !== undefined) return alarmRequestOf(request.alarm);
  return undefined;
}

/** Returns the transaction of the client if its member has wrapped it. */
function asSent(txn: pb.TxnRequest): pb.TxnRequest {
  const inner = txn.success[0]?.request;
  if (inner?.kind !== "requestTxn" || !hasOnlyNestedPuts(inner.value)) return txn;
  return isDeepStrictEqual(txnRequestOf(withOuterPut(inner.value)), txnRequestOf(txn)) ? inner.value : txn;
}

export function alarmRequestOf({ action, memberID, alarm }: pb.AlarmRequest): Command {
  return { kind: "alarm", action, memberID, alarm };
}

export function compactRequestOf(request: pb.CompactionRequest): Command {
  return { kind: "compact", ...request };
}

export function leaseGrantRequestOf(request: pb.LeaseGrantRequest): Command {
  return { kind: "leaseGrant", id: request.ID, ttlSeconds: request.TTL };
}

export function rangeRequestOf(request: pb.RangeRequest): RangeRequest {
  return { kind: "range", ...request };
}

export function putRequestOf(request: pb.PutRequest): PutRequest {
  return { kind: "put", ...request, value: latin1(request.value) };
}

export function deleteRangeRequestOf(request: pb.DeleteRangeRequest): DeleteRangeRequest {
  return { kind: "deleteRange", ...request };
}

export function txnRequestOf(request: pb.TxnRequest): TxnRequest {
  return {
    kind: "txn",
    compare: request.compare.map(compareOf),
    success: request.success.map(txnOpOf),
    failure: request.failure.map(txnOpOf),
  };
}

function txnOpOf({ request }: pb.RequestOp): TxnOp {
  switch (request?.kind) {
    case "requestRange":
      return rangeRequestOf(request.value);
    case "requestPut":
      return putRequestOf(request.value);
    case "requestDeleteRange":
      return deleteRangeRequestOf(request.value);
    case "requestTxn":
      return txnRequestOf(request.value);
    case undefined:
      throw new Error("a transaction's operation is empty");
  }
}

const RESULTS: readonly Compare["result"][] = ["equal", "greater", "less", "notEqual"];

function compareOf(compare: pb.Compare): Compare {
  const { key, rangeEnd, targetUnion } = compare;
  const result = RESULTS[compare.result];
  if (result === undefined) throw new Error(`compare result ${compare.result}`);
  if (targetUnion === undefined) throw new Error("a compare without a value");
  if (targetUnion.kind === "value") {
    return { key, rangeEnd, result, target: { kind: "value", value: latin1(targetUnion.value) } };
  }
  return { key, rangeEnd, result, target: targetUnion };
}

export function revisionOf({ header }: { readonly header: pb.ResponseHeader | undefined }): number {
  return header?.revision ?? 0;
}

function keyValueOf(bytes: Uint8Array): KeyValue {
  const kv = decode(StoredKeyValue, bytes);
  return { ...kv, value: latin1(kv.value) };
}

export function rangeResponseOf(response: pb.RangeResponse): RangeResponse {
  const { kvs, more, count } = response;
  return { kind: "range", revision: revisionOf(response), kvs: kvs.map(keyValueOf), more, count };
}

/** Returns undefined if a message has no header (H-4). */
export function headerOf(response: unknown): Header | undefined {
  const { header } = response as { readonly header?: pb.ResponseHeader };
  if (header === undefined) return undefined;
  const { clusterId, memberId, raftTerm } = header;
  return { cluster: clusterId, member: BigInt.asUintN(64, memberId), term: raftTerm };
}

/** `prevKv` is empty if the message has none. */
export function putResponseOf(response: pb.PutResponse): PutResponse {
  const prevKv = response.prevKv.length === 0 ? undefined : keyValueOf(response.prevKv);
  return { kind: "put", revision: revisionOf(response), prevKv };
}

export function deleteRangeResponseOf(response: pb.DeleteRangeResponse): DeleteRangeResponse {
  const { deleted, prevKvs } = response;
  return { kind: "deleteRange", revision: revisionOf(response), deleted, prevKvs: prevKvs.map(keyValueOf) };
}

export function txnResponseOf(response: pb.TxnResponse): TxnResponse {
  const { succeeded, responses } = response;
  return { kind: "txn", revision: revisionOf(response), succeeded, responses: responses.map(txnOpResponseOf) };
}

function txnOpResponseOf({ response }: pb.ResponseOp): TxnOpResponse {
  switch (response?.kind) {
    case "responseRange":
      return rangeResponseOf(response.value);
    case "responsePut":
      return putResponseOf(response.value);
    case "responseDeleteRange":
      return deleteRangeResponseOf(response.value);
    case "responseTxn":
      return txnResponseOf(response.value);
    case undefined:
      throw new Error("a transaction's answer is empty");
  }
}

export function watchRequestOf({ filters, ...request }: pb.WatchCreateRequest): WatchRequest {
  return { ...request, noPut: filters.includes(0), noDelete: filters.includes(1) };
}

export function watchResponseOf(response: pb.WatchResponse): WatchResponse {
  const events = response.events.map(watchEventOf);
  return { ...response, header: headerOf(response), revision: revisionOf(response), events };
}

function watchEventOf(bytes: Uint8Array): WatchEvent {
  const { type, kv, prevKv } = decode(Event, bytes);
  return {
    kind: type === EventEventType.DELETE ? "delete" : "put",
    kv: keyValueOf(kv),
    prevKv: prevKv.length === 0 ? undefined : keyValueOf(prevKv),
  };
}

/**
 * Returns what an error says about the effect of the request. Errors of validation and apply are returned before the
 * first change, and a busy member or one without a leader refuses before it proposes. After any other error, the
 * outcome is unknown (G-7).
 */
export function outcomeOfError(code: number, message: string): Exclude<Outcome, { kind: "ok" }> {
  const reason = `${code} ${message}`;
  return REFUSALS.has(message) ? { kind: "refused", reason } : { kind: "unknown", reason };
}

/** The refusals of permission checks. Such a request has had no effect. */
export const PERMISSION_REFUSALS: ReadonlySet<string> = new Set([
  "etcdserver: permission denied",
  "etcdserver: user name is empty",
  "etcdserver: revision of auth store is old",
  "etcdserver: user name not found",
  "etcdserver: invalid auth token",
]);

const REFUSALS: ReadonlySet<string> = new Set([
  ...PERMISSION_REFUSALS,
  "etcdserver: key is not provided",
  "etcdserver: key not found",
  "etcdserver: value is provided",
  "etcdserver: lease is provided",
  "etcdserver: too many operations in txn request",
  "etcdserver: duplicate key given in txn request",
  "etcdserver: invalid sort option",
  "etcdserver: request is too large",
  "etcdserver: mvcc: required revision has been compacted",
  "etcdserver: mvcc: required revision is a future revision",
  "etcdserver: too large lease TTL",
  "etcdserver: requested lease not found",
  "etcdserver: lease already exists",
  "etcdserver: too many requests",
  "etcdserver: no leader",
  "etcdserver: not leader",
  "etcdserver: bad leader transferee",
  "etcdserver: member not found",
  "etcdserver: member ID already exist",
  "etcdserver: Peer URLs already exists",
  "etcdserver: can only promote a learner member",
  "etcdserver: too many learner members in cluster",
  "etcdserver: re-configuration failed due to not enough started members",
  "etcdserver: unhealthy cluster",
  "etcdserver: rpc not supported for learner",
  // A message of the client itself: the request was never sent.
  "connection refused",
]);
