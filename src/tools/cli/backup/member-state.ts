/** What a command asks a member before it takes a snapshot from it. */
import { rpcs } from "../../../../proto/generated/services.ts";
import type { Connection } from "../../../client/connection.ts";
import { isTimelineId } from "../../../server/peer/timeline-claim.ts";

/** Rejects unless the member answers a linearizable read. A member that does so has all acknowledged writes. */
export async function confirmCurrent(connection: Connection): Promise<void> {
  await connection.call(rpcs.KVRange, { key: "\0", countOnly: true }, { isRepeatable: true });
}

/** Needs no leader. */
export async function statusWithTimeline(connection: Connection) {
  const kind = { isRepeatable: true, needsNoLeader: true };
  const status = await connection.call(rpcs.MaintenanceStatus, { withTimeline: true }, kind);
  return { ...status, timeline: isTimelineId(status.timeline) ? status.timeline : undefined };
}
