/** Evaluates transactions outside the log. */
import type { RangeRequest, RequestOp, TxnRequest } from "../../proto/generated/etcdserverpb.ts";
import { AssertionError } from "../../raft/assert.ts";
import type { Mvcc } from "../../storage/mvcc/mvcc.ts";
import type { ApiError } from "../api/errors.ts";
import { choose } from "./compare.ts";
import type { Leases } from "./machine.ts";
import { type RangeResult, rangeVersions } from "./range.ts";
import { unsliced } from "./slices.ts";
import { Checks, checkRanges, countReads } from "./txn.ts";

/** Whether a range in the transaction, on any level, reads at a certain revision. */
export function readsAtRevision({ success, failure }: TxnRequest): boolean {
  const does = ({ request }: RequestOp): boolean =>
    request?.kind === "requestTxn"
      ? readsAtRevision(request.value)
      : request?.kind === "requestRange" && request.value.revision !== 0;
  return success.some(does) || failure.some(does);
}

/**
 * Returns the error if the transaction would now be refused because of the revision of a range. Such a transaction must not
 * get into the log if it writes: members of etcd that did not receive it from the client skip its ranges, and carry out
 * its writes.
 */
export function refusalOfRanges(mvcc: Mvcc, leases: Leases, request: TxnRequest): ApiError | undefined {
  const rangesBefore = mvcc.operations.ranges;
  const chosen = unsliced((meter) => choose(mvcc, request, mvcc.currentRevision, meter));
  mvcc.operations.ranges = rangesBefore;
  // The state machine reports this error, which comes first.
  if (new Checks(mvcc, leases).puts(chosen) !== undefined) return undefined;
  return checkRanges(mvcc, chosen);
}

/** The selected pairs of a transaction that consists of ranges. No value has been read yet. */
export interface ReadTxn {
  readonly kind: "reads";
  readonly succeeded: boolean;
  readonly ranges: readonly { readonly request: RangeRequest; readonly result: RangeResult }[];
  readonly revision: number;
}

export function isReadTxn({ success, failure }: TxnRequest): boolean {
  const isRange = ({ request }: RequestOp): boolean => request?.kind === "requestRange";
  return success.every(isRange) && failure.every(isRange);
}

/** Plans a transaction for which isReadTxn is true. Such a transaction does not go through the log. */
export function planReadTxn(
  mvcc: Mvcc,
  request: TxnRequest,
): ReadTxn | { readonly kind: "error"; readonly error: ApiError } {
  const rangesBefore = mvcc.operations.ranges;
  const chosen = unsliced((meter) => choose(mvcc, request, mvcc.currentRevision, meter));
  const error = checkRanges(mvcc, chosen);
  if (error !== undefined) return { kind: "error", error };
  const ranges: { request: RangeRequest; result: RangeResult }[] = [];
  for (const { request: op } of chosen.ops) {
    if (op?.kind !== "requestRange") throw new AssertionError("a transaction that writes is planned as one that reads");
    const outcome = rangeVersions(mvcc, op.value);
    if (outcome.kind === "error") throw new AssertionError(`a checked range failed: ${outcome.error.message}`);
    ranges.push({ request: op.value, result: outcome });
  }
  countReads(mvcc, rangesBefore);
  return { kind: "reads", succeeded: chosen.succeeded, ranges, revision: mvcc.currentRevision };
}
