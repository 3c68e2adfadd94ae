import {
  type RangeRequest,
  RangeRequestSortOrder,
  RangeRequestSortTarget,
  type RangeStreamResponse,
} from "../../proto/generated/etcdserverpb.ts";
import { errors } from "../api/errors.ts";
import { claimRoom } from "../api/response-room.ts";
import type { RequestReceiver } from "../api/rpc.ts";
import { validateRange } from "../api/validate.ts";
import type { Server } from "../member/server.ts";
import { rangeAccess } from "../state/auth/access.ts";
import { hasFilter, selectRange } from "../state/range.ts";
import { servePaced } from "./client-pace.ts";
import type { ServiceOptions } from "./options.ts";
import { bytesOf } from "./row-fetcher.ts";
import type { SlicedReader } from "./sliced-reader.ts";
import type { StreamCall } from "./stream-call.ts";

/** A compaction waits for the calls that read its revisions. A call that is older than this fails instead. */
export const COMPACTION_WAITS_MS = 60_000;

/**
 * Serves one KV.RangeStream call: the pairs of a range at one revision, in the order of their keys, in responses of
 * limited size. The member holds only a few of them at a time.
 */
export function sendRange(
  server: Server,
  reader: SlicedReader,
  call: StreamCall<RangeStreamResponse>,
  options: ServiceOptions,
): RequestReceiver<RangeRequest> {
  const { context, responses } = call;
  const { env } = options;
  return servePaced(call, options, async (asked, pace) => {
    validateRange(asked);
    const { sortOrder, sortTarget } = asked;
    const isByKey = sortOrder === RangeRequestSortOrder.ASCEND && sortTarget === RangeRequestSortTarget.KEY;
    if (sortOrder !== RangeRequestSortOrder.NONE && !isByKey) throw errors.rangeStreamSorted;
    // Without an order, the target has no meaning.
    const request = { ...asked, sortTarget: RangeRequestSortTarget.KEY };
    if (hasFilter(request)) throw errors.rangeStreamFiltered;
    if (!request.serializable) await server.readBarrier(context);
    const access = rangeAccess(request);
    server.access.check(context, access);
    const { mvcc } = server.state;
    const selection = selectRange(mvcc, request);
    if (selection.kind === "error") throw selection.error;
    const { revision } = selection;
    const startedAt = env.now();
    const header = server.header(mvcc.currentRevision);
    await reader.streamRange(request, revision, header, context, async (rangeResponse) => {
      await pace.ready();
      await claimRoom(context, bytesOf(rangeResponse.kvs));
      pace.signal.throwIfAborted();
      if (revision < mvcc.compactRevision && env.now() > startedAt + COMPACTION_WAITS_MS) throw errors.compacted;
      // Permissions may have changed while the values were read.
      server.access.check(context, access);
      responses.send({ rangeResponse });
      pace.sent(bytesOf(rangeResponse.kvs));
    });
  });
}
