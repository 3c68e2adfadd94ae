import type { Operation, RangeRequest, Request, TxnRequest } from "../history.ts";
import { isReadTxn, isSerializableTxn, readTxn } from "./model.ts";
import { isAlarmRefusal } from "./model-alarms.ts";
import { range } from "./model-store.ts";
import { isSameResponse } from "./same-response.ts";
import { compactRevisionAt, revisionAt, type Truth } from "./truth.ts";
import { show } from "./verdict.ts";

/** How the operation reads, if it changes nothing. "linearizable" reads see all earlier operations (R-10, TX-11). */
export function readKind({ request }: Pick<Operation, "request">): "linearizable" | "serializable" | undefined {
  if (request.kind === "range") return request.serializable ? "serializable" : "linearizable";
  if (request.kind !== "txn" || !isReadTxn(request)) return undefined;
  return isSerializableTxn(request) ? "serializable" : "linearizable";
}

/** Returns an explanation if the response is not the state at the revision in its header. */
export function readProblem(truth: Truth, operation: Operation): string | undefined {
  const { request, outcome, returned } = operation;
  if (outcome.kind !== "ok" || returned === undefined) return undefined;
  if (request.kind !== "range" && request.kind !== "txn") return `${request.kind} is no read`;
  const { response } = outcome;
  const { revision } = response;
  const known = revisionAt(truth, returned.seq);
  if (revision < 1 || revision > known) return `answered at revision ${revision}, when ${known} was the highest`;
  const right = readAt(truth, request, revision);
  const late = right.ranges.find((op) => op.revision > revision);
  if (late !== undefined) return `revision ${late.revision} was read when ${revision} was current`;
  if (isSameResponse(request, right.response, response)) return undefined;
  return `${show(request)} answered ${show(response)} where revision ${revision} has ${show(right.response)}`;
}

/** The correct response when `revision` is the current one, and the ranges that it reads. */
export function readAt({ store }: Pick<Truth, "store">, request: RangeRequest | TxnRequest, revision: number) {
  if (request.kind === "txn") return readTxn(store, request, revision);
  return {
    response: range(store, request, request.revision > 0 ? request.revision : revision, revision),
    ranges: [request],
  };
}

/** The explicit revisions that the request may read, in any branch and on any level. */
function revisionsRead(request: Request): readonly number[] {
  if (request.kind === "txn") return [...request.success, ...request.failure].flatMap(revisionsRead);
  return request.kind === "range" && request.revision > 0 ? [request.revision] : [];
}

/** Returns an explanation if the read was refused for its revision without a reason. */
export function refusalProblem(truth: Truth, operation: Operation, isLinearizable: boolean): string | undefined {
  const { request, outcome, returned, invoked } = operation;
  if (outcome.kind !== "refused" || returned === undefined) return undefined;
  if (isAlarmRefusal(outcome.reason)) return `${show(request)} only reads, and was refused by an alarm`;
  const asked = revisionsRead(request);
  if (outcome.reason.includes("has been compacted")) {
    const compacted = compactRevisionAt(truth, returned.seq);
    if (asked.some((revision) => revision < compacted)) return undefined;
    return `${show(request)} was refused as compacted, when ${compacted} was the compact revision`;
  }
  if (outcome.reason.includes("future revision")) {
    // A member that lags behind may not know a revision that others have.
    const known = isLinearizable ? revisionAt(truth, invoked.seq) : 1;
    if (asked.some((revision) => revision > known)) return undefined;
    return `${show(request)} was refused as of the future, when ${known} was current`;
  }
  return undefined;
}
