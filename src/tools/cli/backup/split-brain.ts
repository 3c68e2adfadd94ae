/** Keeps a restore from making a second cluster at the address of a member whose cluster still serves. */
import { createNodeEnv } from "../../../platform/node-env.ts";
import { TlsFiles } from "../../../platform/tls/tls-files.ts";
import type { Config } from "../../../server/config/config.ts";
import { RestoreError } from "../../../server/datadir/recovery/new-member.ts";
import { peerAccess } from "../../../server/peer-access.ts";
import { isSameTimeline, planRecovery } from "../../../server/recovery/plan.ts";
import type { SourceDeps } from "../../../server/recovery/restore-directory.ts";
import { sourceOnDisk, surveyPeers } from "../../../server/recovery/survey.ts";

const ANSWER_MS = 2_000;

/**
 * `config` has the directories of the former data, and the peer URLs of the new member. A copy at another address is no danger,
 * because the clients of the cluster do not know it. Throws RestoreError.
 */
export async function refuseSplitBrain(config: Config, { sourceDisk, progress, signal }: SourceDeps): Promise<void> {
  const own = await sourceOnDisk(config, sourceDisk, signal);
  if (!own.members?.some(({ urls }) => urls.some((url) => config.advertisePeerUrls.includes(url)))) return;
  const access = peerAccess(
    { ...config, join: undefined },
    createNodeEnv(),
    new TlsFiles(config.peerTls, progress.log),
  );
  const peers = await surveyPeers(config, own, ANSWER_MS, access).finally(access.closeConnections);
  const plan = planRecovery(peers.filter((peer) => isSameTimeline(peer, own)));
  if (plan.kind !== "serving") return;
  throw new RestoreError(
    `the cluster of this data still serves: ${plan.cluster.name} has a leader. A second cluster at this peer URL would be a split ` +
      "brain. Run `quorate heal` with the settings of this member, or stop that cluster first; nothing was changed",
  );
}
