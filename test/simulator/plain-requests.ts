/** Creates requests of a history, with defaults for all other fields. */
import * as pb from "../../proto/generated/etcdserverpb.ts";
import type { DeleteRangeRequest, PutRequest, RangeRequest, TxnOp, TxnRequest, WatchRequest } from "./history.ts";
import { putRequestOf, rangeRequestOf, watchRequestOf } from "./wire.ts";

export const put = (key: string, value: string, more: Partial<PutRequest> = {}): PutRequest => ({
  ...putRequestOf(pb.PutRequest.create({ key })),
  value,
  ...more,
});

export const get = (key: string, rangeEnd = "", more: Partial<RangeRequest> = {}): RangeRequest =>
  rangeRequestOf(pb.RangeRequest.create({ key, rangeEnd, ...more }));

export const del = (key: string, rangeEnd = "", prevKv = false): DeleteRangeRequest => ({
  kind: "deleteRange",
  key,
  rangeEnd,
  prevKv,
});

export const txn = (
  compare: TxnRequest["compare"],
  success: readonly TxnOp[],
  failure: readonly TxnOp[] = [],
): TxnRequest => ({ kind: "txn", compare, success, failure });

export const watchAll = (more: Partial<WatchRequest> = {}): WatchRequest => ({
  ...watchRequestOf(pb.WatchCreateRequest.create({ key: "\0", rangeEnd: "\0" })),
  ...more,
});
