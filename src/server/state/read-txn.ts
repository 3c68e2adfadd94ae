/** Transactions that consist of ranges. They do not go through the log. */
import type { RangeRequest, RequestOp, TxnRequest } from "../../../proto/generated/etcdserverpb.ts";
import type { Mvcc } from "../../../storage/mvcc/mvcc.ts";
import { ApiError } from "../../api/errors.ts";
import type { Meter, Sliced } from "../../platform/scheduling/meter.ts";
import { choose } from "./compare.ts";
import { RangeSelection } from "./range.ts";
import { checkRanges, countReads } from "./txn.ts";
import { TXN_WORK, within } from "./txn-trial.ts";

/** The chosen branch. Each selection is created when it is needed. */
export interface ReadTxn {
  readonly succeeded: boolean;
  readonly selections: Iterable<RangeSelection>;
}

export function isReadTxn({ success, failure }: TxnRequest): boolean {
  const isRange = ({ request }: RequestOp): boolean => request?.kind === "requestRange";
  return success.every(isRange) && failure.every(isRange);
}

function rangesOf(ops: readonly RequestOp[]): RangeRequest[] {
  return ops.flatMap(({ request }) => (request?.kind === "requestRange" ? request.value : []));
}

/** The revision that the caller must pin from the start of `planReadTxn` until it has read all values. */
export function oldestRevisionOf(mvcc: Mvcc, { success, failure }: TxnRequest): number {
  let oldest = mvcc.currentRevision;
  for (const { revision } of rangesOf([...success, ...failure])) {
    if (revision > 0 && revision >= mvcc.compactRevision) oldest = Math.min(oldest, revision);
  }
  return oldest;
}

/** The highest revision that a range of either branch names, or 0. */
export function newestRevisionOf({ success, failure }: TxnRequest): number {
  return rangesOf([...success, ...failure]).reduce((newest, { revision }) => Math.max(newest, revision), 0);
}

/** Chooses the branch as of the revision that is current in the first slice. */
export function* planReadTxn(mvcc: Mvcc, request: TxnRequest, meter: Meter): Sliced<ReadTxn | ApiError> {
  const { currentRevision, compactRevision } = mvcc;
  const chosen = yield* within(TXN_WORK, meter, choose(mvcc, request, currentRevision, meter));
  if (chosen instanceof ApiError) return chosen;
  mvcc.operations.ranges += chosen.comparisons;
  const error = checkRanges({ currentRevision, compactRevision }, chosen);
  if (error !== undefined) return error;
  const succeeded = chosen.path[0] === true;
  const ranges = rangesOf(succeeded ? request.success : request.failure);
  countReads(mvcc, chosen.comparisons + ranges.length);
  return { succeeded, selections: selectionsOf(mvcc, ranges, currentRevision) };
}

function* selectionsOf(mvcc: Mvcc, ranges: readonly RangeRequest[], current: number): Iterable<RangeSelection> {
  for (const range of ranges)
    yield new RangeSelection(mvcc, range, range.revision > 0 ? range.revision : current, current);
}
