/** Keeps a restore from making a second cluster at the address of a member whose cluster still serves. */
import { majority } from "../../../../../raft/quorum.ts";
import { createNodeEnv } from "../../../../platform/node-env.ts";
import { TlsFiles } from "../../../../platform/tls/tls-files.ts";
import type { Config } from "../../../../server/config/config.ts";
import { peerAccess } from "../../../../server/peer-access.ts";
import { isSameTimeline } from "../../../../server/recovery/plan.ts";
import { RestoreError } from "../../../../server/recovery/restore/new-member.ts";
import type { SourceDeps } from "../../../../server/recovery/restore/restore-directory.ts";
import { highestRevisionIn } from "../../../../server/recovery/source.ts";
import { sourceOnDisk, surveyPeers } from "../../../../server/recovery/survey.ts";

const ANSWER_MS = 2_000;

/**
 * `config` has the directories of the former data, and the peer URLs of the new member. A copy at another address is no danger,
 * because the clients of the cluster do not know it. Returns the highest revision that it has seen. Throws RestoreError.
 */
export async function refuseSplitBrain(
  config: Config,
  deps: Pick<SourceDeps, "sourceDisk" | "progress" | "signal">,
  isOneOfSeveral = false,
): Promise<number> {
  const own = await sourceOnDisk(config, deps.sourceDisk, deps.signal);
  const isCopy = own.members?.every(({ urls }) => !urls.some((url) => config.advertisePeerUrls.includes(url)));
  if (isCopy) return highestRevisionIn([own]);
  const tls = new TlsFiles(config.peerTls, deps.progress.log);
  const access = peerAccess({ ...config, join: undefined }, createNodeEnv(), tls);
  const answers = await surveyPeers(config, own, ANSWER_MS, access).finally(access.closeConnections);
  // Without a timeline of its own, the data may belong to a cluster whose other members this command has just restored.
  const peers = answers.filter((peer) => isSameTimeline(peer, own) && (own.timeline || !isOneOfSeveral));
  // Members of etcd and of earlier releases do not tell whether they have a leader.
  const running = peers.filter(({ kind }) => kind === "running" || kind === "unknown");
  const voters = running[0]?.members?.filter(({ isVoter }) => isVoter) ?? [];
  if (!peers.some(({ hasLeader }) => hasLeader) && running.length < majority(voters.length))
    return highestRevisionIn([own, ...peers]);
  throw new RestoreError(
    `the cluster of this data still serves: ${running.map(({ name }) => name).join(", ")} answer. A second cluster at this peer URL would be a split ` +
      "brain. Run `quorate heal` with the settings of this member, or stop that cluster first; nothing was changed",
  );
}
