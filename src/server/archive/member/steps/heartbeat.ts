import { majority } from "../../../../../raft/quorum.ts";
import type { Replicator } from "../../../replication/replicator.ts";
import { quietMsOf, writeHeartbeat } from "../../heartbeat.ts";
import { roundMsOf } from "../decisions/next-step.ts";
import type { Tools } from "./tools.ts";

export async function showLife({ archive, replicator, settings }: Tools): Promise<void> {
  if (!replicator.isLeader || !mayBeTakenForLost(replicator)) return;
  await writeHeartbeat(
    archive,
    replicator.env,
    quietMsOf(roundMsOf(settings.intervalMs), replicator.config.electionMs),
  );
}

/** Whether replicas could be promoted, or all initial members could be empty, while this cluster works. Other clusters save the requests. */
function mayBeTakenForLost({ config: { join }, machine }: Replicator): boolean {
  if (join === undefined) return false;
  const members = machine.cluster.members();
  const voters = members.filter(({ role }) => role === "voter");
  const unlisted = voters.filter(({ peerURLs }) => !peerURLs.some((url) => join.founders.includes(url)));
  return members.some(({ role }) => role === "replica") || unlisted.length >= majority(voters.length);
}
