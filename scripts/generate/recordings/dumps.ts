import { execFileSync } from "node:child_process";
import { writeFileSync } from "node:fs";
import { join } from "node:path";
import { rpcs } from "../../../proto/generated/services.ts";
import { DUMPED, DUMPED_PREFIX } from "../../../test/e2e/upgrade/dumped-keys.ts";
import { type Release, releasedCommand } from "../../../test/support/released-version.ts";
import { withCluster } from "./with-cluster.ts";

/** Records in each format the dump of an empty prefix, and that of DUMPED. */
export function recordDumps(release: Release, directory: string): Promise<void> {
  const program = releasedCommand(release);
  const formats = release === "34bf4af3" ? ["json"] : ["json", "yaml"];
  return withCluster([1, [], program], async (cluster) => {
    const dump = (name: string): void => {
      for (const format of formats) {
        const words = ["dump", DUMPED_PREFIX, "-w", format, `--endpoints=${cluster.endpoints}`];
        writeFileSync(join(directory, `${name}.${format}`), execFileSync(program, words));
      }
    };
    await cluster.start();
    dump("empty");
    for (const { key, value } of DUMPED) await cluster.client().unary(rpcs.KVPut, { key, value });
    dump("keys");
  });
}
