import { writeFileSync } from "node:fs";
import { join } from "node:path";
import { contentOf, writeContent } from "../../../test/e2e/upgrade/member-content.ts";
import { type Release, releasedCommand } from "../../../test/support/released-version.ts";
import { withCluster } from "./with-cluster.ts";

/** Records the data directory of a single member after each signal, and what the member has reported just before. */
export async function recordStops(release: Release, directory: string): Promise<void> {
  for (const signal of ["SIGTERM", "SIGKILL"] as const) {
    await withCluster([1, [`--data-dir=${join(directory, signal)}`], releasedCommand(release)], async (cluster) => {
      await cluster.start();
      await writeContent(cluster.client());
      writeFileSync(join(directory, `${signal}.json`), JSON.stringify(await contentOf(cluster.client())));
      await cluster.member(0).kill(signal);
    });
  }
}
