import { rpcs } from "../../../proto/generated/services.ts";
import { type Release, releasedCommand } from "../../../test/support/released-version.ts";
import { until } from "../../../test/support/until.ts";
import { withCluster } from "./with-cluster.ts";

/** A leader stores the first checkpoint after five minutes. */
const PATIENCE_MS = 600_000;

/** Records the data directory of a single member that has stored the remaining time of a lease of one day. */
export function recordCheckpoint(release: Release, directory: string): Promise<void> {
  return withCluster([1, [`--data-dir=${directory}/checkpoint`], releasedCommand(release)], async (cluster) => {
    await cluster.start();
    const client = cluster.client();
    await client.unary(rpcs.LeaseLeaseGrant, { ID: 7n, TTL: 86_400 });
    const lastIndex = async () => (await client.unary(rpcs.MaintenanceStatus, {})).raftAppliedIndex;
    const granted = await lastIndex();
    await until("a checkpoint", async () => (await lastIndex()) > granted, PATIENCE_MS);
    await cluster.member(0).kill("SIGTERM");
  });
}
