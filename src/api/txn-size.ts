import type { RequestOp, TxnRequest } from "../../proto/generated/etcdserverpb.ts";
import { ApiError, Code } from "./errors.ts";

/** The memory for request and response, as a multiple of that for a put. */
const RANGE_SIZE = 2;
const TXN_SIZE = 3;
/** Each unit of the size takes at most this many nested messages. */
export const MESSAGES_PER_OPERATION = 2;

/** Counts the comparisons and operations on all levels and in all branches, by the memory that they take as objects. */
export function txnSize({ compare, success, failure }: TxnRequest): number {
  return compare.length + sizeOfOps(success) + sizeOfOps(failure);
}

function sizeOfOps(ops: readonly RequestOp[]): number {
  let size = 0;
  for (const { request } of ops) {
    if (request?.kind === "requestTxn") size += TXN_SIZE + txnSize(request.value);
    else size += request?.kind === "requestRange" ? RANGE_SIZE : 1;
  }
  return size;
}

export const txnTooLarge = (limit: number): ApiError =>
  new ApiError(
    Code.InvalidArgument,
    `quorate: this transaction has too many operations (more than ${limit} on all levels, where a range counts as ${RANGE_SIZE} and a ` +
      `nested transaction as ${TXN_SIZE}): split it, or give this member more memory`,
  );
