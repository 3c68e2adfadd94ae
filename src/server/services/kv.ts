import {
  type CompactionResponse,
  type RangeRequest,
  type RequestOp,
  type TxnRequest,
  TxnResponse,
} from "../../../proto/generated/etcdserverpb.ts";
import { rpcs } from "../../../proto/generated/services.ts";
import { ApiError } from "../../api/errors.ts";
import { type AnyHandler, type CallContext, type Reply, replying, settle, unary } from "../../api/rpc.ts";
import { validateDeleteRange, validatePut, validateRange, validateTxn } from "../../api/validate.ts";
import { LARGEST_SHARES } from "../../platform/memory/shares.ts";
import { SLICE_WORK } from "../../platform/scheduling/meter.ts";
import type { Server } from "../member/server.ts";
import { AS_ANYONE, txnAccesses } from "../state/auth/access.ts";
import { isReadTxn, newestRevisionOf, oldestRevisionOf, planReadTxn } from "../state/read-txn.ts";
import { needsTrial, refusalOf } from "../state/txn-trial.ts";
import { refuseIfLarge } from "./guards/memory-refusal.ts";
import type { ServiceOptions } from "./options.ts";
import { createReadRange, LinearizableRange } from "./ranges/range.ts";
import { sendRange } from "./ranges/range-stream.ts";
import { ReadBudget } from "./ranges/read-budget.ts";
import { slicedRunner } from "./ranges/read-jobs.ts";
import { SlicedReader } from "./ranges/sliced-reader.ts";
import { stoppableStream } from "./streams/stream-call.ts";

export function kvService(server: Server, options: ServiceOptions): AnyHandler[] {
  const { mvcc } = server.state;
  const { env, sliceWork = SLICE_WORK, shares = LARGEST_SHARES, pressure } = options;
  const reader = new SlicedReader(server, env, sliceWork, options.budget ?? new ReadBudget(shares.readBytes, pressure));
  const streamReader = new SlicedReader(
    server,
    env,
    sliceWork,
    options.streamBudget ?? new ReadBudget(shares.rangeStreamBytes, pressure),
  );
  const runSliced = slicedRunner(mvcc, env, sliceWork);

  const checkAccess = (request: TxnRequest, context: CallContext): void => {
    server.access.check(context, AS_ANYONE);
    for (const access of txnAccesses(server.state.leases, request)) server.access.check(context, access);
  };

  const readTxn = async (request: TxnRequest, context: CallContext): Promise<TxnResponse> => {
    if (!isSerializable(request)) await server.readBarrier(context);
    else if (newestRevisionOf(request) > mvcc.currentRevision) await server.catchUp(context);
    checkAccess(request, context);
    const header = server.header(mvcc.currentRevision);
    const oldest = oldestRevisionOf(mvcc, request);
    const pin = mvcc.pin(oldest);
    try {
      const plan = await runSliced(context, (meter) => planReadTxn(mvcc, request, meter));
      if (plan instanceof ApiError) throw plan;
      const ranges = await reader.read(plan.selections, oldest, context);
      // Permissions may have changed while the values were read.
      checkAccess(request, context);
      const responses = ranges.map((value) => ({ response: { kind: "responseRange" as const, value } }));
      return TxnResponse.create({ header, succeeded: plan.succeeded, responses });
    } finally {
      pin.release();
    }
  };

  const submitAfterTrial = async (request: TxnRequest, context: CallContext, reply: Reply<TxnResponse>) => {
    await server.readBarrier(context);
    checkAccess(request, context);
    const refusal = await runSliced(context, (meter) => refusalOf(server.state, request, meter));
    if (refusal !== undefined) throw refusal;
    server.submit({ txn: request }, context, reply);
  };

  const readRange = createReadRange(server, reader, options);
  const readAfterCatchUp = async (request: RangeRequest, context: CallContext) => {
    await server.catchUp(context);
    return readRange(request, context);
  };

  // `server.submit` replies with the response message of the method.
  return [
    replying(rpcs.KVRange, (request, context, reply) => {
      validateRange(request);
      if (!request.serializable)
        server.awaitReadBarrier(context, new LinearizableRange(readRange, request, context, reply));
      else if (request.revision > mvcc.currentRevision) settle(readAfterCatchUp(request, context), reply);
      else settle(Promise.resolve(readRange(request, context)), reply);
    }),

    stoppableStream(rpcs.KVRangeStream, options.stopping, (call) => sendRange(server, streamReader, call, options)),

    replying(rpcs.KVPut, (request, context, reply) => {
      validatePut(request);
      if (pressure?.isRefusing) refuseIfLarge(pressure, rpcs.KVPut.request.size(request));
      server.submit({ put: request }, context, reply);
    }),

    replying(rpcs.KVDeleteRange, (request, context, reply) => {
      validateDeleteRange(request);
      server.submit({ deleteRange: request }, context, reply);
    }),

    replying(rpcs.KVTxn, (request, context, reply) => {
      validateTxn(request, options.maxTxnOps);
      if (pressure?.isRefusing) refuseIfLarge(pressure, rpcs.KVTxn.request.size(request));
      if (isReadTxn(request)) settle(readTxn(request, context), reply);
      else if (needsTrial(server.state, request))
        submitAfterTrial(request, context, reply).catch((error) => reply.fail(error));
      else server.submit({ txn: request }, context, reply);
    }),

    unary(rpcs.KVCompact, async (request, context) => {
      const response = (await server.propose({ compaction: request }, context)) as CompactionResponse;
      if (request.physical) await server.compactionFinished(context);
      return response;
    }),
  ];
}

/** TX-11: only ranges can ask for a serializable read. Conditions alone are linearizable, because programs check locks with them. */
export function isSerializable({ compare, success, failure }: TxnRequest): boolean {
  if (success.length + failure.length === 0) return compare.length === 0;
  const serializable = ({ request }: RequestOp): boolean =>
    request?.kind === "requestRange" && request.value.serializable;
  return success.every(serializable) && failure.every(serializable);
}
