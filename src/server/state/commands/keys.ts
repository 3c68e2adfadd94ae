import {
  CompactionResponse,
  type PutRequest,
  type RequestOp,
  ResponseHeader,
  type TxnRequest,
} from "../../../../proto/generated/etcdserverpb.ts";
import { ApiError, errors } from "../../../api/errors.ts";
import { AnswerBytes } from "../answer.ts";
import { deleteRangeAccesses, putAccesses, rangeAccess, txnAccesses } from "../auth/access.ts";
import { type CommandDefinitions, done, effectOf, failed, NO_RESULT } from "../command.ts";
import { applyDeleteRange, applyPut, keyEffect } from "../kv.ts";
import { hasOnlyNestedPuts } from "../nested-puts.ts";
import { rangeResponse } from "../range.ts";
import { applyTxn } from "../txn.ts";

/** The quota counts this many bytes for each pair, as etcd does, besides its key and value. */
const PAIR_QUOTA_BYTES = 256;
/** V8 heap that a key takes in the index, without its characters. */
const KEY_HEAP_BYTES = 128;

export const keyCommands = {
  range: {
    *apply({ mvcc, answerBytes, meter }, request, wanted) {
      if (!wanted) return effectOf(NO_RESULT);
      const answer = new AnswerBytes(answerBytes);
      const found = yield* rangeResponse(mvcc, request, mvcc.currentRevision, answer, meter);
      return found instanceof ApiError ? failed(found) : keyEffect(found, answer);
    },
    accesses: (_state, request) => [rangeAccess(request)],
    isRefusedWhenCorrupt: true,
  },

  put: {
    apply: (state, request, wanted) =>
      applyPut(state, request, wanted ? new AnswerBytes(state.answerBytes) : undefined),
    accesses: ({ lessor }, request) => putAccesses(lessor, request),
    isRefusedWhenCorrupt: true,
    cost: { quotaBytes: putQuotaBytes, heapBytes: putHeapBytes },
  },

  deleteRange: {
    apply: (state, request, wanted) =>
      applyDeleteRange(state, request, wanted ? new AnswerBytes(state.answerBytes) : undefined),
    accesses: (_state, request) => deleteRangeAccesses(request),
    isRefusedWhenCorrupt: true,
  },

  txn: {
    apply: (state, request, wanted) =>
      applyTxn(state, request, wanted ? new AnswerBytes(state.answerBytes) : undefined),
    accesses: ({ lessor }, request) => txnAccesses(lessor, request),
    isRefusedWhenCorrupt: true,
    cost: {
      quotaBytes: (request) => txnBytes(request, putQuotaBytes),
      heapBytes: (request) => txnBytes(request, putHeapBytes),
      passesAlarm: hasOnlyNestedPuts,
    },
  },

  compaction: {
    apply({ mvcc }, { revision }, wanted) {
      if (revision <= mvcc.compactRevision) return failed(errors.compacted);
      if (revision > mvcc.currentRevision) return failed(errors.futureRevision);
      mvcc.compact(revision);
      const header = ResponseHeader.create({ revision: mvcc.currentRevision });
      return done(CompactionResponse.create({ header }), wanted);
    },
    isRefusedWhenCorrupt: true,
  },
} satisfies Partial<CommandDefinitions>;

function putQuotaBytes({ key, value }: PutRequest): number {
  return PAIR_QUOTA_BYTES + key.length + value.length;
}

function putHeapBytes({ key }: PutRequest): number {
  return KEY_HEAP_BYTES + key.length;
}

/** The branch that adds more counts. */
function txnBytes({ success, failure }: TxnRequest, bytesOf: (request: PutRequest) => number): number {
  return Math.max(sumOfPuts(success, bytesOf), sumOfPuts(failure, bytesOf));
}

function sumOfPuts(ops: readonly RequestOp[], bytesOf: (request: PutRequest) => number): number {
  let bytes = 0;
  for (const { request } of ops) {
    if (request?.kind === "requestPut") bytes += bytesOf(request.value);
    else if (request?.kind === "requestTxn") bytes += txnBytes(request.value, bytesOf);
  }
  return bytes;
}
