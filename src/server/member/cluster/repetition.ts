import { limitsOf, PATIENT } from "../../../api/call-limits.ts";
import { ApiError } from "../../../api/errors.ts";
import { QuietLog } from "../../../platform/logging/quiet-log.ts";
import { requestTimeoutMs } from "../../config/config.ts";
import type { Replicator } from "../../replication/replicator.ts";
import type { ClusterKeeper } from "./cluster-keeper.ts";

export function timely({ env, config }: Replicator) {
  return limitsOf(PATIENT.signal, env.now() + requestTimeoutMs(config));
}

export const isMember = ({ scope, withdrawn }: Replicator, { departure }: ClusterKeeper): boolean =>
  !scope.hasEnded && !departure.isLeaving && !withdrawn.aborted;

/** Repeats `step` until it returns true or the member stops, and logs `failure` if it fails. A removed member skips all steps. */
export async function repeatUntil(
  replicator: Replicator,
  cluster: ClusterKeeper,
  failure: string,
  step: () => Promise<boolean>,
): Promise<void> {
  const { config, env, log, scope } = replicator;
  const quietLog = new QuietLog(env, log);
  for (; !scope.hasEnded; await scope.sleep(config.electionMs / 2)) {
    try {
      if (isMember(replicator, cluster) && (await step())) return;
    } catch (error) {
      if (!(error instanceof ApiError)) throw error;
      if (isMember(replicator, cluster)) quietLog.warn({ error: error.message }, failure);
    }
  }
}
