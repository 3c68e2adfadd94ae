/** A learner that has added itself, with --join or with `quorate heal`, also promotes itself. */

import type { Disk } from "../../../../storage/disk/disk.ts";
import { QuietLog } from "../../../platform/logging/quiet-log.ts";
import { hasMark, MARKS, removeMark } from "../../datadir/files/markers.ts";
import type { Replicator } from "../../replication/replicator.ts";
import type { ClusterKeeper } from "./cluster-keeper.ts";
import { repeatUntil, timely } from "./repetition.ts";

/** A learner is promoted after it has kept up with the leader for this many election timeouts. */
const STEADY_ELECTIONS = 3;

/** Resolves when this member is a voter or a replica, or has stopped. */
export async function becomeVoter(
  replicator: Replicator,
  cluster: ClusterKeeper,
  mayPromote = (): boolean => true,
): Promise<void> {
  const { env, config, log } = replicator;
  const quietLog = new QuietLog(env, log);
  let steadySince = env.now();
  let caughtUpAt = steadySince;
  await repeatUntil(replicator, cluster, "could not promote this learner yet", async () => {
    if (replicator.hasReplicaRole || replicator.machine.cluster.member(replicator.memberId)?.role === "voter")
      return true;
    await replicator.reads.barrier(timely(replicator));
    // An operator may have promoted and demoted it meanwhile.
    if (replicator.hasReplicaRole) return true;
    // The learner lags if catching up took more than an election timeout. The other half is the pause between two attempts.
    if (env.now() - caughtUpAt > 1.5 * config.electionMs) {
      steadySince = env.now();
      quietLog.warn({ "took-ms": Math.round(steadySince - caughtUpAt) }, "this learner does not keep up yet");
    }
    caughtUpAt = env.now();
    if (caughtUpAt - steadySince < STEADY_ELECTIONS * config.electionMs || !mayPromote()) return false;
    await cluster.membership.promoteSelf(timely(replicator));
    log.info({}, "this member has kept up, and is now a voter");
    return true;
  });
}

/** For a member that has announced itself. Without --join, only the marker tells it from a learner that an operator has added. */
export async function promoteIfMarked(replicator: Replicator, cluster: ClusterKeeper, disk: Disk): Promise<void> {
  const { config, scope } = replicator;
  if (!(await hasMark(disk, config, MARKS.joinsAsVoter))) return;
  await becomeVoter(replicator, cluster);
  if (!scope.hasEnded) await removeMark(disk, config, MARKS.joinsAsVoter);
}
