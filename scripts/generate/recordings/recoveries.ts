import { execFileSync } from "node:child_process";
import { cpSync } from "node:fs";
import { join } from "node:path";
import { type Release, releasedCommand } from "../../../test/support/released-version.ts";
import { withCluster } from "./with-cluster.ts";

/** Records three data directories with one key: `forced` and `restored` have run since their recovery, and `unstarted` has not. */
export function recordRecoveries(release: Release, directory: string): Promise<void> {
  const program = releasedCommand(release);
  return withCluster([2, [], program], async (cluster) => {
    const [first, second] = [cluster.member(0), cluster.member(1)];
    const keep = (name: string, dataDir: string): void => cpSync(dataDir, join(directory, name), { recursive: true });
    await cluster.start();
    await cluster.client(first).put("key", "value");
    await cluster.killSynced(second);
    await first.kill();

    const forced = cluster.replace(first, first.variant(["--force-new-cluster"]));
    await cluster.start([forced]);
    await forced.kill("SIGTERM");
    keep("forced", forced.dataDir);

    execFileSync(program, ["restore", ...second.flags, "--discard-own-data", "--confirm-lost", "--yes"]);
    keep("unstarted/member", join(second.dataDir, "member"));
    await cluster.start([second]);
    await second.kill("SIGTERM");
    keep("restored/member", join(second.dataDir, "member"));
  });
}
