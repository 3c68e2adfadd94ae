import { createNodeEnv } from "../../../../platform/node-env.ts";
import { TlsFiles } from "../../../../platform/tls/tls-files.ts";
import type { Config } from "../../../../server/config/config.ts";
import { peerAccess } from "../../../../server/peer-access.ts";
import type { SourceDeps } from "../../../../server/recovery/restore/restore-directory.ts";
import { refuseSplitBrain, surveySurroundings } from "../../../../server/recovery/restore/surroundings.ts";
import type { PeerAsker } from "../../../../server/recovery/survey.ts";

type Deps = Pick<SourceDeps, "sourceDisk" | "progress" | "signal">;

/** Lets `use` call peer ports with the certificates of `config`. A survey needs no join token. */
export async function withPeers<T>(
  config: Config,
  { progress }: Deps,
  use: (peers: PeerAsker) => Promise<T>,
): Promise<T> {
  const tls = new TlsFiles(config.peerTls, progress.log);
  const { askPeer, closeConnections } = peerAccess({ ...config, join: undefined }, createNodeEnv(), tls);
  return await use({ askPeer }).finally(closeConnections);
}

/** `config` has the directories of the former data, and the peer URLs of the new member. Throws RestoreError. */
export async function refuseServingCluster(config: Config, deps: Deps, isOneOfSeveral = false): Promise<void> {
  const surroundings = await withPeers(config, deps, (peers) => surveySurroundings(config, { ...deps, ...peers }));
  refuseSplitBrain(surroundings, isOneOfSeveral);
}
