import {
  type RangeRequest,
  RangeRequestSortOrder,
  RangeRequestSortTarget,
  type RangeResponse,
  type RangeStreamResponse,
} from "../../../../proto/generated/etcdserverpb.ts";
import { errors } from "../../../api/errors.ts";
import { claimBudget } from "../../../api/response-budget.ts";
import type { RequestReceiver } from "../../../api/rpc.ts";
import { validateRange } from "../../../api/validate.ts";
import type { Server } from "../../member/server.ts";
import { rangeAccess } from "../../state/auth/access.ts";
import { hasFilter, selectRange } from "../../state/range.ts";
import type { ServiceOptions } from "../options.ts";
import { servePaced } from "../streams/client-pace.ts";
import type { StreamCall } from "../streams/stream-call.ts";
import { bytesOf } from "./row-fetcher.ts";
import type { SlicedReader } from "./sliced-reader.ts";

/**
 * Serves one KV.RangeStream call: the pairs of a range at one revision, in the order of their keys, in responses of
 * limited size. The member holds only a few of them at a time. As in etcd, a compaction of that revision ends the call.
 *
 * A sort target without an order sorts in ascending order, as in Range. That needs all pairs at once, so they are read within the
 * memory budget, and sent in one response.
 */
export function sendRange(
  server: Server,
  reader: SlicedReader,
  call: StreamCall<RangeStreamResponse>,
  options: ServiceOptions,
): RequestReceiver<RangeRequest> {
  const { context, responses } = call;
  return servePaced(call, options, async (request, pace) => {
    validateRange(request);
    const { sortOrder, sortTarget } = request;
    const isByKey = sortOrder === RangeRequestSortOrder.ASCEND && sortTarget === RangeRequestSortTarget.KEY;
    if (sortOrder !== RangeRequestSortOrder.NONE && !isByKey) throw errors.rangeStreamSorted;
    if (hasFilter(request)) throw errors.rangeStreamFiltered;
    const { mvcc } = server.state;
    if (!request.serializable) await server.readBarrier(context);
    else if (request.revision > mvcc.currentRevision) await server.catchUp(context);
    const access = rangeAccess(request);
    server.access.check(context, access);
    const selection = selectRange(mvcc, request);
    if (selection.kind === "error") throw selection.error;
    const { revision } = selection;
    const header = server.header(mvcc.currentRevision);
    const send = (rangeResponse: RangeResponse): void => {
      pace.signal.throwIfAborted();
      // Permissions may have changed while the values were read.
      server.access.check(context, access);
      responses.send({ rangeResponse });
      pace.sent(bytesOf(rangeResponse.kvs));
    };
    const pin = mvcc.pin(revision, () => call.end(errors.compacted));
    try {
      if (sortTarget !== RangeRequestSortTarget.KEY) {
        for (const sorted of await reader.read([selection], revision, context)) send({ ...sorted, header });
        return;
      }
      await reader.streamRange(request, revision, header, context, async (rangeResponse) => {
        await pace.ready();
        await claimBudget(context, bytesOf(rangeResponse.kvs));
        send(rangeResponse);
      });
    } finally {
      pin.release();
    }
  });
}
