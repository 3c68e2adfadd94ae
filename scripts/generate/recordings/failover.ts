import { cpSync } from "node:fs";
import { join } from "node:path";
import { rpcs } from "../../../proto/generated/services.ts";
import { promoteBehindBrokenLink, superseded } from "../../../test/e2e/sites/promotion.ts";
import { reconnecting } from "../../../test/support/agreement.ts";
import { type Release, releasedCommand } from "../../../test/support/released-version.ts";
import { withSites } from "../../../test/support/sites/sites.ts";

/**
 * 0.6.0 stops a promoted site if the old one has served all the time. Records the data directory of the old site, a1, and a
 * snapshot file of the stopped one, b1. Both have changed keys since the failover.
 */
export function recordFailover(release: Release, directory: string): Promise<void> {
  const program = releasedCommand(release);
  return withSites({ voters: ["a1"], replicas: ["b1"], released: { a1: program, b1: program } }, async (sites) => {
    async function change(name: string, puts: readonly string[], deletes: readonly string[]): Promise<void> {
      for (const key of puts) await reconnecting(() => sites.client(name).put(key, name));
      for (const key of deletes) await sites.client(name).unary(rpcs.KVDeleteRange, { key });
    }
    for (const key of ["a-changes", "a-deletes", "b-changes", "b-deletes", "both-change"])
      await sites.client("b1").put(key, "shared");
    await promoteBehindBrokenLink(sites, program);
    await change(
      "a1",
      ["a-changes", "a-adds", "both-change", "both-add-a-deletes"],
      ["a-deletes", "both-add-a-deletes"],
    );
    await change("b1", ["b-changes", "b-adds", "both-change", "both-add-a-deletes"], ["b-deletes"]);
    sites.repairLinks();
    await superseded(sites, "b1");
    await sites.command("b1", `${program} snapshot save ${directory}/b1.db --endpoints https://b1:2379`, "certificate");
    await sites.member("a1").kill("SIGTERM");
    cpSync(sites.member("a1").dataDir, join(directory, "a1"), { recursive: true });
  });
}
