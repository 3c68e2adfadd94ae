import { PATIENT } from "../../api/call-limits.ts";
import { isWithdrawal } from "../../api/data-lost.ts";
import { errors } from "../../api/errors.ts";
import { hexId } from "../../api/ids.ts";
import { ConfigError } from "../config/flag-values.ts";
import type { LostDiskCheck } from "../replication/lost-disk-check.ts";
import type { Replicator } from "../replication/replicator.ts";
import type { RootSetup } from "./auth/root-setup.ts";
import type { Departure } from "./cluster/departure.ts";
import type { TimelineKeeper } from "./timeline/timeline-keeper.ts";

/**
 * Announces this member's name and client URLs through the log, and resolves when the cluster version is known. The
 * member can then serve clients. Rejects if the member stops before that, or must not announce itself.
 */
export async function publish(
  replicator: Replicator,
  lostDiskCheck: LostDiskCheck,
  departure: Departure,
  timeline: TimelineKeeper,
  rootSetup: RootSetup | undefined,
): Promise<void> {
  const { scope, log, memberId } = replicator;
  const { name, heartbeatMs } = replicator.config;
  const { cluster } = replicator.machine;
  const until = async (condition: () => boolean): Promise<void> => {
    while (!condition()) {
      if (replicator.isStopping) throw errors.stopped;
      await scope.sleep(heartbeatMs / 4);
    }
  };
  // A joining member must first apply the entry that added it.
  await until(() => cluster.member(memberId) !== undefined);
  let mayAnnounce: boolean | undefined;
  for (;;) {
    // The proposals of a removed or withdrawn member are refused. It waits here until it is stopped.
    await until(() => !departure.isLeaving && !replicator.withdrawn.aborted);
    if (replicator.isStopping) throw errors.stopped;
    try {
      // After the announcement, other members know that this member has run. If its log had only the first entries of
      // the cluster then, they would refuse it after a restart, as a member that lost its disk. The read barrier waits
      // for more.
      await replicator.reads.barrier(PATIENT);
      mayAnnounce ??= lostDiskCheck.mayAnnounce(cluster.members());
      if (!mayAnnounce) break;
      await rootSetup?.run();
      await timeline.announce();
      break;
    } catch (error) {
      if (error instanceof ConfigError) throw error;
      if (!isWithdrawal((error as Error).message))
        log.warn({ error: String(error) }, "failed to publish local member to cluster through raft; trying again");
      await scope.sleep(heartbeatMs);
    }
  }
  if (!mayAnnounce) throw errors.stopped;
  log.info({ "local-member-id": hexId(memberId), name }, "published local member to cluster through raft");
  await until(() => cluster.version !== undefined);
}
