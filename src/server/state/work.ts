import type { RequestOp, TxnRequest } from "../../../proto/generated/etcdserverpb.ts";
import { CHANGE_WORK, SEEK_WORK } from "../../platform/scheduling/meter.ts";
import type { Command } from "./command.ts";
import type { StateMachine } from "./machine.ts";

/** Replicating a request and changing one key. */
const REQUEST_WORK = SEEK_WORK + CHANGE_WORK;
/** A key of a range. */
const KEY_WORK = 2;
/** Counting takes time too. A command with this much work already has the write window to itself. */
const COUNTED_WORK = 18_432;

type State = Pick<StateMachine, "mvcc" | "leases">;

/** Estimates the work (meter.ts) that a command causes besides its bytes. */
export function workOf(state: State, { txn, deleteRange, leaseRevoke }: Command): number {
  if (txn !== undefined) return withTxn(state, REQUEST_WORK, txn);
  if (deleteRange !== undefined) return withKeys(state, REQUEST_WORK, deleteRange);
  const keys = leaseRevoke === undefined ? 0 : (state.leases.get(leaseRevoke.ID)?.keys.size ?? 0);
  return REQUEST_WORK + keys * KEY_WORK;
}

/** Whether the transaction touches at most some thousands of keys. */
export function isSmallWork(state: State, txn: TxnRequest): boolean {
  return withTxn(state, 0, txn) < COUNTED_WORK;
}

/** The size of the stored values that a command writes again, because its puts have `ignore_value`. The larger branch counts. */
export function copiedBytes(state: State, { put, txn }: Command): number {
  if (txn !== undefined) return Math.max(copiedByOps(state, txn.success), copiedByOps(state, txn.failure));
  const version = put?.ignoreValue ? state.mvcc.get(put.key, state.mvcc.currentRevision) : undefined;
  return version === undefined ? 0 : state.mvcc.valueBytes(version);
}

function copiedByOps(state: State, ops: readonly RequestOp[]): number {
  let bytes = 0;
  for (const { request } of ops) {
    if (request?.kind === "requestTxn") bytes += copiedBytes(state, { txn: request.value });
    if (request?.kind === "requestPut" && request.value.ignoreValue)
      bytes += copiedBytes(state, { put: request.value });
  }
  return bytes;
}

function withTxn(state: State, before: number, { compare, success, failure }: TxnRequest): number {
  let work = before;
  for (const range of compare) work = withKeys(state, work + KEY_WORK, range);
  // Both branches count, so that COUNTED_WORK bounds the time of this estimate.
  return withOps(state, withOps(state, work, success), failure);
}

function withOps(state: State, before: number, ops: readonly RequestOp[]): number {
  let work = before + ops.length * SEEK_WORK;
  for (const { request } of ops) {
    if (request === undefined || request.kind === "requestPut") continue;
    work = request.kind === "requestTxn" ? withTxn(state, work, request.value) : withKeys(state, work, request.value);
  }
  return work;
}

function withKeys({ mvcc }: State, before: number, range: { readonly key: string; readonly rangeEnd: string }): number {
  if (range.rangeEnd === "" || before >= COUNTED_WORK) return before;
  return before + Math.min(COUNTED_WORK, mvcc.indexedKeys(range.key, range.rangeEnd) * KEY_WORK);
}
