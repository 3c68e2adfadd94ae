import { type Cluster, createCluster } from "../../../test/support/cluster.ts";

/** Gives `use` a cluster that is not started, and destroys it afterwards. */
export async function withCluster(
  settings: Parameters<typeof createCluster>,
  use: (cluster: Cluster) => Promise<void>,
): Promise<void> {
  const cluster = await createCluster(...settings);
  try {
    await use(cluster);
  } finally {
    await cluster.destroy();
  }
}
