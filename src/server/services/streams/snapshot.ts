import type { SnapshotRequest, SnapshotResponse } from "../../../../proto/generated/etcdserverpb.ts";
import { limitsOf } from "../../../api/call-limits.ts";
import { ApiError, Code } from "../../../api/errors.ts";
import { REBUILD_METADATA } from "../../../api/rebuild-metadata.ts";
import type { RequestReceiver } from "../../../api/rpc.ts";
import type { Server } from "../../member/server.ts";
import type { ServiceOptions } from "../options.ts";
import { servePaced } from "./client-pace.ts";
import type { StreamCall } from "./stream-call.ts";

/** The read barrier of a learner takes two round trips, and each may take an election timeout. */
const BARRIER_ELECTIONS = 2;

/**
 * Serves one Maintenance.Snapshot call (N-7). Sends the store at the time of the request as a database file, followed
 * by the SHA-256 of the file. The responses have no header. The snapshot of the store is released when the call ends.
 */
export function sendDatabase(
  server: Server,
  call: StreamCall<SnapshotResponse>,
  options: ServiceOptions,
): RequestReceiver<SnapshotRequest> {
  const { env, observer } = options;
  return servePaced(call, options, async (_request, pace) => {
    const rebuilt = call.context.metadata(REBUILD_METADATA);
    if (rebuilt !== undefined && rebuilt !== "unknown") refuseOtherTimeline(server, rebuilt);
    const isCurrent = await tryToCatchUp(server, options, pace.signal, call.context.deadline);
    if (pace.signal.aborted) return;
    const file = await server.openDatabase(pace.signal, rebuilt !== undefined);
    try {
      const version = server.versions().storage ?? "";
      for (;;) {
        await pace.ready();
        const piece = pace.signal.aborted ? undefined : await file.next();
        if (pace.signal.aborted) return;
        if (piece === undefined) break;
        const { bytes: blob, remainingBytes } = piece;
        call.responses.send({ header: undefined, remainingBytes, blob, version });
        pace.sent(blob.length);
      }
      if (observer !== undefined && rebuilt === undefined && isCurrent) observer.backedUpAt = env.wallClock();
    } finally {
      await file.close();
    }
  });
}

/**
 * Waits a limited time until this member has applied all acknowledged writes. A member that cannot do so sends the state that it
 * has, because that may be the last copy. At least half of the client's time remains for the transfer. Returns whether the
 * member has caught up.
 */
async function tryToCatchUp(
  server: Server,
  { env, electionMs, isStarting }: ServiceOptions,
  signal: AbortSignal,
  deadline = Number.POSITIVE_INFINITY,
): Promise<boolean> {
  if (isStarting?.() === true || server.status().leader === 0n || server.readiness.stall !== undefined) return false;
  const waitMs = Math.min(BARRIER_ELECTIONS * electionMs, (deadline - env.now()) / 2);
  try {
    await server.readBarrier(limitsOf(signal, env.now() + waitMs));
    return true;
  } catch (error) {
    if (!(error instanceof ApiError)) throw error;
    return false;
  }
}

function refuseOtherTimeline(server: Server, rebuilt: string): void {
  const own = server.measure().histories[0]?.claim;
  if (own === rebuilt) return;
  throw new ApiError(Code.FailedPrecondition, `quorate: it has the timeline ${own}, and the member to heal ${rebuilt}`);
}
